/**
 * The shard as one script's commands see it. Writes are buffered until the script ends, and work is counted.
 */
import { binaryBytes } from "../../core/bytes.ts";
import { fnv1a } from "../../core/encoding/fnv.ts";
import type {
  LoadedRange,
  LoadedRecord,
  RangeRequest,
  RecordReader,
  RecordWriter,
} from "../../core/records.ts";
import type { Reply } from "../../core/reply.ts";
import { OperationContext } from "../commands/operation-context.ts";
import { OLD_LIMITS } from "../compat/scripts.ts";
import type { Args, CommandSpec } from "../engine/contract.ts";
import {
  elementCount,
  elementSpace,
  type Header,
  headerType,
  newElementSpace,
} from "../engine/keys/header.ts";
import { countRead } from "../engine/keys/key-counts.ts";
import { idOf } from "../engine/keys/record-ids.ts";
import type { Meter } from "../engine/limits/meter.ts";
import type { BatchHeader } from "../engine/state/batch.ts";
import { firstByteOf, OpenRecords } from "../engine/state/open-records.ts";
import type { Scope } from "../engine/state/scope.ts";
import type { ShardContext, ShardState } from "../engine/state/shard-state.ts";
import { isTask, isWork, PAUSE, PIECE, type Task, type Work } from "../engine/work.ts";
import { MAX_ORDERED_FIELDS, orderOf } from "../types/hash/field-order.ts";
import { HASH } from "../types/hash/hashes.ts";
import { BUFFERED_RECORD_BYTES, LIMITS, type Limits, MAX_BUFFERED_BYTES, ScriptLimit } from "./limits.ts";

const ACCESSES_PER_LOAD = 200;
const EMPTY_RANGE: LoadedRange = { entries: [], more: false };

export class Workspace implements RecordWriter {
  readonly conditions: BatchHeader;
  readonly limits: Limits;
  /** The meter of the operation. It counts the reads of what was there before the script, and the final writes. */
  readonly #meter: Meter;
  readonly #open: OpenRecords;
  /** Later element spaces are those of collections that the script itself has created. */
  readonly #lastSpace: string;
  #dropped: string[] | null = null;
  readonly #context: OperationContext;
  readonly #counts: Pick<ShardState, "keys" | "collections" | "expiring">;
  /** Spaces that were loaded as a whole, as they were before the script. */
  #loaded: Map<string, LoadedRange> | undefined;
  /**
   * Since `SINCE.costs`, a command is also charged for computation and is subject to the command limits.
   */
  readonly #isMetered: boolean;
  /** How many notes about offered keys the operation had before the script. */
  readonly #earlierNotes: number;
  #accesses = 0;
  #bufferedBytes = 0;
  #nextPause: number;

  /** Must end in `commit` or `discard`. */
  constructor(context: ShardContext, scope: Scope) {
    const { shard, meter, time, maxValueBytes, clusterVersion } = context;
    this.conditions = { time, maxValueBytes, clusterVersion, seed: Math.floor(context.random() * 2 ** 31) };
    this.#meter = meter;
    this.#open = meter.records instanceof OpenRecords ? meter.records : new OpenRecords(meter.records);
    this.#lastSpace = newElementSpace(shard.version);
    this.#context = new OperationContext(shard, (at) => context.noteExpiry(at));
    this.#context.scope = scope;
    this.#isMetered = meter.inForce;
    this.limits = this.#isMetered ? LIMITS : OLD_LIMITS;
    this.#nextPause = this.limits.accessesPerTurn;
    this.#counts = { keys: shard.keys, collections: shard.collections, expiring: shard.expiring.copy() };
    this.#earlierNotes = shard.offered.notes.length;
    shard.history.holdBack();
  }

