/**
 * Keeps replicas equal when an entry meets damage that only some of them may have (SPEC.md).
 *
 *   applying --refuses something--> in doubt --the others refuse the same--> applying
 *      |                               | another outcome is final
 *      '--has missed a refusal---> copying --a snapshot is installed--> applying
 */
import type { NodeId } from "../../../../core/ids.ts";
import type { LogIndex, Millis } from "../../../../core/replication/machine.ts";
import type { Reply } from "../../../../core/reply.ts";
import type { TimerHandle } from "../../../../core/world.ts";
import { NO_REFUSAL, type RefusedEntry } from "../../../../data/shard/refusal-log.ts";
import type { CommandEntry } from "../apply-queue.ts";
import type { OrderedBase } from "../ordered-base.ts";
import type { PeerSnapshots } from "../peer-snapshots.ts";
import type { ReplacedState } from "../snapshot-transfers.ts";
import { type DamageMessage, decode, type Outcome, send, type Vote } from "./messages.ts";
import { CopySource, StateCopy } from "./state-copy.ts";

const POLL_MS = 50;
/** How long a majority waits for a replica that is up but applies nothing, and could not have answered a client. */
const VOTE_TIMEOUT_MS = 4000;
/** How long it waits for one that goes on applying earlier entries. */
const CATCH_UP_MS = 20_000;

interface Parts extends ReplacedState {
  answer(entry: CommandEntry, replies: readonly Reply[]): void;
  /** Fails the waiting requests, so that they are tried elsewhere. */
  dismiss(): void;
  proposeNoOp(): void;
  handOver(to: NodeId): void;
}

/** An entry whose outcome here may not be that of the others. */
interface Doubt extends Pick<RefusedEntry, "index" | "digest" | "isRepeated"> {
  readonly since: Millis;
  /** Null if an earlier process or another node has applied the entry. */
  readonly applied: readonly [CommandEntry, readonly Reply[]] | null;
  /** The replicas at which it has another outcome, for good. */
  readonly sources: Set<NodeId>;
  isLogged: boolean;
}

export class DamageAgreement {
  readonly #replica: OrderedBase;
  readonly #snapshots: PeerSnapshots;
  readonly #parts: Parts;
  readonly #source: CopySource;
  #holders: readonly NodeId[] = [];
  #readers: readonly NodeId[] = [];
  #doubt: Doubt | null = null;
  #copy: StateCopy | null = null;
  #timer: TimerHandle | null = null;
  /** The latest vote of each peer. */
  readonly #votes = new Map<NodeId, Vote>();
  /** What each lagging peer has applied, and since when. */
  readonly #progress = new Map<NodeId, { readonly applied: LogIndex; readonly at: Millis }>();
  /** The peers that a decision has done without. They are not waited for until they have caught up. */
  readonly #silent = new Set<NodeId>();
  /** The refusal that was last announced to each peer, until that confirms it. */
  readonly #unconfirmed = new Map<NodeId, LogIndex>();
  /** The newest refusal that is final elsewhere, until this replica has compared it with its own outcome. */
  #announced: { readonly index: LogIndex; readonly by: NodeId } | null = null;

  constructor(replica: OrderedBase, snapshots: PeerSnapshots, parts: Parts) {
    this.#replica = replica;
    this.#snapshots = snapshots;
    this.#parts = parts;
    this.#source = new CopySource(replica, snapshots);
  }

  /** Nothing may be applied or read meanwhile. */
  get isInDoubt(): boolean {
    return this.#doubt !== null;
  }

  get isCopying(): boolean {
    return this.#copy !== null;
  }

