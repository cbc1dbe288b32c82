/**
 * Gives the values in the node's log a time limit, as `io/storage/leveldb/sweeper.ts` does for the store. In a quiet
 * cluster no later writes displace old entries. So twice a day a *sweep* does:
 *
 *     drop the entries that the last sweep noted -> retire the segments so far -> note what is stored now
 *
 * An entry thus stays for 12 to 24 hours. Only what the store has is dropped, as in any compaction. The note is a file,
 * so restarts do not postpone a sweep, and one that is interrupted is repeated.
 */
import type { LogIndex, Millis } from "../../../core/replication/machine.ts";
import type { Disk, DiskError } from "../../../core/world.ts";
import { decodeChecked, encodeChecked } from "../../../io/storage/checked-json.ts";
import type { NodeContext } from "../../context.ts";
import type { OpenStorage } from "./open-storage.ts";

const SWEPT_FILE = "swept.json";
const PERIOD: Millis = 12 * 3_600_000;
/** Replicas open, and checkpoints are written, within this time. */
const STEP: Millis = 10_000;
/** When all nodes have been up for this long, a replica that has diverged has found out. */
const SETTLING: Millis = 20_000;
/** How long a sweep that is due waits for that, so that a restart does not make it leave shards out. */
const MAX_WAIT: Millis = 10 * 60_000;

interface Note {
  /** By the wall clock. */
  readonly at: Millis;
  /** By group. */
  readonly stored: Readonly<Record<number, LogIndex>>;
  /** The log has no entry that was stored by then. */
  readonly isClean: boolean;
}

export class LogSweep {
  readonly #node: NodeContext;
  readonly #disk: Disk;
  readonly #storage: OpenStorage;
  /** Undefined until the file is read; null if there is none. */
  #note: Note | null | undefined;
  /** The last segment that the present sweep retires. */
  #retiring: number | null = null;
  #allUpSince: Millis = Infinity;
  #dueSince: Millis = Infinity;
  /** Infinite while the file is read or written. */
  #nextStepAt: Millis;

  constructor(node: NodeContext, disk: Disk, storage: OpenStorage) {
    this.#node = node;
    this.#disk = disk;
    this.#storage = storage;
    this.#nextStepAt = node.clock.now() + SETTLING;
  }

  /** Call it once a second. `room`: the free bytes above the node's reserve. */
  tick(room: number): void {
    const { clock, table, isUp } = this.#node;
    const now = clock.now();
    const areAllUp = table().catalog.nodes.every(({ id }) => isUp(id));
    this.#allUpSince = areAllUp ? Math.min(this.#allUpSince, now) : Infinity;
    if (now < this.#nextStepAt) return;
    this.#nextStepAt = now + STEP;
    const note = this.#note;
    if (note === undefined) this.#load();
    else if (room <= 0) return;
    else if (note === null) this.#takeNote();
    else if (this.#retiring !== null) this.#retire(this.#retiring, room);
    // The clock may have been set back.
    else if (Math.abs(clock.wall() - note.at) >= PERIOD) this.#begin(note, now);
  }

  #begin(note: Note, now: Millis): void {
    const { log, state, sizes } = this.#storage;
    if (note.isClean && !log.hasDroppedRecords) return this.#takeNote();
    const isSettled = now - this.#allUpSince >= SETTLING;
    this.#dueSince = Math.min(this.#dueSince, now);
    if (!isSettled && now - this.#dueSince < MAX_WAIT) return;
    this.#dueSince = Infinity;
    for (const replica of this.#node.replicas.all()) {
      const upTo = Math.min(note.stored[replica.group] ?? 0, state.storedIndex(replica.group));
      if (replica.kind !== "ordered") replica.compact(upTo);
      // A peer that has been away for so long gets a snapshot.
      else if (!replica.mayLoseWrites) replica.compact(Math.min(upTo, replica.keptFrom(sizes, true)));
      // Lost writes are saved from the log, when their replica meets the others again.
      else if (isSettled) replica.compact(Math.min(upTo, replica.keptFrom(sizes, false)));
    }
    this.#retiring = log.currentSegment;
  }

  #retire(segment: number, room: number): void {
    const { log, sizes } = this.#storage;
    // A new segment is filled with copies of the remaining entries, perhaps twice, before an old one goes.
    if (room <= sizes.logSegmentBytes + 2 * this.#logBytes() || !log.retire(segment)) return;
    this.#retiring = null;
    this.#takeNote();
  }

  #logBytes(): number {
    let bytes = 0;
    for (const { machine } of this.#node.replicas.all()) bytes += machine.logBytes;
    return bytes;
  }

  #takeNote(): void {
    const { clock, replicas } = this.#node;
    const { state } = this.#storage;
    const stored = Array.from(replicas.all(), ({ group }) => [group, state.storedIndex(group)] as const);
    const isSame = stored.every(([group, index]) => this.#note?.stored[group] === index);
    const isClean = isSame && this.#logBytes() === 0;
    this.#note = { at: clock.wall(), stored: Object.fromEntries(stored), isClean };
    this.#nextStepAt = Infinity;
    this.#disk.replace(SWEPT_FILE, encodeChecked({ ...this.#note }), (error) => this.#resume(error));
  }

  #load(): void {
    this.#nextStepAt = Infinity;
    this.#disk.readAll(SWEPT_FILE, (error, bytes) => {
      const reading = error === null ? decodeChecked(bytes!) : null;
      this.#note =
        reading?.type === "fields" && reading.isChecked ? (reading.fields as object as Note) : null;
      this.#resume(error?.kind === "missing" ? null : error);
    });
  }

  /** Without the file, only the next sweep is later. */
  #resume(error: DiskError | null): void {
    const { clock, logger } = this.#node;
    if (error !== null) logger.warn({ problem: error.message }, `could not use ${SWEPT_FILE}`);
    this.#nextStepAt = clock.now() + STEP;
  }
}
