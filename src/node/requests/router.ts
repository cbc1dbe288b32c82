/**
 * Routes every request to the replica that decides it, local or remote, and retries where that is safe: after
 * each **definite** failure that another leader may not share, until the deadline. Reads, writes in an
 * envelope and numbered writes are also retried after an unknown outcome.
 */
import { getOrInsert } from "../../core/algorithms/maps.ts";
import { replyBytes } from "../../core/encoding/reply-codec.ts";
import { ERRORS, type ErrorCode, mayPass } from "../../core/errors.ts";
import { type GroupId, type NodeId, SYSTEM_GROUP } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { MERGES_NOW } from "../../core/replication/migration.ts";
import type { Seen } from "../../core/replication/seen.ts";
import type { Reply } from "../../core/reply.ts";
import { MAX_GATHERED_BYTES, MAX_OPERATION_BYTES } from "../../core/sizes.ts";
import { type Operation, opensSession, withSerial } from "../../data/engine/log/batch.ts";
import { refusalOf } from "../../data/merging/index.ts";
import { soleKeyOf } from "../../data/shard/per-key/refusals.ts";
import { deleteWhere, type Gone } from "../../core/gone.ts";
import { BELOW_FLOOR_TEXT } from "../catalog/floor.ts";
import { servingHolders } from "../catalog/quorums.ts";
import { whyRestoreRefuses } from "../catalog/restoring.ts";
import type { ShortShards } from "../catalog/short-shards.ts";
import type { NodeContext } from "../context.ts";
import type { TurnLoop } from "../loop.ts";
import {
  type ForwardedOutcome,
  type ForwardedRequest,
  type ForwardedResponse,
  RequestFrameBuilder,
} from "../network/peers/frames.ts";
import { PeerQuestions } from "../network/peers/questions.ts";
import { SeenRequests } from "../network/peers/seen-requests.ts";
import type { ExternalEngine } from "../replicas/external.ts";
import { isJoiningOrLeaving } from "../replicas/log/read-routing.ts";
import type { Quarantine } from "../replicas/quarantine/quarantine.ts";
import type { Replica } from "../replicas/replica.ts";
import { Request, type RequestSpec, type RetryPolicy } from "../replicas/request.ts";
import type { Space } from "../replicas/storage/space.ts";
import { Answers } from "./answers.ts";
import type { Deadlines } from "./deadlines.ts";
import { FirstDraws } from "./first-draws.ts";
import { WritePacing } from "./write-pacing.ts";
import { NumberedWrites } from "./numbered-writes.ts";
import { OwnWrites } from "./own-writes.ts";
import { whyStopped } from "./unanswered.ts";

export interface RouterParts {
  readonly loop: Pick<TurnLoop, "schedule" | "noteWrite">;
  readonly quarantine: Pick<Quarantine, "refuses" | "delays">;
  readonly space: Pick<Space, "admission" | "canLog" | "refusesWrite" | "storeLag">;
  readonly short: Pick<ShortShards, "of">;
  readonly external: ExternalEngine;
  readonly deadlines: Pick<Deadlines, "watch" | "answered" | "failed">;
  /** Whether the node is slow, and gives way to faster ones. */
  readonly givesWay: (node: NodeId) => boolean;
  /** Continues another node's trace, if tracing is enabled here. */
  trace(request: Request, traceparent: string): void;
}

interface Outgoing {
  readonly builder: RequestFrameBuilder;
  ids: number[];
}

interface Forward {
  readonly to: NodeId;
  readonly request: Request;
  /** Null: a read. */
  readonly lane: Lane | null;
}

/** This node's writes for one group, or one `paxos` key, that are on their way to one other node. */
interface Lane {
  /** Null: the lane is for a whole group. */
  readonly key: string | null;
  readonly peer: NodeId;
  open: number;
  /** When later writes began to wait because the group's leader changed. */
  blockedAt: Millis | null;
}

