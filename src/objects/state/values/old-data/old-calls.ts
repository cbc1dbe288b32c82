/** Has states follow the rules of release 0.3, so that the entries it has logged lead to the same digests. */

/** In both, a stored `Buffer` becomes a `Uint8Array`. ../../SPEC.md has the further rules of calls. */
type Rules = "start" | "calls" | null;

let rules: Rules = null;

export const oldRules = (): Rules => rules;

export function withOldRules<R>(of: Rules, body: () => R): R {
  const outer = rules;
  rules = of;
  try {
    return body();
  } finally {
    rules = outer;
  }
}

export function storedType(name: string): string | undefined {
  if (rules !== null && name === "Buffer") return "";
  return rules === "calls" ? undefined : name;
}

/** The patch as release 0.3 computes it, with whose copies those of a replicated object compare digests. */
export const withoutBufferMarks = (patch: string): string =>
  patch.includes('"bytes"," ') ? patch.replace(/(\[\d+,"bytes",") /g, "$1") : patch;
