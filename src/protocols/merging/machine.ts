/**
 * The base class of gossip and quorums: the replica with its log, anti-entropy among holders, and handoff of
 * data that this node should not hold. A protocol adds how writes spread and how reads are served.
 */
import { invariant, unreachable } from "../../core/assert.ts";
import type { NodeId } from "../../core/ids.ts";
import type { LogIndex, Millis, PlainData } from "../../core/replication/machine.ts";
import type {
  LastExchange,
  MergingCounts,
  MergingEffect,
  MergingInput,
  MergingMachine,
  OperationTimes,
  OwnDelta,
  Summary,
} from "../../core/replication/merging.ts";
import { AntiEntropy } from "./anti-entropy.ts";
import { isSharedMessage } from "./codec.ts";
import { HintedHandoff } from "./hinted-handoff.ts";
import type { SharedMessage, SharedTimer } from "./messages.ts";
import type { MergingOptions } from "./options.ts";
import type { MergingRecord, MergingRecovered } from "./records.ts";
import { DeltaReplica } from "./replica.ts";

export type InputOf<Type extends string> = Extract<MergingInput<never, never>, { readonly type: Type }>;

const isSharedTimer = (timer: string): timer is SharedTimer =>
  timer === "exchange" || timer === "exchange-timeout" || timer === "handover";

/** `M` and `T` are the protocol's own messages and timers. */
export abstract class ReplicaMachine<
  M extends { readonly type: string },
  T extends string,
