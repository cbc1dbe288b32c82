/** The calls of strings, and of counters: strings that hold a signed 64-bit integer in decimal. */
import { type Call, call, type Optional, withOptions, type Word } from "../call.ts";
import { bigintOf, bytesOrNull, nothing } from "../replies.ts";

/** The options are sent in the order of the object's members. */
export type SetOptions = Optional<{ px: number; keepttl: boolean; nx: boolean; xx: boolean }>;

const GET: Call<Uint8Array | null, "get"> = { name: "get", rest: [], decode: bytesOrNull };

/** `get` and `set` are on the hot path, so they allocate as little as they can. */
export const get = () => GET;

export const set = (value: Uint8Array, options?: SetOptions): Call<void, "set"> =>
  options === undefined
    ? { name: "set", rest: [value], decode: nothing }
    : call("set", withOptions([value], options), nothing);

/** Sets only a missing key. Answers whether it did. */
export const add = (value: Uint8Array, options?: SetOptions) =>
  call("set", withOptions([value], { nx: true, ...options }), (reply) => reply !== null);

/** Answers the new value. */
export const increment = (by: Word) => call("incrby", [by], bigintOf);

export const decrement = (by: Word) => call("decrby", [by], bigintOf);
