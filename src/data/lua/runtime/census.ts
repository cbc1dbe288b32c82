/**
 * Counts the memory that a paused run still holds, so that garbage does not count towards `heldBytes`. It follows
 * references as a garbage collector does, but weighs what it finds by fixed prices, so every replica gets the same sum.
 */
import { Keeper, type Keeping, SLOT_BYTES, STRING_BYTES } from "./state.ts";
import { LuaTable } from "./table.ts";

/** With its closure and that one's context. */
const KEEPER_BYTES = 160;
const FUNCTION_BYTES = 64;
/** Shorter strings are never made of parts. */
const MIN_JOINED_LENGTH = 13;

let lastMark = 0;

/** Returns the bytes of all but the strings' characters. */
function walk(roots: readonly unknown[], onString: (text: string) => void): number {
  const mark = ++lastMark;
  const pending: (readonly unknown[])[] = [roots];
  let bytes = 0;
  const visit = (value: unknown): void => {
    if (typeof value === "string") onString(value);
    else if (value instanceof LuaTable) {
      if (value.mark === mark) return;
      value.mark = mark;
      // The libraries differ between releases, and hold nothing of a run but the tables of its arguments.
      if (value.readOnly) return void pending.push(value.entries.filter((each) => each instanceof LuaTable));
      bytes += value.bytes;
      if (value.length > 0) pending.push(value.array);
      if (!value.hasOnlyArray) pending.push(value.entries);
      if (value.metatable !== undefined) pending.push([value.metatable]);
    } else if (value instanceof Keeper) {
      if (value.mark === mark) return;
      value.mark = mark;
      const kept = value.read();
      bytes += KEEPER_BYTES + SLOT_BYTES * kept.length;
      pending.push(kept);
    } else if (Array.isArray(value)) pending.push(value);
    else if (typeof value === "function" || (typeof value === "object" && value !== null)) {
      bytes += FUNCTION_BYTES;
      visit((value as Keeping).keeper);
    }
  };
  for (let list = pending.pop(); list !== undefined; list = pending.pop()) list.forEach(visit);
  return bytes;
}

/** Keeps V8 from dropping the reading of a string. */
const lastRead = new Uint8Array(1);

/** Makes V8 copy a string's parts into one piece, and let go of them. */
export function flattened(text: string): string {
  if (text.length >= MIN_JOINED_LENGTH) lastRead[0] = text.charCodeAt(0);
  return text;
}

/** `estimate`: what it can hold at most, by all that it has allocated. */
export function census(roots: readonly unknown[], estimate: number): number {
  let ofStrings = 0;
  const others = walk(roots, ({ length }) => (ofStrings += STRING_BYTES / 2 + length));
  // Strings have no identity, so one counts again for each reference.
  if (others + ofStrings > estimate) return Math.max(others, estimate);
  walk(roots, flattened);
  return others + ofStrings;
}
