/**
 * What this node has asked others and has no answer to yet. Each question goes to one node, has a number, and ends once:
 *
 *   add ──▶ asked ──answered──▶ over
 *             ├─── its connection ends ──▶ "lost"      ┐
 *             ├─── its time is over ─────▶ "late"      ├ whoever asked hears why there is no answer
 *             └─── this node closes ─────▶ "closing"   ┘
 *
 * Numbers are those of one life of the process: with them travels its epoch, drawn at its start, so that nobody takes a late answer to a former
 * life's question for that to a new one. What was asked for may have been done whenever there is no answer; who asks knows whether to repeat it.
 */
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/machine.ts";
import type { Clock, TimerHandle } from "../../core/world.ts";
import { PendingMap } from "../../core/pending-map.ts";

export type Silence = "lost" | "late" | "closing";

export class Questions<Question extends { readonly to: NodeId }> {
  readonly #clock: Clock;
  readonly #epoch: number;
  readonly #unanswered: (question: Question, why: Silence) => void;
  readonly #open = new PendingMap<number, Question>();
  /** Of those that do not wait for ever. */
  readonly #timers = new Map<number, TimerHandle>();
  #last = 0;

  constructor(clock: Clock, epoch: number, unanswered: (question: Question, why: Silence) => void) {
    this.#clock = clock;
    this.#epoch = epoch;
    this.#unanswered = unanswered;
  }

  get size(): number {
    return this.#open.size;
  }

  get(id: number): Question | undefined {
    return this.#open.get(id);
  }

  /** Returns the question's number. Without `patience` whoever asks minds the time. */
  add(question: Question, patience: Millis = Infinity): number {
    const id = ++this.#last;
    this.#open.set(id, question);
    if (patience < Infinity)
      this.#timers.set(
        id,
        this.#clock.setTimer(patience, () => this.#giveUp(id, "late")),
      );
    return id;
  }

  /** The question that this answers; it is over. Undefined: nobody waits for it any more. */
  answered(epoch: number, id: number): Question | undefined {
    return epoch === this.#epoch ? this.take(id) : undefined;
  }

  /** The question is over, without a word to it: it never left, or its answer interests nobody any more. */
  take(id: number): Question | undefined {
    const question = this.#open.get(id);
    if (question === undefined) return undefined;
    this.#open.delete(id);
    if (this.#timers.size > 0) {
      this.#timers.get(id)?.cancel();
      this.#timers.delete(id);
    }
    return question;
  }

  entries(): Iterable<readonly [number, Question]> {
    return this.#open;
  }

  onPeerDown(peer: NodeId): void {
    for (const [id, { to }] of this.#open) if (to === peer) this.#giveUp(id, "lost");
  }

  close(): void {
    for (const id of this.#open.keys()) this.#giveUp(id, "closing");
  }

  #giveUp(id: number, why: Silence): void {
    const question = this.take(id);
    if (question !== undefined) this.#unanswered(question, why);
  }
}

/** Asks each of them, and gives the answers once nobody is missing any more; `answer(null)`: there will be none. */
export function askEach<Whom, Answer>(
  all: readonly Whom[],
  ask: (one: Whom, answer: (answer: Answer | null) => void) => void,
  done: (answers: ReadonlyMap<Whom, Answer>) => void,
): void {
  const answers = new Map<Whom, Answer>();
  let missing = all.length;
  if (missing === 0) done(answers);
  for (const one of all) {
    ask(one, (answer) => {
      if (answer !== null) answers.set(one, answer);
      if (--missing === 0) done(answers);
    });
  }
}