> implements MergingMachine<M | SharedMessage, MergingRecord, T | SharedTimer> {
  protected readonly replica: DeltaReplica<M | SharedMessage, T | SharedTimer>;
  /** The replica has handed over all its data, and its host is deleting it. */
  isRetired = false;
  readonly #antiEntropy: AntiEntropy;
  readonly #handoff: HintedHandoff;

  constructor(options: MergingOptions, recovered: MergingRecovered, summary: Summary) {
    this.replica = new DeltaReplica(options, recovered, summary);
    this.#antiEntropy = new AntiEntropy(this.replica, options);
    this.#handoff = new HintedHandoff(this.replica, options, () => this.#retire());
  }

  abstract readonly times: OperationTimes | null;
  abstract status(): PlainData;
  abstract check(): void;

  /** Whether requests are under way, for which the replica must stay. */
  protected abstract readonly isBusy: boolean;
  protected abstract propose(input: InputOf<"propose">): void;
  protected abstract read(input: InputOf<"read">): void;
  protected abstract onMessage(from: NodeId, message: M): void;
  protected abstract onTimer(timer: T): void;
  /** The members have changed, or which of them can be reached. */
  protected abstract onPeersChanged(): void;
  protected onStart?(): void;
  /** A command of this replica has changed the state. */
  protected onDelta?(index: LogIndex, delta: OwnDelta): void;
  /** The peer begins anti-entropy with this replica. */
  protected onCompare?(peer: NodeId): void;
  /** Runs at the end of each step. */
  protected settle?(): void;

  setRoundTrip(roundTrip: Millis): void {
    this.replica.roundTrip = roundTrip;
  }

  step(
    now: Millis,
    input: MergingInput<M | SharedMessage, T | SharedTimer>,
  ): readonly MergingEffect<M | SharedMessage, MergingRecord, T | SharedTimer>[] {
    const r = this.replica;
    invariant(now >= r.now || !r.started, () => `time goes back from ${r.now} to ${now}`);
    r.now = now;
    if (!this.isRetired) this.#take(input);
    else if (input.type === "propose" || input.type === "read")
      r.reply(input.id, { ok: false, error: "closing" });
    this.settle?.();
    return r.takeEffects();
  }

  get isReady(): boolean {
    return this.replica.isReady && this.replica.isHolder;
  }

  get epoch(): number {
    return this.replica.epoch;
  }

  /** Only quorums wait for a move's next holders. */
  get caughtUpIn(): number | null {
    return null;
  }

  get logStart(): LogIndex {
    return this.replica.logStart;
  }

  get logBytes(): number {
    return this.replica.logBytes;
  }

  get lastIndex(): LogIndex {
    return this.replica.lastIndex;
  }

  /** A protocol overrides the counts that are zero here. */
  get counts(): MergingCounts {
    return {
      ...this.#antiEntropy.counts,
      handoversDone: this.#handoff.done,
      hotRumors: 0,
      deltasByRumor: 0,
      hintBytes: 0,
      hintsRefused: 0,
      readRepairs: 0,
      writesWithoutQuorum: 0,
      deltasRefused: this.replica.refusedDeltas,
    };
  }

  get exchanges(): ReadonlyMap<NodeId, LastExchange> {
    return this.#antiEntropy.last;
  }

  checkpoint(): readonly MergingRecord[] {
    return this.replica.checkpoint();
  }

  /** Begins anti-entropy unless it is under way. `done` is called once all that a ready peer had is here. */
  protected exchangeWith(peer: NodeId, done: () => void): void {
    this.#antiEntropy.exchangeWith(peer, done);
  }

  protected statusWith(protocol: string, own: Readonly<Record<string, PlainData>>): PlainData {
    const r = this.replica;
    return {
      protocol,
      replica: r.replica,
      ready: this.isReady,
      holder: r.isHolder,
      applied: r.appliedIndex,
      lastIndex: r.lastIndex,
      unreachable: r.holders.filter((peer) => !r.isReachable(peer)),
      ...own,
      antiEntropy: this.#antiEntropy.status(),
      handover: r.isHolder ? null : this.#handoff.status(),
    };
  }

  #take(input: MergingInput<M | SharedMessage, T | SharedTimer>): void {
    const r = this.replica;
    switch (input.type) {
      case "start":
        r.start();
        this.onStart?.();
        return this.#onMembers();
      case "members":
        r.onMembers(input.members);
        if (r.started) this.#onMembers();
        return;
      case "message":
        if (isSharedMessage(input.message)) this.#onSharedMessage(input.from, input.message);
        else this.onMessage(input.from, input.message);
        return;
      case "propose":
        return this.propose(input);
      case "read":
        return this.read(input);
      case "applied":
        r.onApplied(input.index, input.delta, input.taken);
        this.#antiEntropy.onWritten();
        if (input.delta !== null) this.onDelta?.(input.index, input.delta);
        return;
      case "answer":
        return r.onAnswer(input.id, input.answer);
      case "exchange":
        return this.#antiEntropy.exchangeWith(input.peer);
      case "timer":
        if (isSharedTimer(input.timer)) this.#onSharedTimer(input.timer);
        else this.onTimer(input.timer);
        return;
      case "persisted":
        return r.onPersisted(input.upTo);
      case "unreachable":
      case "reachable":
        return this.#onReachable(input.peer, input.type === "reachable");
      case "compact":
        return r.compact(input.upTo);
      default:
        unreachable(input);
    }
  }

  #onMembers(): void {
    this.#antiEntropy.onMembers();
    this.#handoff.onMembers();
    this.onPeersChanged();
  }

  #onReachable(peer: NodeId, reachable: boolean): void {
    this.replica.onReachable(peer, reachable);
    if (!reachable) this.#antiEntropy.onUnreachable(peer);
    this.#handoff.onReachable(peer, reachable);
    this.onPeersChanged();
  }

  #onSharedTimer(timer: SharedTimer): void {
    if (timer === "handover") this.#handoff.onTimer();
    else this.#antiEntropy.onTimer(timer);
  }

  #onSharedMessage(from: NodeId, message: SharedMessage): void {
    if (message.type === "compare") this.onCompare?.(from);
    switch (message.type) {
      case "compare":
      case "ask":
      case "fetch":
        // Until its log is replayed, this replica lacks updates that its previous incarnation sent, and a
        // peer would treat them as removed.
        if (this.replica.isRecovered) this.#antiEntropy.onMessage(from, message);
        return;
      case "handover":
      case "taken":
        return this.#handoff.onMessage(from, message);
      default:
        this.#antiEntropy.onMessage(from, message);
    }
  }

  /** Every holder has this replica's data. False: it must stay for now, and is asked again. */
  #retire(): boolean {
    if (this.isBusy) return false;
    this.isRetired = true;
    this.replica.emit({ type: "retire" });
    return true;
  }
}
