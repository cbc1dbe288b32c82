/** Hosts the machine of CASPaxos for one shard, with its slots in the state store. */
import { unreachable } from "../../../core/assert.ts";
import type { ErrorCode } from "../../../core/errors.ts";
import type { GroupId, NodeId, RequestId, WriteId } from "../../../core/ids.ts";
import type { LogIndex, Millis } from "../../../core/replication/machine.ts";
import type { GroupMembers } from "../../../core/replication/merging.ts";
import { everyAcceptor, newcomers } from "../../../core/replication/per-key.ts";
import type { ReplicaDescription } from "../../../core/replication/replica-description.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import { callsOf, type Operation } from "../../../data/engine/log/batch.ts";
import type { ArchiveView } from "../../../data/shard/per-key/archive.ts";
import {
  type KeyCommand,
  KeyInterpreter,
  type KeyResult,
  lastToken,
  SESSIONS_KEY,
} from "../../../data/shard/per-key/interpreter.ts";
import { soleKeyOf } from "../../../data/shard/per-key/refusals.ts";
import { paxosCodec } from "../../../protocols/paxos/codec.ts";
import { born, unapplied } from "../../../protocols/paxos/journal.ts";
import type {
  Effect,
  Input,
  Load,
  Message,
  Outcome,
  Page,
  Timer,
} from "../../../protocols/paxos/messages.ts";
import { Paxos } from "../../../protocols/paxos/paxos.ts";
import { DEFAULT_PAXOS_OPTIONS } from "../../../protocols/paxos/context.ts";
import type { ReplicaHost, Opening } from "../host.ts";
import { HostedReplica, type Place } from "../hosted.ts";
import { MachineIo } from "../hosting/machine-io.ts";
import { MachineTimers } from "../hosting/machine-timers.ts";
import { Stepper } from "../hosting/stepper.ts";
import type { Request } from "../request.ts";
import { Archivist } from "./archivist.ts";
import { onKey, runOnShard, type Shard } from "./shard-commands.ts";
import { loaded, SlotStore } from "./slot-store.ts";

interface Waiting<T> {
  readonly request: Request;
  readonly done: (result: T) => void;
}

/** The machine gives up a little before the node does, which would blame a missing leader. */
const HEAD_START_MS = 20;

