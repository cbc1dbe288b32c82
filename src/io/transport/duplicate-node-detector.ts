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
const RETURNS_TO_CONFIRM = 3;
const REMEMBERED = 16;

export class DuplicateNodeDetector {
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
  admit(incarnation: Incarnation, connected: boolean): boolean {
    if (this.#refused.includes(incarnation)) return false;
    if (incarnation === this.#current) return true;
    if (incarnation === this.#rival) return this.#back(incarnation);
    if (connected) {
      this.#rival = this.#current;
    } else {
      this.#refuse(this.#current);
      this.#refuse(this.#rival);
      this.#rival = null;
    }
    this.#current = incarnation;
    this.#isCurrentFirst = this.#rival === null;
    this.#returns = 0;
    return true;
  }

  #back(incarnation: Incarnation): boolean {
    this.#rival = this.#current;
    this.#current = incarnation;
    this.#isCurrentFirst = !this.#isCurrentFirst;
    if (++this.#returns < RETURNS_TO_CONFIRM) return true;
    const [first, later] = this.#isCurrentFirst ? [incarnation, this.#rival] : [this.#rival, incarnation];
    this.#refuse(later);
    this.#current = first;
    this.#rival = null;
    this.#isCurrentFirst = true;
    return incarnation === first;
  }

  #refuse(incarnation: Incarnation | null): void {
    if (incarnation !== null) this.#refused = [incarnation, ...this.#refused].slice(0, REMEMBERED);
  }
}
