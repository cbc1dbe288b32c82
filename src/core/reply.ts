/**
 * Command replies, independent of any wire format. The RESP endpoint encodes them as RESP2 or RESP3; nodes
 * forward them to each other in a compact form (`reply-codec.ts`).
 */

import type { ErrorCode } from "./errors.ts";

/** A RESP simple string, such as OK. */
export class Status {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
}
/**
 * An error reply; `message` starts with its upper-case prefix (ERR, WRONGTYPE, …), as in Redis. `code` is its
 * row in the error table, or null if a command rejected its arguments or key, which is always definite.
 */
export class Failure {
  readonly message: string;
  readonly code: ErrorCode | null;
  constructor(message: string, code: ErrorCode | null = null) {
    this.message = message;
    this.code = code;
  }
}
/** A floating-point reply. */
export class Double {
  readonly value: number;
  constructor(value: number) {
    this.value = value;
  }
}
/** A longitude or latitude, which Redis prints with more digits than other doubles. */
export class Coordinate extends Double {
  readonly decimals = 17;
}
/** Pairs in order: a RESP3 map, a flat array in RESP2. */
export class MapReply {
  readonly pairs: readonly (readonly [Reply, Reply])[];
  constructor(pairs: readonly (readonly [Reply, Reply])[]) {
    this.pairs = pairs;
  }
}
/** A map that RESP2 shows as an array of pairs, as XREAD answers. */
export class NestedMap extends MapReply {
  readonly nested = true;
}
/** Distinct members: a RESP3 set, an array in RESP2. */
export class SetReply {
  readonly members: readonly Reply[];
  constructor(members: readonly Reply[]) {
    this.members = members;
  }
}
/** A null array (`*-1` in RESP2), as an aborted EXEC answers; `null` itself is the null bulk string. */
export class NullArray {
  readonly kind = "null-array";
}

/**
 * `number` and `bigint` are integers (64-bit signed), `Uint8Array` a bulk string, `null` the null bulk
 * string.
 */
export type Reply =
  | null
  | number
  | bigint
  | boolean
  | Uint8Array
  | Status
  | Failure
  | Double
  | MapReply
  | SetReply
  | NullArray
  | readonly Reply[];

export const OK = new Status("OK");
export const QUEUED = new Status("QUEUED");
export const NULL_ARRAY = new NullArray();

/** An array of arrays as one flat array: how RESP2 shows pairs. Other replies stay as they are. */
export function flattened(reply: Reply): Reply {
  if (!Array.isArray(reply) || !Array.isArray(reply[0])) return reply;
  // `flat` takes several times as long.
  const flat: Reply[] = [];
  for (const pair of reply as readonly (readonly Reply[])[]) for (const part of pair) flat.push(part);
  return flat;
}
