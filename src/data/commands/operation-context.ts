/** The context of a command: its inputs besides records and arguments. */
import { binaryString } from "../../core/bytes.ts";
import type { LoadedRange, RecordReader } from "../../core/records.ts";
import type { Failure } from "../../core/reply.ts";
import { SINCE } from "../../core/versions.ts";
import { PEER_VERSION } from "../../core/world.ts";
import type { BinaryArgs } from "../engine/contract.ts";
import { refuseDamaged } from "../engine/keys/damage.ts";
import { STRING } from "../engine/records/header.ts";
import { SeededRandom } from "../engine/state/random.ts";
import { bytesOf } from "../engine/records/slab.ts";
import { Meter } from "../engine/limits/meter.ts";
import type { BatchHeader } from "../engine/log/batch.ts";
import type { Scope } from "../engine/state/scope.ts";
import type { ShardContext, ShardState } from "../engine/state/shard-state.ts";
import { dataTypeOf } from "../types/table.ts";

/** What ranges loaded, for commands that asked for nothing. */
const NOTHING_LOADED: readonly LoadedRange[] = [];

/** For reads, whose limit no log entry fixes: Redis' own default for proto-max-bulk-len. */
const READ_LIMIT = 512 * 1024 * 1024;

/** One context serves all commands of a run in turn, so that a command costs no allocation here. */
export class OperationContext implements ShardContext {
  readonly shard: ShardState;
  readonly noteExpiry: (at: number) => void;
  readonly meter: Meter;
  time = 0;
  clock = 0;
  /** The latest expiry, among the keys read, that `clock` has reached but the log time has not; 0 if none. */
  early = 0;
  misses = 0;
  version = 0;
  maxValueBytes = 0;
  clusterVersion = 1;
  scope: Scope | null = null;
  loaded: readonly LoadedRange[] = NOTHING_LOADED;
  readonly #random = new SeededRandom();
  #seed = 0;
  #position = 0;
  #seeded = false;
  #reads = 0;
  lastTaken = 0;

  constructor(shard: ShardState, noteExpiry: (at: number) => void, meter = new Meter()) {
    this.meter = meter;
    this.shard = shard;
    this.noteExpiry = noteExpiry;
  }

  /** For the command at this position of the batch. */
  begin({ seed, maxValueBytes, clusterVersion = 1 }: BatchHeader, position: number): void {
    this.clusterVersion = clusterVersion;
    this.maxValueBytes = maxValueBytes;
    this.lastTaken = 0;
    this.#open(this.shard.logTime, seed, position);
  }

  /** For a command of a transaction, whose time and number were fixed when it was first tried. */
  beginUnder({ time, seed, maxValueBytes, clusterVersion = 1 }: BatchHeader, version: number): void {
    // Older nodes know neither such transactions nor scripts.
    this.clusterVersion = Math.max(clusterVersion, SINCE.transactions);
    this.maxValueBytes = maxValueBytes;
    this.#open(time, seed, version);
    this.time = time;
    this.clock = time;
    this.version = version;
  }

  /** Within one operation: watchers see what follows as the change of another command. */
  beginNextRevision(): void {
    this.shard.history.commit(this.shard.version);
    this.version = ++this.shard.version;
  }

  takeNumbersUpTo(last: number): void {
    this.lastTaken = Math.max(this.lastTaken, last);
    this.shard.version = Math.max(this.shard.version, last);
  }

  /** For a read outside the log: it may differ between replicas, so any seed will do. */
  beginRead(now: number): void {
    this.clusterVersion = PEER_VERSION;
    this.maxValueBytes = READ_LIMIT;
    this.#open(now, this.shard.version, this.#reads++);
  }

  #open(clock: number, seed: number, position: number): void {
    this.time = this.shard.logTime;
    this.clock = Math.max(this.time, clock);
    this.early = 0;
    this.misses = 0;
    this.version = this.shard.version;
    this.loaded = NOTHING_LOADED;
    this.#seed = seed;
    this.#position = position;
    this.#seeded = false;
  }

  isDue(expiry: number): boolean {
    if (expiry === 0 || expiry > this.clock) return false;
    if (expiry > this.time) this.early = Math.max(this.early, expiry);
    return true;
  }

  whyKeyStays(records: RecordReader, key: string, type: number): Failure | null {
    if (type === STRING) return null;
    return dataTypeOf(type).whyKeyStays?.(records, this, key) ?? null;
  }

  refuseDamaged(error: unknown, keys: BinaryArgs): Failure {
    return refuseDamaged(this, error, keys.map(bytesOf).map(binaryString));
  }

  random(): number {
    if (!this.#seeded) {
      this.#seeded = true;
      this.#random.reseed(this.#seed, this.#position);
    }
    return this.#random.next();
  }
}
