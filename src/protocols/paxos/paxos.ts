/**
 * CASPaxos (Rystsov 2018) for the keys of one shard: each key is a register, and each replica both proposer
 * and acceptor. SPEC.md has the rules; the host follows H1 to H4, H6 and H7 of core/replication/machine.ts.
 *
 * ```
 *   propose ─▶ proposer ─┐                       ┌─▶ acceptor ─▶ journal ─▶ persist, apply
 *              ▲  ▲      ├─▶ polls ─ questions ──┤
 *          sweeps walks ─┘     ▲                 └─▶ the other acceptors
 *                              └──── answers, once what they tell is durable
 * ```
 */
import { unreachable } from "../../core/assert.ts";
import type { NodeId } from "../../core/ids.ts";
import type { LogIndex, Millis, PlainData } from "../../core/replication/machine.ts";
import type { Acceptors, Interpreter } from "../../core/replication/per-key.ts";
import { Acceptor } from "./acceptor.ts";
import {
  type Effect,
  type Entry,
  type Heap,
  heapOf,
  type Input,
  type Message,
  type SlotReader,
  type Timer,
} from "./messages.ts";
import { Polls } from "./polls.ts";
import { Proposer } from "./proposer.ts";
import { type PaxosCounts, type PaxosOptions, PaxosContext } from "./context.ts";
import { Sweep } from "./sweep.ts";
import { Walks } from "./walks.ts";

/** Runs only while something waits. Its jitter keeps rivals from retrying in step. */
const TICK_MS = [5, 10] as const;

export class Paxos<Command, Result> {
  readonly #context: PaxosContext;
  readonly #acceptor: Acceptor;
  readonly #polls: Polls;
  readonly #proposer: Proposer<Command, Result>;
  readonly #sweeps: Readonly<Record<Heap, Sweep>>;
  readonly #walks: Walks;
  #effects: Effect<Result>[] = [];
  #isTicking = false;

