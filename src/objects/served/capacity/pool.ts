/**
 * Something of which a server has too little, and the work that holds it or waits for it.
 *
 * ```
 *   waiting ──▶ held ──▶ stalled
 *      └─────────┴─────────┴──▶ returned
 * ```
 */
import { type Linked, LinkedList } from "../../../core/algorithms/linked-list.ts";
import { invariant } from "../../../core/assert.ts";

/** Only its pool changes a grant. */
export interface Grant extends Linked<Grant> {
  readonly pool: Pool;
  readonly lane: string;
  readonly amount: number;
  /** A stalled grant still has its holder, but leaves its room to others. */
  state: "waiting" | "held" | "stalled" | "returned";
  /** Called if the grant had to wait, when it no longer does. */
  readonly onHeld: () => void;
}

interface Lane {
  readonly waiting: LinkedList<Grant>;
  held: number;
}

export class Pool {
  /** The sum of the amounts that are held. */
  held = 0;
  /** The number of grants in each of these states. */
  waiting = 0;
  stalled = 0;
  readonly #hasRoomFor: (grant: Grant) => boolean;
  /** Lanes take turns, and each keeps its order. The next to be served is first. */
  readonly #lanes = new Map<string, Lane>();
  #isAdvancing = false;

  constructor(hasRoomFor: (grant: Grant) => boolean) {
    this.#hasRoomFor = hasRoomFor;
  }

  heldIn(lane: string): number {
    return this.#lanes.get(lane)?.held ?? 0;
  }

  waitingIn(lane: string): number {
    return this.#lanes.get(lane)?.waiting.size ?? 0;
  }

  /** Returns a grant that is held, or else one that waits. */
  ask(onHeld: () => void, lane = "", amount = 1): Grant {
    const grant: Grant = { pool: this, lane, amount, state: "waiting", onHeld, previous: null, next: null };
    if (!this.#lanes.has(lane)) this.#lanes.set(lane, { waiting: new LinkedList(), held: 0 });
    if (this.waitingIn(lane) === 0 && this.#hasRoomFor(grant)) this.#enter(grant, "held");
    else this.#enter(grant, "waiting");
    return grant;
  }

  /** Ends the wait of a grant, whether or not there is room. */
  hurry(grant: Grant): void {
    if (grant.state !== "waiting") return;
    this.#move(grant, "held");
    grant.onHeld();
  }

  stall(grant: Grant): void {
    invariant(grant.state === "held", "A grant that is not held has stalled.");
    this.#move(grant, "stalled");
    this.advance();
  }

  giveBack(grant: Grant): void {
    invariant(grant.state !== "returned", "A grant was returned twice.");
    this.#move(grant, "returned");
    this.advance();
  }

  /** Ends the waits for which there is room now. */
  advance(): void {
    // Work that starts may return a grant at once. The loop further up the stack then goes on.
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    try {
      for (let next; this.waiting > 0 && (next = this.#next()) !== null;) this.hurry(next);
    } finally {
      this.#isAdvancing = false;
    }
  }

  #next(): Grant | null {
    for (const [name, lane] of this.#lanes) {
      const { first } = lane.waiting;
      if (first === null || !this.#hasRoomFor(first)) continue;
      this.#lanes.delete(name);
      this.#lanes.set(name, lane);
      return first;
    }
    return null;
  }

  #move(grant: Grant, state: Grant["state"]): void {
    this.#count(grant, -1);
    this.#enter(grant, state);
  }

  #enter(grant: Grant, state: Grant["state"]): void {
    grant.state = state;
    this.#count(grant, 1);
  }

  #count(grant: Grant, sign: 1 | -1): void {
    const lane = this.#lanes.get(grant.lane)!;
    if (grant.state === "stalled") this.stalled += sign;
    else if (grant.state === "held") {
      this.held += sign * grant.amount;
      lane.held += sign * grant.amount;
    } else if (grant.state === "waiting") {
      this.waiting += sign;
      if (sign > 0) lane.waiting.add(grant);
      else lane.waiting.delete(grant);
    }
  }
}

/** Resolves to the grant once it is held. */
export function whenHeld(ask: (onHeld: () => void) => Grant): Promise<Grant> {
  return new Promise((resolve) => {
    const grant: Grant = ask(() => resolve(grant));
    if (grant.state === "held") resolve(grant);
  });
}
