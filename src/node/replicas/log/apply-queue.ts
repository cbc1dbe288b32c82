/** Queues committed entries, applies them one at a time in log order, and tracks the applied index. */
import type { LoadedRange } from "../../../core/records.ts";
import type { Committed, LogIndex, Millis } from "../../../core/replication/machine.ts";
import type { OrderedVocabulary } from "../../../core/replication/ordered.ts";
import type { Reply } from "../../../core/reply.ts";
import type { ShardRecords } from "../../../io/storage/state/records.ts";
import type { Applier, Run } from "../hosting/applier.ts";
import { LARGE_WORK_POLL_MS } from "../hosting/large-work.ts";
import { forOneTurn, prepareNext } from "../hosting/one-turn.ts";
import type { OrderedBase } from "./ordered-base.ts";
import type { Proposals } from "./proposals.ts";
import { sealOf } from "./seal.ts";

type Entry = Committed<OrderedVocabulary>;
export type CommandEntry = Extract<Entry, { readonly kind: "command" }>;

type OnApplied = (entry: CommandEntry, replies: readonly Reply[]) => void;

/** What a replica of an ordered keyspace knows of its line. */
export interface Backlog {
  readonly lastIndex: LogIndex;
  /** The latest entry that took more than one turn to apply, and when it last advanced. */
  readonly slowEntry: { readonly index: LogIndex; readonly at: Millis } | null;
}

/** An entry that has run, and is kept open: what is written to the records meanwhile is stored as part of it. */
export interface Pause {
  /** Keeps the entry from being taken for a stalled one. */
  noteProgress(): void;
  /** Closes the entry. Nothing else is applied or read until `ended` calls `resume`. */
  end(ended: (resume: () => void) => void): void;
}

export class ApplyQueue {
  slowEntry: Backlog["slowEntry"] = null;
  readonly #replica: OrderedBase;
  readonly #applier: Applier;
  readonly #records: ShardRecords;
  readonly #proposals: Proposals;
  readonly #onApplied: OnApplied;
  readonly #meta = (): Uint8Array => this.#applier.meta();
  #entries: Entry[] = [];
  #head = 0;
  #appliedIndex: LogIndex;
  /**
   * A command is waiting for records from disk. Nothing else in the group is applied or read until it is
   * done.
   */
  #suspended = false;
  /** The suspended command has asked `LargeWork` for admission. */
  #isLarge = false;
  /** The callback waiting for the applied index to be exactly `index`. */
  #awaited: { readonly index: LogIndex; readonly reached: (exactly: boolean) => void } | null = null;
  #wantedPause: { readonly index: LogIndex; readonly paused: (pause: Pause | null) => void } | null = null;

  constructor(replica: OrderedBase, proposals: Proposals, onApplied: OnApplied) {
    this.#replica = replica;
    this.#applier = replica.applier;
    this.#records = replica.records;
    this.#proposals = proposals;
    this.#onApplied = onApplied;
    this.#appliedIndex = replica.records.appliedIndex;
  }

  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  get isSuspended(): boolean {
    return this.#suspended;
  }

  get isEmpty(): boolean {
    return this.#head >= this.#entries.length;
  }

  /** The step of the seal that is the next entry, with everything before it applied; null: there is none. */
  get sealedBy(): number | null {
    const entry = this.isEmpty || this.#suspended ? undefined : this.#entries[this.#head];
    return entry?.kind === "command" && entry.index > this.#appliedIndex ? sealOf(entry.command) : null;
  }