  /** `store` has all of `log`. */
  constructor(
    options: PaxosOptions,
    log: readonly Entry[],
    store: SlotReader,
    interpreter: Interpreter<Command, Result>,
  ) {
    const context = (this.#context = new PaxosContext(options, log, store, (effect) =>
      this.#effects.push(effect),
    ));
    this.#acceptor = new Acceptor(context, (key, { value, due }) => {
      this.#sweeps[heapOf(value)].note(due);
      if (value !== null) this.#proposer.onAccepted(key);
    });
    this.#polls = new Polls(context, this.#acceptor);
    this.#proposer = new Proposer(context, this.#polls, interpreter);
    const sweep = (heap: Heap): Sweep => new Sweep(heap, context, this.#polls, this.#proposer);
    this.#sweeps = { expiring: sweep("expiring"), empty: sweep("empty") };
    this.#walks = new Walks(context, this.#polls, this.#proposer);
  }

  /** See H9 of core/replication/machine.ts. */
  setRoundTrip(roundTrip: Millis): void {
    this.#context.roundTrip = roundTrip;
  }

  get acceptors(): Acceptors {
    return this.#context.journal.acceptors;
  }

  get counts(): Readonly<PaxosCounts> {
    return this.#context.counts;
  }

  get lastIndex(): LogIndex {
    return this.#context.journal.lastIndex;
  }

  get logStart(): LogIndex {
    return this.#context.journal.log[0]!.index;
  }

  get logBytes(): number {
    return this.#context.journal.logBytes;
  }

  get isCatchingUp(): boolean {
    return this.#walks.isCatchingUp;
  }

  /** Records that, with the store, rebuild the durable state. */
  checkpoint(): readonly Entry[] {
    return this.#context.journal.log;
  }

  status(): Readonly<Record<string, PlainData>> {
    const { acceptors, round, floor } = this.#context.journal;
    return {
      epoch: acceptors.epoch,
      round,
      floor: floor.round,
      busyKeys: this.#proposer.size,
      ...this.counts,
    };
  }

  step(now: Millis, input: Input<Command>): readonly Effect<Result>[] {
    this.#context.now = now;
    this.#take(input);
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  #take(input: Input<Command>): void {
    const context = this.#context;
    switch (input.type) {
      case "start":
        for (const sweep of Object.values(this.#sweeps)) sweep.look();
        this.#walks.fellBehind();
        return this.#walks.advance();
      case "flush":
        return this.#flush(input.wall);
      case "message":
        return this.#onMessage(input.from, input.message);
      case "acceptors":
        return this.#enter(input.acceptors);
      case "propose": {
        const { id, key, command, deadline } = input;
        return this.#proposer.propose(key, {
          command,
          deadline,
          attempts: [],
          exposed: () => this.#effects.push({ type: "exposed", id }),
          done: (outcome) => this.#effects.push({ type: "reply", id, outcome }),
        });
      }
      case "list":
        return this.#list(input);
      case "level":
        return this.#walks.level((ok) => context.emit({ type: "levelled", id: input.id, ok }));
      case "slots-loaded":
        return this.#acceptor.onLoaded(input.id, input.listing);
      case "due-loaded":
        return this.#sweeps[input.heap].onLoaded(input.first);
      case "timer":
        return this.#onTimer(input.timer);
      case "persisted":
        return context.journal.persisted(input.upTo);
      case "compact":
        return context.journal.compact(input.upTo);
      case "reachable":
        context.unreachable.delete(input.peer);
        this.#polls.onReachable(input.peer);
        return this.#walks.advance();
      case "unreachable":
        context.unreachable.add(input.peer);
        if (!context.isQuorum(context.isUp)) this.#walks.fellBehind();
        this.#review();
        return this.#walks.advance();
      default:
        unreachable(input);
    }
  }

  #flush(wall: number): void {
    const context = this.#context;
    context.wallOffset = wall - context.now;
    this.#proposer.beginRounds();
    context.flush();
    if (this.#isTicking || this.#proposer.size + this.#polls.size === 0) return;
    this.#isTicking = true;
    context.setTimer("tick", ...TICK_MS);
  }

  #onMessage(from: NodeId, { epoch, floor, parts }: Message): void {
    const { journal, options } = this.#context;
    // Drop messages of another epoch: the lagging side soon hears from the catalog, and requests are retried.
    if (epoch !== journal.acceptors.epoch) return;
    journal.raiseFloor(floor);
    for (const part of parts) {
      const { body } = part;
      if ("key" in body || body.type === "list") this.#acceptor.take(from, part, body);
      else if (part.incarnation === options.incarnation) this.#polls.onAnswer(from, part.id, body);
    }
  }

  #enter(acceptors: Acceptors): void {
    const context = this.#context;
    const { epoch } = context.journal.acceptors;
    if (acceptors.epoch <= epoch) return;
    // Flush first, so that messages of the old epoch carry its number.
    context.flush();
    // While this node was not an acceptor, keys for which it still has values may have been forgotten.
    const wasLeftOut = (acceptors.joined[context.options.id] ?? Infinity) > epoch;
    context.journal.enter(acceptors, wasLeftOut);
    if (wasLeftOut) this.#walks.fellBehind();
    this.#proposer.dropReservations();
    this.#polls.failAll();
    this.#walks.advance();
  }

  #list(input: Extract<Input<Command>, { readonly type: "list" }>): void {
    const { id, from, limit, deadline } = input;
    this.#walks.page(from, limit, "quorum", deadline, (page) => {
      if (page === null && this.#context.now < deadline) this.#list(input);
      else this.#context.emit({ type: "page", id, page });
    });
  }

  #onTimer(timer: Timer): void {
    if (timer === "walk") this.#walks.advance();
    else if (timer === "page") this.#walks.onRested();
    else if (timer !== "tick") this.#sweeps[timer].look();
    else {
      this.#isTicking = false;
      this.#review();
    }
  }

  #review(): void {
    this.#proposer.review();
    this.#polls.review();
  }
}
