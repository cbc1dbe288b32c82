/** One replica's part in a round of finding and repairing damage (SPEC.md). */
import { InvariantError } from "../../../core/assert.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { murmur128 } from "../../../core/encoding/hash64.ts";
import type { LogIndex } from "../../../core/replication/machine.ts";
import type { Done, TimerHandle } from "../../../core/world.ts";
import { bodyOffset, isCollection, keySpaceOf } from "../../../data/engine/records/header.ts";
import {
  decodeShardState,
  encodeShardState,
  type ShardState,
} from "../../../data/engine/state/shard-state.ts";
import { readChunk } from "../../../io/storage/state/snapshot-chunk.ts";
import type { SnapshotHandle } from "../../../io/storage/state/snapshot-export.ts";
import type { StateStore } from "../../../io/storage/state/state-store.ts";
import type { Pause } from "../../replicas/log/apply-queue.ts";
import type { OrderedReplica } from "../../replicas/log/ordered-replica.ts";
import type { ShardApplier } from "../../replicas/shard-applier.ts";
import { CountCheck } from "./count-check.ts";
import {
  PAUSE_TIMEOUT_MS,
  PIECE_BYTES,
  type SelfCheck,
  type Step,
  type StepAnswer,
  type Steps,
} from "./messages.ts";
import { noTotals, type Path, pathOf, splitPath, tally, TOTALS } from "./records.ts";

const PAGE_BYTES = 256 * 1024;
const PAGE_RECORDS = 4096;
const MAX_STAGED_BYTES = 256 * 1024 * 1024;

type Respond = (answer: StepAnswer) => void;

const hashOf = (value: Uint8Array): string => (value.length === 0 ? "" : murmur128(value, 0).join());

const orProblem =
  <T>(reply: Respond, resultOf: (value: T) => Steps[keyof Steps][1]): Done<T> =>
  (error, value) =>
    reply(error === null ? { result: resultOf(value!) } : { problem: error.message });

export class Inspection {
  readonly #replica: OrderedReplica;
  readonly #applier: ShardApplier;
  readonly #store: Pick<StateStore, "flush">;
  #snapshot: SnapshotHandle | null = null;
  readonly #epoch: number;
  readonly #keySpace: string;
  readonly #counts: CountCheck;
  /** What the meta's totals lack. Commands change a total and its records alike, so this outlasts the snapshot. */
  #uncounted = noTotals();
  #restores: number;
  #pause: Pause | null = null;
  #timeout: TimerHandle | null = null;
  #isClosed = false;
  readonly #staged = new Map<Path, string | null>();
  #stagedBytes = 0;

  /** To be made between two entries, at the index of the snapshot. */
  constructor(replica: OrderedReplica, applier: ShardApplier, store: Pick<StateStore, "flush">) {
    this.#replica = replica;
    this.#applier = applier;
    this.#store = store;
    this.#restores = applier.restores;
    const { totals } = applier;
    this.#epoch = totals.epoch;
    this.#keySpace = keySpaceOf(totals.epoch);
    this.#counts = new CountCheck(this.#keySpace);
    for (const total of TOTALS) this.#uncounted[total] -= totals[total];
  }

  /** Keeps the snapshot until `close`. */
  keep(snapshot: SnapshotHandle): void {
    this.#snapshot = snapshot;
  }

  /** Takes each record of the snapshot once. */
  add(space: string, id: string, value: Uint8Array): void {
    this.#counts.add(space, id, value);
    tally(this.#uncounted, this.#keySpace, space, value, 1);
  }

  get selfCheck(): SelfCheck {
    const wrong = TOTALS.filter((total) => this.#uncounted[total] !== 0).map((total) => {
      const by = this.#uncounted[total];
      return `${total.replace("Keys", " keys")}: ${Math.abs(by)} ${by > 0 ? "more" : "fewer"} than counted`;
    });
    return {
      epoch: this.#epoch,
      isBalanced: this.#counts.isBalanced,
      wrongTotals: wrong.join(", ") || null,
      refusals: this.#applier.refusals.noted,
    };
  }

  close(): void {
    this.#isClosed = true;
    this.#snapshot?.release();
    this.#takePause()?.end((resume) => resume());
  }

