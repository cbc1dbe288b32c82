/** The calls that keys of every type take. */
import type { Reply } from "../../../core/reply.ts";
import { call, type Word } from "../call.ts";
import { arrayOf, bigintOf, bytesListOf, bytesOrNull, countOf, isOne, orNull, textOf } from "../replies.ts";

export const exists = () => call("exists", [], isOne);

/** Whether it existed. */
export const remove = () => call("del", [], isOne);

/** Whether the key exists. */
export const expire = (afterMs: number) => call("pexpire", [afterMs], isOne);

/** Whether it had an expiry. */
export const persist = () => call("persist", [], isOne);

/** Milliseconds; -1 without an expiry, -2 without the key. */
export const ttl = () => call("pttl", [], bigintOf);

export const version = () => call(".version", [], countOf);

/** Null without the key. Only strings have a `value`. */
export const entry = () =>
  call(
    ".entry",
    [],
    orNull((reply) => {
      const [type, revision, left, value] = arrayOf(reply);
      return {
        type: textOf(type!),
        version: countOf(revision!),
        ttl: bigintOf(left!),
        value: bytesOrNull(value!),
      };
    }),
  );

/** The reply of a scan. */
interface Page {
  /** Where the next step begins; null at the end. */
  readonly next: Uint8Array | null;
  readonly elements: readonly Uint8Array[];
}

export function pageOf(reply: Reply): Page {
  const [next, elements] = arrayOf(reply);
  return { next: bytesOrNull(next!), elements: bytesListOf(elements!) };
}

export type ElementScan = ".sscan" | ".hscan" | ".zscan";

/** One page of a collection. A field is followed by its value, a member of a sorted set by its score. */
export const scanElements = (name: ElementScan, from: Uint8Array, limit: Word) =>
  call(name, [from, limit, ""], pageOf);
