/** How much of one stream may be under way on a link, which it shares with heartbeats (SPEC.md, S11). */

const MIN_BYTES = 128 << 10;
const MAX_BYTES = 1 << 20;

/**
 * It opens step by step, as in TCP. Sent at once, a full window would keep the heartbeats off a slow link for longer
 * than an election timeout.
 */
export class SendWindow {
  bytes = MIN_BYTES;

  /** `underWay` includes what has just `arrived`. `isLimiting`: more waits to be sent. */
  onArrival(arrived: number, underWay: number, isLimiting: boolean): void {
    const wanted = isLimiting ? this.bytes + arrived : underWay;
    this.bytes = Math.max(MIN_BYTES, Math.min(MAX_BYTES, wanted));
  }
}
