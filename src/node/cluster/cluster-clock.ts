/**
 * The node's wall clock: the machine's clock, as long as that is trustworthy.
 *
 * - The true time is what the clocks of a majority of the system group's voters agree on. A node whose own
 *   clock is far from it uses their median.
 * - A clock step is not followed at once: time advances by the monotonic clock until the majority has kept
 *   the new time for some seconds. A briefly wrong clock thus changes nothing, even on a single node.
 * - Nor is a clock that is implausibly far ahead when the node starts: it goes on from its last known time.
 * - Time for which the machine was suspended has really passed, and counts at once.
 * - Without such a majority, time advances by the monotonic clock.
 *
 * Clocks are stored as offsets from this process's monotonic clock, so a reading stays valid as time passes.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Clock, Logger, TimerHandle } from "../../core/world.ts";
import type { PeerRoundTrips } from "../network/peers/round-trips.ts";
import { MAX_SKEW_MS, type PlausibleTime } from "../options.ts";
import { Suspensions } from "./suspensions.ts";

/** How long a step must last to be followed. Forward steps wait longer, since expiry cannot be undone. */
const HOLD_FORWARD_MS = 10_000;
const HOLD_BACKWARD_MS = 3000;
/** Enough for NTP to correct a clock after a boot. */
const HOLD_AT_START_MS = 60_000;
/** For how long a step waits for the shards to take their lifetimes along. */
const MAX_PREPARATION_MS = 2000;

/**
 * A slower answer says too little about when the other clock was read. A far node gets its usual round trip on
 * top, but no more than twice this: a reading is off by at most half of its round trip.
 */
const MAX_ROUND_TRIP_MS = 500;
/** While all clocks agree, they are compared this often; otherwise at every `tick`. */
const CALM_PERIOD_MS = 5000;
const READING_LIFETIME_MS = 3 * CALM_PERIOD_MS;

export type ClockMessage =
  | { readonly type: "ask"; readonly sent: Millis }
  /** The sender is ready for a forward step. */
  | { readonly type: "prepared" }
  | {
      readonly type: "tell";
      /** Echoed from the question. */
      readonly sent: Millis;
      readonly machine: Millis;
      /** The time that the sender uses; null while it is unconfirmed. */
      readonly used: Millis | null;
    };

export interface ClockPeers {
  readonly self: NodeId;
  members(): readonly NodeId[];
  /** The members whose clocks count. */
  voters(): readonly NodeId[];
  isUp(node: NodeId): boolean;
  send(to: NodeId, message: ClockMessage): void;
  /** Gets the round trips of the comparisons, and knows which ones are usual. */
  readonly roundTrips: Pick<PeerRoundTrips, "onAnswer" | "to">;
  /** The latest log time of the shards here. */
  logTime(): Millis;
  /** The time is about to leap forward. Lifetimes that began `since`, by the old time, must keep their length. */
  beforeStep(since: Millis, length: Millis, done: () => void): void;
  /** The other nodes that must be ready too, since this one could expire the keys that they take along. */
  stepsWith(): readonly NodeId[];
}

interface Step {
  readonly offset: Millis;
  readonly since: Millis;
  /** The nodes that are ready for it. */
  readonly prepared: Set<NodeId>;
  /** When it is made even if some are not. */
  preparedBy?: Millis;
}

interface Reading {
  readonly at: Millis;
  readonly machine: Millis;
  readonly used: Millis | null;
  /** By how much the two offsets may be wrong. */
  readonly error: Millis;
}

export class ClusterClock implements Clock {
  readonly suspensions: Suspensions;
  readonly #machine: Clock;
  readonly #logger: Logger;
  readonly #maxSkew: Millis;
  readonly #readings = new Map<NodeId, Reading>();
  /** Questions that came before the way back was open. Their nodes may have just started with a wrong clock. */
  readonly #unanswered = new Map<NodeId, ClockMessage>();
  /** The nodes whose time was asked for since the last comparison, which then includes them. */
  readonly #followed = new Set<NodeId>();
  /** As offsets, and for how long they count. */
  readonly #plausible: PlausibleTime & { readonly until: Millis };
  #peers: ClockPeers | null = null;
  /** The offset of the time in use. */
  #offset: Millis;
  /** The offset before the last step; returning to it needs no waiting. */
  #formerOffset: Millis | null = null;
  /** A step that the majority has made, and since when. */
  #step: Step | null = null;
  /** The time in use when the clocks were first seen to have left it. */
  #doubtedSince: Millis | null = null;
  /**
   * The offsets of the machine's clock when last read, and of the median that the majority last agreed on.
   */
  #ownOffset: Millis;
  #median: Millis | null = null;
  /** `Clock.suspended` at the last step of the machine's clock. */
  #suspended: Millis;
  #isConfirmed = false;
  #isAgreed = false;
  #isMachineWrong = false;
  #askedAt: Millis = -Infinity;
  #joinedAt: Millis = Infinity;

