/**
 * When a node is lost, all groups that it led need an election at once, and those who hold them would begin hundreds in one turn: then each
 * takes longer than its candidate waits, and none of them ends. So a node begins some at a time, in an order of its own, and the next
 * after a pause that grows with the lateness of its event loop.
 */
import type { Millis } from "../../../core/machine.ts";
import type { Clock, Random } from "../../../core/world.ts";

const AT_ONCE = 50;
const PAUSE_MS = 25;

interface Candidate {
  /** Its election timeout is over. False later on: it has heard a leader while it waited. */
  readonly isImpatient: boolean;
  campaign(): void;
}

export class Elections {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #lateness: () => Millis;
  #waiting: Candidate[] = [];
  #begun = 0;
  #pausing = false;

  constructor(clock: Clock, random: Random, lateness: () => Millis) {
    this.#clock = clock;
    this.#random = random;
    this.#lateness = lateness;
  }

  /** More of them are due than may begin. */
  get isCrowded(): boolean {
    return this.#waiting.length > 0;
  }

  /** The candidate's turn comes, at once unless too many have begun just before. */
  enter(candidate: Candidate): void {
    if (this.#begun >= AT_ONCE) {
      this.#waiting.push(candidate);
      return;
    }
    this.#begin(candidate);
  }

  #begin(candidate: Candidate): void {
    this.#begun++;
    if (!this.#pausing) {
      this.#pausing = true;
      this.#clock.setTimer(PAUSE_MS + this.#lateness(), () => this.#goOn());
    }
    candidate.campaign();
  }

  #goOn(): void {
    this.#pausing = false;
    this.#begun = 0;
    const waiting = this.#waiting.filter(({ isImpatient }) => isImpatient);
    this.#waiting = [];
    // Others hold elections for the same groups: who begins elsewhere than they do finds fewer rivals.
    for (let left = Math.min(AT_ONCE, waiting.length); left > 0; left--) {
      const at = Math.floor(this.#random.next() * waiting.length);
      const [next] = waiting.splice(at, 1);
      this.#begin(next!);
    }
    this.#waiting.push(...waiting);
  }
}
