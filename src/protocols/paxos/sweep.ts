/**
 * Frees what is due in one heap: removes what has expired, or forgets empty slots. Rules F1 to F3 of SPEC.md.
 */
import { NEVER } from "../../core/replication/per-key.ts";
import { MAX_GATHERED_BYTES } from "../../core/sizes.ts";
import { isSame, successor } from "./ballot.ts";
import { type Due, type Heap, heapOf, type Slot } from "./messages.ts";
import type { Polls } from "./polls.ts";
import { BACKGROUND_TIMEOUT_MS, type Refresher } from "./proposer.ts";
import type { PaxosContext } from "./site.ts";
import { together } from "./together.ts";

/** Slots that fall due within this time share one sweep. */
const MIN_REST_MS = 50;
/** Bounded, because the wall clock may be changed meanwhile. */
const MAX_REST_MS = 60_000;

export class Sweep {
  readonly #heap: Heap;
  readonly #site: PaxosContext;
  readonly #polls: Polls;
  readonly #proposer: Refresher;
  /** The earliest due time noted since the heap was last read. */
  #due = NEVER;
  /** A sweep is running, or waits to be retried. */
  #isBusy = false;

  constructor(heap: Heap, site: PaxosContext, polls: Polls, proposer: Refresher) {
    this.#heap = heap;
    this.#site = site;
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
    this.#site.load({ type: "load-due", heap: this.#heap, limit: this.#site.options.pageKeys });
  }

  onLoaded(first: readonly Due[]): void {
    const site = this.#site;
    const cutoff = this.#cutoff;
    const ripe = first.filter(({ due }) => due <= cutoff);
    const finished = (ok: boolean): void =>
      ok ? this.look() : site.setTimer(this.#heap, site.options.grace);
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
    const { wall, everyone, options, isUp } = this.#site;
    return wall - (everyone.filter(isUp).indexOf(options.id) * options.grace) / 2;
  }

  #rest(): void {
    const delay = Math.min(MAX_REST_MS, Math.max(MIN_REST_MS, this.#due - this.#cutoff));
    this.#site.setTimer(this.#heap, delay);
  }

  #isPossible(): boolean {
    const site = this.#site;
    if (this.#heap === "expiring") return site.isQuorum(site.isUp);
    return site.journal.acceptors.next === null && site.everyone.every(site.isUp);
  }

  /** The due slots that are unchanged since they were loaded, as many as fit in memory. */
  #slotsOf(ripe: readonly Due[]): readonly (readonly [string, Slot])[] {
    const slots: [string, Slot][] = [];
    let bytes = 0;
    for (const { key, due } of ripe) {
      const slot = this.#site.journal.get(key);
      if (slot?.due !== due || heapOf(slot.value) !== this.#heap) continue;
      slots.push([key, slot]);
      bytes += slot.value?.content.bytes.length ?? 0;
      if (bytes > MAX_GATHERED_BYTES) break;
    }
    return slots;
  }

  #free(key: string, { promised, accepted }: Slot, done: (ok: boolean) => void): void {
    const site = this.#site;
    const refresh = (): void => this.#proposer.refresh(key, (decided) => done(decided !== null));
    if (this.#heap === "expiring" || !isSame(promised, successor(accepted))) return refresh();
    this.#polls.open({ type: "inspect", key }, "all", site.now + BACKGROUND_TIMEOUT_MS, (answers) => {
      if (answers === null) done(false);
      else if (answers.every((answer) => isSame(answer.accepted, accepted))) {
        this.#polls.tell({ type: "forget", key, ballot: accepted });
        done(true);
      } else if (site.journal.get(key) === undefined) done(true);
      else refresh();
    });
  }
}
