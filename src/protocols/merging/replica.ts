/**
 * The base of every merging protocol: one replica with its own log, its group's members, and the effects of
 * the current step. A step's entries are persisted in one write and applied together, in index order (M1,
 * M2).
 */
import { PendingMap } from "../../core/algorithms/pending-map.ts";
import { invariant, unreachable } from "../../core/assert.ts";
import { unshared } from "../../core/bytes.ts";
import type { NodeId, ReplicaId, RequestId, WriteId } from "../../core/ids.ts";
import { writeId } from "../../core/ids.ts";
import type { LogIndex, Millis } from "../../core/replication/machine.ts";
import type {
  GroupMembers,
  MergingEffect,
  MergingEntry,
  MergingOutcome,
  OwnDelta,
  QueryId,
  StateAnswer,
  StateQuery,
  Summary,
} from "../../core/replication/merging.ts";
import type { QuorumSets } from "../../core/replication/quorum-sets.ts";
import { seededChance } from "./chance.ts";
import type { Chance } from "./chance.ts";
import type { MergingOptions } from "./options.ts";
import type { EntryRecord, MergingRecord, MergingRecovered } from "./records.ts";

/** A conservative estimate of an entry's size beyond its bytes. */
const ENTRY_OVERHEAD_BYTES = 32;

export type Change =
  | { readonly type: "command"; readonly command: Uint8Array; readonly request: RequestId }
  | { readonly type: "merge"; readonly delta: Uint8Array }
  | { readonly type: "adopt"; readonly context: Uint8Array };

/** Called once an entry is applied: see the input `applied`. */
export type Applied = (delta: OwnDelta | null, taken: boolean) => void;

/** The replica as a part of its machine sees it. `M` and `T` are that part's messages and timers. */
export type Host<M, T extends string> = Omit<DeltaReplica<M, T>, "emit" | "takeEffects">;

export class DeltaReplica<M, T extends string> {
  readonly id: NodeId;
  readonly replica: ReplicaId;
  readonly founder: boolean;
  readonly chance: Chance;
  readonly summary: Summary;
  now: Millis = 0;
  /** See H9 of core/replication/machine.ts. */
  roundTrip: Millis = 0;
  started = false;
  members: GroupMembers = { holders: [], fallbacks: [] };
  quorums: QuorumSets = allOf([]);
  /** The latest epoch that this replica has entered, in this process or an earlier one. */
  epoch: number;
  /** The latest one that it cannot forget in a crash. */
  durableEpoch: number;
  /** The write that has `epoch`. */
  #epochWrite: WriteId = writeId(0);
  readonly #maxPendingBytes: number;
  /** Until this index is applied, the previous incarnation's log is not fully replayed. */
  readonly #recoveredIndex: LogIndex;
  readonly #unreachable = new Set<NodeId>();
  /** The entries since the last compaction. */
  #entries: EntryRecord[];
  /**
   * The entry before `#entries`. It stays in the log as proof that the state has reached it: see `recover`.
   */
  #before: EntryRecord | undefined;
  #logBytes = 0;
  #ready: boolean;
  #lastIndex: LogIndex;
  #appliedIndex: LogIndex;
  #pendingBytes = 0;
  refusedDeltas = 0;
  readonly #waiting = new PendingMap<LogIndex, Applied>();
  #lastWrite: WriteId = writeId(0);
  #lastQuery: QueryId = 0;
  readonly #queries = new Map<QueryId, (answer: StateAnswer) => void>();
  /** The records of the current step. */
  #records: MergingRecord[] = [];
  #handedOut: MergingEntry[] = [];
  #effects: MergingEffect<M, MergingRecord, T>[] = [];

  constructor(
    options: Pick<MergingOptions, "id" | "seed" | "maxPendingBytes">,
    recovered: MergingRecovered,
    summary: Summary,
  ) {
    this.id = options.id;
    this.replica = recovered.replica;
    this.founder = recovered.founder;
    this.summary = summary;
    this.chance = seededChance(options.seed);
    this.#maxPendingBytes = options.maxPendingBytes;
    this.#ready = recovered.ready || recovered.founder;
    this.epoch = recovered.epoch;
    this.durableEpoch = recovered.epoch;
    this.#entries = [...recovered.entries];
    this.#lastIndex = recovered.lastIndex;
    this.#recoveredIndex = recovered.lastIndex;
    this.#appliedIndex = recovered.applied;
    for (const entry of recovered.entries) {
      if (entry.index <= recovered.applied) continue;
      this.#logBytes += weight(entry);
      this.#pendingBytes += weight(entry);
    }
    this.#before = this.#entries.findLast((entry) => entry.index <= recovered.applied);
    this.#entries = this.#entries.filter((entry) => entry.index > recovered.applied);
  }

