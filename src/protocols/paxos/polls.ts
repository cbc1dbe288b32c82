/** A poll sends one request to all acceptors and repeats it until enough of them have answered. */
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Acceptor } from "./acceptor.ts";
import { type Ballot, higher, NO_BALLOT } from "./ballot.ts";
import type { Answer, Holding, Listing, Question } from "./messages.ts";
import { type PaxosContext, sizeOf } from "./context.ts";

export type Need = "quorum" | "quorum-with-self" | "all";

type AnswerTo<Q extends Question> = Q["type"] extends "list"
  ? Listing
  : Q["type"] extends "accept"
    ? Answer
    : Holding;

/** `answers` is null on failure; `refusedFor` is then the highest conflicting promise. */
type Done<A> = (answers: readonly A[] | null, refusedFor: Ballot) => void;

interface Poll {
  readonly id: number;
  readonly question: Question;
  readonly need: Need;
  readonly done: Done<Answer>;
  readonly openedAt: Millis;
  readonly agreeing: NodeId[];
  readonly answers: Answer[];
  readonly refusing: NodeId[];
  refusedFor: Ballot;
  until: Millis;
  repeatAt: Millis;
}

const MIN_PHASE_TIMEOUT_MS = 10;
const MAX_PHASE_TIMEOUT_MS = 1000;
/** In phase timeouts. */
const FIRST_REPETITION = 4;
const MAX_SILENCE_MS = 1000;
/** A large value is given time to arrive before it is sent again. */
const BYTES_PER_MS = 10_000;

export class Polls {
  readonly #context: PaxosContext;
  readonly #acceptor: Acceptor;
  readonly #open = new Map<number, Poll>();
  #last = 0;
  /** The smoothed round-trip time of an `accept`, including the disks. */
  #roundTrip: Millis = 0;

  constructor(context: PaxosContext, acceptor: Acceptor) {
    this.#context = context;
    this.#acceptor = acceptor;
  }

  get size(): number {
    return this.#open.size;
  }

  /** The phase timeout: long enough for one phase of a healthy proposer. */
  get phaseTimeout(): Millis {
    const measured = Math.min(MAX_PHASE_TIMEOUT_MS, Math.max(MIN_PHASE_TIMEOUT_MS, 2 * this.#roundTrip));
    // The own estimate takes many writes to grow, and says nothing of a rival that is farther away.
    return Math.max(measured, 2 * this.#context.roundTrip);
  }

  /** Never calls back before it returns. */
  open<Q extends Question>(question: Q, need: Need, until: Millis, done: Done<AnswerTo<Q>>): number {
    const poll: Poll = {
      id: ++this.#last,
      question,
      need,
      done: done as Done<Answer>,
      openedAt: this.#context.now,
      agreeing: [],
      answers: [],
      refusing: [],
      refusedFor: NO_BALLOT,
      until,
      repeatAt: 0,
    };
    this.#open.set(poll.id, poll);
    this.#askSilent(poll);
    return poll.id;
  }

  cancel(id: number): void {
    this.#open.delete(id);
  }

  /** Sends a request once, expecting no answer. */
  tell(question: Question): void {
    for (const node of this.#context.everyone) this.#ask(node, 0, question);
  }

  onAnswer(from: NodeId, id: number, answer: Answer): void {
    const poll = this.#open.get(id);
    if (poll === undefined || hasAnswered(poll, from)) return;
    if (answer.type === "refused") {
      poll.refusing.push(from);
      poll.refusedFor = higher(poll.refusedFor, answer.promised);
      // Shorten the deadline: the acceptor with the deciding answer may be dead without anyone knowing.
      poll.until = Math.min(poll.until, this.#context.now + this.phaseTimeout);
    } else {
      poll.agreeing.push(from);
      poll.answers.push(answer);
    }
    this.#judge(poll);
  }

  onReachable(peer: NodeId): void {
    if (!this.#context.everyone.includes(peer)) return;
    for (const poll of this.#open.values())
      if (!hasAnswered(poll, peer)) this.#ask(peer, poll.id, poll.question);
  }

  /** Rechecks the open polls after a tick or the loss of a peer. */
  review(): void {
    for (const poll of Array.from(this.#open.values())) {
      if (this.#open.has(poll.id)) this.#judge(poll);
      if (this.#open.has(poll.id) && this.#context.now >= poll.repeatAt) this.#askSilent(poll);
    }
  }

  /** Fails all open polls, since answers from two epochs cannot be combined. */
  failAll(): void {
    for (const poll of Array.from(this.#open.values())) this.#close(poll, null);
  }

  #judge(poll: Poll): void {
    const context = this.#context;
    const { need, agreeing, refusing } = poll;
    if (this.#suffice(need, (node) => agreeing.includes(node))) {
      if (poll.question.type === "accept") this.#measure(context.now - poll.openedAt);
      this.#close(poll, poll.answers);
      return;
    }
    const isHopeless =
      (refusing.length > 0 || need === "all") &&
      !this.#suffice(
        need,
        (node) => agreeing.includes(node) || (context.isUp(node) && !refusing.includes(node)),
      );
    if (isHopeless || context.now >= poll.until) this.#close(poll, null);
  }

  #suffice(need: Need, counts: (node: NodeId) => boolean): boolean {
    const context = this.#context;
    if (need === "all") return context.everyone.every(counts);
    return context.isQuorum(counts) && (need === "quorum" || counts(context.options.id));
  }

  #close(poll: Poll, answers: readonly Answer[] | null): void {
    if (this.#open.delete(poll.id)) poll.done(answers, poll.refusedFor);
  }

  /** Updates the round-trip estimate. Samples are capped, as a partition says little about normal latency. */
  #measure(took: Millis): void {
    this.#roundTrip += (Math.min(took, 4 * this.phaseTimeout) - this.#roundTrip) / 8;
  }

  #askSilent(poll: Poll): void {
    const { now, everyone, roundTrip } = this.#context;
    const silence = Math.min(
      MAX_SILENCE_MS + roundTrip,
      FIRST_REPETITION * this.phaseTimeout + now - poll.openedAt,
    );
    poll.repeatAt = now + silence + sizeOf(poll.question) / BYTES_PER_MS;
    for (const node of everyone) if (!hasAnswered(poll, node)) this.#ask(node, poll.id, poll.question);
  }

  #ask(node: NodeId, id: number, body: Question): void {
    const context = this.#context;
    const part = { incarnation: context.options.incarnation, id, body };
    if (node === context.options.id) this.#acceptor.take(node, part, body);
    else if (context.isUp(node)) context.send(node, part, false);
  }
}

const hasAnswered = ({ agreeing, refusing }: Poll, node: NodeId): boolean =>
  agreeing.includes(node) || refusing.includes(node);
