/**
 * A snapshot, and the entries of the log applied to it in order. An entry is pending until the log has its
 * effects. A run before that is tentative, and must not be shown: another copy's run or refusal may count instead.
 */
import { decodeEffectsEntry, type Effects } from "../../../api/objects/effects.ts";
import { decodeEntry, type Entry, lastCallOf } from "../../../api/objects/entry.ts";
import { BEGINNING, type LinkedEntry, precedes, timeOf } from "../../../api/types/stream/linked.ts";
import { sameBytes } from "../../../core/bytes.ts";
import { callContext } from "../../state/calls/call-context.ts";
import { damaged, errorFrom, MissingState, MissingVersion, outdated } from "../errors.ts";
import { identified } from "../storage/replies.ts";
import type { Snapshot } from "../storage/store.ts";
import { Writers } from "../storage/writers.ts";
import { Digests } from "./digests.ts";
import { missingCode, OldEntries } from "./old-data/old-entries.ts";
import { type Pending, type Recorded, takenOver } from "./pending.ts";
import {
  type Answer,
  changesState,
  effectsOf,
  firstDifference,
  hasOnlyDigests,
  type Run,
  stepIn,
} from "./run.ts";
import { type Classes, NOT_UNDERSTOOD, type OpenRun, EntryRunner } from "./runner.ts";

export interface ReplicaOwner {
  readonly writer: string;
  /** One of the writer's entries is settled. */
  onSettled(item: Pending, answers: readonly Answer[], recorded: Recorded | undefined): void;
  /** This copy has run a call differently, and takes the stored effect. `isNondeterministic` runs it again. */
  onDiverged(call: number, method: string, isNondeterministic: () => boolean): void;
}

/** What the log has gained since its last snapshot. */
export interface Backlog {
  calls: number;
  entries: number;
  bytes: number;
  /** Another copy needs a snapshot. */
  requested: boolean;
}

export class Replica<T extends object> {
  /** The id of the last entry that was applied. */
  id: string;
  /** The version of the class that is in effect; 0 before the first entry. */
  version: number;
  readonly runner: EntryRunner<T>;
  readonly digests: Digests;
  readonly writers: Writers;
  readonly pending: Pending[] = [];
  settledCalls: number;
  settledVersion: number;
  /** The time of the entry at which the last one was settled. */
  settledTime = 0;
  /** The time of the last marker of a snapshot. */
  snapshotTime = 0;
  backlog: Backlog = { calls: 0, entries: 0, bytes: 0, requested: false };
  /** The writer of the last settled entry. */
  lastCaller: string | null = null;
  /** Grows with every change of the state. */
  changes = 0;
  /** As `changes`, without those of tentative runs. */
  visibleChanges = 0;
  /** The log tells of a snapshot that this replica does not lead to. */
  isSuperseded = false;
  /** That snapshot differs at a settled call, as after a repair. */
  isOverwritten = false;
  readonly oldEntries: OldEntries;
  /** The entry that this copy has sent, which it need not decode again. */
  expected: { readonly value: Uint8Array; readonly entry: Entry } | null = null;
  readonly #name: string;
  readonly #ownVersion: number;
  readonly #owner: ReplicaOwner | null;
  readonly #settledWriters: Writers;
  /** How many pending entries have run. */
  #running = 0;
  /** How many pending entries are shown all the same, since release 0.3.0 has acknowledged them without effects. */
  #visible = 0;
  /** Why the next pending entry cannot run. */
  #failure: Error | null = null;
  #original: Effects | undefined;

