/**
 * Frees what is due in one heap: removes what has expired, or forgets empty slots. Rules F1 to F3 of SPEC.md.
 */
import { NEVER } from "../../core/replication/per-key.ts";
import { MAX_GATHERED_BYTES } from "../../core/sizes.ts";
import { isSame, successor } from "./ballot.ts";
import { type Due, type Heap, heapOf, type Slot } from "./messages.ts";
import type { Polls } from "./polls.ts";
import { BACKGROUND_TIMEOUT_MS, type Refresher } from "./proposer.ts";
import type { PaxosContext } from "./context.ts";
import { together } from "./together.ts";

/** Slots that fall due within this time share one sweep. */
const MIN_REST_MS = 50;
/** Bounded, because the wall clock may be changed meanwhile. */
const MAX_REST_MS = 60_000;

export class Sweep {
  readonly #heap: Heap;
  readonly #context: PaxosContext;
  readonly #polls: Polls;
  readonly #proposer: Refresher;
  /** The earliest due time noted since the heap was last read. */
  #due = NEVER;
  /** A sweep is running, or waits to be retried. */
  #isBusy = false;

  constructor(heap: Heap, context: PaxosContext, polls: Polls, proposer: Refresher) {
    this.#heap = heap;
    this.#context = context;
    this.#polls = polls;
    this.#proposer = proposer;
  }

  note(due: number): void {
    if (due >= this.#due) return;
    this.#due = due;
    if (!this.#isBusy) this.#rest();
  }

  look(): void {
    this.#isBusy = true;
    this.#due = NEVER;
    this.#context.load({ type: "load-due", heap: this.#heap, limit: this.#context.options.pageKeys });
  }

  onLoaded(first: readonly Due[]): void {
    const context = this.#context;
    const cutoff = this.#cutoff;
    const ripe = first.filter(({ due }) => due <= cutoff);
    const finished = (ok: boolean): void =>
      ok ? this.look() : context.setTimer(this.#heap, context.options.grace);
    if (ripe.length === 0) {
      this.#isBusy = false;
      this.#due = Math.min(this.#due, first[0]?.due ?? NEVER);
      if (this.#due !== NEVER) this.#rest();
      return;
    }
    const slots = this.#isPossible() ? this.#slotsOf(ripe) : [];
    if (slots.length === 0) finished(false);
    else together(slots, ([key, slot], done) => this.#free(key, slot, done), finished);
  }

  /**
   * Every acceptor sweeps, as it may be the only one with a slot. They are staggered, so that the first
   * usually does all the work.
   */
  get #cutoff(): number {
    const { wall, everyone, options, isUp } = this.#context;
    return wall - (everyone.filter(isUp).indexOf(options.id) * options.grace) / 2;
  }

  #rest(): void {
    const delay = Math.min(MAX_REST_MS, Math.max(MIN_REST_MS, this.#due - this.#cutoff));
    this.#context.setTimer(this.#heap, delay);
  }

  #isPossible(): boolean {
    const context = this.#context;
    if (this.#heap === "expiring") return context.isQuorum(context.isUp);
    return context.journal.acceptors.next === null && context.everyone.every(context.isUp);
  }

  /** The due slots that are unchanged since they were loaded, as many as fit in memory. */
  #slotsOf(ripe: readonly Due[]): readonly (readonly [string, Slot])[] {
    const slots: [string, Slot][] = [];
    let bytes = 0;
    for (const { key, due } of ripe) {
      const slot = this.#context.journal.get(key);
      if (slot?.due !== due || heapOf(slot.value) !== this.#heap) continue;
      slots.push([key, slot]);
      bytes += slot.value?.content.bytes.length ?? 0;
      if (bytes > MAX_GATHERED_BYTES) break;
    }
    return slots;
  }

  #free(key: string, { promised, accepted }: Slot, done: (ok: boolean) => void): void {
    const context = this.#context;
    const refresh = (): void => this.#proposer.refresh(key, (decided) => done(decided !== null));
    if (this.#heap === "expiring" || !isSame(promised, successor(accepted))) return refresh();
    this.#polls.open({ type: "inspect", key }, "all", context.now + BACKGROUND_TIMEOUT_MS, (answers) => {
      if (answers === null) done(false);
      else if (answers.every((answer) => isSame(answer.accepted, accepted))) {
        this.#polls.tell({ type: "forget", key, ballot: accepted });
        done(true);
      } else if (context.journal.get(key) === undefined) done(true);
      else refresh();
    });
  }
}
