/** The calls of ledgers. Their replies are untrusted until they are checked with `verify.ts`. */
import { call, type Optional, withOptions, type Word } from "../call.ts";
import { isOne, orNull } from "../replies.ts";
import { appendedOf, checkStepOf, entriesOf, extensionOf, headOf, inclusionOf } from "./replies.ts";

/** With `ifSize`, only while the ledger has so many entries. */
export function append(entries: readonly Word[], ifSize?: number) {
  const first = withOptions(entries.slice(0, 1), { ifsize: ifSize, more: entries.length > 1 });
  return call("ledger.append", first.concat(entries.slice(1)), appendedOf);
}

/** Here and below, `size` chooses an earlier head than the present one. */
export const head = (size?: number) => call("ledger.head", withOptions([], { size }), headOf);

export const range = (first: number, last: number) => call("ledger.range", [first, last], entriesOf);

/** Entries from an index on, with the proof that the head includes them. Null if there is no such entry. */
export const inclusion = (index: number, { count, size }: Optional<{ count: number; size: number }>) =>
  call("ledger.prove", withOptions([index], { count, size }), orNull(inclusionOf));

/** The proof that the head extends the one of `from` entries. */
export const extension = (from: number, size?: number) =>
  call("ledger.prove", withOptions([], { from, size }), extensionOf);

/** The replica that answers recomputes its hashes. */
export const verify = (from: number, count?: number) =>
  call("ledger.verify", withOptions([], { from, count }), checkStepOf);

/** Only if this is its present root. Answers whether there was a ledger. */
export const drop = (root: Word) => call("ledger.drop", [root], isOne);