  /**
   * Without an owner, it is the run of a repair, which ignores the stored effects. Throws `outdated`, or
   * `invalid-value` for a damaged snapshot.
   */
  constructor(name: string, classes: Classes<T>, snapshot: Snapshot | null, owner: ReplicaOwner | null) {
    this.#name = name;
    this.#ownVersion = classes[0].version;
    this.#owner = owner;
    this.id = snapshot?.entry ?? BEGINNING;
    this.version = this.settledVersion = snapshot?.version ?? 0;
    if (this.version > this.#ownVersion) throw outdated(name, this.version, this.#ownVersion);
    this.settledCalls = snapshot?.calls ?? 0;
    this.digests = new Digests(this.settledCalls, snapshot?.digest);
    this.writers = new Writers(snapshot?.writers);
    this.#settledWriters = new Writers(snapshot?.writers);
    this.oldEntries = new OldEntries(this);
    this.runner = new EntryRunner(name, classes, snapshot);
  }

  /** The time of the last entry. */
  get time(): number {
    return timeOf(this.id);
  }

  /** The last entry before the pending ones. */
  get settledId(): string {
    return this.pending[0]?.previous ?? this.id;
  }

  /** Roughly the bytes of a snapshot. */
  get size(): number {
    return this.runner.state.size + this.runner.replies.size;
  }

  /** Whether the state lacks pending entries that this copy cannot run, but others may show. */
  get isBehind(): boolean {
    return this.#failure !== null || this.version > this.#ownVersion;
  }

  /** The number of the last call in the log. */
  get lastCall(): number {
    return this.pending.at(-1)?.lastCall ?? this.settledCalls;
  }

  get hasTentativeRuns(): boolean {
    return this.#running > this.#visible;
  }

  /** Whether the writer's entry is in the log, and may be shown. */
  shows(writer: string, sequence: number): boolean {
    const at = this.pending.findIndex(({ entry }) => entry.writer === writer && entry.sequence === sequence);
    return at < this.#visible && this.writers.has(writer, sequence) === true;
  }

  /** Why this replica cannot go on without a snapshot, or without other code. */
  get obstacle(): Error | null {
    if (this.pending.length === 0) return null;
    // The copy's own calls before a newer version are settled first.
    const mustWait = this.pending.some(({ run, entry }) => run !== null && !entry.isOld);
    if (this.#failure !== null && !mustWait) return this.#failure;
    return this.oldEntries.obstacle(this.#name);
  }

  /** Applies the next entry of the stream. Throws if the object is damaged. */
  apply({ id, previous, value }: LinkedEntry): void {
    const isLinked = previous === this.id;
    if (!isLinked && previous !== null && precedes(this.id, previous) && precedes(previous, id))
      throw damaged(this.#name, `the entry ${previous} was removed from its log`);
    const entry = isLinked ? this.#decode(value!) : null;
    if (entry?.isOld) {
      // It may report digests of pending calls.
      this.#showPending();
      this.runPending();
    }
    if (entry !== null) this.#take(entry, id);
    else if (isLinked) this.#takeEffects(value!);
    this.id = id;
    this.backlog.entries++;
    this.backlog.bytes += value?.length ?? 0;
    if (entry?.isOld) this.#showPending();
    this.#advance();
  }

  /** `apply` for a repair, with the effects that the entry has had. */
  rerun(entry: LinkedEntry, original: Effects | undefined): void {
    this.#original = original;
    this.apply(entry);
  }

  /** A snapshot of the settled entries. Null if they leave no state of their version. */
  snapshot(): Snapshot | null {
    const restore = this.oldEntries.keepConfirmed();
    this.#rewind();
    const { version, calls, state, replies } = this.runner;
    const snapshot = {
      entry: this.settledId,
      version,
      calls,
      digest: this.digests.after(calls),
      writers: this.#settledWriters.stored(),
      state: state.snapshot(),
      extras: { replies: replies.stored() },
    };
    this.#advance();
    restore();
    return version > 0 && version === this.settledVersion ? snapshot : null;
  }

  runPendingAgain(): void {
    this.#rewind();
    this.#advance();
  }

  /** Runs the first `count` pending entries, as far as this copy can. */
  runPending(count = this.pending.length): void {
    while (this.#running < count) if (!this.#runNext()) return;
  }

  undoTentativeRuns(): void {
    if (this.hasTentativeRuns) this.#undoAfter(this.#visible);
  }

  #showPending(): void {
    this.undoTentativeRuns();
    this.#visible = this.pending.length;
  }

  #decode(value: Uint8Array): Entry | null {
    const { expected } = this;
    this.expected = null;
    return expected !== null && sameBytes(expected.value, value) ? expected.entry : decodeEntry(value);
  }

  #take(entry: Entry, id: string): void {
    const { kind, version, writer, calls, effects } = entry;
    if (entry.isOld) this.oldEntries.onEntry(entry);
    if (kind === "request") this.backlog.requested = true;
    if (kind === "snapshot") return this.#onSnapshot(entry, id);
    const isUpgrade = kind === "calls" && version > this.version;
    if (isUpgrade) this.version = version;
    if (version !== this.version) return;
    if (calls.length === 0 ? !isUpgrade : !this.writers.admit(entry)) return;
    const lastCall = this.lastCall + calls.length / 2;
    const addsFields = !entry.isOld || this.#owner === null;
    const item = {
      id,
      previous: this.id,
      entry,
      lastCall,
      records: new Map(),
      addsFields,
      run: null,
      lastRun: null,
    };
    this.pending.push(item);
    if (effects !== undefined) this.#record(item, writer, effects);
  }

  #takeEffects(value: Uint8Array): void {
    const { writer = "", effects = [] } = decodeEffectsEntry(value) ?? {};
    for (const [id, each] of effects) {
      const item = this.pending.find((pending) => pending.id === id);
      if (item !== undefined) this.#record(item, writer, each);
    }
  }

  #record({ entry, records }: Pending, writer: string, effects: Effects): void {
    const fits = effects.length === 2 + entry.calls.length / 2;
    if (fits && !records.has(effects[0])) records.set(effects[0], { writer, effects });
  }

