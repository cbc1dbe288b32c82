/**
 * Command statistics of a node's RESP endpoints: INFO commandstats, latencystats and errorstats, and SLOWLOG.
 */
import type { Failure } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { type Command, fullName } from "../session.ts";
import { Histogram } from "./histogram.ts";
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
    command: Command,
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