  // ---- queries

  get holders(): readonly NodeId[] {
    return this.members.holders;
  }

  get fallbacks(): readonly NodeId[] {
    return this.members.fallbacks;
  }

  get isHolder(): boolean {
    return this.members.holders.includes(this.id);
  }

  /**
   * Whether the state has caught up with the previous process's. Until then, the replica lacks updates that
   * it has already sent to others.
   */
  get isRecovered(): boolean {
    return this.#appliedIndex >= this.#recoveredIndex;
  }

  get isReady(): boolean {
    return this.#ready && this.isRecovered;
  }

  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  get logStart(): LogIndex {
    return this.#lastIndex - this.#entries.length;
  }

  get logBytes(): number {
    return this.#logBytes;
  }

  /** Too much waits to be applied already. */
  get isFull(): boolean {
    return this.#pendingBytes >= this.#maxPendingBytes;
  }

  isReachable(peer: NodeId): boolean {
    return !this.#unreachable.has(peer);
  }

  /** The other holders that can be reached, as far as the transport knows. */
  reachableHolders(): readonly NodeId[] {
    return this.holders.filter((peer) => peer !== this.id && this.isReachable(peer));
  }

  // ---- actions

  send(to: NodeId, message: M): void {
    this.#effects.push({ type: "send", to, message });
  }

  setTimer(timer: T, min: Millis, max: Millis): void {
    this.#effects.push({ type: "set-timer", timer, min, max });
  }

  cancelTimer(timer: T): void {
    this.#effects.push({ type: "cancel-timer", timer });
  }

  reply(id: RequestId, outcome: MergingOutcome): void {
    this.#effects.push({ type: "reply", id, outcome });
  }

  /** `merged`: the read found something that was missing here, so it must be executed again. */
  readReady(id: RequestId, index: LogIndex, merged: boolean): void {
    this.#effects.push({ type: "read-ready", ids: [id], index, merged });
  }

  emit(effect: MergingEffect<M, MergingRecord, T>): void {
    this.#effects.push(effect);
  }

  query(query: StateQuery, then: (answer: StateAnswer) => void): void {
    const id = ++this.#lastQuery;
    this.#queries.set(id, then);
    this.#effects.push({ type: "query", id, query });
  }

  /** Persists the entry with this step's write and has it applied once that is durable. Gives its index. */
  append(change: Change, then: Applied): LogIndex {
    const index = ++this.#lastIndex;
    const record: EntryRecord = { type: "entry", index, kind: change.type, bytes: unshared(bytesOf(change)) };
    this.#entries.push(record);
    this.#logBytes += weight(record);
    this.#pendingBytes += weight(record);
    this.#records.push(record);
    this.#handedOut.push(handedOut(record, change.type === "command" ? change.request : null));
    this.#waiting.set(index, then);
    return index;
  }

