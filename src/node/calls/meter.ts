/**
 * Counts and times the requests of all endpoints, from when the node takes one until it has the reply.
 *
 * - Requests are data commands and transactions over any protocol, counted at the node that received them. A
 *   transaction counts as one write. A blocking command counts once per attempt, without its waiting time. `PING`,
 *   publish/subscribe and requests that fail to parse or log in are not counted.
 * - Latency ends when the node has the reply, and excludes sockets and parsing. Percentiles come from histograms
 *   that are summed over time and nodes, and are accurate to 4.5%. Above 512 reads or writes a second, a node
 *   times only a weighted sample, so read p99.9 in steps of 10 seconds or more.
 */
import { type ErrorCode, isDefinite } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Failure } from "../../core/reply.ts";
import type { Clock } from "../../core/world.ts";
import type { ReplyCallback, MeterTotals, Durations } from "../api.ts";
import { BUCKETS, bucketOf, type Histogram, histogramOf } from "./histogram.ts";

/** The counts since the previous reading. */
export interface MeterReading {
  readonly reads: number;
  readonly writes: number;
  /** Definite errors of the cluster. */
  readonly refused: number;
  /** Indefinite errors. */
  readonly unknown: number;
  /** Errors of commands, such as a wrong type. */
  readonly invalid: number;
  readonly readLatency: Histogram;
  readonly writeLatency: Histogram;
}

/** Coarser than the history's buckets, since each is a time series in Prometheus. */
export const DURATION_BOUNDS: readonly Millis[] = [
  0.1,
  0.25,
  0.5,
  1,
  2.5,
  5,
  10,
  25,
  50,
  100,
  250,
  500,
  1000,
  2500,
  5000,
  10_000,
  Infinity,
];

const TIMED_PER_STRIDE = 512;

/**
 * Timing every request would cost each a closure and a look at the clock. So the first 512 after a reading
 * are timed, then 512 that count for two, 512 that count for four, and so on.
 */
class Stopwatch {
  #count = 0;
  readonly #clock: Pick<Clock, "now">;
  readonly #buckets = Array.from({ length: BUCKETS }, () => 0);
  readonly #totals = { started: 0, counts: DURATION_BOUNDS.map(() => 0), sum: 0 };
  /** The number of the next request to time; none is timed before the first reading. */
  #next = 0;
  #timed = 0;
  /** A generator of its own, since drawing from the world's would change simulated histories. */
  #random = 1;

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  start(done: ReplyCallback): ReplyCallback {
    return ++this.#count === this.#next ? this.#time(done) : done;
  }

  #time(done: ReplyCallback): ReplyCallback {
    const stride = 1 << Math.floor(this.#timed++ / TIMED_PER_STRIDE);
    // Even gaps would always hit the same place in a pipeline.
    this.#random = (this.#random * 48_271) % 0x7f_ff_ff_ff;
    this.#next += 1 + (this.#random % (2 * stride - 1));
    const began = this.#clock.now();
    return (reply, seen) => {
      const took = this.#clock.now() - began;
      this.#buckets[bucketOf(took)]! += stride;
      this.#totals.counts[DURATION_BOUNDS.findIndex((bound) => took <= bound)]! += stride;
      this.#totals.sum += took * stride;
      done(reply, seen);
    };
  }

  totals(): Durations {
    const { started, counts, sum } = this.#totals;
    return { started: started + this.#count, counts: [...counts], sum };
  }

  take(): readonly [count: number, latency: Histogram] {
    const taken = [this.#count, histogramOf(this.#buckets)] as const;
    this.#buckets.fill(0);
    this.#totals.started += this.#count;
    this.#count = this.#timed = 0;
    this.#next = 1;
    return taken;
  }
}

export class RequestMeter {
  readonly #reads: Stopwatch;
  readonly #writes: Stopwatch;
  #errors = { refused: 0, unknown: 0, invalid: 0 };
  readonly #byCode = new Map<ErrorCode | null, number>();

  constructor(clock: Pick<Clock, "now">) {
    this.#reads = new Stopwatch(clock);
    this.#writes = new Stopwatch(clock);
  }

  /** Returns the callback to use in place of `done`. */
  start(access: "read" | "write", done: ReplyCallback): ReplyCallback {
    return (access === "read" ? this.#reads : this.#writes).start(done);
  }

  failed(failure: Failure): void {
    const { code } = failure;
    // The request follows a key that has moved: no caller sees this.
    if (code === "wrong-shard") return;
    const kind = code === null ? "invalid" : isDefinite(failure) ? "refused" : "unknown";
    this.#errors[kind]++;
    this.#byCode.set(code, (this.#byCode.get(code) ?? 0) + 1);
  }

  totals(): MeterTotals {
    const durations = { read: this.#reads.totals(), write: this.#writes.totals() };
    return { durations, errors: new Map(this.#byCode) };
  }

  take(): MeterReading {
    const [reads, readLatency] = this.#reads.take();
    const [writes, writeLatency] = this.#writes.take();
    const errors = this.#errors;
    this.#errors = { refused: 0, unknown: 0, invalid: 0 };
    return { reads, writes, readLatency, writeLatency, ...errors };
  }
}