export class PaxosReplica extends HostedReplica {
  readonly kind = "per-key";
  readonly leader = null;
  readonly isLeader = false;
  /** Always quiesced: CASPaxos has no heartbeats, and needs nothing from the controller. */
  readonly isQuiesced = true;
  /** A proposer needs no state: it serves from its first moment. */
  readonly isWaiting = false;
  readonly membersBy = "acceptors";
  readonly machine: Paxos<KeyCommand, KeyResult>;
  readonly store: SlotStore;
  readonly #stepper: Stepper<Input<KeyCommand>, Effect<KeyResult>>;
  readonly #timers: MachineTimers<Timer>;
  readonly #io: MachineIo;
  readonly #proposals = new Map<RequestId, Waiting<Outcome<Reply>>>();
  readonly #archiveSteps = new Map<RequestId, (view: ArchiveView | null) => void>();
  readonly #pages = new Map<RequestId, Waiting<Page>>();
  readonly #levellings = new Map<RequestId, (ok: boolean) => void>();
  readonly #sessions = new SessionGate({
    lastStored: () => this.#lastStoredToken(),
    readLast: (request, done) => this.#propose(request, SESSIONS_KEY, onKey("get", SESSIONS_KEY), done),
  });
  readonly #archivist = new Archivist({
    deadlineOf: (request) => this.#deadlineOf(request),
    pass: (key, request) =>
      this.#submit(request, key, request.operation, (outcome) => answer(request, outcome)),
    propose: (key, request, command, done) => this.#submit(request, key, command, done),
    answer,
    step: (key, command, deadline, done) =>
      this.#step({ type: "propose", id: this.#enrol(this.#archiveSteps, done), key, command, deadline }),
  });
  readonly #interpreter: KeyInterpreter;
  #members: GroupMembers;
  #onFinished: (() => void) | null = null;

  constructor(host: ReplicaHost, { group, records, recovered, shard }: Opening) {
    super(group, host, records);
    this.#members = shard!.members;
    this.store = new SlotStore(records);
    this.#interpreter = interpreterOf(host, group, () => this.#members.floor ?? 0);
    this.machine = new Paxos(
      {
        ...DEFAULT_PAXOS_OPTIONS,
        id: host.self,
        incarnation: Math.floor(host.random.next() * 2 ** 32),
        copyBytesPerSecond: host.copyBytesPerSecond,
        hasRoom: () => host.hasRoomFor(group, this.#members.holders),
      },
      recovered?.map((bytes) => paxosCodec.decodeRecord(bytes)) ?? born(this.#members.acceptors!),
      this.store,
      this.#interpreter,
    );
    this.#io = new MachineIo(group, host, paxosCodec, (upTo) => this.#onPersisted(upTo));
    this.#stepper = new Stepper(this, this.machine, (effect) => this.#run(effect));
    this.#timers = new MachineTimers(host.clock, host.random, host.pulses, (timer) =>
      this.#step({ type: "timer", timer }),
    );
  }

  /** Each key has its own version counter: this is the highest version seen here. */
  get commandNumber(): number {
    return this.#interpreter.highestVersion;
  }

  get members(): GroupMembers {
    return this.#members;
  }

  get appliedIndex(): LogIndex {
    return this.records.appliedIndex;
  }

  followRoundTrips(): void {
    this.machine.setRoundTrip(this.host.roundTrip(this.#members.holders));
  }

  start(): void {
    this.guard(() => {
      for (const entry of unapplied(this.machine.checkpoint(), this.appliedIndex)) this.store.apply(entry);
    });
    this.#noteUnreachable();
    this.#step({ type: "start" });
    this.flushTurn();
  }

  /**
   * Forwarding to the "leader" sticks to one other replica, which preserves the order of a client's writes.
   */
  placeOf({ write }: Request, canLog: boolean): Place {
    // Later requests must not overtake those that it finishes.
    if (this.#onFinished !== null) return "nowhere";
    const isAlone = this.#members.holders.length === 1;
    return this.failure === null && (canLog || !write || isAlone) ? "here" : "leader";
  }

  take(request: Request): void {
    if (this.isStopped) return request.fail("closing");
    const { operation } = request;
    const key = soleKeyOf(operation);
    const done = (reply: Reply): void => request.succeed(reply, 0);
    if (key instanceof Failure) done(key);
    else if (key === null) runOnShard(this.#shardFor(request), callsOf(operation)[0]!, done);
    else this.#sessions.admit(request, () => this.#archivist.take(key, request));
  }

  /**
   * For a replica that is left out (M5 of protocols/paxos/SPEC.md). Returns whether it has writes to finish first, and
   * if so calls `done` after the last.
   */
  finishWrites(done: () => void): boolean {
    if (!this.#hasOpenWrites()) return false;
    this.#onFinished = done;
    return true;
  }

  /** Brings all acceptors up to date. `done` is told whether each has all that was decided before. */
  level(done: (ok: boolean) => void): void {
    if (this.isStopped) done(false);
    else this.#step({ type: "level", id: this.#enrol(this.#levellings, done) });
  }

  describe(): ReplicaDescription {
    const { machine, appliedIndex, store } = this;
    const learners = newcomers(machine.acceptors);
    const working = machine.isCatchingUp || learners.includes(this.host.self) ? "catching up" : "holder";
    return {
      role: this.failure === null ? working : "failed",
      term: machine.acceptors.epoch,
      leader: null,
      lastIndex: machine.lastIndex,
      commitIndex: appliedIndex,
      appliedIndex,
      voters: machine.acceptors.members,
      learners,
      lag: {},
      detail: { ...machine.status(), keys: store.keys, slots: store.slots },
    };
  }

  onMembers(members: GroupMembers): void {
    this.#members = members;
    if (everyAcceptor(members.acceptors!).includes(this.host.self)) this.#onFinished = null;
    const acceptors = members.acceptors!;
    if (acceptors.epoch <= this.machine.acceptors.epoch) return;
    this.#step({ type: "acceptors", acceptors });
    this.#noteUnreachable();
  }

  onMessage(from: NodeId, bytes: Uint8Array): void {
    const message = this.#io.read(from, bytes) as Message | null;
    if (message !== null) this.#step({ type: "message", from, message });
  }

  onReachable(peer: NodeId): void {
    this.#step({ type: "reachable", peer });
  }

  onUnreachable(peer: NodeId): void {
    this.#step({ type: "unreachable", peer });
  }

  sweep(): void {
    this.#sessions.sweep();
    this.#archivist.sweep();
  }

  flushTurn(): void {
    this.#stepper.step({ type: "flush", wall: this.host.clock.wall() });
    this.#io.forget();
    this.#reportFinished();
  }

  compact(upTo: LogIndex): void {
    this.#step({ type: "compact", upTo });
  }

  writeCheckpoint(): void {
    if (!this.isStopped) this.#io.checkpoint(this.machine.checkpoint());
  }

  protected dismiss(): void {
    for (const request of this.#takeWaiting()) {
      // The machine may still carry a write out.
      if (request.write) request.giveUp("unknown");
      else request.fail("not-leader");
    }
  }

  protected stop(error: ErrorCode): void {
    this.#timers.cancelAll();
    this.#stepper.stop();
    const waiting = this.#takeWaiting();
    this.#archiveSteps.clear();
    this.#proposals.clear();
    this.#pages.clear();
    for (const request of waiting) request.fail(request.exposed ? "unknown" : error);
    for (const id of this.#levellings.keys()) taken(this.#levellings, id)(false);
    this.#reportFinished();
  }

  #hasOpenWrites(): boolean {
    return [...this.#proposals.values()].some(({ request }) => request.exposed && !request.settled);
  }

  #reportFinished(): void {
    if (this.#onFinished !== null && !this.#hasOpenWrites()) this.host.clock.defer(this.#onFinished);
  }

  #takeWaiting(): ReadonlySet<Request> {
    const proposed = [...this.#proposals.values(), ...this.#pages.values()].map(({ request }) => request);
    return new Set([...proposed, ...this.#archivist.takeAll()]);
  }

  #lastStoredToken(): number {
    let last = 0;
    // The record may be damaged.
    this.guard(() => (last = lastToken(this.store.get(SESSIONS_KEY)?.value?.content)));
    return last;
  }

  #noteUnreachable(): void {
    const { host } = this;
    for (const peer of everyAcceptor(this.machine.acceptors))
      if (peer !== host.self && !host.isUp(peer)) this.onUnreachable(peer);
  }

  #shardFor(request: Request): Shard {
    const { clock, random } = this.host;
    return {
      counts: this.store,
      mayBeStale: request.consistency === "stale",
      wall: () => clock.wall(),
      random: () => random.next(),
      run: (key, operation, done) => this.#propose(request, key, operation, done),
      page: (from, limit, done) => {
        const id = this.#enrol(this.#pages, { request, done });
        this.#step({ type: "list", id, from, limit, deadline: this.#deadlineOf(request) });
      },
    };
  }

  #propose(request: Request, key: string, command: Operation, done: (reply: Reply) => void): void {
    this.#submit(request, key, command, (outcome) =>
      outcome.ok ? done(outcome.result) : answer(request, outcome),
    );
  }

  #submit(request: Request, key: string, command: KeyCommand, done: (outcome: Outcome<Reply>) => void): void {
    if (this.isStopped) return request.fail("closing");
    const id = this.#enrol(this.#proposals, { request, done });
    this.#step({ type: "propose", id, key, command, deadline: this.#deadlineOf(request) });
  }

  #deadlineOf({ deadline }: Request): Millis {
    return deadline - this.host.clock.now() > 10 * HEAD_START_MS ? deadline - HEAD_START_MS : deadline;
  }

  #enrol<T>(waiting: Map<RequestId, T>, what: T): RequestId {
    const id = this.newRequest();
    waiting.set(id, what);
    return id;
  }

  #step(input: Input<KeyCommand>): void {
    if (this.isStopped) return;
    this.#stepper.step(input);
    this.schedule();
  }

  #onPersisted(upTo: WriteId): void {
    this.guard(() => this.#stepper.release(upTo));
    this.#step({ type: "persisted", upTo });
  }

  #run(effect: Effect<KeyResult>): void {
    if (this.isStopped) return;
    switch (effect.type) {
      case "persist":
        return this.#io.persist(effect.id, effect.records);
      case "apply":
        return this.store.apply(effect.entry);
      case "send": {
        const { to, message } = effect;
        if (to === this.host.self) return this.#step({ type: "message", from: to, message });
        return this.#io.send(to, message);
      }
      case "load-slots":
      case "load-due":
        return this.#load(effect);
      case "exposed": {
        const request = this.#proposals.get(effect.id)?.request;
        if (request !== undefined) request.exposed = request.write;
        return;
      }
      case "reply": {
        const { id, outcome } = effect;
        if (this.#proposals.has(id)) return taken(this.#proposals, id).done(outcome as Outcome<Reply>);
        return taken(this.#archiveSteps, id)(outcome.ok ? (outcome.result as ArchiveView) : null);
      }
      case "page": {
        const { request, done } = taken(this.#pages, effect.id);
        return effect.page === null || request.settled ? outOfTime(request) : done(effect.page);
      }
      case "levelled":
        return taken(this.#levellings, effect.id)(effect.ok);
      case "moved":
        return this.host.onMoved(this.group, effect.epoch);
      case "set-timer":
        return this.#timers.set(effect.timer, effect.min, effect.max);
      default:
        unreachable(effect);
    }
  }

  #load(load: Load): void {
    this.records.load([this.store.rangeOf(load)], (error, ranges) => {
      if (error !== null) this.fail(error);
      else this.guard(() => this.#step(loaded(load, ranges![0]!)));
    });
  }
}

/** The quarantine guard treats all commands as reads: they run only at their proposer, and are in no log. */
function interpreterOf(host: ReplicaHost, group: GroupId, floor: () => number): KeyInterpreter {
  const quarantineGuard = host.quarantineGuard(group);
  return new KeyInterpreter({
    floor,
    clusterVersion: () => host.clusterVersion(),
    maxValueBytes: () => host.maxValueBytes(group),
    guard: (operation, run) =>
      quarantineGuard.read(operation, { next: () => lastStep(run()) }, lastStep).next().reply,
  });
}

const lastStep = (reply: Reply) => ({ type: "done", reply }) as const;

const outOfTime = (request: Request): void => request.giveUp(request.exposed ? "timeout" : "no-quorum");

function answer(request: Request, outcome: Outcome<Reply>): void {
  if (outcome.ok) request.succeed(outcome.result, 0);
  else if (outcome.error === "unknown") request.fail("unknown");
  else outOfTime(request);
}

function taken<T>(waiting: Map<RequestId, T>, id: RequestId): T {
  const what = waiting.get(id)!;
  waiting.delete(id);
  return what;
}

interface SessionGateHost {
  /** The last token that this replica's own acceptor knows of. */
  lastStored(): number;
  /** Reads the last token from a quorum. A failure ends the request without calling back. */
  readLast(request: Request, done: (last: Reply) => void): void;
}

/**
 * Rejects sessions that the shard never opened. A key cannot tell them from real ones, and if it dropped one,
 * all lower tokens would count as expired (data/shard/per-key/receipts.ts), including those of future
 * sessions.
 */
class SessionGate {
  readonly #host: SessionGateHost;
  readonly #waiting = new Map<Request, { readonly token: number; readonly pass: () => void }>();
  #last = 0;

  constructor(host: SessionGateHost) {
    this.#host = host;
  }

  /** The requests of one session pass in their order. */
  admit(request: Request, pass: () => void): void {
    const { envelope } = request.operation;
    if (envelope?.kind !== "session" || envelope.token <= this.#last) return pass();
    this.#waiting.set(request, { token: envelope.token, pass });
    this.#learn(this.#host.lastStored());
    if (!this.#waiting.has(request)) return;
    this.#host.readLast(request, (last) => {
      if (typeof last === "number") this.#learn(last);
      if (this.#waiting.delete(request)) request.succeed(failureReply("session-expired"), 0);
    });
  }

  sweep(): void {
    for (const request of this.#waiting.keys()) if (request.settled) this.#waiting.delete(request);
  }

  #learn(last: number): void {
    if (last <= this.#last) return;
    this.#last = last;
    for (const [request, { token, pass }] of this.#waiting)
      if (token <= last && this.#waiting.delete(request) && !request.settled) pass();
  }
}
