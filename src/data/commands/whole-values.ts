/** Reads or replaces all that a key holds, whatever its type. */
import { tooLarge } from "../../api/too-large.ts";
import { unreachable } from "../../core/assert.ts";
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../core/records.ts";
import { Failure } from "../../core/reply.ts";
import { wholeEntries } from "../engine/elements.ts";
import { inOrder } from "../types/hash/field-order.ts";
import { hset } from "../types/hash/hashes.ts";
import {
  HASH,
  type Header,
  headerType,
  LIST,
  SET,
  SORTED_SET,
  STRING,
  stringValue,
} from "../engine/header.ts";
import { findKeyToReplace, removeKey, storeString } from "../engine/keys.ts";
import { List } from "../types/list/list.ts";
import type { PlainValue } from "./rdb/value.ts";
import { sadd } from "../types/set/sets.ts";
import type { ShardContext } from "../engine/shard-state.ts";
import { replaceBySortedSet, SortedSet } from "../types/sorted-set/sorted-set.ts";
import { inPieces, type Work } from "../engine/work.ts";

const TOO_LARGE = tooLarge("collection", " to be read at once");

/** Reads the key's whole value; null if its type has no such form. Sets and hashes need `loadWhole` first. */
export function* wholeValue(
  records: RecordReader,
  context: ShardContext,
  key: string,
  header: Header,
): Work<PlainValue | Failure | null> {
  const type = headerType(header);
  if (type === STRING) return { type: "string", bytes: stringValue(header) };
  if (type === LIST) {
    const list = new List(records, context, key, header);
    const elements = yield* list.slice(0, list.size);
    return elements instanceof Failure ? TOO_LARGE : { type: "list", elements };
  }
  if (type === SORTED_SET) {
    const entries = yield* new SortedSet(records, context, header).entries();
    return entries instanceof Failure ? TOO_LARGE : { type: "zset", entries };
  }
  if (type !== SET && type !== HASH) return null;
  const entries = wholeEntries(records, context, key, type);
  if (entries instanceof Failure) return entries;
  const elements: Uint8Array[] = [];
  yield* inPieces(type === HASH ? inOrder(header, entries) : entries, ({ id, value }) => {
    elements.push(binaryBytes(id));
    if (type === HASH) elements.push(value);
  });
  return { type: type === HASH ? "hash" : "set", elements };
}

/** All strings of the value, without scores. */
export function stringsOf(value: PlainValue): readonly Uint8Array[] {
  if (value.type === "string") return [value.bytes];
  return value.type === "zset" ? value.entries.map(({ member }) => member) : value.elements;
}

/** Replaces the key's value; null only removes the key. The caller must have checked the size limit. */
export function* replaceValue(
  records: RecordWriter,
  context: ShardContext,
  key: Uint8Array,
  value: PlainValue | null,
): Work<unknown> {
  const name = binaryString(key);
  const old = findKeyToReplace(records, context, name);
  if (old !== undefined) removeKey(records, context, name, old);
  if (value === null) return;
  switch (value.type) {
    case "string":
      return storeString(records, context, name, undefined, value.bytes, 0);
    case "set":
      return yield* sadd(records, [key, ...value.elements], context);
    case "hash":
      return yield* hset(records, [key, ...value.elements], context);
    case "zset":
      return yield* replaceBySortedSet(records, context, key, value.entries);
    case "list": {
      const list = new List(records, context, name, undefined);
      yield* inPieces(value.elements, (element) => list.push("right", element));
      return yield* list.save(records, context);
    }
    default:
      return unreachable(value);
  }
}
