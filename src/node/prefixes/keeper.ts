/** Drives the open hand-overs, at the leader of the system group. It keeps nothing durable. */
import type { Millis } from "../../core/machine.ts";
import type { HandoverStatus } from "../../api/status.ts";
import { openHandovers } from "../catalog/handovers.ts";
import { type BackgroundTaskHost, runBackgroundTask } from "../ranges/background-task.ts";
import type { HandoverHost } from "./asking.ts";
import { advance } from "./phases.ts";

export interface HandoverKeeperHost extends HandoverHost, Omit<BackgroundTaskHost, "change"> {
  /** This node leads the system group, and is not stopping. */
  decides(): boolean;
}

/** During a shorter hand-over, requests wait instead of failing. */
const LASTING_MS = 1000;

export class HandoverKeeper {
  readonly #host: HandoverKeeperHost;
  /** By their ids. */
  readonly #busy = new Set<number>();
  /** The number of keys processed, for each hand-over that this node works on. */
  readonly #keys = new Map<number, number>();
  /** When this node learned of each open one, also if it does not lead. */
  #knownSince: ReadonlyMap<number, Millis> = new Map();

  constructor(host: HandoverKeeperHost) {
    this.#host = host;
  }

  /** The catalog, or the leader of the system group, may have changed. */
  tend(): void {
    const host = this.#host;
    const all = openHandovers(host.table().catalog);
    this.#knownSince = new Map(all.map(({ id }) => [id, this.#knownSince.get(id) ?? host.clock.now()]));
    for (const { id, name } of all) {
      if (this.#busy.has(id) || !host.decides()) continue;
      const isWanted = (): boolean =>
        host.decides() && openHandovers(host.table().catalog).some((open) => open.id === id);
      this.#busy.add(id);
      runBackgroundTask(
        host,
        advance(host, name, (keys) => this.#keys.set(id, keys)),
        isWanted,
        () => {
          this.#keys.delete(id);
          this.#busy.delete(id);
          this.tend();
        },
      );
    }
  }

  lasting(): readonly HandoverStatus[] {
    const table = this.#host.table();
    const now = this.#host.clock.now();
    return openHandovers(table.catalog)
      .filter(({ id }) => now - (this.#knownSince.get(id) ?? now) >= LASTING_MS)
      .map(({ id, name, phase }) => ({
        keyspace: name,
        phase,
        takesWrites: table.keyspace(name) !== undefined && phase !== "dropping",
        ...(this.#keys.has(id) && { keys: this.#keys.get(id)! }),
      }));
  }
}
