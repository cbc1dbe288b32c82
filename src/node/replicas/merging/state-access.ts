/**
 * Schedules access to a merging replica's state between log entries and reads. The state is at rest unless
 * one of them waits for records from disk. They take turns, so an entry never changes what a read is seeing.
 */
import type { LoadedRange } from "../../../core/records.ts";
import type { MergingEntry } from "../../../core/replication/merging.ts";
import type { Clock } from "../../../core/world.ts";
import type { LoadStep, PauseStep } from "../../../data/engine/work.ts";
import type { HostedReplica } from "../hosted.ts";
import { forOneTurn } from "../hosting/one-turn.ts";
import { prepareNext } from "../hosting/one-turn.ts";
import type { Request } from "../request.ts";

interface EntryApplier {
  /** False: the entry has to wait. */
  admits(entry: MergingEntry): boolean;
  apply(entry: MergingEntry): void;
}

/** Work on the state that may need records from the disk on the way. */
interface Resumable<Done> {
  next(loaded?: readonly LoadedRange[]): LoadStep | PauseStep | Done;
}

const isDone = <Done extends { readonly type: "done" }>(step: LoadStep | PauseStep | Done): step is Done =>
  step.type === "done";

/** Runs when the state is at rest, for a request or for the machine (null). */
interface QueuedRead {
  readonly request: Request | null;
  readonly run: () => void;
}

/** Entries that are applied before the reads that wait have their turn. */
const ENTRIES_IN_TURN = 32;
/** Reads that may wait for the state to be at rest; beyond it a request is refused as overloaded. */
const MAX_QUEUED_READS = 100_000;

/** Reads that load or have paused at the same time: each may hold much memory. */
const MAX_LOADING_READS = 16;
/** After so long, further reads wait for the next turn, so that many long ones do not add up. */
const MAX_READING_MS = 20;

export class StateAccess {
  readonly #clock: Clock;
  readonly #replica: HostedReplica;
  readonly #applier: EntryApplier;
  /** In the order in which they came. */
  #reads: QueuedRead[] = [];
  #entries: MergingEntry[] = [];
  #head = 0;
  /** An entry waits for records from the disk. */
  #suspended = false;
  /** Reads that wait for records from the disk. */
  #loadingReads = 0;
  /** Reads have had their share of this turn. */
  #isYielding = false;
  #pumping = false;
  #entriesInTurn = 0;

  constructor(replica: HostedReplica, applier: EntryApplier) {
    this.#clock = replica.host.clock;
    this.#replica = replica;
    this.#applier = applier;
  }

  get isOverloaded(): boolean {
    return this.#reads.length >= MAX_QUEUED_READS;
  }

  add(entries: readonly MergingEntry[]): void {
    for (const entry of entries) this.#entries.push(entry);
  }

  /** Returns the requests whose reads will no longer run. */
  abandon(): Request[] {
    const requests = this.#reads.flatMap(({ request }) => request ?? []);
    this.#reads = [];
    this.#entries = [];
    this.#head = 0;
    return requests;
  }

  pump(): void {
    if (this.#pumping || !this.#replica.isRunning) return;
    this.#pumping = true;
    this.#replica.guard(() => {
      while (!this.#suspended && this.#replica.isRunning) {
        if (this.#head < this.#entries.length && !this.#isTurnOfReads()) {
          // Reads that wait for the disk finish first. No new ones start, or entries could starve.
          if (this.#loadingReads > 0 || !this.#applier.admits(this.#entries[this.#head]!)) break;
          this.#entriesInTurn++;
          const entry = this.#entries[this.#head++]!;
          if (this.#head >= 1024 || this.#head === this.#entries.length) {
            this.#entries = this.#entries.slice(this.#head);
            this.#head = 0;
          }
          this.#applier.apply(entry);
          continue;
        }
        if (this.#reads.length === 0 || !this.#mayRead()) break;
        this.#entriesInTurn = 0;
        this.#runReads();
      }
    });
    this.#pumping = false;
  }

  #mayRead(): boolean {
    return !this.#isYielding && this.#loadingReads < MAX_LOADING_READS;
  }

  #runReads(): void {
    const reads = this.#reads;
    this.#reads = [];
    const until = this.#clock.now() + MAX_READING_MS;
    let at = 0;
    while (at < reads.length && this.#mayRead()) {
      reads[at++]!.run();
      if (this.#clock.now() <= until) continue;
      this.#isYielding = true;
      this.#clock.defer(() => {
        this.#isYielding = false;
        if (!this.#replica.isRunning) return;
        this.pump();
        this.#replica.schedule();
      });
    }
    if (at < reads.length) this.#reads = reads.slice(at).concat(this.#reads);
  }

  /** A long queue of entries must not hold up reads either. */
  #isTurnOfReads(): boolean {
    return this.#entriesInTurn >= ENTRIES_IN_TURN && this.#loadingReads === 0 && this.#reads.length > 0;
  }

  /** Runs an entry to completion: in this turn, unless it is long or has to load records. */
  runEntry<Done extends { readonly type: "done" }>(
    run: Resumable<Done>,
    done: (step: Done) => void,
    loaded?: readonly LoadedRange[],
  ): void {
    const step = forOneTurn(this.#replica, run, loaded);
    if (isDone(step)) {
      this.#suspended = false;
      done(step);
      return;
    }
    this.#suspended = true;
    this.#prepareNext(step, (ranges) => this.runEntry(run, done, ranges));
  }

  #prepareNext(step: LoadStep | PauseStep, goOn: (loaded?: readonly LoadedRange[]) => void): void {
    prepareNext(this.#replica, step, (loaded) => {
      this.#replica.guard(() => goOn(loaded));
      this.pump();
      this.#replica.schedule();
    });
  }

  /** Calls `run` as soon as the state is at rest. */
  queueRead(request: Request | null, run: () => void): void {
    this.#reads.push({ request, run });
    this.#replica.schedule();
  }

  /** Runs a read to its end; the state stands still until it is done. */
  runRead<Done extends { readonly type: "done" }>(
    run: Resumable<Done>,
    done: (step: Done) => void,
    loaded?: readonly LoadedRange[],
  ): void {
    const step = forOneTurn(this.#replica, run, loaded);
    if (isDone(step)) {
      done(step);
      return;
    }
    this.#loadingReads++;
    this.#prepareNext(step, (ranges) => {
      this.#loadingReads--;
      this.runRead(run, done, ranges);
    });
  }
}
