/**
 * This node's part in the one sequence of all channels' messages (SPEC.md). It follows the leader of the system
 * group, or is the sequencer itself. Until somebody publishes or subscribes, nothing is sent.
 */
import { unreachable } from "../../../../core/assert.ts";
import type { NodeId } from "../../../../core/ids.ts";
import type { Millis } from "../../../../core/replication/machine.ts";
import type { Failure } from "../../../../core/reply.ts";
import type { TimerHandle } from "../../../../core/world.ts";
import { failureReply } from "../../../../data/engine/failures.ts";
import { type SequenceContext, TICK_MS } from "./context.ts";
import { SequenceCopy, type Page } from "./copy.ts";
import { LANE, type Message, originOf } from "./messages.ts";
import type { ChannelMessage, ShardNumber } from "./parts.ts";
import { Takeover } from "./takeover.ts";
import { Sequencer } from "./sequencer.ts";
import { type Done, Submissions, type Submit } from "./submissions.ts";

interface Waiter {
  isReady(): boolean;
  /** Asked once a tick. */
  hasProgressed(): boolean;
  readonly done: Done;
  readonly failure: Failure;
  ticks: number;
}

export interface SequenceStatus {
  readonly term: number;
  readonly sequencer: NodeId | null;
  /** The nodes that are known here to take part. */
  readonly members: readonly NodeId[];
  readonly messages: number;
  /** Batches that this node has, but its subscribers do not. */
  readonly heldBack: number;
}

const NO_MAJORITY = "Channels need a majority of the voting nodes, and a leader among them.";
const UNSENT = failureReply("unreachable", NO_MAJORITY);
const UNCONFIRMED = failureReply("timeout", `The message is not confirmed. ${NO_MAJORITY}`);
/** A node that has a sequencer waits for so many timeouts, since a slow link holds it up only for a while. */
const MAX_TIMEOUTS = 12;
/** For so long after a node is asked to join, it counts as one with subscribers. */
const EXPECTING_TICKS = 10;
/** A new sequencer fetches so much in a round trip. */
const FETCH_BYTES = 256 << 10;

export class ChannelSequence {
  readonly #context: SequenceContext;
  readonly #copy: SequenceCopy;
  readonly #lanes: readonly Submissions[];
  readonly #waiters = new Set<Waiter>();
  /** Sequencers of earlier terms are ignored. */
  #term = 0;
  #leader: NodeId | null = null;
  #takeover: Takeover | null = null;
  #sequencer: Sequencer | null = null;
  /** The sequencer has answered, and the connection to it has lasted since. */
  #isConnected = false;
  /** Of the last page. */
  #round = 0;
  #isTaking = false;
  #expectingTicks = 0;
  #stalledTicks = 0;
  /** For how long it has been without a sequencer or a majority. */
  #lostTicks = 0;
  #hasGivenUp = false;
  #timer: TimerHandle | null = null;
  #closed = false;

  constructor(context: SequenceContext) {
    this.#context = context;
    this.#copy = new SequenceCopy(context, () => this.#onProgress());
    this.#lanes = Object.values(LANE).map((lane) => new Submissions(context, lane));
  }

  /** Whether this node's subscribers get every message from now on, or are told. */
  get hasJoined(): boolean {
    return this.#copy.hasJoined;
  }

  /** It takes part, but has no sequencer. */
  get isAdrift(): boolean {
    return this.#timer !== null && !this.#isConnected;
  }

  /** The wall time at which the sequence began, or last told all subscribers of a gap. Valid once joined. */
  get unbrokenSince(): Millis {
    return this.#copy.summary.unbrokenSince;
  }

  /** The number of the last messages of this shard; 0 if there were none. Valid once joined. */
  markOf(group: number): number {
    return this.#copy.summary.marks.get(group) ?? 0;
  }

