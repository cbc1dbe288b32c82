/** Values as Redis serialises them, in dumps and in RDB files. This folder knows nothing of shards. */
import { type ByteReader, CodecError } from "../../../core/bytes.ts";
import type { Scored } from "../../types/sorted-set/arguments.ts";

/** A dump in memory, or a file. */
export type Input = Pick<ByteReader, "u8" | "u32" | "raw">;

export type Value = PlainValue | StreamValue;

export type PlainValue =
  | { readonly type: "string"; readonly bytes: Uint8Array }
  /** For a hash: field, value, field, value, … */
  | { readonly type: "list" | "set" | "hash"; readonly elements: readonly Uint8Array[] }
  | { readonly type: "zset"; readonly entries: readonly Scored[] };

export interface StreamValue {
  readonly type: "stream";
  readonly entries: readonly { readonly id: bigint; readonly fields: readonly Uint8Array[] }[];
  readonly lastId: bigint;
  readonly maxDeletedId: bigint;
  readonly entriesAdded: number;
  /** From a Redis before 7.0, which did not count what groups have read. */
  readonly lacksCounters?: boolean;
  readonly groups: readonly GroupValue[];
}

export interface GroupValue {
  readonly name: Uint8Array;
  readonly lastId: bigint;
  readonly entriesRead: number | null;
  readonly consumers: readonly {
    readonly name: Uint8Array;
    readonly seenAt: number;
    readonly pending: readonly Pending[];
  }[];
}

export interface Pending {
  readonly id: bigint;
  readonly time: number;
  readonly count: number;
}

/** The value may be well-formed, but is too large or of a kind that Kvorum lacks. */
export class UnsupportedValue extends Error {}

export function check(holds: boolean, otherwise: string): asserts holds {
  if (!holds) throw new CodecError(otherwise);
}
