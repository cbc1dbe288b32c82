/**
 * One command's view of a hash whose fields have deadlines, or may get some. Changes are buffered until
 * `save`. A field that has expired counts as absent. A change unpacks a packed hash.
 */
import { TYPES } from "../../../api/types/table.ts";
import type { RangeRequest, RecordReader, RecordWriter } from "../../../core/records.ts";
import { Failure } from "../../../core/reply.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import type { ExpiryUnit } from "../../engine/arguments/expiry-time.ts";
import type { Args } from "../../engine/contract.ts";
import type { Draft } from "../../engine/keys/draft.ts";
import {
  draftOf,
  type ElementRange,
  findCollection,
  loadedElements,
  loadElements,
  NOTHING_TO_LOAD,
} from "../../engine/keys/elements.ts";
import {
  fieldCount,
  hasDeadlines,
  type Header,
  isPacked,
  newHashHeader,
  RESERVED_IDS,
  withCount,
  withDeadlines,
} from "../../engine/records/header.ts";
import { packedFields } from "../../engine/records/packed-hash.ts";
import { removeKey, storeKey } from "../../engine/keys/keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import type { Work } from "../../engine/work.ts";
import { deadlineInEffect, FieldDeadlines } from "./deadlines.ts";
import { withFields } from "./field-order.ts";

export const RESERVED_NAME = new Failure(
  `ERR a hash whose fields expire cannot have a field that begins with ${RESERVED_IDS.length} bytes 0xff`,
);

const FIRST_RESERVED: ElementRange = { from: RESERVED_IDS, limit: 1 };

/** `ranges` of a command that may give a hash its first deadline: looks for a field with a reserved name. */
export function loadReservedNames(
  records: RecordReader,
  args: Args,
  context: ShardContext,
): readonly RangeRequest[] {
  const hash = findCollection(records, context, keyArg(args, 0), TYPES.hash.code);
  if (hash === undefined || hash instanceof Failure || hasDeadlines(hash)) return NOTHING_TO_LOAD;
  return loadElements(hash, FIRST_RESERVED);
}

export class Fields {
  readonly #records: RecordReader;
  readonly #context: ShardContext;
  readonly #key: string;
  readonly #old: Header | undefined;
  /** The same, unless it is packed. Then its fields begin the draft of a new collection. */
  readonly #collection: Header | undefined;
  readonly #draft: Draft;
  readonly #deadlines: FieldDeadlines;
  readonly #added = new Set<string>();
  readonly #removed: string[] = [];
  /** False for a hash without deadlines, in which the reserved ids may be ordinary fields. */
  #isExpiring: boolean;
  #givenIn: ExpiryUnit | null = null;

  constructor(records: RecordReader, context: ShardContext, key: string, hash: Header | undefined) {
    this.#records = records;
    this.#context = context;
    this.#key = key;
    this.#old = hash;
    this.#collection = hash !== undefined && isPacked(hash) ? undefined : hash;
    this.#draft = draftOf(records, context, this.#collection);
    this.#deadlines = new FieldDeadlines(this.#draft);
    this.#isExpiring = hash !== undefined && hasDeadlines(hash);
    if (hash === undefined || !isPacked(hash)) return;
    for (const { id, value } of packedFields(hash)) this.set(id, value);
    this.#draft.changed = false;
  }

  /** Whether a field stands in the way of the first deadline. Needs `loadReservedNames`. */
  get hasReservedName(): boolean {
    const found = this.#old && loadedElements(this.#old, FIRST_RESERVED, this.#context.loaded[0]);
    return found !== undefined && found.entries.length > 0;
  }

  isReserved(field: string): boolean {
    return this.#isExpiring && field >= RESERVED_IDS;
  }

  get(field: string): Uint8Array | undefined {
    const isHidden = this.isReserved(field) || this.#context.isDue(this.#storedDeadline(field));
    return isHidden ? undefined : this.#draft.find(field);
  }

  /** 0 if the field has none. */
  deadlineOf(field: string): number {
    const at = this.#storedDeadline(field);
    if (at === 0 || this.#context.shard.rewinds.length === 0) return at;
    const origin = this.#deadlines.originOf(field, at);
    return deadlineInEffect(this.#records, this.#context, this.#key, { field, at, origin });
  }

  #storedDeadline(field: string): number {
    return this.#isExpiring ? this.#deadlines.of(field) : 0;
  }

  /** Stores `value` itself, and returns whether the field is new. An existing field keeps its deadline. */
  set(field: string, value: Uint8Array): boolean {
    if (this.#context.isDue(this.#storedDeadline(field))) this.delete(field);
    const isNew = this.#draft.find(field) === undefined;
    if (isNew) {
      this.#draft.create(field, value);
      this.#added.add(field);
    } else {
      this.#draft.update(field, value);
    }
    return isNew;
  }

  /** The field must have a record, whether it has expired or not. */
  delete(field: string): void {
    this.persist(field);
    this.#draft.delete(field);
    if (!this.#added.delete(field)) this.#removed.push(field);
  }

  /** Gives an existing field a deadline. One that has passed deletes the field, and the result is false. */
  expire(field: string, at: number, unit: ExpiryUnit): boolean {
    const { shard, time } = this.#context;
    if (at <= time) {
      this.delete(field);
      return false;
    }
    this.#isExpiring = true;
    this.#givenIn = unit;
    this.#deadlines.set({ field, at, origin: shard.originOf(unit.absolute ? null : time) });
    return true;
  }

  /** Adds `length` to the live deadlines up to `last` whose origin qualifies. Returns how many those were. */
  postpone(length: number, last: number, qualifies: (origin: Uint8Array) => boolean): number {
    const { shard, time } = this.#context;
    const moved = [...this.#deadlines.between(time + 1, last)].filter(({ origin }) => qualifies(origin));
    for (const { field, at } of moved)
      this.#deadlines.set({ field, at: at + length, origin: shard.originOf(time + length) });
    return moved.length;
  }

  /** Returns whether the field had a deadline. */
  persist(field: string): boolean {
    return this.#isExpiring && this.#deadlines.clear(field);
  }

  /** Stores the changes, if there are any. The key goes with the last field that has not expired. */
  *save(records: RecordWriter): Work<void> {
    if (!this.#draft.changed) return;
    const [context, key, old, deadlines] = [this.#context, this.#key, this.#old, this.#deadlines];
    const collection = this.#collection;
    const fields =
      (collection === undefined ? 0 : fieldCount(collection)) + this.#added.size - this.#removed.length;
    const expiring = this.#isExpiring ? deadlines.size : 0;
    const first = expiring === 0 ? 0 : deadlines.at(0);
    const last = expiring > 0 && expiring === fields ? deadlines.at(expiring - 1) : 0;
    if (fields === 0 || context.isDue(last)) {
      if (old !== undefined) removeKey(records, context, key, old);
      return;
    }
    yield* this.#draft.writeInPieces(records);
    const { size } = this.#draft;
    const counted =
      collection === undefined
        ? newHashHeader(old, context.version, size)
        : withCount(collection, context.version, size);
    const header = withFields(withDeadlines(counted, fields, first, last), [...this.#added], this.#removed);
    storeKey(records, context, key, old, header, this.#givenIn);
  }
}