  follow(holders: readonly NodeId[], readers: readonly NodeId[]): void {
    const isFirst = this.#holders.length === 0;
    this.#holders = holders;
    this.#readers = readers;
    if (isFirst) for (const peer of this.#everybody) this.onReachable(peer);
  }

  /** A state that ends with a refusal does not show whether the others have agreed. */
  start(): void {
    const last = this.#replica.applier.refusals?.last;
    if (last?.index === this.#replica.appliedIndex) this.#beginDoubt(last, null);
    else this.#compareAnnounced();
  }

  onInstalled(): void {
    const wasInDoubt = this.isInDoubt;
    this.#endDoubt();
    // The entries that the snapshot includes will not be applied here, and so answer no request.
    if (wasInDoubt) this.#parts.dismiss();
    this.start();
    if (wasInDoubt) this.#replica.host.onReady();
  }

  /** The protocol is sending a snapshot of its own, and the store receives only one at a time. */
  onSnapshotPiece(): void {
    this.#copy?.restart();
  }

  /** Call after each entry. If false, its replies are held back. */
  mayAnswer(entry: CommandEntry, replies: readonly Reply[]): boolean {
    const { refusals } = this.#replica.applier;
    if (refusals?.addedAt === entry.index) this.#beginDoubt(refusals.last!, [entry, replies]);
    else if (this.#announced !== null) this.#compareAnnounced();
    return this.#doubt === null;
  }

  /** The peer may have been away when the last refusal was decided. */
  onReachable(peer: NodeId): void {
    const replica = this.#replica;
    if (replica.isStopped || !this.#everybody.includes(peer)) return;
    replica.guard(() => {
      const last = replica.applier.refusals?.last;
      if (last !== undefined && this.#isFinal(last.index)) this.#announce(peer, last.index);
    });
  }

  onMessage(from: NodeId, bytes: Uint8Array): void {
    const replica = this.#replica;
    const decoded = decode(bytes);
    if (decoded === null)
      replica.host.logger.warn({ group: replica.group, from }, "dropped a malformed message");
    else if (!replica.isStopped) replica.guard(() => this.#handle(from, ...decoded));
    replica.onProgress();
  }

  sweep(): void {
    this.#source.sweep();
    if (this.#unconfirmed.size === 0) return;
    const peers = [...this.#unconfirmed.keys()];
    this.#unconfirmed.clear();
    for (const peer of peers) if (this.#replica.host.isUp(peer)) this.onReachable(peer);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#snapshots.releaseAll();
  }

  #handle(from: NodeId, message: DamageMessage, data: Uint8Array): void {
    const copy = this.#copy?.source === from ? this.#copy : null;
    const { appliedIndex, host } = this.#replica;
    switch (message.type) {
      case "vote":
        this.#votes.set(from, message);
        if (appliedIndex < message.index)
          send(this.#replica, from, { type: "behind", applied: appliedIndex });
        return this.#isFinal(message.index) ? this.#tellOutcome(from, message.index) : this.#decide();
      case "behind":
        if (this.#progress.get(from)?.applied !== message.applied)
          this.#progress.set(from, { applied: message.applied, at: host.clock.now() });
        return;
      case "heard":
        if (this.#unconfirmed.get(from) !== message.index) return;
        this.#unconfirmed.delete(from);
        this.#silent.delete(from);
        return;
      case "outcome":
        this.#onOutcome(from, message);
        if (message.digest !== NO_REFUSAL && this.#isFinal(message.index))
          send(this.#replica, from, { type: "heard", index: message.index });
        return;
      case "fetch":
        return this.isCopying ? undefined : this.#source.onFetch(from, message);
      case "piece":
        return copy?.onPiece(message, data);
      case "gone":
        return copy?.restart();
      case "no-op":
        return this.#proposeNoOp();
    }
  }

  /** The peers that may have answered clients. */
  get #peers(): readonly NodeId[] {
    const { configuration, host } = this.#replica;
    const all = new Set([...configuration.voters, ...configuration.outgoing, ...this.#holders]);
    return [...all].filter((node) => node !== host.self);
  }

  get #everybody(): readonly NodeId[] {
    const { configuration, host } = this.#replica;
    const all = new Set([...this.#peers, ...configuration.learners, ...this.#readers]);
    return [...all].filter((node) => node !== host.self);
  }

  #isFinal(index: LogIndex): boolean {
    const doubt = this.#doubt;
    if (doubt === null) return index <= this.#replica.appliedIndex;
    return index < doubt.index && doubt.sources.size === 0;
  }

  /** Repeated until it is confirmed, since a node connects before it opens its replicas. */
  #announce(peer: NodeId, index: LogIndex): void {
    this.#unconfirmed.set(peer, index);
    this.#tellOutcome(peer, index);
  }

  #tellOutcome(peer: NodeId, index: LogIndex): void {
    const digest = this.#replica.applier.refusals?.digestAt(index) ?? NO_REFUSAL;
    send(this.#replica, peer, { type: "outcome", index, digest });
  }

  #onOutcome(from: NodeId, { index, digest }: Outcome): void {
    const doubt = this.#doubt;
    if (digest !== NO_REFUSAL && index >= (this.#announced?.index ?? 0))
      this.#announced = { index, by: from };
    if (doubt === null) {
      // Otherwise the entry that is being applied ends with this comparison.
      if (this.#replica.records.isAtRest) this.#compareAnnounced();
    } else if (doubt.index === index && doubt.digest !== digest) {
      doubt.sources.add(from);
      this.#advanceCopy(doubt);
    } else if (doubt.index === index && digest !== NO_REFUSAL && !this.isCopying) this.#conclude(doubt);
  }

  /** Later refusals need no comparison, since their digests cover the earlier ones. */
  #compareAnnounced(): void {
    const { appliedIndex, applier, host, group } = this.#replica;
    if (this.#announced === null || this.#announced.index > appliedIndex) return;
    const { index, by } = this.#announced;
    this.#announced = null;
    if ((applier.refusals?.last?.index ?? 0) >= index) return;
    host.logger.error(
      { group, index },
      "this replica has applied a write that the others have refused as damaged",
    );
    this.#beginDoubt({ index, digest: NO_REFUSAL, isRepeated: false }, null, [by]);
  }

  #beginDoubt(
    { index, digest, isRepeated }: Pick<Doubt, "index" | "digest" | "isRepeated">,
    applied: Doubt["applied"],
    sources: readonly NodeId[] = [],
  ): void {
    const since = this.#replica.host.clock.now();
    const doubt = { index, digest, isRepeated, since, applied, sources: new Set(sources), isLogged: false };
    this.#doubt = doubt;
    // Deferred, so that the caller learns of the doubt before it can end.
    this.#pollAfter(0, doubt);
  }

  #pollAfter(delay: Millis, doubt: Doubt): void {
    const replica = this.#replica;
    this.#timer = replica.host.clock.setTimer(delay, () => {
      this.#pollAfter(POLL_MS, doubt);
      replica.guard(() => {
        this.#advanceCopy(doubt);
        for (const peer of this.#peers) send(replica, peer, this.#voteOf(doubt));
        this.#decide();
      });
      replica.onProgress();
    });
  }

  #voteOf({ index, digest, applied, sources }: Doubt): Vote {
    const isProposer = applied !== null && applied[0].request !== null;
    return { type: "vote", index, digest: sources.size > 0 ? NO_REFUSAL : digest, isProposer };
  }

  /** Makes this replica's outcome final, if the votes allow it (SPEC.md, "Rules"). */
  #decide(): void {
    const doubt = this.#doubt;
    const { configuration, host, group } = this.#replica;
    const { voters } = configuration;
    if (doubt === null || doubt.sources.size > 0 || this.isCopying || !voters.includes(host.self)) return;
    const votes = new Map([[host.self, this.#voteOf(doubt)]]);
    for (const [peer, vote] of this.#votes) if (vote.index === doubt.index) votes.set(peer, vote);
    const cast = [...votes.values()];
    if (cast.some(({ digest }) => digest === NO_REFUSAL && digest !== doubt.digest)) return;
    const hasMajority = (digest: number): boolean =>
      2 * voters.filter((voter) => votes.get(voter)?.digest === digest).length > voters.length;
    const missing = this.#peers.filter((peer) => !votes.has(peer));
    const now = host.clock.now();
    const timeout = VOTE_TIMEOUT_MS + 2 * this.#replica.machine.roundTrip;
    const isLate = now - doubt.since > timeout;
    const isCatchingUp = (peer: NodeId): boolean =>
      now - (this.#progress.get(peer)?.at ?? -Infinity) <= timeout && now - doubt.since <= CATCH_UP_MS;
    const breaksTie = (): boolean =>
      missing.length === 0 &&
      host.self === Math.min(...voters) &&
      !cast.some(({ digest }) => hasMajority(digest));
    const mayDoWithout = (peer: NodeId): boolean =>
      (doubt.isRepeated || cast.some(({ isProposer }) => isProposer)) &&
      ((isLate && !isCatchingUp(peer)) || !host.isUp(peer) || this.#silent.has(peer));
    if (hasMajority(doubt.digest) ? missing.every(mayDoWithout) : breaksTie()) {
      for (const peer of missing) this.#silent.add(peer);
      this.#conclude(doubt);
    } else if (isLate && !doubt.isLogged) {
      doubt.isLogged = true;
      host.logger.warn(
        { group, index: doubt.index, nodes: missing },
        "a write has met a damaged key here, and waits for replicas that may have applied it",
      );
    }
  }

  #conclude({ index, applied, isRepeated }: Doubt): void {
    this.#endDoubt();
    for (const peer of this.#everybody) this.#announce(peer, index);
    if (applied !== null) this.#parts.answer(...applied);
    // With a further entry in its state, a replica that restarts has nothing to ask.
    if (!isRepeated) this.#proposeNoOp();
    this.#compareAnnounced();
  }

  #endDoubt(): void {
    this.#timer?.cancel();
    this.#doubt = null;
    this.#copy = null;
  }

  #advanceCopy({ index, sources }: Doubt): void {
    const replica = this.#replica;
    const { host, group, leader } = replica;
    if (this.#copy?.isStoring === true) return;
    for (const source of sources) if (!this.#everybody.includes(source)) sources.delete(source);
    const source = [this.#copy?.source, ...sources].find(
      (node) => node !== undefined && sources.has(node) && host.isUp(node),
    );
    if (sources.size === 0) this.#copy = null;
    if (source === undefined) return;
    if (source !== this.#copy?.source) {
      host.logger.warn(
        { group, index, source },
        "a damaged key has made this replica differ: copying the shard",
      );
      this.#copy = new StateCopy(replica, this.#snapshots, this.#parts, source);
      this.#parts.dismiss();
      // The copy may take minutes, in which another leader can serve.
      if (replica.isLeader) this.#parts.handOver(source);
    }
    if (leader === host.self) this.#proposeNoOp();
    else if (leader !== null && replica.machine.lastIndex <= replica.appliedIndex)
      send(replica, leader, { type: "no-op" });
    this.#copy.advance();
  }

  #proposeNoOp(): void {
    const { isLeader, machine, appliedIndex } = this.#replica;
    if (isLeader && machine.lastIndex <= appliedIndex) this.#parts.proposeNoOp();
  }
}
