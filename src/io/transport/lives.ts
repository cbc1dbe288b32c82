/**
 * Detects two processes running as the same node, as after a data directory was copied. They would vote twice
 * and lose each other's acknowledged writes, so one must be rejected.
 *
 * A restarted node connects with a new incarnation, sometimes before the old one's loss is noticed, but the
 * old one never returns. If both keep reconnecting, both are alive, and the later one is rejected. An
 * incarnation that returns after it was disconnected and replaced is rejected too: it has missed what the
 * node did since.
 */
import type { Incarnation } from "./handshake.ts";

/**
 * How often incarnations must alternate to prove a duplicate: a dead process may have a `hello` or two in
 * flight.
 */
const PROOF = 3;
const REMEMBERED = 16;

export class Lives {
  /** The incarnation currently accepted for the node. */
  #current: Incarnation | null = null;
  /** The previous incarnation, if it may still have been alive when the current one connected. */
  #rival: Incarnation | null = null;
  #isCurrentFirst = true;
  #returns = 0;
  #refused: readonly Incarnation[] = [];

  /**
   * `connected`: whether the previous incarnation's connection still appears open. Returns false if this
   * incarnation is rejected permanently.
   */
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
