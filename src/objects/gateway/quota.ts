/** What each visitor has used of the limits. It outlives the connections, so connecting again gains nothing. */
import type { Millis } from "../../core/replication/machine.ts";
import { Refusal } from "./failures.ts";
import type { GatewayLimits } from "./options.ts";
import { SlidingWindow } from "./sliding-window.ts";

const BURST_MS = 5_000;
const HOUR_MS = 3_600_000;
/** Past this multiple of the rates, even refusing costs too much, and the connection ends. */
const FLOOD_FACTOR = 10;
const MIN_FLOOD_RATE = 2_000;
/** Visitors without a connection whose use is remembered. */
const MAX_IDLE_QUOTAS = 100_000;
const MIN_OPEN_RATE = 200;

/** The objects and views that a visitor may open in a second. A low `rate` must not slow the loading of a page. */
export const openRateOf = (rate: number): number => Math.max(rate, MIN_OPEN_RATE);

/** A token bucket. */
export class TokenBucket {
  readonly #perMillisecond: number;
  readonly #capacity: number;
  #used = 0;
  #usedAt: Millis = -Infinity;

  constructor(perSecond: number, minCapacity = 1) {
    this.#perMillisecond = perSecond / 1000;
    this.#capacity = Math.max(minCapacity, this.#perMillisecond * BURST_MS);
  }

  take(now: Millis, amount = 1): boolean {
    if (now > this.#usedAt)
      this.#used = Math.max(0, this.#used - (now - this.#usedAt) * this.#perMillisecond);
    this.#usedAt = now;
    if (this.#used + amount > this.#capacity) return false;
    this.#used += amount;
    return true;
  }
}

export class Quota {
  connections = 0;
  readonly requests: TokenBucket;
  readonly opens: TokenBucket;
  /** Apart from `requests`, so that a moving cursor cannot make calls fail. */
  readonly presence: TokenBucket;
  readonly bytes: TokenBucket;
  readonly #allMessages: TokenBucket;
  readonly #allBytes: TokenBucket;
  /** From then on it equals a new quota, if it has no connection. */
  forgetAt: Millis = 0;

  constructor({ rate, bytesPerSecond, frameBytes }: GatewayLimits) {
    this.requests = new TokenBucket(rate);
    this.opens = new TokenBucket(openRateOf(rate));
    this.presence = new TokenBucket(rate);
    this.bytes = new TokenBucket(bytesPerSecond, frameBytes);
    this.#allMessages = new TokenBucket(Math.max(MIN_FLOOD_RATE, FLOOD_FACTOR * rate));
    this.#allBytes = new TokenBucket(FLOOD_FACTOR * bytesPerSecond, FLOOD_FACTOR * frameBytes);
  }

  /** Counts a frame, whatever becomes of its messages. */
  isFlood(now: Millis, messages: number, bytes: number): boolean {
    return !this.#allMessages.take(now, Math.max(1, messages)) || !this.#allBytes.take(now, bytes);
  }
}

export class Quotas {
  readonly limits: GatewayLimits;
  readonly createdObjects: SlidingWindow;
  readonly #active = new Map<string, Quota>();
  readonly #idle = new Map<string, Quota>();

  constructor(limits: GatewayLimits) {
    this.limits = limits;
    this.createdObjects = new SlidingWindow(limits.createdObjects, HOUR_MS);
  }

  /** Counts a connection of the visitor. Throws a `Refusal`. */
  acquire(visitor: string): Quota {
    const quota = this.#active.get(visitor) ?? this.#idle.get(visitor) ?? new Quota(this.limits);
    const { connections } = this.limits;
    if (quota.connections >= connections)
      throw new Refusal("throttled", `This visitor has reached limits.connections (${connections}).`);
    quota.connections++;
    this.#idle.delete(visitor);
    this.#active.set(visitor, quota);
    return quota;
  }

  release(now: Millis, visitor: string): void {
    const quota = this.#active.get(visitor)!;
    if (--quota.connections > 0) return;
    quota.forgetAt = now + BURST_MS;
    this.#active.delete(visitor);
    this.#idle.set(visitor, quota);
  }

  sweep(now: Millis): void {
    for (const [visitor, { forgetAt }] of this.#idle)
      if (forgetAt <= now || this.#idle.size > MAX_IDLE_QUOTAS) this.#idle.delete(visitor);
  }
}
