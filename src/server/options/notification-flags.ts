/** The value of `notify-keyspace-events`: which kinds of channels get which events. */
const TYPES = "g$lshzxetd";
const OTHERS = "KEmn";

export const UNKNOWN_CLASS = "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";

/** As Redis gives them back; null: one of them is unknown. */
export function canonicalFlags(text: string): string | null {
  const all = text.includes("A");
  if (![...text].every((flag) => flag === "A" || TYPES.includes(flag) || OTHERS.includes(flag))) return null;
  const types = [...TYPES].filter((flag) => all || text.includes(flag)).join("");
  return (types === TYPES ? "A" : types) + [...OTHERS].filter((flag) => text.includes(flag)).join("");
}
