/**
 * Total order without a sequencer, by agreed priorities (ISIS), on top of reliable FIFO broadcast.
 *
 *   offer ──▶ each member proposes a priority above all its earlier ones
 *         ──▶ the highest proposal of a majority is agreed ──▶ held back until it is stable
 *
 * ISIS waits for the proposals of all members, and so for the slowest. Here a majority is enough, and in
 * return every member receives all proposals: a priority is stable once a majority has passed it and has no
 * open proposal up to it. Any other agreed priority has a proposer in that majority.
 */
import { reachedByMajority } from "./majority.ts";
import type { Note, Request, Seat } from "./messages.ts";

/** One member's offers and proposals, as seen here. */
class Proposer {
  /** The member will only propose priorities above this. */
  clock = 0;
  offers = 0;
  /** How many of the member's offers have an agreed priority. */
  agreed = 0;
  /** Its proposals from the first open one on, ascending. */
  readonly proposals: { readonly priority: number; readonly seat: Seat; readonly offer: number }[] = [];
  /** The hold-back queue: the member's requests, and the non-decreasing priorities agreed so far. */
  readonly requests: Request[] = [];
  readonly priorities: number[] = [];
}

export interface AgreedHost {
  /** Broadcasts a note to all members, including this one. Does not call back. */
  say(note: Note): void;
  deliver(seat: Seat, request: Request): void;
}

export class AgreedOrder {
  readonly #seat: Seat;
  readonly #proposers: readonly Proposer[];
  readonly #host: AgreedHost;
  #clock = 0;
  /** The proposals for our own open offers. */
  readonly #polls = new Map<number, number[]>();
  #decided = 0;
  #lastAgreed = 0;

  constructor(seat: Seat, members: number, host: AgreedHost) {
    this.#seat = seat;
    this.#proposers = Array.from({ length: members }, () => new Proposer());
    this.#host = host;
  }

  get heldBack(): number {
    return this.#proposers.reduce((sum, { requests }) => sum + requests.length, 0);
  }

  /** An offer carries its sender's own proposal. */
  offer(request: Request): void {
    this.#host.say({ type: "offer", priority: ++this.#clock, request });
  }

  hear(from: Seat, note: Note): void {
    const proposer = this.#proposers[from - 1]!;
    const { priority } = note;
    proposer.clock = Math.max(proposer.clock, priority);
    switch (note.type) {
      case "offer":
        proposer.requests.push(note.request);
        this.#onProposal(proposer, priority, from, ++proposer.offers);
        if (from === this.#seat) break;
        this.#clock = Math.max(this.#clock + 1, priority);
        this.#host.say({ type: "proposal", priority: this.#clock, seat: from, offer: proposer.offers });
        break;
      case "proposal":
        this.#onProposal(proposer, priority, note.seat, note.offer);
        break;
      case "agreed":
        proposer.agreed++;
        proposer.priorities.push(priority);
        if (priority <= this.#clock) break;
        this.#clock = priority;
        this.#host.say({ type: "clock", priority });
        break;
      case "clock":
        break;
    }
    this.#deliverStable();
  }

  #onProposal(proposer: Proposer, priority: number, seat: Seat, offer: number): void {
    proposer.proposals.push({ priority, seat, offer });
    if (seat !== this.#seat || offer <= this.#decided) return;
    const poll = [...(this.#polls.get(offer) ?? []), priority];
    this.#polls.set(offer, poll);
    // All members propose in the order of our offers, so the offers reach their majorities in that order.
    if (poll.length * 2 <= this.#proposers.length) return;
    this.#polls.delete(++this.#decided);
    // Never below the previous priority, which another majority may have raised: a front end's requests must
    // keep their order.
    this.#lastAgreed = Math.max(this.#lastAgreed, ...poll);
    this.#clock = Math.max(this.#clock, this.#lastAgreed);
    this.#host.say({ type: "agreed", priority: this.#lastAgreed });
  }

  /** The priority up to which all of this member's proposals, past and future, have a known outcome. */
  #closedUpTo({ proposals, clock }: Proposer): number {
    for (let first = proposals[0]; first !== undefined; first = proposals[0]) {
      if (first.offer > this.#proposers[first.seat - 1]!.agreed) return first.priority - 1;
      proposals.shift();
    }
    return clock;
  }

  /** Delivers the stable requests, ordered by priority and then by seat. */
  #deliverStable(): void {
    const stable = reachedByMajority(this.#proposers.map((proposer) => this.#closedUpTo(proposer)));
    for (;;) {
      const heads = this.#proposers.map(({ priorities }) => priorities[0] ?? Infinity);
      const lowest = Math.min(...heads);
      if (lowest > stable) return;
      const at = heads.indexOf(lowest);
      const proposer = this.#proposers[at]!;
      proposer.priorities.shift();
      this.#host.deliver(at + 1, proposer.requests.shift()!);
    }
  }
}