  onStep(step: Step, reply: Respond): void {
    if (this.#isClosed) return reply({ problem: "it has waited too long for the others", again: true });
    if (this.#replica.isStopped) return reply({ problem: "its replica has stopped" });
    if (this.#pause !== null) this.#prolong();
    this.#replica.guard(() => this.#perform(step, reply));
  }

  #perform({ name, argument }: Step, reply: Respond): void {
    const { records } = this.#replica;
    switch (name) {
      case "page":
        return this.#page(argument, reply);
      case "collections":
        return this.#collections(new Set(argument), reply);
      case "pause":
        return this.#pauseAt(argument, reply);
      case "wait":
        return reply({ result: null });
      case "header": {
        const header = records.get(this.#keySpace, argument);
        if (header === undefined) return reply({ result: null });
        return reply({
          result: binaryString(isCollection(header) ? header : header.subarray(0, bodyOffset(header))),
        });
      }
      case "range":
        return this.#range(argument, reply);
      case "fetch": {
        const value = records.get(...splitPath(argument.path));
        if (value === undefined) return reply({ problem: "a look-up misses a record that a scan finds" });
        return reply({
          result: binaryString(value.subarray(argument.offset, argument.offset + PIECE_BYTES)),
        });
      }
      case "stage": {
        const { path, offset, piece } = argument;
        this.#staged.set(path, offset === 0 ? piece : this.#staged.get(path)! + piece!);
        this.#stagedBytes += path.length + (piece?.length ?? 0);
        const fits = this.#stagedBytes <= MAX_STAGED_BYTES;
        return reply(fits ? { result: null } : { problem: "it differs too much: replace that node" });
      }
      case "commit":
        return this.#commit(argument, reply);
    }
  }

  #page(cursor: string, reply: Respond): void {
    this.#snapshot!.read(
      binaryBytes(cursor),
      PAGE_BYTES,
      orProblem(reply, ({ data, next }) => ({
        hashes: readChunk(data)!.entries.map(({ space, id, value }) => [pathOf(space, id), hashOf(value)]),
        next: next === null ? null : binaryString(next),
      })),
    );
  }

  #collections(wanted: ReadonlySet<string>, reply: Respond): void {
    const counts = this.#counts;
    const done = orProblem<void>(reply, () => ({
      found: counts.collections(wanted),
      isComplete: counts.isComplete,
    }));
    this.#snapshot!.scan(1, (space, id, value) => counts.recount(space, id, value, wanted), done);
  }

  #range(range: Steps["range"][0], reply: Respond): void {
    const request = { ...range, limit: PAGE_RECORDS, bytes: PAGE_BYTES };
    this.#replica.records.load([request], (error, loaded) => {
      if (error !== null) return reply({ problem: error.message });
      const { entries, more } = loaded![0]!;
      const hashes = entries.map(({ id, value }) => [pathOf(range.space, id), hashOf(value)] as const);
      reply({ result: { hashes, next: more ? `${entries.at(-1)!.id}\0` : null } });
    });
  }

  #pauseAt(index: LogIndex, reply: Respond): void {
    this.#snapshot!.release();
    this.#replica.pauseAt(index, (pause) => {
      if (pause === null) return reply({ problem: "it could not pause with the others", again: true });
      this.#pause = pause;
      this.#prolong();
      const state = this.#state();
      if (this.#isClosed || state.epoch !== this.#epoch || this.#applier.restores !== this.#restores) {
        this.close();
        return reply({ problem: "its data was flushed or replaced meanwhile" });
      }
      const meta = binaryString(encodeShardState(Object.assign(state, noTotals())));
      const { entries, startIndex } = this.#replica.machine.log;
      const { term } = entries[index - startIndex - 1]!;
      reply({ result: { term, commandNumber: state.version, meta } });
    });
  }

  #commit(given: Steps["commit"][0], reply: Respond): void {
    const { records, group } = this.#replica;
    const own = this.#state();
    const before = binaryString(this.#applier.meta());
    if (!this.#writeStaged())
      return reply({ problem: "it is still purging a collection that it has to take back" });
    const state = given === null ? own : decodeShardState(binaryBytes(given.meta), records);
    state.version = given?.commandNumber ?? own.version;
    for (const total of TOTALS) state[total] = this.#applier.totals[total] + this.#uncounted[total];
    const meta = encodeShardState(state);
    const hasChanged =
      this.#staged.size > 0 || this.selfCheck.wrongTotals !== null || binaryString(meta) !== before;
    if (hasChanged) this.#applier.restore(meta);
    this.#restores = this.#applier.restores;
    this.#uncounted = noTotals();
    // The log lacks these changes, so no reply may depend on them before they are in the store.
    this.#takePause()!.end((resume) =>
      this.#store.flush(
        (error) => {
          if (error !== null) {
            this.#replica.fail(error);
            return reply({ problem: error.message });
          }
          resume();
          // A deadline may have come back.
          if (hasChanged && this.#replica.isReady) this.#replica.guard(() => this.#applier.onLead());
          reply({ result: hasChanged });
        },
        [group],
      ),
    );
  }

  /** Changes nothing, and returns false, if one of the spaces has been dropped here and is not purged yet. */
  #writeStaged(): boolean {
    const { records } = this.#replica;
    try {
      for (const path of this.#staged.keys())
        if (records.get(...splitPath(path)) === undefined) records.delete(...splitPath(path));
    } catch (error) {
      if (error instanceof InvariantError) return false;
      throw error;
    }
    for (const [path, text] of this.#staged) {
      const [space, id] = splitPath(path);
      const old = records.get(space, id);
      if (old !== undefined) tally(this.#uncounted, this.#keySpace, space, old, -1);
      if (text === null) records.delete(space, id);
      else {
        const value = binaryBytes(text);
        tally(this.#uncounted, this.#keySpace, space, value, 1);
        records.put(space, id, value);
      }
    }
    return true;
  }

  /** A copy. */
  #state(): ShardState {
    return decodeShardState(this.#applier.meta(), this.#replica.records);
  }

  #prolong(): void {
    this.#pause!.noteProgress();
    this.#timeout?.cancel();
    this.#timeout = this.#replica.host.clock.setTimer(PAUSE_TIMEOUT_MS, () => this.close());
  }

  #takePause(): Pause | null {
    const pause = this.#pause;
    this.#pause = null;
    this.#timeout?.cancel();
    this.#staged.clear();
    this.#stagedBytes = 0;
    return pause;
  }
}