  /**
   * Whether the next entry is blocked: it is a seal, or has a write that is quarantined or on trial
   * elsewhere.
   */
  get isHeld(): boolean {
    const entry = this.isEmpty ? undefined : this.#entries[this.#head];
    if (entry?.kind !== "command" || entry.index <= this.#appliedIndex) return false;
    const seal = sealOf(entry.command);
    if (seal !== null) return !this.#replica.host.mayPassSeal(this.#replica, seal);
    return this.#applier.admits?.(entry.index, entry.command) === false;
  }

  add(entries: readonly Entry[]): void {
    for (const entry of entries) this.#entries.push(entry);
  }

  /** Applies one entry after the other while `mayApply` says so. */
  advance(mayApply: () => boolean): void {
    if (this.#entries.length === 0) return;
    while (this.#head < this.#entries.length && mayApply()) {
      if (this.isHeld) break;
      const entry = this.#entries[this.#head++]!;
      if (entry.index > this.#appliedIndex) this.#apply(entry);
    }
    if (this.isEmpty) {
      this.#entries.length = 0;
      this.#head = 0;
    } else if (this.#head > 1024) {
      this.#entries = this.#entries.slice(this.#head);
      this.#head = 0;
    }
  }

  #apply(entry: Entry): void {
    this.#records.begin();
    if (entry.kind !== "command") {
      this.#finish(entry.index);
      return;
    }
    this.#replica.host.onApply?.(this.#replica, entry.index, entry.command);
    const known = entry.request === null ? null : this.#proposals.beginApply(entry.request);
    const run = this.#applier.apply(entry.index, entry.command, known);
    this.#suspended = true;
    this.#run(entry, run);
  }

  /** Finishes in this turn, unless the command is long or has to load records. */
  #run(entry: CommandEntry, run: Run, loaded?: readonly LoadedRange[]): void {
    const replica = this.#replica;
    const step = forOneTurn(replica, run, loaded);
    if (step.type === "done") {
      if (this.#isLarge) replica.host.largeWork.finished(replica);
      this.#isLarge = false;
      if (this.#wantedPause?.index === entry.index) return this.#tellPaused(this.#pause(entry, step.replies));
      this.#suspended = false;
      this.#finish(entry.index);
      this.#onApplied(entry, step.replies);
      return;
    }
    this.slowEntry = { index: entry.index, at: replica.host.clock.now() };
    const goOn = (ranges?: readonly LoadedRange[]): void => {
      replica.guard(() => this.#run(entry, run, ranges));
      replica.onProgress();
    };
    const isLarge = step.type === "pause" && step.isLarge === true;
    prepareNext(replica, step, isLarge ? () => this.#whenAdmitted(entry, goOn) : goOn);
  }

  /** Calls back with null as soon as no pause at the end of that entry is possible. */
  pauseAt(index: LogIndex, paused: (pause: Pause | null) => void): void {
    this.#tellPaused(null);
    if (this.#appliedIndex >= index) paused(null);
    else this.#wantedPause = { index, paused };
  }

  #tellPaused(pause: Pause | null): void {
    const wanted = this.#wantedPause;
    this.#wantedPause = null;
    wanted?.paused(pause);
  }

  #pause(entry: CommandEntry, replies: readonly Reply[]): Pause {
    const replica = this.#replica;
    const resume = (): void => {
      if (replica.isStopped) return;
      this.#suspended = false;
      replica.guard(() => this.#onApplied(entry, replies));
      replica.onProgress();
    };
    return {
      noteProgress: () => {
        this.slowEntry = { index: entry.index, at: replica.host.clock.now() };
      },
      end: (ended) => {
        if (replica.isStopped) return;
        this.#finish(entry.index);
        ended(resume);
      },
    };
  }

  /** The wait counts as progress, so that the entry is not taken for a stalled one. */
  #whenAdmitted(entry: CommandEntry, goOn: () => void): void {
    const { clock, largeWork } = this.#replica.host;
    if (this.#replica.isStopped) return;
    this.#isLarge = true;
    this.slowEntry = { index: entry.index, at: clock.now() };
    if (largeWork.admits(this.#replica, this.#replica)) goOn();
    else clock.setTimer(LARGE_WORK_POLL_MS, () => this.#whenAdmitted(entry, goOn));
  }

  #finish(index: LogIndex): void {
    this.#appliedIndex = index;
    this.#records.applied(index, this.#meta);
    if (this.#wantedPause !== null && this.#wantedPause.index <= index) this.#tellPaused(null);
    if (this.#awaited !== null && this.#awaited.index <= index)
      this.#tellAwaited(this.#awaited.index === index);
  }

  /** The state was replaced by a snapshot. */
  onInstalled(): void {
    this.#appliedIndex = this.#records.appliedIndex;
    this.#tellAwaited(false);
    this.#applier.restore();
  }

  /**
   * Calls back when the applied index is exactly `index`. Calls back with false as soon as that is
   * impossible, or another caller waits for another index.
   */
  whenApplied(index: LogIndex, reached: (exactly: boolean) => void): void {
    this.#awaited?.reached(false);
    this.#awaited = { index, reached };
    if (this.#appliedIndex > index) this.#tellAwaited(false);
    else if (this.#appliedIndex === index && !this.#suspended) this.#tellAwaited(true);
  }

  #tellAwaited(exactly: boolean): void {
    const awaited = this.#awaited;
    this.#awaited = null;
    awaited?.reached(exactly);
  }

  stop(): void {
    this.#tellAwaited(false);
    this.#tellPaused(null);
    this.#entries = [];
    this.#head = 0;
  }
}
