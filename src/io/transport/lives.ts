/**
 * Notices that two processes run as one node, as when a data directory was copied. They would vote twice and forget what
 * the other has acknowledged, so one has to go.
 *
 * A restarted node comes under a new incarnation, sometimes before the loss of the former one is noticed; the former one
 * never comes back. When both come again and again, both live: the one that came later is refused. So is one that comes
 * back after its connection had been lost and another one had taken its place: it has missed what the node did since.
 */
import type { Incarnation } from "./handshake.ts";

/** A process that died may still have a `hello` or two under way. */
const PROOF = 3;
const REMEMBERED = 16;

export class Lives {
  /** Who speaks for the node. */
  #current: Incarnation | null = null;
  /** Who did when the current one came, and may have been alive. */
  #rival: Incarnation | null = null;
  #isCurrentFirst = true;
  #returns = 0;
  #refused: readonly Incarnation[] = [];

  /** `connected`: the connection of who spoke last is open, as far as this node knows. False: this one is refused for good. */
  admit(life: Incarnation, connected: boolean): boolean {
    if (this.#refused.includes(life)) return false;
    if (life === this.#current) return true;
    if (life === this.#rival) return this.#back(life);
    if (connected) {
      this.#rival = this.#current;
    } else {
      this.#refuse(this.#current);
      this.#refuse(this.#rival);
      this.#rival = null;
    }
    this.#current = life;
    this.#isCurrentFirst = this.#rival === null;
    this.#returns = 0;
    return true;
  }

  #back(life: Incarnation): boolean {
    this.#rival = this.#current;
    this.#current = life;
    this.#isCurrentFirst = !this.#isCurrentFirst;
    if (++this.#returns < PROOF) return true;
    const [first, later] = this.#isCurrentFirst ? [life, this.#rival] : [this.#rival, life];
    this.#refuse(later);
    this.#current = first;
    this.#rival = null;
    this.#isCurrentFirst = true;
    return life === first;
  }

  #refuse(life: Incarnation | null): void {
    if (life !== null) this.#refused = [life, ...this.#refused].slice(0, REMEMBERED);
  }
}