  *commit(): Task<void> {
    const meter = this.#meter;
    yield* this.#open.accept(meter);
    if (this.#open !== meter.records) yield* this.#open.writeTo(meter.records);
    if (this.#dropped !== null) for (const space of this.#dropped) meter.drop(space);
    this.#context.shard.history.release(true);
  }

  /**
   * Drops the buffered writes. Command numbers stay used. Removal and expiry notes stay too; they only cause
   * a recheck.
   */
  discard(): void {
    this.#open.discard();
    Object.assign(this.#context.shard, this.#counts);
    this.#context.shard.offered.notes.length = this.#earlierNotes;
    this.#context.shard.history.release(false);
  }

  get(space: string, id: string): Uint8Array | undefined {
    const record = this.#open.find(space, id);
    let value = record?.proposed;
    if (value === undefined && (record?.value !== undefined || !this.#isOwn(space))) {
      value = record?.value === undefined ? this.#open.read(space, id, record) : record.value;
      this.#meter.countRead(space, id, value ?? undefined);
    }
    this.count(1 + ((value?.length ?? 0) >>> 10));
    return value ?? undefined;
  }

  firstByte(space: string, id: string): number {
    this.count(1);
    const proposed = this.#open.find(space, id)?.proposed;
    return proposed === undefined ? this.#earlierFirstByte(space, id) : firstByteOf(proposed);
  }

  #earlierFirstByte(space: string, id: string): number {
    return this.#isOwn(space) ? -1 : this.#meter.firstByte(space, id);
  }

  #isOwn(space: string): boolean {
    return space.charCodeAt(0) === this.#lastSpace.charCodeAt(0) && space > this.#lastSpace;
  }

  put(space: string, id: string, value: Uint8Array): void {
    this.count(2 + ((id.length + value.length) >>> 8));
    this.#buffer(space, id, value);
  }

  delete(space: string, id: string): void {
    this.count(2);
    this.#buffer(space, id, null);
  }

  #buffer(space: string, id: string, value: Uint8Array | null): void {
    const earlier = this.#open.propose(space, id, value);
    // The history keeps every version of a key's header until the script ends.
    const replaced = space === this.#context.shard.keySpace ? undefined : earlier;
    this.#bufferedBytes +=
      (value?.length ?? 0) +
      (replaced === undefined ? BUFFERED_RECORD_BYTES + id.length : -(replaced?.length ?? 0));
    if (this.#bufferedBytes > MAX_BUFFERED_BYTES && this.#isMetered) throw new ScriptLimit("writes");
  }

  drop(space: string): void {
    this.count(2);
    this.#open.discard(space);
    (this.#dropped ??= []).push(space);
  }

  get isShardFull(): boolean {
    return this.#context.shard.bound?.refusesGrowth === true;
  }

  get bufferedBytes(): number {
    return this.#bufferedBytes;
  }

  get accesses(): number {
    return this.#accesses;
  }

  count(accesses: number): void {
    this.#accesses += accesses;
    if (this.#accesses > this.limits.accesses) throw new ScriptLimit("accesses");
  }

  /** Most commands need neither ranges nor a pause, and are answered without a task. */
  perform(spec: CommandSpec, args: Args): Reply | Task<Reply> {
    const pauses = this.#endsTurn();
    if (pauses || spec.ranges !== undefined) return this.#performLater(spec, args, pauses);
    this.#begin();
    return this.#run(spec, args, this.#accesses);
  }

  *#performLater(spec: CommandSpec, args: Args, pauses: boolean): Task<Reply> {
    if (pauses) yield PAUSE;
    this.#begin();
    const context = this.#context;
    const start = this.#accesses;
    if (spec.ranges !== undefined) {
      const requests = this.#isMetered
        ? context.meter.ranges(spec, this, args, context)
        : spec.ranges(this, args, context);
      const loaded: LoadedRange[] = [];
      for (const request of requests) loaded.push(yield* this.#range(request, args[0]));
      context.loaded = loaded;
    }
    const started = this.#run(spec, args, start);
    return isTask(started) ? yield* started : started;
  }

  #begin(): void {
    const context = this.#context;
    context.beginUnder(this.conditions, ++context.shard.version);
    if (this.#isMetered) context.meter.begin(true);
  }

  /** `start`: the accesses before this command. */
  #run(spec: CommandSpec, args: Args, start: number): Reply | Task<Reply> {
    const context = this.#context;
    context.shard.history.command = spec.id;
    context.misses = 0;
    const result = this.#isMetered
      ? context.meter.run(spec, this, args, context)
      : spec.run(this, args, context);
    this.#countAtLeast(start + context.meter.work);
    countRead(spec, args, context);
    return isWork(result) ? this.#finish(result, start) : result;
  }

  *#finish(work: Work, start: number): Task<Reply> {
    for (;;) {
      const before = this.#accesses;
      const { done, value } = work.next();
      this.#countAtLeast(start + this.#context.meter.work);
      if (done === true) return value;
      // Some pieces only compute; the meter has counted them.
      if (!this.#isMetered) this.#countAtLeast(before + PIECE);
      if (this.#endsTurn()) yield PAUSE;
    }
  }

  #countAtLeast(accesses: number): void {
    if (accesses > this.#accesses) this.count(accesses - this.#accesses);
  }

  /** Not after every piece of a command: a pause may cost another pass through the Lua code. */
  #endsTurn(): boolean {
    if (this.#accesses <= this.#nextPause) return false;
    this.#nextPause = this.#accesses + this.limits.accessesPerTurn;
    return true;
  }

  /** `key`: whose elements these probably are. */
  *#range(request: RangeRequest, key: Uint8Array | undefined): Task<LoadedRange> {
    const header = key && this.get(this.#context.shard.keySpace, idOf(key));
    const isWholeHash =
      request.whole === true &&
      header !== undefined &&
      headerType(header) === HASH &&
      elementSpace(header) === request.space;
    const guessed = isWholeHash ? guessFields(this, header) : null;
    if (guessed !== null) return guessed;
    const widened = this.#open.widen(request, "proposed");
    const stored = yield* this.#stored(widened);
    this.count((stored.entries.length + widened.limit - request.limit) >>> 2);
    const range = this.#open.merge(
      request,
      stored,
      "proposed",
      (id) => this.#earlierFirstByte(request.space, id) >= 0,
    );
    if (isWholeHash) noteFields(this, range);
    return range;
  }

  *#stored(request: RangeRequest): Task<LoadedRange> {
    const { space, from, limit } = request;
    if (this.#isOwn(space)) return EMPTY_RANGE;
    const isFromStart = from === "" && request.ranks === undefined;
    const known = isFromStart ? this.#loaded?.get(space) : undefined;
    if (known !== undefined && known.entries.length <= limit) return known;
    const range = (yield { type: "load", requests: [request] })![0]!;
    this.count(ACCESSES_PER_LOAD);
    for (const { id, value } of range.entries) this.count(1 + ((id.length + value.length) >>> 8));
    if (isFromStart && !range.more) (this.#loaded ??= new Map()).set(space, range);
    return range;
  }
}

// Lets scripts read small hashes without loading a range. A hash's header has a number for each field
// (`field-order.ts`), and most hashes use the same few names, so the shard records the last name seen for
// each number. These hints are stored as records, because whether a script suspends counts towards its limits
// and must be the same on every replica.

const SPACE = "f";
const MAX_NAME_BYTES = 64;

const slotOf = (hash: number): string => String.fromCharCode((hash >>> 8) & 0xff, hash & 0xff);

function noteFields(records: RecordWriter, { entries }: LoadedRange): void {
  if (entries.length > MAX_ORDERED_FIELDS || entries.some(({ id }) => id.length > MAX_NAME_BYTES)) return;
  for (const { id } of entries) records.put(SPACE, slotOf(fnv1a(id)), binaryBytes(id));
}

/** Null unless the notes lead to as many different fields as the hash has. */
function guessFields(records: RecordReader, hash: Header): LoadedRange | null {
  const space = elementSpace(hash);
  const entries: LoadedRecord[] = [];
  const seen: number[] = [];
  for (const number of orderOf(hash)) {
    if (seen.includes(number & 0xffff)) continue;
    seen.push(number & 0xffff);
    const name = records.get(SPACE, slotOf(number));
    if (name === undefined) return null;
    const id = idOf(name);
    const value = records.get(space, id);
    if (value === undefined) return null;
    // Sorted as they come, which takes a fraction of the time of `sort` for so few.
    let at = entries.length;
    for (; at > 0 && entries[at - 1]!.id > id; at--) entries[at] = entries[at - 1]!;
    entries[at] = { id, value, idBytes: name };
  }
  return entries.length === elementCount(hash) ? { entries, more: false } : null;
}