/** Errors after which another attempt may find a leader that can do it. All of them are definite. */
const RETRIED: ReadonlySet<ErrorCode> = new Set([
  "not-leader",
  "no-leader",
  "overwritten",
  "closing",
  "behind",
]);

const RETRIED_IF_REPEATABLE: ReadonlySet<ErrorCode> = new Set(["unknown", "storage-failed"]);

const RETRY_INTERVAL_MS = 20;

const WAITS_FOR_SPACE = "The write waited for disk space until the deadline.";
const ON_TRIAL = "The quarantine delayed the request until the deadline (kvorum quarantine).";

/**
 * How long a write waits for earlier ones sent to a former leader: enough for a live leader to answer,
 * without waiting out a dead one.
 */
const EARLIER_WRITES_TIMEOUT_MS = 250;

/** A forwarded write travels to its proposer, which then needs two phases. */
const PAXOS_ROUND_TRIPS = 3;

/** Errors by which a holder of a merging shard shows that another one should be asked. */
const CANNOT_SERVE: ReadonlySet<ErrorCode> = new Set([
  "not-leader",
  "no-leader",
  "closing",
  "storage-failed",
  "disk-full",
]);

export class Router {
  readonly firstDraws: FirstDraws;
  readonly pacing: WritePacing;
  readonly #node: NodeContext;
  readonly #parts: RouterParts;
  readonly #forwards: PeerQuestions<Forward>;
  readonly #outgoing = new Map<NodeId, Outgoing>();
  readonly #answers: Answers;
  readonly #numbered: NumberedWrites;
  readonly #ownWrites: OwnWrites;
  readonly #seen = new SeenRequests();
  /** Leader hints for groups without a local replica, from the last refusal or the last write. */
  readonly #hints = new Map<GroupId, NodeId>();
  /**
   * For groups without a local replica: the node that served the last forwarded request, until a redirect
   * names it.
   */
  readonly #served = new Map<GroupId, NodeId>();
  #parked: Request[] = [];
  /** Groups with parked writes: later writes wait behind them. */
  readonly #parkedWrites = new Set<GroupId>();
  #retryTimer = false;
  readonly #lanes = new Map<GroupId, Lane>();
  readonly #keyLanes = new Map<string, Lane>();
  /** Since when each node has had `paxos` writes from this one, and answered none. */
  readonly #awaitedSince = new Map<NodeId, Millis>();
  /** A lane for which writes have waited is empty now. */
  #laneCleared = false;
  /** Requests sent to another node since the start, each attempt counted. */
  forwardedTotal = 0;
  /** Numbered writes whose outcome became unknown, since the start. */
  repeatedTotal = 0;

