/**
 * Decides whether a durable write is done in place, blocking the event loop, or in libuv's thread pool.
 *
 * On a disk that syncs in 0.1 ms, the round trip through the pool costs more than the write: two thread
 * switches, and several times that on a busy machine. On a slow disk, blocking would stall the whole node. So
 * writes stay in place as long as they prove fast.
 *
 * Only in-place writes measure the disk: a pooled write also waits for the event loop, and would look slow
 * exactly when the pool makes the loop busy. For the same reason the share of fast writes counts, not the
 * average: under CPU contention a fast write may wait as long as a slow disk takes. A slow disk is never
 * fast; a fast one often is.
 */
import type { Millis } from "../../../core/replication/machine.ts";

/** A disk that syncs within this is quick. */
const QUICK_MS: Millis = 0.5;
/** While at least this share of the latest writes was quick, writes are waited for. */
const QUICK_SHARE = 0.2;
/** One write that takes this long is enough to leave the next ones to the pool for a while. */
const STALL_MS: Millis = 50;
/** For this long after a stall the pool does all writes. */
const CALM_MS: Millis = 2000;
/** A disk that was slow is tried again this often. */
const PROBE_MS: Millis = 500;
/**
 * Larger writes always use the pool: they come from many concurrent clients, so the event loop has other
 * work.
 */
const SMALL_BYTES = 8 * 1024;
/** Share of the newest write in the running share. */
const WEIGHT = 0.1;

export class WritePace {
  /** For how long in all stalled writes have blocked this thread's event loop. */
  static blockedTime: Millis = 0;
  #quickShare = 1;
  #isStalled = false;
  #poolUntil: Millis = 0;

  /** Should this write be done in place? If so, `note` is told how long it took. */
  inPlace(bytes: number, now: Millis): boolean {
    return bytes <= SMALL_BYTES && now >= this.#poolUntil && !this.#isStalled;
  }

  /**
   * Records the duration of a pooled write. A disk that has stalled is not tried in place while these stay slow:
   * each try would hold up the node's heartbeats.
   */
  notePooled(took: Millis): void {
    if (took < STALL_MS) this.#isStalled = false;
  }

  /** Records the duration of an in-place write. */
  note(took: Millis, now: Millis): void {
    this.#quickShare += ((took <= QUICK_MS ? 1 : 0) - this.#quickShare) * WEIGHT;
    this.#isStalled = took >= STALL_MS;
    if (this.#isStalled) {
      this.#poolUntil = now + CALM_MS;
      WritePace.blockedTime += took;
    } else if (this.#quickShare < QUICK_SHARE) this.#poolUntil = now + PROBE_MS;
  }
}
