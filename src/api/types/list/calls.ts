/** The calls of lists. Index 0 is the head and -1 the tail; ranges include both ends. */
import { NullArray, type Reply } from "../../../core/reply.ts";
import { call, keyedCall, type Word } from "../call.ts";
import { arrayOf, bytesListOf, bytesOrNull, countOf, nothing, orNull } from "../replies.ts";

export type End = "head" | "tail";

export const sideOf = (end: End): string => (end === "head" ? "left" : "right");

const elementsOf = (reply: Reply): Uint8Array[] => (reply instanceof NullArray ? [] : bytesListOf(reply));

/** The elements keep their order at either end. Answers the new size. */
export const push = (at: End, elements: readonly Word[]) =>
  call(at === "head" ? "lpush" : "rpush", at === "head" ? elements.toReversed() : elements, countOf);

export const pop = (at: End) => call(at === "head" ? "lpop" : "rpop", [], bytesOrNull);

export const popMany = (at: End, count: number) => call(at === "head" ? "lpop" : "rpop", [count], elementsOf);

export const waitAndPop = (key: Word, at: End, count: number, waitMs: number) =>
  keyedCall("blmpop", [waitMs / 1000, 1, key, sideOf(at), "count", count], (reply) =>
    Array.isArray(reply) ? elementsOf(arrayOf(reply)[1]!) : [],
  );

/** Answers the element, or null if there was none. */
export const move = (key: Word, destination: Word, from: End, to: End, waitMs?: number) =>
  keyedCall(
    waitMs ? "blmove" : "lmove",
    [key, destination, sideOf(from), sideOf(to), ...(waitMs ? [waitMs / 1000] : [])],
    (reply) => (reply instanceof Uint8Array ? reply : null),
  );

export const set = (index: number, element: Word) => call("lset", [index, element], nothing);

/** Removes up to `count` equal elements from the head on; 0: all. Answers how many. */
export const remove = (element: Word, count: number) => call("lrem", [count, element], countOf);

export const trim = (first: number, last: number) => call("ltrim", [first, last], nothing);

export const get = (index: number) => call("lindex", [index], bytesOrNull);

export const indexOf = (element: Word) => call("lpos", [element], orNull(countOf));

export const range = (first: number, last: number) => call("lrange", [first, last], elementsOf);

export const size = () => call("llen", [], countOf);
