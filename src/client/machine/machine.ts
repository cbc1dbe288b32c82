/**
 * The client as a pure state machine: calls and replies in, requests and outcomes out. It has no clock,
 * promises or random source of its own, so the same code runs over a socket, embedded with a node, and in the
 * simulator.
 *
 * - **No head-of-line blocking.** Calls to one shard are sent immediately, up to `maxInFlight`, and then in
 *   order of arrival. Concurrent calls are unordered: a caller that needs an order awaits the first.
 * - **Bounds.** More than `maxCalls` open calls are refused with a definite `overloaded`. A write waits while
 *   its session's window (`SESSION_WINDOW` sequences from the oldest open one) is full.
 * - **An abandoned write is fenced.** When a call of a session is settled as `timeout` or `unknown`, its
 *   sequence is released: once the shard has seen a later write of the session, it refuses late copies. The
 *   write may have been applied before that.
 *
 * See `outcome.ts` for what each reply means for a call, `call.ts` for a call's states, and `session.ts` for
 * a session's.
 */
import type { ClientRequest, Topology } from "../../api/transport.ts";
import { type Backoff, pauseAfter } from "../../core/algorithms/backoff.ts";
import { PendingMap } from "../../core/algorithms/pending-map.ts";
import { unreachable } from "../../core/assert.ts";
import { isWorthRetrying, KvorumError } from "../../core/errors.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Seen } from "../../core/replication/seen.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { closedError } from "../errors.ts";
import { Alarms } from "./alarms.ts";
import { type CallSpec, plainCall } from "./call.ts";
import { Lane, Call } from "./lane.ts";
import { atAbort, atDeadline, atMissingKeyspace, isClosedKey, judge, type Outcome } from "./outcome.ts";
import { probeOf, Reach, type ReachOptions } from "./reach.ts";
import { chooseNode, Outages, Routes } from "./routes.ts";
import { ClientSession } from "./session.ts";

export interface MachineOptions extends ReachOptions {
  /** Open calls of the whole client; beyond it, `overloaded`. */
  readonly maxCalls: number;
  /** Calls in flight to one shard; others wait. */
  readonly maxInFlight: number;
  /**
   * Milliseconds without an answer after which a call is sent again, to another node if there is one. It grows
   * where a shard's answers usually take more than a third of it.
   */
  readonly attemptTimeout: Millis;
  readonly backoff: Backoff;
  /** Milliseconds for which a node that did not answer is avoided. */
  readonly outage: Millis;
  /** Milliseconds between two requests for the topology, at least. */
  readonly refreshInterval: Millis;
}

export const DEFAULT_MACHINE_OPTIONS: MachineOptions = {
  maxCalls: 16_384,
  maxInFlight: 512,
  attemptTimeout: 1_000,
  backoff: { base: 20, cap: 1_000 },
  outage: 1_000,
  refreshInterval: 100,
};

export type Input =
  | { readonly type: "call"; readonly id: number; readonly call: CallSpec }
  | { readonly type: "abort"; readonly id: number; readonly why: string; readonly keepsOutcome?: boolean }
  | {
      readonly type: "reply";
      readonly attempt: number;
      readonly reply: Reply;
      readonly leader: NodeId | null;
      readonly seen: Seen | null;
    }
  | { readonly type: "topology"; readonly topology: Topology }
  | { readonly type: "down"; readonly node: NodeId }
  | { readonly type: "wake" }
  | { readonly type: "close" };

export type Effect =
  | {
      readonly type: "send";
      /** The attempt's id. A probe, which belongs to no call, uses its negated node id. */
      readonly attempt: number;
      readonly node: NodeId;
      readonly request: ClientRequest;
    }
  /** The one outcome of this call. */
  | { readonly type: "settle"; readonly id: number; readonly outcome: Outcome }
  /** Replaces the wake-up asked for before; null: none is needed. */
  | { readonly type: "wake"; readonly at: Millis | null }
  | { readonly type: "refresh" }
  | { readonly type: "confirm" };