  /** Settles the oldest entries as far as the log has their effects. */
  #advance(): void {
    for (let head = this.pending[0]; head !== undefined; head = this.pending[0]) {
      if (this.#owner === null) {
        if (!this.#runNext()) throw this.#failure!;
        this.#settle(head.run!);
        continue;
      }
      const recorded = head.records.get(head.run?.base ?? this.runner.base);
      if (recorded === undefined || head.entry.version > this.#ownVersion) break;
      if (!this.#follow(head, recorded)) return;
    }
    this.runPending(this.#visible);
    // Only a run tells whether this copy can follow the object to another version.
    const [head] = this.pending;
    if (head?.lastRun === null && head.entry.version !== this.settledVersion) this.runPending(1);
  }

  /** Gives the oldest pending entry its stored effects. Returns false if that takes a snapshot. */
  #follow(head: Pending, recorded: Recorded): boolean {
    const [{ effects, writer }, { lastRun }] = [recorded, head];
    const isExpected = lastRun !== null && firstDifference(lastRun, effects) === null;
    if (lastRun !== null && !isExpected && head.run === null) this.#rewind();
    head.addsFields = effects[1] !== null;
    if (head.run !== null && head.addsFields !== (head.run.start.change !== null)) this.#rewind();
    if (head.run?.steps.some(({ outcome }) => outcome === NOT_UNDERSTOOD) === true) this.#rewind();
    if (head.run === null) this.#runNext();
    const { run, entry } = head;
    const at = run === null ? -1 : firstDifference(run, effects);
    if (at === null) {
      this.#settle(run!, recorded);
      return true;
    }
    this.#rewind();
    if (isExpected && writer === this.#owner!.writer) {
      // This copy cannot repeat the run that it has stored, and may be the only one to have its patches.
      this.#noted(this.runner.adopt(entry, effectsOf(lastRun, entry, writer, "all")));
      this.#settle(lastRun, recorded);
      return true;
    }
    const call = this.settledCalls + Math.max(0, at) + 1;
    if (hasOnlyDigests(effects)) {
      this.#failure = new MissingState(this.#name, call);
      return false;
    }
    if (at >= 0 && !run!.steps[at]!.isSkipped && !stepIn(effects, at).isSkipped)
      this.#owner!.onDiverged(call, entry.calls[2 * at]!, () => this.#isNondeterministic(head, at));
    this.#settle(this.#noted(this.runner.adopt(entry, effects)), recorded);
    return true;
  }

  #runNext(): boolean {
    const item = this.pending[this.#running]!;
    const { entry } = item;
    if ((this.#failure ??= this.#refusal(item)) !== null) return false;
    const isForeign = entry.writer !== this.#owner?.writer;
    const { runner } = this;
    const isGuarded = !isForeign && runner.classOf(entry.version)?.guard && !item.records.has(runner.base);
    try {
      const guard = isGuarded ? "compare" : entry.guard === true;
      item.run = item.lastRun = this.#run(item, guard, this.#running >= this.#visible);
    } catch (error) {
      this.#failure = errorFrom(error);
      return false;
    }
    this.#noted(item.run);
    this.#running++;
    return true;
  }

  #run(item: Pending, guard: boolean | "compare", isTrial = false): OpenRun {
    const { id, entry, addsFields } = item;
    const time = timeOf(id);
    const isForeign = entry.writer !== this.#owner?.writer;
    return this.runner.run(entry, {
      time,
      addsFields,
      isForeign,
      standsIn: this.#owner !== null && isForeign && !entry.isOld && !item.records.has(this.runner.base),
      isTrial,
      guard,
      original: this.#original,
      contextOf: (at, caller, onBehalfOf) => callContext(this.#name, time, `${id} ${at}`, caller, onBehalfOf),
    });
  }

  /** Whether the guard finds fault with another copy's call. If not, that copy has other code. */
  #isNondeterministic(head: Pending, at: number): boolean {
    if (head.entry.writer === this.#owner!.writer) return false;
    const { steps, undo } = this.#run(head, "compare", true);
    undo();
    const { outcome } = steps[at]!;
    return typeof outcome !== "string" && outcome?.code === "nondeterministic";
  }

  #refusal({ entry }: Pending): Error | null {
    const { version } = entry;
    if (version > this.#ownVersion) return outdated(this.#name, version, this.#ownVersion);
    if (this.#owner !== null) return missingCode(this.#name, entry, this.runner);
    return this.runner.classOf(version) === undefined ? new MissingVersion(this.#name, version) : null;
  }

  #noted(run: Run): Run {
    if (changesState(run)) this.#countChange();
    for (const { digest } of run.steps) this.digests.add(digest);
    return run;
  }

  #countChange(): void {
    this.changes++;
    if (this.#running < this.#visible) this.visibleChanges++;
  }

  /** Takes back the runs of all pending entries. */
  #rewind(): void {
    this.#undoAfter(0);
    for (const item of this.pending) item.lastRun = null;
    this.oldEntries.onRewind();
  }

  #undoAfter(count: number): void {
    while (this.#running > count) {
      const item = this.pending[--this.#running]!;
      item.run!.undo();
      item.run = null;
      this.#countChange();
    }
    this.#failure = null;
    this.digests.rewind(this.runner.calls);
  }

  #settle({ start, steps }: Run, recorded?: Recorded): void {
    const item = this.pending.shift()!;
    const { id, entry, lastCall, run } = item;
    const { writer, sequence, calls, tags } = entry;
    if (run !== null) this.#running--;
    if (this.#visible > 0) this.#visible--;
    else if (changesState({ start, steps })) this.visibleChanges++;
    run?.keep();
    const isTakenOver = !entry.isOld && recorded !== undefined && recorded.writer !== writer;
    const answers = steps.map((step, at): Answer => {
      const tag = tags?.[at];
      if (!tag && !isTakenOver) return step;
      const { replies } = this.runner;
      const outcome = (recorded && stepIn(recorded.effects, at).outcome) ?? step.outcome;
      if (!tag) replies.add(takenOver(writer, sequence, at), outcome, timeOf(id));
      else if (!step.isSkipped)
        replies.add(identified(tag[0], calls[2 * at]!, calls[2 * at + 1]!), outcome, timeOf(id));
      return { outcome, isSkipped: step.isSkipped };
    });
    if (calls.length > 0) this.#settledWriters.admit(entry);
    // A snapshot spares other copies the migration, or the adding of fields.
    this.backlog.requested ||= start.change !== null && this.settledVersion > 0;
    this.backlog.calls += steps.length;
    this.settledVersion = entry.version;
    this.settledCalls = lastCall;
    this.settledTime = this.time;
    this.lastCaller = writer;
    if (writer === this.#owner?.writer) this.#owner.onSettled(item, answers, recorded);
  }

  /** A snapshot settles all entries in it. */
  #onSnapshot(marker: Entry, id: string): void {
    const { report, version, isOld, isCheckpoint } = marker;
    const last = lastCallOf(report);
    if (last > this.lastCall || isCheckpoint) return;
    this.snapshotTime = timeOf(id);
    const covered = this.pending.filter((each) => each.lastCall <= last && each.entry.version <= version);
    this.runPending(covered.length);
    const end = covered.at(-1);
    const isUnchecked = end !== undefined && (end.run === null || end.entry.calls.length === 0);
    const differing = this.digests.firstDifference(report);
    if (isUnchecked || differing !== null) {
      this.isOverwritten = differing !== null && differing <= this.settledCalls;
      this.isSuperseded = true;
      return;
    }
    for (const { run } of covered) this.#settle(run!);
    this.digests.forgetBefore(Math.min(last, this.settledCalls));
    const { backlog } = this;
    const calls = Math.max(0, Math.min(backlog.calls, this.settledCalls - last));
    const bytes = Math.floor((backlog.bytes * calls) / Math.max(1, backlog.calls));
    // An old snapshot lacks the replies.
    const requested = isOld === true && this.runner.replies.size > 0;
    this.backlog = { calls, entries: 0, bytes, requested };
  }
}
