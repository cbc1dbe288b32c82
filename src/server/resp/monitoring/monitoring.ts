/**
 * Command statistics of a node's RESP endpoints: INFO commandstats, latencystats and errorstats, and SLOWLOG.
 */
import type { Failure } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { fullName, type CommandFacts } from "../command-facts.ts";
import { Slowlog } from "./slowlog.ts";

export interface CommandStats {
  calls: number;
  /** Time from start to reply. Includes replication, but not the wait for earlier commands. */
  microseconds: number;
  /** Refused before they began, for their number of arguments or a missing role. */
  rejected: number;
  failed: number;
  readonly latency: Histogram;
}

/** Error prefixes come from the store and are few; this bounds memory in case they are not. */
const MAX_ERRORS = 128;

export class Monitoring {
  readonly slowlog = new Slowlog();
  /** By name, subcommands as `client|list`. */
  readonly commands = new Map<string, CommandStats>();
  /** By the first word. */
  readonly errors = new Map<string, number>();

  reset(): void {
    this.commands.clear();
    this.errors.clear();
  }

  /** A command was answered. `isUpperCase`: as the client typed it. */
  answered(
    command: CommandFacts,
    args: Args,
    milliseconds: number,
    failed: boolean,
    client: { readonly peer: string; readonly name: string; readonly isUpperCase: boolean },
  ): void {
    const microseconds = milliseconds * 1000;
    const stats = this.called(fullName(command, args), failed);
    stats.microseconds += microseconds;
    stats.latency.record(microseconds);
    const { threshold } = this.slowlog;
    if (threshold >= 0 && microseconds >= threshold)
      this.slowlog.add(command.name, args, microseconds, client);
  }

  called(name: string, failed: boolean): CommandStats {
    const stats = this.#statsOf(name);
    stats.calls++;
    if (failed) stats.failed++;
    return stats;
  }

  rejected(name: string): void {
    this.#statsOf(name).rejected++;
  }

  failed({ message }: Failure): void {
    const end = message.indexOf(" ");
    const word = end < 0 ? message : message.slice(0, end);
    const count = this.errors.get(word);
    if (count !== undefined || this.errors.size < MAX_ERRORS) this.errors.set(word, (count ?? 0) + 1);
  }

  #statsOf(name: string): CommandStats {
    let stats = this.commands.get(name);
    if (stats === undefined) {
      stats = { calls: 0, microseconds: 0, rejected: 0, failed: 0, latency: new Histogram() };
      this.commands.set(name, stats);
    }
    return stats;
  }
}

/** Durations of one command in microseconds, for percentiles: 16 steps for each doubling, so within 6%. */
const STEPS = 16;
/** Up to 2^32 microseconds, which is over an hour. */
const DOUBLINGS = 32;
const MAX_MICROSECONDS = 2 ** DOUBLINGS - 1;

export class Histogram {
  /** Doubles, since 32 bits would wrap within a day, and the counts would no longer add up to `total`. */
  readonly #counts = new Float64Array(DOUBLINGS * STEPS);
  total = 0;

  record(microseconds: number, times = 1): void {
    this.#counts[placeOf(microseconds)]! += times;
    this.total += times;
  }

  /** For each power of two that some lie under: how many lasted at most so many microseconds. */
  powersOfTwo(): readonly (readonly [microseconds: number, count: number])[] {
    const found: (readonly [number, number])[] = [];
    let seen = 0;
    for (let place = 0, limit = 1; seen < this.total; limit *= 2) {
      const before = seen;
      for (; place < this.#counts.length && upperBoundOf(place) <= limit; place++)
        seen += this.#counts[place]!;
      if (seen > before) found.push([limit, seen]);
    }
    return found;
  }

  /** The duration that `percent` of all did not exceed. */
  percentile(percent: number): number {
    const wanted = Math.max(1, Math.ceil((this.total * percent) / 100));
    let seen = 0;
    const place = this.#counts.findIndex((count) => (seen += count) >= wanted);
    return upperBoundOf(Math.max(place, 0));
  }
}

function placeOf(microseconds: number): number {
  const whole = Math.min(Math.max(Math.ceil(microseconds), 1), MAX_MICROSECONDS);
  if (whole < STEPS) return whole;
  const doubling = 31 - Math.clz32(whole);
  return (doubling - 3) * STEPS + (whole >>> (doubling - 4)) - STEPS;
}

function upperBoundOf(place: number): number {
  if (place < STEPS) return place;
  const doubling = Math.floor(place / STEPS) + 3;
  return ((place % STEPS) + STEPS + 1) * 2 ** (doubling - 4) - 1;
}
