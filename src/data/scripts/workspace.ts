/**
 * The shard as one script's commands see it. Writes are buffered until the script ends, and work is counted.
 */
import type { LoadedRange, RangeRequest, RecordReader, RecordWriter } from "../../core/records.ts";
import type { Reply } from "../../core/reply.ts";
import { SINCE } from "../../core/versions.ts";
import { OperationContext } from "../commands/operation-context.ts";
import { OLD_LIMITS } from "./old-data/rules.ts";
import type { Args, CommandSpec } from "../engine/contract.ts";
import { Meter } from "../engine/limits/meter.ts";
import { isPacked, newElementSpace } from "../engine/records/header.ts";
import { countRead } from "../engine/keys/key-counts.ts";
import type { BatchHeader } from "../engine/log/batch.ts";
import type { Scope } from "../engine/state/scope.ts";
import type { ShardContext } from "../engine/state/shard-state.ts";
import { TrialRecords } from "../engine/transactions/trial-records.ts";
import { isTask, isWork, PAUSE, PIECE, type Task, type Work } from "../engine/work.ts";
import type { Runner } from "./dispatcher.ts";
import { guessedRange, noteFields } from "./field-names.ts";
import {
  BUFFERED_RECORD_BYTES,
  HELD_BYTES,
  LIMITS,
  type Limits,
  MAX_BUFFERED_BYTES,
  MAX_HELD_BYTES,
  MAX_KEPT_RECORDS,
  ScriptLimit,
} from "./limits.ts";
import { Savepoint } from "./savepoint.ts";

const ACCESSES_PER_LOAD = 200;
const EMPTY_RANGE: LoadedRange = { entries: [], more: false };

/** Does not ask the store for collections that the script itself has created. */
class EarlierRecords implements RecordReader {
  readonly #records: RecordReader;
  readonly #lastSpace: string;

  constructor(records: RecordReader, version: number) {
    this.#records = records;
    this.#lastSpace = newElementSpace(version);
  }

  lacks(space: string): boolean {
    return space.charCodeAt(0) === this.#lastSpace.charCodeAt(0) && space > this.#lastSpace;
  }

  get(space: string, id: string): Uint8Array | undefined {
    return this.lacks(space) ? undefined : this.#records.get(space, id);
  }

  firstByte(space: string, id: string): number {
    return this.lacks(space) ? -1 : this.#records.firstByte(space, id);
  }
}

export class Workspace implements RecordWriter, Runner {
  readonly conditions: BatchHeader;
  readonly limits: Limits;
  readonly #records: RecordWriter;
  readonly #earlier: EarlierRecords;
  readonly #trial: TrialRecords;
  readonly #context: OperationContext;
  readonly #savepoint: Savepoint;
  /** Spaces that were loaded as a whole, as they were before the script. */
  #loaded: Map<string, LoadedRange> | undefined;
  /**
   * Since `SINCE.costs`, a command is also charged for computation and is subject to the command limits.
   */
  readonly #isMetered: boolean;
  #keptRecords = 0;
  #accesses = 0;
  #bufferedBytes = 0;
  heldBytes = 0;
  #nextPause: number;

  /** Must end in `commit` or `discard`. */
  constructor(records: RecordWriter, context: ShardContext, conditions: BatchHeader, scope: Scope) {
    const { shard } = context;
    this.conditions = conditions;
    this.#records = records;
    this.#earlier = new EarlierRecords(records, shard.version);
    this.#trial = new TrialRecords(this.#earlier);
    this.#context = new OperationContext(shard, context.noteExpiry, new Meter({ inScript: true }));
    this.#context.scope = scope;
    this.#isMetered = context.meter.inForce;
    this.limits = this.#isMetered ? LIMITS : OLD_LIMITS;
    this.#nextPause = this.limits.accessesPerTurn;
    this.#savepoint = new Savepoint(shard);
  }

  *commit(): Task<void> {
    yield* this.#trial.writeTo(this.#records);
    this.#savepoint.release();
  }

  /** Drops the buffered writes. Command numbers stay used. */
  discard(): void {
    this.#savepoint.rollBack();
  }

  get(space: string, id: string): Uint8Array | undefined {
    const value = this.#trial.get(space, id);
    this.count(1 + ((value?.length ?? 0) >>> 10));
    return value;
  }

  firstByte(space: string, id: string): number {
    this.count(1);
    return this.#trial.firstByte(space, id);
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
    // The history keeps every version of a key's header until the script ends.
    const isHeader = space === this.#context.shard.keySpace;
    const replaced = isHeader ? undefined : this.#trial.changed(space, id);
    // That excludes a packed hash, of which a script would otherwise pay for all fields with each one that it writes.
    const earlier = isHeader ? this.#trial.changed(space, id) : undefined;
    if (earlier && isPacked(earlier)) this.#bufferedBytes -= earlier.length;
    this.#bufferedBytes +=
      (value?.length ?? 0) +
      (replaced === undefined ? BUFFERED_RECORD_BYTES + id.length : -(replaced?.length ?? 0));
    if (this.#bufferedBytes > MAX_BUFFERED_BYTES && this.#isMetered) throw new ScriptLimit("writes");
    if (replaced === undefined) this.heldBytes += HELD_BYTES.record + id.length;
    if (this.heldBytes > MAX_HELD_BYTES && this.#limitsHeld) throw new ScriptLimit("held");
    this.#trial.put(space, id, value);
  }

  drop(space: string): void {
    this.count(2);
    this.#trial.drop(space);
  }

  get #limitsHeld(): boolean {
    return (this.conditions.clusterVersion ?? 1) >= SINCE.heldMemory;
  }

  get records(): RecordWriter {
    return this;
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
    const reply = isTask(started) ? yield* started : started;
    context.loaded = [];
    return reply;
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
    const guessed = guessedRange(this, this.#context.shard, request, key);
    if (guessed !== null && guessed !== undefined) return guessed;
    const widened = this.#trial.widen(request);
    const stored = yield* this.#stored(widened);
    this.count((stored.entries.length + widened.limit - request.limit) >>> 2);
    const range = this.#trial.merge(request, stored);
    if (guessed === null) noteFields(this, range);
    return range;
  }

  *#stored(request: RangeRequest): Task<LoadedRange> {
    const { space, from, limit } = request;
    if (this.#earlier.lacks(space)) return EMPTY_RANGE;
    const isFromStart = from === "" && request.ranks === undefined;
    const known = isFromStart ? this.#loaded?.get(space) : undefined;
    if (known !== undefined && known.entries.length <= limit) return known;
    const range = (yield { type: "load", requests: [request] })![0]!;
    this.count(ACCESSES_PER_LOAD);
    for (const { id, value } of range.entries) this.count(1 + ((id.length + value.length) >>> 8));
    const kept = this.#keptRecords + 1 + range.entries.length;
    if (isFromStart && !range.more && (kept <= MAX_KEPT_RECORDS || !this.#limitsHeld)) {
      (this.#loaded ??= new Map()).set(space, range);
      this.#keptRecords = kept;
    }
    return range;
  }
}