/** Leader redirects that are followed at once, before backing off. */
const MAX_REDIRECTS = 3;
/** So many open keys keep near shards busy. Far ones need more, for each millisecond that a write takes. */
const BUSY_KEYS = 512;
const BUSY_KEYS_PER_MS = 16;

interface Attempt {
  readonly call: Call;
  readonly node: NodeId;
  readonly sentAt: Millis;
}

export class ClientMachine {
  readonly #options: MachineOptions;
  readonly #random: () => number;
  readonly #calls = new PendingMap<number, Call>();
  readonly #attempts = new PendingMap<number, Attempt>();
  /** One for each shard that was used, until the shard has been dropped or merged. */
  readonly #lanes = new Map<GroupId, Lane>();
  /** Calls made before the topology was known. */
  readonly #unrouted = new Set<Call>();
  readonly #alarms = new Alarms<Call>();
  readonly #outages: Outages;
  readonly #reach: Reach;
  #routes: Routes | null = null;
  #now: Millis = 0;
  #wakeAt: Millis | null = null;
  #refreshFrom: Millis = 0;
  #topologyAt: Millis = 0;
  /** When a topology last came that is not marked as possibly stale. */
  #confirmedAt: Millis = -Infinity;
  #confirmFrom: Millis = 0;
  readonly declared = new Set<string>();
  #lastAttempt = 0;
  #lastOrder = 0;
  /** The sum over the lanes. */
  #openKeys = 0;
  #cluster: number | undefined;
  #closed = false;
  #effects: Effect[] = [];

  /** `random`: uniform in [0, 1), for pauses and for the choice among nodes. */
  constructor(random: () => number, options: MachineOptions = DEFAULT_MACHINE_OPTIONS) {
    this.#random = random;
    this.#options = options;
    this.#outages = new Outages(options.outage);
    this.#reach = new Reach(options, random, options.outage);
  }