  constructor(
    machine: Clock,
    logger: Logger,
    maxSkew: Millis = MAX_SKEW_MS,
    { earliest, latest }: PlausibleTime = { earliest: 0, latest: Infinity },
  ) {
    this.#maxSkew = maxSkew;
    this.#machine = machine;
    this.suspensions = new Suspensions(machine);
    this.#logger = logger;
    this.#ownOffset = this.#machineOffset();
    const now = machine.now();
    this.#plausible = {
      earliest: earliest - now,
      latest: latest + maxSkew - now,
      until: now + HOLD_AT_START_MS,
    };
    this.#offset = this.#believed(this.#ownOffset);
    this.#suspended = machine.suspended?.() ?? 0;
  }

  now(): Millis {
    return this.#machine.now();
  }

  wall(): Millis {
    const wall = this.#machine.wall();
    const now = this.#machine.now();
    // A request may be the first thing after a suspension.
    if (this.#machine.suspended !== undefined && !this.#agree(wall - now, this.#ownOffset))
      this.#lookAtMachine();
    const steady = now + this.#offset;
    if (this.#agree(wall, steady)) return wall;
    this.#doubtedSince ??= steady;
    return Math.max(0, steady);
  }

  /** The other node's time: this one's, corrected by as much as the two certainly differ. Null: it is not known. */
  wallOf(node: NodeId): Millis | null {
    const reading = this.#readings.get(node);
    if ((reading?.used ?? null) === null && !this.#followed.has(node)) this.#ask(node);
    this.#followed.add(node);
    if (reading === undefined || reading.used === null) return null;
    const own = this.wall();
    const theirs = this.now() + reading.used;
    // Further apart, one of the two has made a step since the reading.
    if (Math.abs(own - theirs) > 2 * this.#maxSkew) return null;
    return Math.min(Math.max(own, theirs - reading.error), theirs + reading.error);
  }

  setTimer(delay: Millis, fire: () => void): TimerHandle {
    return this.#machine.setTimer(delay, fire);
  }

  defer(task: () => void): void {
    this.#machine.defer(task);
  }

  /** The time in use is more than a guess from the start of the process. */
  get isConfirmed(): boolean {
    return this.#isConfirmed;
  }

  /** The time is still the initial guess, and the other nodes have had little time to correct it. */
  get awaitsConfirmation(): boolean {
    return !this.#isConfirmed && this.now() - this.#joinedAt < HOLD_FORWARD_MS;
  }

  /** A majority of the clocks showed the time in use when they were last compared. */
  get isAgreed(): boolean {
    return this.#isAgreed && this.#agree(this.#machineOffset(), this.#ownOffset);
  }

  /**
   * How far the machine's clock is ahead of the time in use, or of the others' where it is in use; negative:
   * behind.
   */
  get skew(): Millis {
    const own = this.#machineOffset();
    if (!this.#agree(own, this.#offset)) return own - this.#offset;
    if (this.#median !== null) return own - this.#median;
    // Without a majority, every clock that differs is suspect.
    const differences = [...this.#readings.values()].map(({ machine }) => own - machine);
    return differences.reduce((most, each) => (Math.abs(each) > Math.abs(most) ? each : most), 0);
  }

  /** By how much the time may yet step forward. */
  get doubtedLead(): Millis {
    if (this.#step !== null) return this.#step.offset - this.#offset;
    return this.#isAgreed && this.#isMachineWrong ? 0 : this.#machineOffset() - this.#offset;
  }

  get isPreparingStep(): boolean {
    // The step is made at the first `tick` after its deadline.
    return this.now() < (this.#step?.preparedBy ?? -Infinity) + MAX_PREPARATION_MS;
  }

  /** The node knows its cluster from now on. */
  join(peers: ClockPeers): void {
    this.#peers = peers;
    this.#joinedAt = this.now();
    this.#readings.clear();
    this.tick();
  }

  /** To be called about once a second. */
  tick(): void {
    const peers = this.#peers;
    if (peers === null) return;
    const now = this.now();
    this.#lookAtMachine();
    for (const [node, { at }] of this.#readings)
      if (now - at > READING_LIFETIME_MS || !peers.isUp(node)) this.#readings.delete(node);
    this.#decide(peers);
    const clocks = [this.#ownOffset, ...[...this.#readings.values()].map(({ machine }) => machine)];
    const isCalm = this.#isAgreed && clocks.every((offset) => this.#agree(offset, this.#offset));
    if (isCalm && now - this.#askedAt < CALM_PERIOD_MS) return;
    this.#askedAt = now;
    const nodes = this.#isConfirmed ? new Set([...peers.voters(), ...this.#followed]) : peers.members();
    this.#followed.clear();
    for (const node of nodes) this.#ask(node);
  }

  onPeerUp(node: NodeId): void {
    const question = this.#unanswered.get(node);
    this.#unanswered.delete(node);
    if (question !== undefined) this.onMessage(node, question);
    if (!this.#isConfirmed || this.#peers?.voters().includes(node) === true) this.#ask(node);
  }

  onMessage(from: NodeId, message: ClockMessage): void {
    const peers = this.#peers;
    if (peers === null) return;
    const now = this.now();
    if (message.type === "ask") {
      if (!peers.isUp(from)) this.#unanswered.set(from, message);
      const used = this.#isConfirmed ? this.wall() : null;
      peers.send(from, { type: "tell", sent: message.sent, machine: this.#machine.wall(), used });
      return;
    }
    this.#lookAtMachine();
    if (message.type === "prepared") {
      this.#step?.prepared.add(from);
      this.#decide(peers);
      return;
    }
    const roundTrip = now - message.sent;
    peers.roundTrips.onAnswer(from, message.sent);
    const usual = Math.min(peers.roundTrips.to([from]), MAX_ROUND_TRIP_MS);
    if (roundTrip < 0 || roundTrip > MAX_ROUND_TRIP_MS + usual) return;
    const read = now - roundTrip / 2;
    const used = message.used === null ? null : message.used - read;
    this.#readings.set(from, { at: now, machine: message.machine - read, used, error: roundTrip / 2 });
    this.#decide(peers);
  }

  #ask(node: NodeId): void {
    const peers = this.#peers;
    if (peers !== null && node !== peers.self && peers.isUp(node))
      peers.send(node, { type: "ask", sent: this.now() });
  }

  #agree(a: Millis, b: Millis): boolean {
    return Math.abs(a - b) <= this.#maxSkew;
  }

  #believed(offset: Millis): Millis {
    const { earliest, latest, until } = this.#plausible;
    return offset > latest && this.now() < until ? earliest : offset;
  }

  #machineOffset(): Millis {
    return this.#machine.wall() - this.#machine.now();
  }

  /**
   * A step may also mean that the monotonic clock stood still, in a suspended machine: then all readings are
   * off.
   */
  #lookAtMachine(): void {
    const own = this.#machineOffset();
    if (!this.#agree(own, this.#ownOffset)) {
      this.#readings.clear();
      const suspended = this.#machine.suspended?.() ?? 0;
      const slept = suspended - this.#suspended;
      this.#suspended = suspended;
      if (slept > this.#maxSkew && this.#agree(slept, own - this.#ownOffset))
        this.#offset += own - this.#ownOffset;
    }
    this.#ownOffset = own;
  }

  #decide(peers: ClockPeers): void {
    const own = this.#ownOffset;
    this.#median = this.#majorityOffset(peers, own);
    // The machine's own clock is read exactly, and the others only to within a round trip.
    const agreed = this.#median !== null && this.#agree(own, this.#median) ? own : this.#median;
    const vouched = [...this.#readings.values()].flatMap(({ used }) => used ?? []);
    if (!this.#isConfirmed) this.#begin(peers, own, agreed, vouched);
    if (agreed === null || this.#agree(agreed, this.#offset)) {
      this.#step = null;
      this.#offset = agreed ?? (this.#agree(own, this.#offset) ? own : this.#offset);
    } else if (this.#mayFollow(agreed, vouched) && this.#prepareStep(peers, agreed - this.#offset, vouched)) {
      const milliseconds = Math.round(agreed - this.#offset);
      this.#logger.warn({ milliseconds }, "the clocks were set: the node's time follows them");
      this.#formerOffset = this.#offset;
      this.#offset = agreed;
      this.#step = null;
    }
    this.#isAgreed = agreed !== null && this.#step === null;
    if (this.#isAgreed) this.#doubtedSince = null;
    else if (this.#step !== null) this.#doubtedSince ??= this.now() + this.#offset;
    this.#noteMachine(own);
  }

  /** The median of the most voters that agree; null: they are no majority. */
  #majorityOffset(peers: ClockPeers, own: Millis): Millis | null {
    const voters = peers.voters();
    const clocks = voters
      .flatMap((node) => (node === peers.self ? own : (this.#readings.get(node)?.machine ?? [])))
      .sort((a, b) => a - b);
    const most = clocks
      .map((first, at) => clocks.slice(at).filter((other) => this.#agree(first, other)))
      .reduce((best, group) => (group.length > best.length ? group : best), []);
    if (voters.length === 0) return own;
    return 2 * most.length > voters.length ? most[most.length >> 1]! : null;
  }

  /** Picks the initial time: a process that has just started has no earlier time to continue from. */
  #begin(peers: ClockPeers, own: Millis, agreed: Millis | null, vouched: readonly Millis[]): void {
    const known = vouched.find((used) => this.#agree(used, agreed ?? own)) ?? vouched[0] ?? agreed;
    this.#isConfirmed = known !== null;
    if (known !== null) {
      this.#offset = vouched.length > 0 ? known : this.#believed(known);
      return;
    }
    // The earliest clock expires nothing too soon. One that is before what the log has seen is the less
    // likely.
    const clocks = [own, ...[...this.#readings.values()].map(({ machine }) => machine)].sort((a, b) => a - b);
    const logged = peers.logTime() - this.now() - this.#maxSkew;
    this.#offset = this.#believed(clocks.find((offset) => offset >= logged) ?? clocks[0]!);
  }

  #mayFollow(offset: Millis, vouched: readonly Millis[]): boolean {
    if (this.#step === null || !this.#agree(this.#step.offset, offset))
      this.#step = { offset, since: this.now(), prepared: new Set() };
    // Nodes follow together, as soon as the first of them has waited long enough.
    if (this.#step.prepared.size > 0 || vouched.some((used) => this.#agree(used, offset))) return true;
    if (this.#formerOffset !== null && offset < this.#offset && this.#agree(this.#formerOffset, offset))
      return true;
    if (this.#believed(offset) !== offset) return false;
    return this.now() - this.#step.since >= (offset > this.#offset ? HOLD_FORWARD_MS : HOLD_BACKWARD_MS);
  }

  /** Returns whether the step can be made at once. */
  #prepareStep(peers: ClockPeers, length: Millis, vouched: readonly Millis[]): boolean {
    const step = this.#step!;
    if (length > 0 && step.preparedBy === undefined) {
      step.preparedBy = this.now() + MAX_PREPARATION_MS;
      peers.beforeStep(this.#doubtedSince ?? this.wall(), length, () => {
        step.prepared.add(peers.self);
        for (const node of peers.stepsWith()) peers.send(node, { type: "prepared" });
        this.defer(() => this.#decide(this.#peers!));
      });
    }
    const others = vouched.some((used) => this.#agree(used, step.offset)) ? [] : peers.stepsWith();
    return (
      this.now() >= (step.preparedBy ?? 0) || [peers.self, ...others].every((node) => step.prepared.has(node))
    );
  }

  #noteMachine(own: Millis): void {
    const isWrong = !this.#agree(own, this.#offset);
    if (isWrong === this.#isMachineWrong) return;
    this.#isMachineWrong = isWrong;
    const milliseconds = Math.round(own - this.#offset);
    if (isWrong)
      this.#logger.warn({ milliseconds }, "this machine's clock is off: the node does not go by it");
    else this.#logger.info({}, "the node goes by this machine's clock again");
  }
}
