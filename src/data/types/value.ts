/** All that a key holds as one value, for the types that Redis has too. DUMP, RESTORE and SORT use it. */
import { binaryString } from "../../core/bytes.ts";
import { tooLarge } from "../../core/reasons.ts";
import type { RecordReader, RecordWriter } from "../../core/records.ts";
import type { Failure } from "../../core/reply.ts";
import { VALUE_TOO_LARGE } from "../engine/failures.ts";
import type { Header } from "../engine/records/header.ts";
import { clearKey } from "../engine/keys/keys.ts";
import type { ShardContext } from "../engine/state/shard-state.ts";
import type { Work } from "../engine/work.ts";
import type { Scored } from "./sorted-set/arguments.ts";

export type Value = PlainValue | StreamValue;

export type PlainValue =
  | { readonly type: "string"; readonly bytes: Uint8Array }
  | {
      readonly type: "list" | "set" | "hash";
      /** For a hash: field, value, field, value, … */
      readonly elements: readonly Uint8Array[];
      /** Only of a hash in which a field expires: when each does, in milliseconds since 1970, or 0. */
      readonly deadlines?: readonly number[];
    }
  | { readonly type: "zset"; readonly entries: readonly Scored[] };

export interface ExpiringHash {
  readonly type: "hash";
  readonly elements: readonly Uint8Array[];
  readonly deadlines: readonly number[];
}

/** The latest deadline of a field that Redis takes. */
export const MAX_FIELD_DEADLINE = 2 ** 46 - 1;

export const hasExpiringFields = (value: Value): value is ExpiringHash => "deadlines" in value;

export interface StreamValue {
  readonly type: "stream";
  readonly entries: readonly { readonly id: bigint; readonly fields: readonly Uint8Array[] }[];
  readonly lastId: bigint;
  readonly maxDeletedId: bigint;
  readonly entriesAdded: number;
  /** From a Redis before 7.0, which did not count what groups have read. */
  readonly lacksCounters?: boolean;
  /** The source remembers ids of idempotent producers (`XADD … IDMP`), which Kvorum does not have. */
  readonly hasProducers?: boolean;
  readonly groups: readonly GroupValue[];
}

export interface GroupValue {
  readonly name: Uint8Array;
  readonly lastId: bigint;
  readonly entriesRead: number | null;
  readonly consumers: readonly {
    readonly name: Uint8Array;
    readonly seenAt: number;
    /** Null if it never got an entry. */
    readonly activeAt: number | null;
    readonly pending: readonly Pending[];
  }[];
  /** The pending entries that XNACK has left without an owner, in the order of their release. */
  readonly released: readonly Omit<Pending, "time">[];
}

export interface Pending {
  readonly id: bigint;
  readonly time: number;
  readonly count: number;
}

/** How a type converts a key to and from its value. */
export interface WholeValue<V extends Value> {
  /** `read` expects all elements to have been loaded as the first range. */
  readonly loadsElements?: true;
  read(records: RecordReader, context: ShardContext, key: string, header: Header): Work<V | Failure>;
  /** Replaces whatever the key holds. A failure changes nothing. */
  replace(records: RecordWriter, context: ShardContext, key: Uint8Array, value: V): Work<Failure | null>;
}

export const TOO_LARGE_TO_READ = tooLarge("collection", " to be read at once");

export const hasReleased = ({ groups }: StreamValue): boolean =>
  groups.some(({ released }) => released.length > 0);

/** All strings of the value, without scores, ids and groups. */
export function stringsOf(value: Value): readonly Uint8Array[] {
  if (value.type === "string") return [value.bytes];
  if (value.type === "stream") return value.entries.flatMap(({ fields }) => fields);
  return value.type === "zset" ? value.entries.map(({ member }) => member) : value.elements;
}

/** Builds `replace` from a function that stores a value under an absent key. */
export function replacing<V extends Value>(
  store: (records: RecordWriter, context: ShardContext, key: Uint8Array, value: V) => Work<unknown>,
): WholeValue<V>["replace"] {
  return function* (records, context, key, value) {
    if (stringsOf(value).some(({ length }) => length > context.maxValueBytes)) return VALUE_TOO_LARGE;
    clearKey(records, context, binaryString(key));
    yield* store(records, context, key, value);
    return null;
  };
}