  /** `now` never goes back. */
  step(now: Millis, input: Input): readonly Effect[] {
    this.#now = now;
    this.#take(input);
    const { next } = this.#alarms;
    // Do not postpone a wake-up: an early one is harmless, and cheaper than rescheduling on every call.
    if (next === null ? this.#wakeAt !== null : this.#wakeAt === null || next < this.#wakeAt) {
      this.#wakeAt = next;
      this.#effects.push({ type: "wake", at: next });
    }
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  /** The shard of a full key; null while unknown. */
  groupOfKey(key: Uint8Array): GroupId | null {
    return this.#routes?.groupOfKey(key) ?? null;
  }

  /** The nodes that the client keeps to at present; null: all. */
  get subset(): readonly NodeId[] | null {
    return this.#reach.subset;
  }

  /** The leader according to the latest replies; null if unknown or outside the subset. */
  leaderOf(group: GroupId): NodeId | null {
    const leader = this.#lanes.get(group)?.leader ?? null;
    return leader === null || this.subset?.includes(leader) === false ? null : leader;
  }

  nearestOf(nodes: readonly NodeId[]): readonly NodeId[] {
    return this.#reach.nearestOf(nodes);
  }

  /** Whether more calls to this shard would only wait: the client has enough open, and the shard has its share. */
  isBacklogged(group: GroupId): boolean {
    const lane = this.#lanes.get(group);
    if (lane === undefined) return false;
    const enough = Math.max(BUSY_KEYS, BUSY_KEYS_PER_MS * lane.answerTimes.quickestWrite);
    return this.#openKeys >= enough && lane.openKeys >= enough / this.#lanes.size;
  }

  status(): ClientStatus {
    const lanes = [...this.#lanes.values()];
    const sum = (part: (lane: Lane) => number): number =>
      lanes.reduce((total, lane) => total + part(lane), 0);
    const { zone, subset } = this.#reach;
    return {
      ...(typeof zone === "string" && { zone }),
      ...(subset !== null && { subset }),
      calls: this.#calls.size,
      unrouted: this.#unrouted.size,
      waiting: sum(({ waiting }) => waiting),
      inFlight: sum(({ inFlight }) => inFlight),
      sessions: sum(({ session }) => (session === null ? 0 : 1)),
      attempts: this.#attempts.size,
      alarms: this.#alarms.size,
    };
  }

  #take(input: Input): void {
    switch (input.type) {
      case "call":
        return this.#admit(input.id, input.call);
      case "abort":
        return this.#abort(input.id, input.why, input.keepsOutcome);
      case "reply":
        return this.#onReply(input);
      case "topology":
        return this.#onTopology(input.topology);
      case "down":
        return this.#suspect(input.node);
      case "wake":
        return this.#onWake();
      case "close":
        return this.#close();
      default:
        unreachable(input);
    }
  }

  // From a call to its first attempt

  #admit(id: number, spec: CallSpec): void {
    const refusal = this.#refusal(spec);
    if (refusal !== null) {
      this.#effects.push({ type: "settle", id, outcome: { ok: false, error: refusal } });
      return;
    }
    const call = new Call(spec, ++this.#lastOrder, { kind: "application", id });
    this.#calls.set(id, call);
    this.#alarms.set(call, spec.deadline);
    this.#route(call);
  }

  #refusal({ isUrgent }: CallSpec): KvorumError | null {
    if (this.#closed) return closedError();
    if (this.#calls.size < this.#options.maxCalls || isUrgent === true) return null;
    return new KvorumError("overloaded", `The client has ${this.#calls.size} open calls.`);
  }

  #route(call: Call): void {
    if (this.#routes === null) {
      this.#unrouted.add(call);
      return;
    }
    const group = this.#routes.groupOf(call.spec.target, call.spec.idempotency !== null);
    const isShardGone =
      call.lastError?.code === "wrong-shard" &&
      call.spec.target.kind === "group" &&
      this.#routes.shard(call.spec.target.group) === undefined;
    if (isShardGone) return this.#doubtTopology(call, call.lastError!);
    if (group instanceof KvorumError) {
      if (group.code === "unknown-keyspace") return this.#doubtTopology(call, group);
      if (group.code !== "bad-request") this.#refresh();
      this.#settle(call, { ok: false, error: group });
      return;
    }
    const lane = this.#lane(group);
    call.lane = lane;
    call.otherGroups = this.#routes.otherGroups(call.spec.target, group);
    this.#countKeys(lane, call, 1);
    if (call.spec.isUrgent === true && !call.needsSession) {
      lane.inFlight++;
      return this.#send(call);
    }
    lane.enqueue(call);
    this.#pump(lane);
  }

  #countKeys(lane: Lane, { spec: { target } }: Call, sign: 1 | -1): void {
    const keys = sign * (target.kind === "group" ? 1 : target.keys.length);
    lane.openKeys += keys;
    this.#openKeys += keys;
  }