  constructor(node: NodeContext, parts: RouterParts) {
    this.#node = node;
    this.#parts = parts;
    const { clock, epoch, transport } = node;
    this.#answers = new Answers({
      clock,
      send: (to, frame) => transport.send(to, frame),
      scheduleFlush: () => parts.loop.schedule(),
    });
    this.#numbered = new NumberedWrites(node, (group, requests) => this.#repeat(group, requests));
    this.#ownWrites = new OwnWrites(node, (request, to) => this.#askReplica(request, to));
    this.firstDraws = new FirstDraws(node, (request, to) => this.#askReplica(request, to));
    this.pacing = new WritePacing({
      clock,
      maxWaitingBytes: node.options.limits.maxUnsyncedBytes,
      storeLag: () => parts.space.storeLag,
      roundTrip: () => node.roundTrips.farthest,
    });
    this.#forwards = new PeerQuestions<Forward>(clock, epoch, (forward) => {
      this.#leaveLane(forward);
      // Requests sent there may have been executed: writes become indefinite, reads are simply retried.
      forward.request.fail(forward.request.exposed ? "unknown" : "not-leader");
    });
  }

  get parkedCount(): number {
    return this.#parked.length;
  }

  get forwardCount(): number {
    return this.#forwards.size;
  }

  /** The leader according to the local replica, or else to other nodes' answers. */
  leaderOf(group: GroupId): NodeId | null {
    const replica = this.#replicaOf(group);
    return replica === undefined ? (this.#hints.get(group) ?? null) : replica.leader;
  }

  /**
   * The node that a caller should ask in place of this one; null: this node.
   *
   * Redirects never form a cycle. A replica names the leader of its current term, which entered that term
   * before any other node could learn of it; if it no longer leads when asked, it can only name the leader of
   * a later term. So each hop corresponds to an election. A node without a replica may have stale information
   * in either direction. It therefore names a node only after that node has served a request of the group,
   * and names it again only after it has served another.
   */
  redirect(group: GroupId): NodeId | null {
    const replica = this.#replicaOf(group);
    let target: NodeId | null = null;
    if (replica === undefined) {
      target = this.#served.get(group) ?? null;
      this.#served.delete(group);
    } else target = replica.leader;
    const { self } = this.#node;
    return target !== null && target !== self && this.#node.transport.isUp(target) ? target : null;
  }

  submit(request: Request): void {
    if (request.settled || this.#parts.quarantine.refuses(request)) return;
    const { group, write, forwarded } = request;
    if (this.#node.isBelowFloor()) {
      // Clients were refused earlier. This is the node's own work, or comes from a node that serves already.
      if (forwarded) request.fail("not-leader", BELOW_FLOOR_TEXT);
      else this.#park(request, BELOW_FLOOR_TEXT);
      return;
    }
    const closed = whyRestoreRefuses(this.#node.table().closed, group, request.operation);
    if (closed !== null) {
      // A code after which clients try again.
      request.giveUp("contended", closed);
      return;
    }
    const damage = this.#node.table().damaged.get(group)?.whyClosed(request.operation) ?? null;
    if (damage !== null) {
      request.giveUp("damaged", damage);
      return;
    }
    if (request.isNumbered && request.number === 0) {
      // The write may have been paused while its group was dropped, and the group's numbers were forgotten.
      if (this.#node.table().isDropped(group)) request.isNumbered = false;
      else this.#numbered.add(request);
    }
    if (write && this.#parts.space.admission.queuesBehindOthers(request)) {
      request.hindrance = WAITS_FOR_SPACE;
      return;
    }
    if (write && !forwarded && this.#waitsInLine(request)) {
      this.#park(request);
      return;
    }
    const shortage = write ? this.#parts.short.of(group) : null;
    if (shortage !== null) {
      // The code by which clients know a shard that is unavailable for now.
      if (shortage.isLasting) request.giveUp("no-leader", shortage.detail);
      else this.#park(request, shortage.detail);
      return;
    }
    const replica = this.#replicaOf(group);
    if (replica === undefined && this.#node.table().isExternal(group)) {
      if (this.#parts.quarantine.delays(request)) this.#park(request, ON_TRIAL);
      else this.#parts.external.take(request);
      return;
    }
    const merges = this.#node.table().merges(group);
    if (merges && write && !forwarded && this.#waitsForPredecessor(request)) return;
    if (replica === undefined && (this.#sendToSuccessor(request) || (!merges && this.#sendNearby(request))))
      return;
    const unknown = merges ? "holder" : "leader";
    switch (replica?.placeOf(request, this.#parts.space.canLog) ?? unknown) {
      case "here":
        if (!merges || this.#followsOwnWrites(request, this.#node.self, true)) this.#give(request, replica!);
        break;
      case "leader":
        this.#sendToLeader(request, replica);
        break;
      case "holder":
        this.#sendToHolder(request);
        break;
      case "nowhere":
        this.#park(request);
        break;
    }
  }

  /** A node routes around its withdrawn replicas as if it did not have them. */
  #replicaOf(group: GroupId): Replica | undefined {
    const replica = this.#node.replicas.get(group);
    return replica?.isWithdrawn === true ? undefined : replica;
  }

  #waitsInLine(write: Request): boolean {
    return this.#parkedWrites.has(write.group) || (write.isNumbered && this.#numbered.holdsBack(write));
  }

  #give(request: Request, replica: Replica): void {
    if (this.#parts.quarantine.delays(request)) {
      this.#park(request, ON_TRIAL);
      return;
    }
    request.hindrance = null;
    if (request.write) {
      if (this.#waitsForEarlier(request, this.#node.self)) return;
      const refusal = this.#parts.space.refusesWrite(request.operation);
      if (refusal !== null) {
        request.fail(refusal.error, refusal.detail);
        return;
      }
      if (!this.#parts.space.admission.admits(request)) {
        request.hindrance = WAITS_FOR_SPACE;
        return;
      }
      if (request.isNumbered) this.#numbered.stamp(request);
    }
    request.trace?.enter(!request.write ? "read" : replica.kind === "ordered" ? "queue" : "replicate");
    replica.take(request);
    if (request.write) this.#parts.loop.noteWrite();
  }

  #sendToSuccessor(request: Request): boolean {
    const successor = request.forwarded ? undefined : this.#node.table().successorOf(request.group);
    if (successor === undefined) return false;
    const { operation } = request;
    // A typed client then fetches the topology, and makes its calls anew without a session.
    if (opensSession(operation) || operation.envelope?.kind === "session") request.giveUp("wrong-shard");
    // Only the old group knew whether it was done.
    else if (request.isNumbered && request.doubtful) request.giveUp("unknown");
    else if (
      operation.kind !== "command" ||
      operation.envelope !== undefined ||
      request.ack !== null ||
      refusalOf(operation) !== null
    )
      request.giveUp("contradiction", MERGES_NOW);
    else {
      request.group = successor;
      request.isNumbered = false;
      request.operation = withSerial(operation, undefined);
      this.submit(request);
    }
    return true;
  }

  /** After a migration, a write waits for earlier ones that the replaced group has yet to refuse. */
  #waitsForPredecessor(request: Request): boolean {
    const old = this.#node.table().group(request.group)?.replaces;
    if (old === undefined) return false;
    if (this.#node.replicas.get(old) === undefined && !this.#parkedWrites.has(old))
      return this.#waitsForEarlier(request, this.#node.self, old);
    this.#park(request);
    return true;
  }

  #sendNearby(request: Request): boolean {
    if (request.forwarded || request.triedNearby) return false;
    const nearby = this.#node
      .table()
      .nearby(this.#node.self, request)
      .filter((node) => this.#node.transport.isUp(node));
    if (nearby.length === 0) return false;
    request.triedNearby = true;
    this.#forward(request, nearby[(this.#node.self + request.group) % nearby.length]!);
    return true;
  }

  #sendToHolder(request: Request): void {
    const { group, write, forwarded } = request;
    const home =
      forwarded || request.behind ? null : this.#ownWrites.holderFor(request, this.#parts.givesWay);
    const other = forwarded ? null : (home ?? this.#otherHolder(group));
    if (other !== null) {
      if (this.#followsOwnWrites(request, other, false))
        this.#forward(request, other, write ? this.#laneTo(other, request) : null);
      return;
    }
    if (request.elsewhere) {
      // No other holder is available, so use the local replica.
      request.elsewhere = false;
      this.submit(request);
      return;
    }
    const standIn =
      write && this.#node.options.addresses.mesh !== "proxy" ? this.#node.replicas.standIn(group) : null;
    if (standIn?.isWithdrawn === false) {
      if (this.#followsOwnWrites(request, this.#node.self, false)) this.#give(request, standIn);
    } else if (forwarded) request.fail("not-leader", whyStopped(this.#node, group) ?? "");
    else this.#park(request);
  }

  /** Whether that replica of a merging shard may take the request now. If not, it is parked. */
  #followsOwnWrites(request: Request, to: NodeId, isOwnReplica: boolean): boolean {
    if (request.forwarded || request.behind) return true;
    if (request.write && this.#waitsForEarlier(request, to)) return false;
    if (this.#ownWrites.admit(request, to, isOwnReplica)) return true;
    this.#park(request);
    return false;
  }

  /** One attempt of the node's own read, at the replica of that node. */
  #askReplica(read: Request, to: NodeId): void {
    this.#parts.deadlines.watch(read, read.deadline - this.#node.clock.now());
    if (to === this.#node.self) this.submit(read);
    else this.#forward(read, to);
  }

  /**
   * Picks a reachable holder, rotating per request to spread the load and to move on from one that is not
   * ready. Holders that are still getting their copy come last.
   */
  #otherHolder(group: GroupId, turn = this.forwardedTotal): NodeId | null {
    const shard = this.#node.table().group(group);
    if (shard === undefined) return null;
    const isOther = (node: NodeId): boolean => node !== this.#node.self && this.#node.transport.isUp(node);
    const serving = servingHolders(shard).filter(isOther);
    const others = serving.length > 0 ? serving : shard.replicas.filter(isOther);
    const prompt = others.filter((node) => !this.#isLate(node));
    return prompt[turn % prompt.length] ?? others[turn % others.length] ?? null;
  }

  /** Whether the node should be passed over where any replica will do. */
  #isLate(node: NodeId): boolean {
    const waited = this.#node.clock.now() - (this.#awaitedSince.get(node) ?? Infinity);
    const limit = EARLIER_WRITES_TIMEOUT_MS + PAXOS_ROUND_TRIPS * this.#node.roundTrips.farthest;
    return waited > limit || this.#parts.givesWay(node);
  }

  #sendToLeader(request: Request, replica: Replica | undefined): void {
    if (request.forwarded) {
      request.fail("not-leader", whyStopped(this.#node, request.group) ?? "", replica?.leader ?? null);
      return;
    }
    if (
      replica === undefined &&
      request.group !== SYSTEM_GROUP &&
      this.#node.table().isDropped(request.group)
    ) {
      // Writes to a new keyspace of that name may be waiting behind it.
      request.giveUp(request.exposed ? "unknown" : "no-leader", "Its keyspace was dropped.");
      return;
    }
    replica?.wake();
    const target = this.#target(request, replica);
    if (target === null) this.#park(request);
    else if (!request.write) this.#forward(request, target);
    else if (!this.#waitsForEarlier(request, target))
      this.#forward(request, target, this.#laneTo(target, request));
  }

  /**
   * If the leader changed while writes were in flight, those that the former leader refuses must precede this
   * one. Parks the request until they are answered.
   */
  #waitsForEarlier(request: Request, to: NodeId, group = request.group): boolean {
    const lane = this.#lanes.get(group) ?? this.#keyLaneOf(request);
    if (lane === undefined || lane.peer === to || lane.open === 0 || request.forwarded) return false;
    const now = this.#node.clock.now();
    lane.blockedAt ??= now;
    const isOverdue =
      now - lane.blockedAt > EARLIER_WRITES_TIMEOUT_MS + this.#node.roundTrips.to([lane.peer]);
    // Unlike a former leader, a former proposer can still decide the writes that it has.
    if (isOverdue && lane.key === null) return false;
    this.#park(request);
    return true;
  }

  #keyLaneOf(request: Request): Lane | undefined {
    if (this.#keyLanes.size === 0 || !this.#node.table().isPerKey(request.group)) return undefined;
    return this.#keyLanes.get(laneKeyOf(request));
  }

  #laneTo(peer: NodeId, request: Request): Lane {
    const { group } = request;
    if (this.#node.table().isPerKey(group)) {
      const key = laneKeyOf(request);
      getOrInsert(this.#awaitedSince, peer, () => this.#node.clock.now());
      return getOrInsert(this.#keyLanes, key, () => ({ key, peer, open: 0, blockedAt: null }));
    }
    let lane = this.#lanes.get(group);
    if (lane === undefined || lane.peer !== peer) {
      lane = { key: null, peer, open: 0, blockedAt: null };
      this.#lanes.set(group, lane);
    }
    return lane;
  }

  #leaveLane({ lane }: Forward): void {
    if (lane === null) return;
    if (lane.key !== null) this.#awaitedSince.delete(lane.peer);
    if (--lane.open > 0) return;
    if (lane.key !== null) this.#keyLanes.delete(lane.key);
    if (lane.blockedAt === null) return;
    lane.blockedAt = null;
    this.#laneCleared = true;
  }

  #retryIfCleared(): void {
    if (!this.#laneCleared) return;
    this.#laneCleared = false;
    this.retryParked();
  }

  #target(request: Request, replica: Replica | undefined): NodeId | null {
    const { group, keepsOrder, retries, write } = request;
    const { self } = this.#node;
    // A write follows the open ones of its key. If it were parked, the writes of all other keys would wait too.
    const lane = write && retries === 0 ? this.#keyLaneOf(request) : undefined;
    if (lane !== undefined) return lane.peer;
    const isPerKey = this.#node.table().isPerKey(group);
    const known = replica?.leader ?? this.#hints.get(group) ?? null;
    if (
      known !== null &&
      known !== self &&
      this.#node.transport.isUp(known) &&
      !(isPerKey && this.#isLate(known))
    )
      return known;
    // A voter will hear of the next leader. A reader may not have been contacted yet.
    const lacksVote = replica?.kind === "ordered" && (replica.isReader || isJoiningOrLeaving(replica));
    if (replica?.failure === null && !lacksVote && this.#parts.space.canLog) return null;
    // Reads that took different ways would overtake each other, and have to be repeated.
    return this.#otherHolder(
      group,
      keepsOrder || (isPerKey && write) ? self + group + retries : this.forwardedTotal,
    );
  }

  #forward(request: Request, peer: NodeId, lane: Lane | null = null): void {
    let outgoing = this.#outgoing.get(peer);
    if (outgoing === undefined) {
      outgoing = { builder: new RequestFrameBuilder(this.#node.epoch), ids: [] };
      this.#outgoing.set(peer, outgoing);
    }
    const id = this.#forwards.add({ to: peer, request, lane });
    if (lane !== null) lane.open++;
    this.forwardedTotal++;
    outgoing.ids.push(id);
    request.isBatched = request.write;
    request.sentTo = peer;
    // Every 20 ms, a retry asks a stopped replica again, and that answer is what explains the wait.
    if (request.retries === 0) request.hindrance = null;
    if (request.isNumbered) this.#numbered.stamp(request);
    const { trace } = request;
    trace?.enter("forward", peer);
    outgoing.builder.add({
      id,
      group: request.group,
      write: request.write,
      consistency: request.consistency,
      atLeast: request.atLeast,
      maxStaleness: request.maxStaleness,
      quorum: request.quorum,
      ack: request.ack,
      timeout: this.#deadlineOf(request) - this.#node.clock.now(),
      operation: request.operation,
      traceparent: trace?.traceparent,
    });
    if (outgoing.builder.length > MAX_GATHERED_BYTES) this.#flushTo(peer, outgoing);
    else this.#parts.loop.schedule();
    if (request.write) this.#parts.loop.noteWrite();
  }

  /** Includes the extension that progress has earned, which `Deadlines` grants only when it is due. */
  #deadlineOf({ deadline, isExtensible, advancedAt }: Request): Millis {
    if (!isExtensible || advancedAt === null) return deadline;
    return Math.max(deadline, advancedAt + this.#node.options.requestTimeout);
  }

  /** The end of a turn: one frame of requests and one of responses per peer. */
  flush(): void {
    for (const [peer, outgoing] of this.#outgoing) {
      if (outgoing.ids.length > 0) this.#flushTo(peer, outgoing);
    }
    this.#answers.flush();
    if (this.#numbered.takeDrained()) this.#node.clock.defer(() => this.retryParked());
  }

  #flushTo(peer: NodeId, outgoing: Outgoing): void {
    const ids = outgoing.ids;
    outgoing.ids = [];
    const sent = this.#node.transport.send(peer, outgoing.builder.finish());
    for (const id of ids) {
      const forward = this.#forwards.get(id);
      if (forward === undefined) continue;
      forward.request.isBatched = false;
      if (sent) {
        if (forward.request.write) forward.request.exposed = true;
      } else {
        this.#forwards.take(id);
        this.#leaveLane(forward);
        this.#park(forward.request);
      }
    }
  }

  /** Waits for a leader: tried again soon, and at once when one is heard of. */
  #park(request: Request, hindrance = request.hindrance): void {
    if (request.settled || request.isParked) return;
    request.hindrance = hindrance;
    request.sentTo = null;
    request.isParked = true;
    request.trace?.enter("wait for leader");
    this.#parked.push(request);
    if (request.write) this.#parkedWrites.add(request.group);
    if (this.#retryTimer) return;
    this.#retryTimer = true;
    this.#node.clock.setTimer(RETRY_INTERVAL_MS, () => {
      this.#retryTimer = false;
      this.retryParked();
    });
  }

  /**
   * In the order in which they were first submitted: a client's later write must not overtake its earlier
   * one.
   */
  retryParked(): void {
    if (this.#parked.length === 0) return;
    const parked = this.#parked.sort((a, b) => a.sequence - b.sequence);
    this.#parked = [];
    this.#parkedWrites.clear();
    for (const request of parked) {
      request.isParked = false;
      this.submit(request);
    }
  }

  /** Writes that the former leader does not answer soon are resent to the new one. */
  onLeaderChange(group: GroupId): void {
    this.#numbered.drain(group);
    this.retryParked();
  }

  /** Sends numbered writes again. Their earlier attempts stay open, and the first reply counts. */
  #repeat(group: GroupId, requests: readonly Request[]): void {
    this.#lanes.delete(group);
    for (const request of requests) {
      this.#doubt(request);
      this.#park(request);
    }
    this.retryParked();
  }

  #doubt(write: Request): void {
    if (write.isNumbered && !write.doubtful) this.repeatedTotal++;
    write.doubtful = true;
    write.exposed = true;
  }

  /** The retry policy of this node's own requests. */
  readonly retry: RetryPolicy = (request, error, leader) => {
    // The holder of its key is slow, but not stuck (`refuseHeld`).
    if (error === "contended" && leader !== null && request.isExtensible)
      request.advance(this.#node.clock.now());
    else if (!isRetried(request, error)) return false;
    if (request.isExtensible) request.heldKey = null;
    request.retries++;
    if (leader !== null) this.#hints.set(request.group, leader);
    else this.#hints.delete(request.group);
    if (error === "behind") {
      request.behind = true;
      request.elsewhere = !request.elsewhere;
    }
    if (request.write && !ERRORS[error].definite) this.#doubt(request);
    request.exposed = request.doubtful;
    request.isBatched = false;
    this.#park(request);
    if (request.isNumbered) this.#numbered.drain(request.group);
    return true;
  };

  onResponses(epoch: number, responses: readonly ForwardedResponse[]): void {
    for (const { id, outcome } of responses) {
      if (outcome === null) {
        if (epoch === this.#node.epoch) this.#forwards.get(id)?.request.advance(this.#node.clock.now());
        continue;
      }
      const forward = this.#forwards.answered(epoch, id);
      if (forward === undefined) continue;
      this.#leaveLane(forward);
      if (!outcome.ok && CANNOT_SERVE.has(outcome.error)) this.#passOver(forward);
      if (outcome.ok) {
        this.#learn(forward);
        forward.request.succeed(outcome.reply, outcome.seen);
      } else forward.request.fail(outcome.error, outcome.detail, outcome.leader);
    }
    this.#retryIfCleared();
  }

  /** The node's own probes may run out of time at a healthy holder, so only requests of callers count. */
  #passOver({ request, to }: Forward): void {
    if (!request.forwarded) this.#ownWrites.avoid(request.group, to);
  }

  #learn({ request: { group, write }, to }: Forward): void {
    if (this.#replicaOf(group) !== undefined) return;
    this.#served.set(group, to);
    // Only a write identifies the leader: followers answer reads too.
    if (write && !this.#node.table().merges(group)) this.#hints.set(group, to);
  }

  /** Requests of another node. They are answered, once each, and never passed on. */
  onRequests(from: NodeId, epoch: number, requests: readonly ForwardedRequest[]): void {
    const now = this.#node.clock.now();
    this.pacing.noteForwarded();
    for (const asked of requests) {
      const { id, write, timeout } = asked;
      if (!this.#seen.isNew(from, epoch, id)) continue;
      // Copied field by field: an object made by a rest pattern costs V8 microseconds per request.
      const wanted: Required<RequestSpec> = {
        group: asked.group,
        operation: asked.operation,
        write,
        consistency: asked.consistency,
        atLeast: asked.atLeast,
        maxStaleness: asked.maxStaleness,
        quorum: asked.quorum,
        ack: asked.ack,
        deadline: now + timeout,
        origin: from,
      };
      const request: Request = new Request(wanted, null, (reply, failure, seen) => {
        if (failure === null) this.#parts.deadlines.answered(request);
        else this.#parts.deadlines.failed(request, failure.error);
        this.#answers.add(from, epoch, {
          id,
          outcome:
            failure === null
              ? outcomeOf(reply, write, seen ?? 0)
              : { ok: false, error: failure.error, detail: failure.detail, leader: failure.leader },
        });
      });
      // The other node decides how long its caller waits.
      request.isExtensible = true;
      request.onAdvance = () => this.#answers.add(from, epoch, { id, outcome: null });
      if (asked.traceparent !== undefined) this.#parts.trace(request, asked.traceparent);
      this.#parts.deadlines.watch(request, timeout);
      this.submit(request);
    }
  }

  *unansweredBy(peer: NodeId): Iterable<Operation> {
    for (const [, { to, request }] of this.#forwards.entries()) if (to === peer) yield request.operation;
  }

  onPeerDown(peer: NodeId): void {
    // Requests that have not left are retried, so their frame must not leave if the link returns in this turn.
    this.#outgoing.delete(peer);
    this.#forwards.onPeerDown(peer);
    this.#retryIfCleared();
  }

  forget(gone: Gone): void {
    deleteWhere(gone.group, this.#hints, this.#served, this.#lanes);
    for (const part of [this.#seen, this.#answers, this.#numbered, this.#ownWrites]) part.forget(gone);
  }

  /** Drops what only serves requests that are settled by now. */
  sweep(): void {
    for (const [id, forward] of this.#forwards.entries()) {
      if (!forward.request.settled) continue;
      this.#passOver(forward);
      this.#forwards.take(id);
      this.#leaveLane(forward);
    }
    this.#parked = this.#parked.filter((request) => !request.settled);
    this.#numbered.sweep();
    this.#ownWrites.sweep();
  }
}

/** The commands without a key share a lane. */
function laneKeyOf({ group, operation }: Request): string {
  const key = soleKeyOf(operation);
  return typeof key === "string" ? `${group} ${key}` : `${group}`;
}

function isRetried({ write, operation, isNumbered, doubtful }: Request, error: ErrorCode): boolean {
  if (RETRIED.has(error)) return true;
  // Giving up would leave the outcome unknown, and the client has no session in which to ask again.
  if (isNumbered && doubtful && mayPass(error)) return true;
  return (!write || isNumbered || operation.envelope !== undefined) && RETRIED_IF_REPEATABLE.has(error);
}

/** A reply too large for a frame cannot be returned, but the operation remains executed. */
function outcomeOf(reply: Reply, write: boolean, seen: Seen): ForwardedOutcome {
  const bytes = replyBytes(reply);
  if (bytes <= MAX_OPERATION_BYTES) return { ok: true, reply, seen };
  const detail = `The reply has ${bytes} bytes, over the ${MAX_OPERATION_BYTES} that nodes pass on.`;
  return { ok: false, error: write ? "unknown" : "too-large", detail, leader: null };
}