  becomeReady(): void {
    if (this.#ready) return;
    this.#ready = true;
    this.#records.push({ type: "ready" });
  }

  // ---- inputs

  /** The first step of a process: replays the durable entries that the state lacks. */
  start(): void {
    this.started = true;
    if (this.#entries.length > 0)
      this.#effects.push({ type: "apply", entries: this.#entries.map((entry) => handedOut(entry, null)) });
  }

  onMembers(members: GroupMembers): void {
    this.members = members;
    if (members.promoted === this.id) this.becomeReady();
    this.quorums = members.quorums ?? allOf(members.holders);
    const { epoch } = this.quorums;
    if (epoch <= this.epoch) return;
    this.epoch = epoch;
    this.#records.push({ type: "epoch", epoch });
    this.#epochWrite = writeId(this.#lastWrite + 1);
  }

  onPersisted(upTo: WriteId): void {
    if (upTo >= this.#epochWrite) this.durableEpoch = this.epoch;
  }

  onReachable(peer: NodeId, reachable: boolean): void {
    if (reachable) this.#unreachable.delete(peer);
    else this.#unreachable.add(peer);
  }

  onApplied(index: LogIndex, delta: OwnDelta | null, taken: boolean): void {
    invariant(index === this.#appliedIndex + 1, () => `M1: applied ${index} after ${this.#appliedIndex}`);
    const entry = this.#entries[index - (this.#entries[0]?.index ?? 0)];
    invariant(entry !== undefined, () => `applied ${index}, which was never handed out`);
    this.#appliedIndex = index;
    this.#pendingBytes -= weight(entry);
    if (!taken) this.refusedDeltas++;
    const then = this.#waiting.get(index);
    this.#waiting.delete(index);
    then?.(delta, taken);
  }

  onAnswer(id: QueryId, answer: StateAnswer): void {
    const then = this.#queries.get(id);
    invariant(then !== undefined, () => `M3: an answer to query ${id}, which was not asked`);
    this.#queries.delete(id);
    then(answer);
  }

  compact(upTo: LogIndex): void {
    invariant(upTo <= this.#appliedIndex, `compacted to ${upTo}, applied ${this.#appliedIndex}`);
    const keep = this.#entries.findIndex((entry) => entry.index > upTo);
    const dropped = this.#entries.splice(0, keep === -1 ? this.#entries.length : keep);
    for (const entry of dropped) this.#logBytes -= weight(entry);
    this.#before = dropped.at(-1) ?? this.#before;
  }

  takeEffects(): readonly MergingEffect<M, MergingRecord, T>[] {
    const effects = this.#effects;
    this.#effects = [];
    if (this.#records.length > 0) {
      this.#lastWrite = writeId(this.#lastWrite + 1);
      effects.push({ type: "persist", id: this.#lastWrite, records: this.#records });
      if (this.#handedOut.length > 0)
        effects.push({ type: "apply", entries: this.#handedOut, after: this.#lastWrite });
      this.#records = [];
      this.#handedOut = [];
    }
    return effects;
  }

  checkpoint(): readonly MergingRecord[] {
    const { replica, founder, epoch } = this;
    const entered: readonly MergingRecord[] = epoch > 0 ? [{ type: "epoch", epoch }] : [];
    const ready: readonly MergingRecord[] = this.#ready ? [{ type: "ready" }] : [];
    const before = this.#before === undefined ? [] : [this.#before];
    return [{ type: "born", replica, founder }, ...ready, ...entered, ...before, ...this.#entries];
  }

  check(): void {
    invariant(
      this.#appliedIndex <= this.#lastIndex,
      `applied ${this.#appliedIndex} of ${this.#lastIndex} entries`,
    );
    const first = this.#entries[0];
    invariant(
      this.#entries.every((entry, at) => entry.index === first!.index + at),
      "the log has a gap",
    );
    invariant(
      (this.#entries.at(-1)?.index ?? this.#appliedIndex) === this.#lastIndex,
      "the log does not end with its last entry",
    );
    const weighed = this.#entries.reduce((sum, entry) => sum + weight(entry), 0);
    invariant(weighed === this.#logBytes, `the log weighs ${weighed}, not ${this.#logBytes}`);
    for (const index of this.#waiting.keys())
      invariant(index > this.#appliedIndex, `${index} is applied and waited for`);
  }
}

const allOf = (members: readonly NodeId[]): QuorumSets => ({
  epoch: 0,
  present: { members, r: 1, w: 1 },
  next: null,
});

function bytesOf(change: Change): Uint8Array {
  switch (change.type) {
    case "command":
      return change.command;
    case "merge":
      return change.delta;
    case "adopt":
      return change.context;
    default:
      return unreachable(change);
  }
}

function handedOut({ index, kind, bytes }: EntryRecord, request: RequestId | null): MergingEntry {
  switch (kind) {
    case "command":
      return { type: "command", index, command: bytes, request };
    case "merge":
      return { type: "merge", index, delta: bytes };
    case "adopt":
      return { type: "adopt", index, context: bytes };
    default:
      return unreachable(kind);
  }
}

function weight(entry: EntryRecord): number {
  return entry.bytes.length + ENTRY_OVERHEAD_BYTES;
}