  /**
   * Nodes do not announce new keyspaces, so the topology may predate the creation or restore of the call's.
   * The call fails only on a topology received well after it: the next one may have been in flight already,
   * or come from a lagging node.
   */
  #doubtTopology(call: Call, error: KvorumError): void {
    call.missingSince ??= this.#now;
    const needsProof = error.code === "unknown-keyspace";
    if (
      (needsProof ? this.#confirmedAt : this.#topologyAt) >=
      call.missingSince + this.#options.refreshInterval
    ) {
      this.#settle(call, atMissingKeyspace(call.spec.repetition, call.unresolved, error));
      return;
    }
    this.#refresh();
    if (needsProof && this.#now >= this.#confirmFrom) {
      this.#confirmFrom = this.#now + this.#options.refreshInterval;
      this.#effects.push({ type: "confirm" });
    }
    const isUnproven = needsProof && this.#confirmedAt < call.missingSince;
    this.#again(
      call,
      isUnproven ? new KvorumError("no-leader", "No node can tell whether the keyspace exists.") : error,
    );
  }

  #lane(group: GroupId): Lane {
    let lane = this.#lanes.get(group);
    if (lane === undefined) {
      lane = new Lane(group);
      this.#lanes.set(group, lane);
      this.#place(lane);
    }
    return lane;
  }

  /** Sends the lane's waiting calls while it has free slots, and opens a session if writes need one. */
  #pump(lane: Lane): void {
    if (this.#closed) return;
    if (lane.wantsSession && lane.opening === null) this.#openSession(lane);
    while (lane.inFlight < this.#options.maxInFlight) {
      const call = lane.takeReady();
      if (call === null) return;
      lane.inFlight++;
      if (call.needsSession) {
        call.session = lane.session!;
        call.sequence = call.session.take();
      }
      this.#send(call);
    }
  }

  #openSession(lane: Lane): void {
    const deadline = this.#now + 10 * this.#options.attemptTimeout;
    // A duplicate only leaves an unused session, which the shard eventually evicts.
    const how = { write: true, repetition: "at-least-once", deadline } as const;
    const spec = plainCall({ kind: "group", group: lane.group }, { name: ".session-open", args: [] }, how);
    const call = new Call(spec, ++this.#lastOrder, { kind: "session", lane });
    call.lane = lane;
    lane.opening = call;
    this.#send(call);
  }

  #send(call: Call): void {
    const lane = call.lane!;
    const { spec } = call;
    call.state = "flying";
    if (this.#now >= spec.deadline) {
      // The wake-up is late. Let it settle the call, without sending (again).
      this.#setAlarm(call, this.#now);
      return;
    }
    const node = chooseNode(call, lane, this.#routes!, this.#outages, this.#reach, this.#now, this.#random());
    if (node === null) {
      this.#again(call, new KvorumError("unreachable"));
      return;
    }
    const attempt = ++this.#lastAttempt;
    call.attempts.add(attempt);
    call.current = attempt;
    call.currentNode = node;
    this.#attempts.set(attempt, { call, node, sentAt: this.#now });
    const request: ClientRequest = {
      group: lane.group,
      operation: spec.operation,
      write: spec.write,
      consistency:
        spec.consistency === "sequential" && lane.unseenUpTo > 0 ? "linearizable" : spec.consistency,
      maxStaleness: spec.maxStaleness,
      quorum: spec.quorum,
      ack: spec.ack,
      traceparent: spec.traceparent,
      otherGroups: call.otherGroups,
      timeout: spec.deadline - this.#now,
      envelope: call.envelope(),
      atLeast: this.#seenBefore(lane, spec),
    };
    this.#effects.push({ type: "send", attempt, node, request });
    for (const probed of this.#reach.dueProbes(node, call, lane, this.#now))
      this.#effects.push({ type: "send", attempt: -probed, node: probed, request: probeOf(call, request) });
    this.#setAlarm(call, this.#attemptDeadline(call));
  }

  /** The minimum state that a replica needs to answer this call. */
  #seenBefore(lane: Lane, { write, consistency }: CallSpec): Seen {
    if (this.#routes!.merges(lane.group)) return lane.events;
    return !write && consistency === "sequential" ? lane.index : 0;
  }

  /** The time at which the current attempt times out. */
  #attemptDeadline(call: Call): Millis {
    const { repetition, hedgeAfter, write, consistency } = call.spec;
    // A retry could apply the write twice, so just wait.
    if (repetition === "at-most-once") return Infinity;
    const { answerTimes } = call.lane!;
    const timeout = answerTimes.timeout(write, this.#options.attemptTimeout);
    if (repetition === "read" && hedgeAfter !== null && !call.hedged) {
      return this.#now + Math.min(answerTimes.hedgeDelay(consistency, hedgeAfter), timeout);
    }
    return this.#now + timeout;
  }

  #setAlarm(call: Call, at: Millis): void {
    this.#alarms.set(call, Math.min(at, call.spec.deadline));
  }

  // Answers

  #onReply({ attempt, reply, leader, seen }: Extract<Input, { type: "reply" }>): void {
    if (attempt < 0) this.#reach.onReply(-attempt as NodeId, reply, this.#now);
    const sent = this.#attempts.get(attempt);
    // The call has been settled, or this is a second answer.
    if (sent === undefined) return;
    this.#attempts.delete(attempt);
    const { call, node } = sent;
    call.attempts.delete(attempt);
    call.avoid = null;
    // A call without a lane is being rerouted: the reply is from the shard that its key has left.
    if (call.lane !== null) {
      this.#learn(call.lane, node, reply, leader);
      if (!(reply instanceof Failure)) this.#noteTime(call.lane, call.spec, this.#now - sent.sentAt);
      if (seen !== null) call.lane.note(seen);
      // Without a position, the node may have forwarded the call to the shard that the key has moved to.
      else if (this.#mayHaveMoved(call.lane.group, reply)) this.#refresh();
      const isCurrent = call.spec.consistency !== "stale" && !(reply instanceof Failure);
      if (isCurrent && !seen && this.#routes!.isOrdered(call.lane.group))
        call.lane.unseenUpTo = this.#lastOrder;
      else if (isCurrent && call.order > call.lane.unseenUpTo) call.lane.unseenUpTo = 0;
    }

    const verdict = judge(call.spec.repetition, reply, call.unresolved);
    if (verdict.type === "settle") {
      this.#settle(call, verdict.outcome);
      return;
    }
    if (!verdict.error.definite) call.lost++;
    if (call.withdrawn !== null && !call.unresolved) {
      this.#settle(call, atAbort(call.spec.repetition, false, call.withdrawn));
      return;
    }
    call.lastError = verdict.error;
    const isFull = verdict.error.code === "disk-full";
    if ((isFull || isClosedKey(verdict.error)) && !call.unresolved)
      return this.#stepAside(call, verdict.error, isFull ? call.spec.failsIfFull : call.spec.failsIfClosed);
    if (verdict.renew !== "nothing") this.#leaveSession(call);
    if (verdict.renew === "route") {
      this.#reroute(call, verdict.error);
      return;
    }
    // Another attempt is on its way, or will be.
    if (call.state !== "flying" || attempt !== call.current) return;
    const isRedirect = verdict.error.code === "not-leader" && leader !== null && leader !== node;
    if ((isRedirect || verdict.renew === "session") && call.redirects < MAX_REDIRECTS) {
      call.redirects++;
      this.#resume(call);
    } else this.#again(call, verdict.error);
  }

  /** The call waits without its slot and its sequence number, which would hold up the calls that can succeed. */
  #stepAside(call: Call, error: KvorumError, fails = false): void {
    if (fails) return this.#settle(call, { ok: false, error });
    call.session?.release(call.sequence);
    call.session = null;
    this.#reroute(call, error);
  }

  #noteTime({ answerTimes }: Lane, { write, hedgeAfter, consistency }: CallSpec, time: Millis): void {
    answerTimes.add(write, time);
    if (!write && hedgeAfter !== null) answerTimes.addHedgeable(consistency, time);
  }

  #mayHaveMoved(group: GroupId, reply: Reply): boolean {
    return reply instanceof Failure ? this.#routes!.isRanged(group) : this.#routes!.isOrdered(group);
  }

  #learn(lane: Lane, node: NodeId, reply: Reply, leader: NodeId | null): void {
    const code = reply instanceof Failure ? reply.code : null;
    if (code === "unreachable" || code === "unknown" || code === "closing") this.#suspect(node);
    else this.#outages.end(node);
    this.#reach.onReply(node, reply, this.#now);
    if (leader !== null) lane.leader = leader;
    else if (code === "not-leader" || code === "no-leader") {
      if (lane.leader === node) lane.leader = null;
      this.#refresh();
    }
  }

  /** Avoids a node that does not answer for a while. */
  #suspect(node: NodeId): void {
    this.#outages.note(node, this.#now);
    this.#reach.shun(node, this.#now);
    for (const lane of this.#lanes.values()) {
      if (lane.leader === node) lane.leader = null;
      if (lane.reader === node) lane.reader = null;
    }
    this.#refresh();
  }

  #refresh(): void {
    if (this.#now < this.#refreshFrom) return;
    this.#refreshFrom = this.#now + this.#options.refreshInterval;
    this.#effects.push({ type: "refresh" });
  }

  #leaveSession(call: Call): void {
    const { session, lane } = call;
    if (session === null) return;
    session.release(call.sequence);
    call.session = null;
    if (lane!.session === session) lane!.session = null;
  }

  // Retries

  #again(call: Call, error: KvorumError): void {
    call.lastError = error;
    call.failures++;
    call.state = "pausing";
    this.#setAlarm(call, this.#now + pauseAfter(call.failures, this.#options.backoff, this.#random()));
  }

  /** Routes a call anew, as its key may have moved. For a session's opening, so are the writes behind it. */
  #reroute(call: Call, error: KvorumError): void {
    const { lane } = call;
    this.#refresh();
    if (lane === null) return;
    if (call.settle.kind === "session") {
      this.#alarms.cancel(call);
      lane.opening = null;
      for (const write of lane.writesWaiting()) this.#reroute(write, error);
      return;
    }
    if (call.state === "waiting") lane.remove(call);
    else lane.inFlight--;
    this.#countKeys(lane, call, -1);
    call.lane = null;
    this.#again(call, error);
    this.#pump(lane);
  }

  #resume(call: Call): void {
    const { lane } = call;
    if (lane === null) {
      this.#setAlarm(call, Infinity);
      this.#route(call);
      return;
    }
    if (!call.needsSession) {
      this.#send(call);
      return;
    }
    lane.inFlight--;
    lane.enqueue(call);
    this.#setAlarm(call, Infinity);
    this.#pump(lane);
  }

  #onWake(): void {
    this.#wakeAt = null;
    for (let call = this.#alarms.takeDue(this.#now); call; call = this.#alarms.takeDue(this.#now)) {
      if (this.#now >= call.spec.deadline) {
        const { repetition } = call.spec;
        // Calls with short deadlines, and those that are sent only once, never get as far as another attempt.
        if (call.attempts.has(call.current)) this.#reach.shun(call.currentNode!, this.#now);
        this.#settle(call, atDeadline(repetition, call.unresolved, call.lastError, call.waitsFor));
      } else if (call.state === "pausing") this.#resume(call);
      else if (call.spec.repetition === "read" && call.spec.hedgeAfter !== null && !call.hedged) {
        call.hedged = true;
        call.avoid = call.currentNode;
        this.#send(call);
      } else {
        // Only this call avoids the node: it may still answer others.
        call.avoid = call.currentNode;
        this.#reach.shun(call.currentNode!, this.#now);
        if (call.lane!.reader === call.avoid) call.lane!.reader = null;
        this.#refresh();
        this.#again(call, new KvorumError("timeout"));
      }
    }
  }

  // The end of a call

  #abort(id: number, why: string, keepsOutcome = false): void {
    const call = this.#calls.get(id);
    if (call === undefined) return;
    if (keepsOutcome && call.unresolved) call.withdrawn = why;
    else this.#settle(call, atAbort(call.spec.repetition, call.unresolved, why));
  }

  #settle(call: Call, outcome: Outcome): void {
    this.#alarms.cancel(call);
    for (const attempt of call.attempts) this.#attempts.delete(attempt);
    call.session?.release(call.sequence);
    if (call.settle.kind === "session") {
      this.#onSession(call.settle.lane, outcome);
      return;
    }
    const { id } = call.settle;
    this.#calls.delete(id);
    if (outcome.ok) this.#noteOtherShards(call);
    this.#effects.push({ type: "settle", id, outcome });
    const { lane } = call;
    if (lane === null) this.#unrouted.delete(call);
    else {
      if (call.state === "waiting") lane.remove(call);
      else lane.inFlight--;
      this.#countKeys(lane, call, -1);
      this.#pump(lane);
    }
  }

  #noteOtherShards({ spec: { target, write }, lane }: Call): void {
    if (target.kind === "group") return;
    // Where slots move, also a call by key may have gone through another lane than its key's.
    if (target.kind === "keys" ? !this.#routes!.hasMovingSlots(target.keyspace) : !write) return;
    const keys = target.kind === "keys" ? target.keys.map((key) => ({ keyspace: null, key })) : target.keys;
    const groups = this.#routes!.groupsOf(keys);
    // A keyspace has been dropped since.
    if (groups instanceof KvorumError) return;
    for (const group of groups) if (group !== lane?.group) this.#lane(group).unseenUpTo = this.#lastOrder;
  }

  #onSession(lane: Lane, outcome: Outcome): void {
    lane.opening = null;
    if (outcome.ok && typeof outcome.reply === "number") lane.session = new ClientSession(outcome.reply);
    else if (!outcome.ok && !isWorthRetrying(outcome.error.code)) {
      for (const call of lane.writesWaiting()) this.#settle(call, outcome);
    }
    this.#pump(lane);
  }

  #onTopology(topology: Topology): void {
    const known = this.#cluster ?? topology.cluster;
    this.#cluster = topology.cluster ?? known;
    if (this.#cluster !== known) for (const lane of this.#lanes.values()) lane.forgetSeen();
    const before = this.#routes;
    this.#routes = new Routes(topology, this.declared);
    // What the client has seen of keys that have moved is not in the index of their new lane.
    for (const group of before === null ? [] : this.#routes.reshardedSince(before))
      this.#lane(group).unseenUpTo = this.#lastOrder;
    this.#topologyAt = this.#now;
    const isCurrent = topology.catalog?.isCurrent !== false;
    if (isCurrent) this.#confirmedAt = this.#now;
    this.#reach.follow(topology);
    for (const lane of this.#lanes.values()) {
      if (isCurrent && lane.isIdle && this.#routes.hasEnded(lane.group)) this.#lanes.delete(lane.group);
      else this.#place(lane);
    }
    const unrouted = [...this.#unrouted];
    this.#unrouted.clear();
    for (const call of unrouted) this.#route(call);
  }

  #place(lane: Lane): void {
    const shard = this.#routes?.shard(lane.group);
    if (shard === undefined) return;
    lane.replicas = shard.replicas;
    lane.copies = shard.replicas.concat(shard.readers ?? []);
    if (shard.leader !== null && this.#outages.isUp(shard.leader, this.#now)) lane.leader = shard.leader;
  }

  #close(): void {
    this.#closed = true;
    for (const { opening } of this.#lanes.values()) {
      if (opening !== null) this.#settle(opening, atAbort("read", false, "The client was closed"));
    }
    for (const id of this.#calls.keys()) this.#abort(id, "The client was closed");
  }
}

export interface ClientStatus {
  /** As given, or as told by the first node. */
  readonly zone?: string;
  /** The ids of the nodes that new calls go to, unless the mesh is full. */
  readonly subset?: readonly NodeId[];
  readonly calls: number;
  readonly unrouted: number;
  readonly waiting: number;
  readonly inFlight: number;
  readonly sessions: number;
  /** Sent and not answered, by calls that are still open. */
  readonly attempts: number;
  readonly alarms: number;
}