  /**
   * Calls back once the messages have their place, and this node's subscribers have them. Those of a shard are
   * skipped if their number is not above its mark, and follow a gap if `previous` is.
   */
  submit(messages: readonly ChannelMessage[], shard: ShardNumber | null, done: Done): void {
    if (this.#closed) done(failureReply("closing"));
    else if (this.#hasGivenUp && this.#context.isCutOff()) done(UNSENT);
    else {
      this.#lanes[shard === null ? LANE.clients : LANE.shards]!.add({ messages, shard, done });
      this.#takePart();
    }
  }

  /** A subscriber is expected to follow, so the sequencer is asked to wait for this node. */
  whenJoined(done: Done): void {
    const wasListening = this.#listens;
    this.#expectingTicks = EXPECTING_TICKS;
    if (!wasListening && this.#isConnected && this.#sequencer === null) this.#acknowledge();
    this.#wait(() => this.hasJoined && !this.#copy.assembly.expectsGap, UNSENT, done);
  }

  /** Calls back once this node's subscribers have the shard's messages up to this number. */
  afterMark(group: number, number: number, done: Done): void {
    let mark = this.markOf(group);
    const hasProgressed = (): boolean => {
      const before = mark;
      mark = this.markOf(group);
      return mark > before || this.#copy.assembly.isArrivingFrom(group);
    };
    this.#wait(
      () => this.markOf(group) >= number,
      UNCONFIRMED,
      (failure) => (failure === null ? this.#context.audience.after(() => done(null)) : done(failure)),
      hasProgressed,
    );
  }

  /** The system group may have another leader. */
  followLeader(): void {
    if (this.#timer === null || this.#closed) return;
    const { term, leader } = this.#context.leadership();
    if (leader !== null && term > this.#term) this.#enter(term, leader);
  }

  onMessage(from: NodeId, message: Message): void {
    if (this.#closed) return;
    const { term } = message;
    const wasTerm = this.#term;
    this.#takePart();
    this.followLeader();
    // The system group's term outlasts a restart, which the promises of this process do not.
    if (message.type === "invite" && term > this.#term && term >= this.#context.leadership().term)
      this.#enter(term, from);
    if (term !== this.#term) {
      if (term < this.#term && this.#leader === this.#context.self && message.type === "standing")
        this.#context.send(from, { type: "invite", term: this.#term });
    } else if (this.#leader === this.#context.self) this.#lead(from, message);
    else if (from === this.#leader && (message.type !== "invite" || term === wasTerm))
      this.#follow(from, message);
  }

  onPeerDown(peer: NodeId): void {
    this.#takeover?.onPeerDown(peer);
    this.#sequencer?.onPeerDown(peer);
    if (peer === this.#leader) this.#disconnect();
  }

  status(): SequenceStatus {
    const { summary, tail, heard } = this.#copy;
    const others = this.#sequencer?.followers ?? (this.#leader === null ? [] : [this.#leader]);
    return {
      term: this.#term,
      sequencer: this.#isConnected ? this.#leader : null,
      members: this.#isConnected ? [this.#context.self, ...others].sort((a, b) => a - b) : [],
      messages: summary.messages,
      heldBack: tail.last - heard,
    };
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#takeover = this.#sequencer = null;
    this.#disconnect();
    const closing = failureReply("closing");
    for (const lane of this.#lanes)
      lane.abandon(failureReply("unknown", "The node stops before the message is confirmed."), closing);
    for (const waiter of this.#waiters) this.#end(waiter, closing);
  }

  #takePart(): void {
    if (this.#timer !== null) return;
    this.#timer = this.#context.clock.setTimer(TICK_MS, () => this.#tick());
    this.followLeader();
  }

  #enter(term: number, leader: NodeId): void {
    this.#term = term;
    this.#leader = leader;
    this.#takeover = this.#sequencer = null;
    this.#copy.forgetMatch();
    this.#disconnect();
    if (leader !== this.#context.self) return this.#tellStanding(0);
    this.#takeover = new Takeover(this.#context, this.#copy, term, (isWhole) => this.#open(isWhole));
    this.#takeover.tick();
  }

  #open(isWhole: boolean): void {
    const { standings } = this.#takeover!;
    const term = this.#term;
    const sequencer = new Sequencer(this.#context, this.#copy, term, isWhole);
    this.#takeover = null;
    this.#sequencer = sequencer;
    for (const [node, standing] of standings) sequencer.onStanding(node, 0, standing);
    this.#connect((submit) => sequencer.onSubmit(this.#context.self, { type: "submit", term, ...submit }));
    sequencer.advance();
  }

  #connect(send: (submit: Submit) => void): void {
    this.#isConnected = true;
    for (const lane of this.#lanes) lane.connect(send);
  }

  #disconnect(): void {
    this.#isConnected = false;
    for (const lane of this.#lanes) lane.disconnect();
  }

  #lead(from: NodeId, message: Message): void {
    if (message.type === "standing") {
      if (this.#takeover !== null) this.#takeover.onStanding(from, message.standing);
      else this.#sequencer?.onStanding(from, message.round, message.standing);
    } else if (message.type === "append" || message.type === "reset") this.#takeover?.onPage(from, message);
    else if (message.type === "ack") this.#sequencer?.onAck(from, message);
    else if (message.type === "submit") {
      this.#context.wake();
      this.#sequencer?.onSubmit(from, message);
    }
  }

  #follow(leader: NodeId, message: Message): void {
    const { term } = message;
    const copy = this.#copy;
    switch (message.type) {
      case "invite":
        return this.#tellStanding(0);
      case "fetch": {
        const { standing } = message;
        const page = copy.continues(standing)
          ? copy.page(term, 0, standing.commit, FETCH_BYTES)
          : copy.reset(term);
        return this.#context.send(leader, page);
      }
      case "append":
      case "reset":
        return this.#take(leader, message);
      case "again":
        return this.#lanes[message.lane]?.onAgain(message.round);
      case "standing":
      case "ack":
      case "submit":
        return;
      default:
        unreachable(message);
    }
  }

  #take(leader: NodeId, page: Page): void {
    const { term } = page;
    this.#isTaking = true;
    const isTaken = this.#copy.take(page, true);
    this.#isTaking = false;
    if (page.type === "reset" || this.#closed) return;
    if (!isTaken) return this.#tellStanding(page.round);
    this.#round = page.round;
    if (!this.#isConnected) {
      this.#connect((submit) => {
        this.#context.wake();
        this.#context.send(leader, { type: "submit", term, ...submit });
      });
    }
    this.#acknowledge();
    this.#copy.tail.trim(this.#copy.commit, this.#context.clock.now());
    this.#wake();
  }

  #tellStanding(round: number): void {
    this.#context.send(this.#leader!, {
      type: "standing",
      term: this.#term,
      round,
      standing: this.#copy.standing,
    });
  }

  get #isSubmitting(): boolean {
    return this.#lanes.some(({ isEmpty }) => !isEmpty);
  }

  get #listens(): boolean {
    return this.#expectingTicks > 0 || !this.#context.audience.isEmpty();
  }

  #acknowledge(): void {
    const { match, heard } = this.#copy;
    const listens = this.#listens;
    this.#context.send(this.#leader!, {
      type: "ack",
      term: this.#term,
      round: this.#round,
      match: match!,
      heard,
      listens,
    });
  }

  #onProgress(): void {
    if (this.#closed) return;
    const { self, incarnation } = this.#context;
    this.#stalledTicks = 0;
    this.#hasGivenUp = false;
    for (const submissions of this.#lanes) {
      const own = this.#copy.summary.origins.get(originOf(self, submissions.lane));
      if (own?.life === incarnation) submissions.settle(own.number);
    }
    this.#wake();
    if (this.#sequencer !== null) this.#sequencer.advance();
    else if (this.#isConnected && !this.#isTaking) this.#acknowledge();
  }

  #wait(isReady: () => boolean, failure: Failure, done: Done, hasProgressed = (): boolean => false): void {
    if (this.#closed) return done(failureReply("closing"));
    if (isReady()) return done(null);
    this.#waiters.add({ isReady, hasProgressed, done, failure, ticks: 0 });
    this.#takePart();
  }

  #wake(): void {
    for (const waiter of this.#waiters) if (waiter.isReady()) this.#end(waiter, null);
  }

  #end(waiter: Waiter, failure: Failure | null): void {
    if (this.#waiters.delete(waiter)) waiter.done(failure);
  }

  #tick(): void {
    const { clock, self } = this.#context;
    this.#timer = clock.setTimer(TICK_MS, () => this.#tick());
    this.followLeader();
    this.#takeover?.tick();
    this.#sequencer?.tick();
    if (this.#leader !== self) this.#copy.tail.trim(this.#copy.commit, clock.now());
    if (this.#leader !== self && this.#leader !== null && !this.#isConnected) this.#tellStanding(0);
    const isWaiting = this.#isSubmitting || this.#waiters.size > 0;
    this.#stalledTicks = isWaiting ? this.#stalledTicks + 1 : 0;
    this.#lostTicks = !this.#isConnected || this.#context.isCutOff() ? this.#lostTicks + 1 : 0;
    if (this.#stalledTicks > 1) this.#context.wake();
    for (const lane of this.#lanes) lane.tick();
    this.#copy.assembly.expire();
    this.#wake();
    this.#expectingTicks = Math.max(0, this.#expectingTicks - 1);
    this.#expire();
  }

  #expire(): void {
    const { timeout } = this.#context;
    const stalled = this.#stalledTicks * TICK_MS;
    // Half of it may have gone by before the loss of a link is noticed.
    const patience = this.#lostTicks * TICK_MS > timeout / 2 ? timeout : MAX_TIMEOUTS * timeout;
    for (const waiter of this.#waiters)
      if (waiter.hasProgressed()) waiter.ticks = 0;
      else if (++waiter.ticks * TICK_MS > patience) this.#end(waiter, waiter.failure);
    if (!this.#isSubmitting || stalled <= patience) return;
    this.#stalledTicks = 0;
    this.#hasGivenUp = true;
    for (const lane of this.#lanes) lane.abandon(UNCONFIRMED, UNSENT);
  }
}
