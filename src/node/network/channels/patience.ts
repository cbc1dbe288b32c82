/**
 * Decides whether the fan-out waits for a congested subscriber. One that reads in time is waited for, so that a
 * burst slows its publisher. One that does not is given up on after a moment, until it has drained.
 */
import type { Millis } from "../../../core/replication/machine.ts";
import type { Clock } from "../../../core/world.ts";
import type { Outlet } from "./delivery.ts";

const MIB = 1 << 20;

const MOMENT_MS = 500;
/** Less than this in a moment is a trickle. */
const PROGRESS_BYTES = MIB;
/**
 * Many subscribers may share a network or a machine, so each may be slow while all read at full speed. They
 * are waited for while together they make the progress of so many.
 */
const CROWD = 32;
/**
 * For a while after a moment was waited in vain, only proven readers get a whole one. Otherwise the moments of
 * subscribers that fill up one after another would add up.
 */
const WARY_MS = 5000;
const WARY_MOMENT_MS = 100;
/** More than the kernel takes for a client that does not read. */
const PROVEN_BYTES = 5 * MIB;
/** A longer time between two looks may be this node's own stall, in which nobody could read. */
const MAX_STEP_MS = 25;
/** A moment begins at this part of `congestedAt`, so that those of all stuck subscribers run side by side. */
const WATCHED_PART = 16;

interface Watched {
  /** When it last made progress, and its `takenBytes` then. */
  since: Millis;
  takenThen: number;
  /** Its `takenBytes` at the last look. */
  taken: number;
  isGivenUp: boolean;
}

export class Patience {
  readonly #clock: Pick<Clock, "now">;
  readonly #watched = new Map<Outlet, Watched>();
  #lookedAt: Millis = -Infinity;
  /** The sum of the steps between looks. Moments are measured in it. */
  #time: Millis = 0;
  #waryUntil: Millis = -Infinity;
  /** The last progress of the crowd, and what it has read since `countedFrom`. */
  readonly #crowd = { since: 0, countedFrom: 0, bytes: 0, readers: new Set<Watched>() };

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** Whether a message of so many bytes should go to this outlet now. */
  admits(outlet: Outlet, bytes: number): boolean {
    const { unsentBytes, congestedAt } = outlet;
    if ((unsentBytes + bytes) * WATCHED_PART <= congestedAt) return true;
    const watched = this.#watched.get(outlet);
    if (watched === undefined || unsentBytes * WATCHED_PART <= congestedAt) {
      const taken = outlet.takenBytes;
      this.#watched.set(outlet, { since: this.#time, takenThen: taken, taken, isGivenUp: false });
      return unsentBytes <= congestedAt;
    }
    if (unsentBytes <= congestedAt || watched.isGivenUp) return true;
    const isWary = this.#lookedAt < this.#waryUntil && watched.taken < PROVEN_BYTES;
    if (this.#time - Math.max(watched.since, this.#crowd.since) < (isWary ? WARY_MOMENT_MS : MOMENT_MS))
      return false;
    watched.isGivenUp = true;
    this.#waryUntil = this.#lookedAt + WARY_MS;
    return true;
  }

  /** Notes who has read how much. To be called before messages are offered; costs little if called often. */
  look(): void {
    if (this.#watched.size === 0) return;
    const now = this.#clock.now();
    if (now - this.#lookedAt < 1) return;
    const step = Math.min(now - this.#lookedAt, MAX_STEP_MS);
    this.#time += step;
    this.#lookedAt = now;
    for (const [outlet, watched] of this.#watched) this.#measure(outlet, watched, step);
    this.#measureCrowd();
  }

  #measure(outlet: Outlet, watched: Watched, step: Millis): void {
    const { unsentBytes, congestedAt, takenBytes } = outlet;
    if (unsentBytes * WATCHED_PART <= congestedAt) {
      this.#watched.delete(outlet);
      return;
    }
    const read = takenBytes - watched.taken;
    const keepsUp = unsentBytes * 2 <= congestedAt;
    watched.taken = takenBytes;
    if (outlet.awaitsTurn === true) watched.since += step;
    if (takenBytes - watched.takenThen >= (keepsUp ? 1 : PROGRESS_BYTES)) {
      watched.since = this.#time;
      watched.takenThen = takenBytes;
    }
    // Those who keep up are no part of the crowd, or their reading would excuse a slow one for ever.
    if (read <= 0 || keepsUp) return;
    this.#crowd.bytes += read;
    this.#crowd.readers.add(watched);
  }

  #measureCrowd(): void {
    const crowd = this.#crowd;
    const hasProgressed = crowd.readers.size >= CROWD && crowd.bytes >= CROWD * PROGRESS_BYTES;
    if (hasProgressed) {
      crowd.since = this.#time;
      for (const reader of crowd.readers) reader.isGivenUp = false;
    } else if (this.#time - crowd.countedFrom < MOMENT_MS) return;
    crowd.countedFrom = this.#time;
    crowd.bytes = 0;
    crowd.readers.clear();
  }
}
