/**
 * The deadlines of a hash's fields (data/RECORDS.md, "Deadlines of hash fields"). They are records in the
 * hash's own space, after all fields, so whatever copies or moves a collection takes them along.
 */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { readU64, writeU64 } from "../../../core/encoding/big-endian.ts";
import type { RecordReader } from "../../../core/records.ts";
import type { Draft } from "../../engine/keys/draft.ts";
import { draftOf, findElement } from "../../engine/keys/elements.ts";
import {
  expiryId,
  fieldCount,
  fieldExpirySpaceOf,
  firstDeadline,
  hasDeadlines,
  type Header,
  RESERVED_IDS,
} from "../../engine/records/header.ts";
import { reachedSince } from "../../engine/state/rewinds.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { Tree } from "../../engine/tree/tree.ts";
import { endsPiece, type Work } from "../../engine/work.ts";

const TREE = `${RESERVED_IDS}t`;
const BY_FIELD = `${RESERVED_IDS}d`;
const TIME_BYTES = 8;

interface Deadline {
  readonly field: string;
  readonly at: number;
  /** As in the index of keys that expire. */
  readonly origin: Uint8Array;
}

const treeKey = (at: number, field = ""): Uint8Array => binaryBytes(expiryId(at, field));

export class FieldDeadlines {
  readonly #draft: Draft;
  #opened: Tree | undefined;

  constructor(draft: Draft) {
    this.#draft = draft;
  }

  get #tree(): Tree {
    return (this.#opened ??= new Tree(this.#draft, TREE));
  }

  get size(): number {
    return this.#tree.size;
  }

  /** 0 if the field has none. */
  of(field: string): number {
    const record = this.#draft.find(BY_FIELD + field);
    return record === undefined ? 0 : readU64(record, 0);
  }

  /** The deadline that has `rank` earlier ones. */
  at(rank: number): number {
    return readU64(this.#tree.at(rank).key(), 0);
  }

  /** How many deadlines are at or before this time. */
  countUpTo(time: number): number {
    return this.#tree.rank(treeKey(time + 1));
  }

  /** The deadlines from `first` to `last`, inclusive and in order. Nothing may change meanwhile. */
  *between(first: number, last: number): Generator<Deadline> {
    for (const place = this.#tree.seek(treeKey(first)); place.valid; place.move(1)) {
      const key = place.key();
      const at = readU64(key, 0);
      if (at > last) return;
      yield { field: binaryString(key.subarray(TIME_BYTES)), at, origin: place.value() };
    }
  }

  originOf(field: string, at: number): Uint8Array {
    return this.#tree.get(treeKey(at, field))!;
  }

  set({ field, at, origin }: Deadline): void {
    this.clear(field);
    const record = new Uint8Array(TIME_BYTES);
    writeU64(record, 0, at);
    this.#draft.create(BY_FIELD + field, record);
    this.#tree.set(treeKey(at, field), origin);
  }

  /** Returns whether the field had a deadline. */
  clear(field: string): boolean {
    const at = this.of(field);
    if (at === 0) return false;
    this.#draft.delete(BY_FIELD + field);
    return this.#tree.delete(treeKey(at, field));
  }
}

export const deadlinesOf = (records: RecordReader, context: ShardContext, hash: Header): FieldDeadlines =>
  new FieldDeadlines(draftOf(records, context, hash));

/** The value of a field that exists at the context's time. */
export function findField(
  records: RecordReader,
  context: ShardContext,
  hash: Header | undefined,
  field: string,
): Uint8Array | undefined {
  if (hash === undefined) return undefined;
  if (hasDeadlines(hash)) {
    if (field >= RESERVED_IDS) return undefined;
    const mayBeDue = firstDeadline(hash) <= context.clock;
    if (mayBeDue && context.isDue(deadlinesOf(records, context, hash).of(field))) return undefined;
  }
  return findElement(records, hash, field);
}

/** How many fields have expired and are not removed yet. */
export function countDue(records: RecordReader, context: ShardContext, hash: Header): number {
  if (!context.isDue(firstDeadline(hash))) return 0;
  const deadlines = deadlinesOf(records, context, hash);
  const due = deadlines.countUpTo(context.clock);
  // A read must wait until the log time has reached the last of them too.
  context.isDue(deadlines.at(due - 1));
  return due;
}

export const countLive = (records: RecordReader, context: ShardContext, hash: Header | undefined): number =>
  hash === undefined ? 0 : fieldCount(hash) - countDue(records, context, hash);

/** Those of the hash's records that are fields and have not expired. */
export function* liveFields<Entry extends { readonly id: string }>(
  records: RecordReader,
  context: ShardContext,
  hash: Header,
  entries: readonly Entry[],
): Work<readonly Entry[]> {
  if (!hasDeadlines(hash)) return entries;
  const deadlines = firstDeadline(hash) <= context.clock ? deadlinesOf(records, context, hash) : null;
  const live: Entry[] = [];
  for (const [at, entry] of entries.entries()) {
    if (entry.id < RESERVED_IDS && !context.isDue(deadlines?.of(entry.id) ?? 0)) live.push(entry);
    if (endsPiece(at + 1)) yield;
  }
  return live;
}

/** As `expiryInEffect` for keys: earlier than `at` if the field's lifetime began in a rewound clock jump. */
export function deadlineInEffect(
  records: RecordReader,
  { shard, time }: ShardContext,
  key: string,
  { at, origin }: Deadline,
): number {
  const moving = shard.rewinds.find(
    (rewind, nth, all) =>
      rewind.moves(at, origin, reachedSince(all, nth, time)) &&
      // A hash that has been renamed or moved since keeps its stored deadlines.
      records.firstByte(fieldExpirySpaceOf(shard.epoch), expiryId(at - rewind.length, key)) >= 0,
  );
  return at - (moving?.length ?? 0);
}
