/** Drives the open hand-overs, at the leader of the system group. It keeps nothing durable. */
import type { HandoverStatus } from "../../../api/status.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { openHandovers } from "../../catalog/handovers.ts";
import type { NodeContext } from "../../context.ts";
import { runBackgroundTask } from "../ranges/background-task.ts";
import { serveCoverage } from "./coverage.ts";
import { advance } from "./phases.ts";

/** Shorter hand-overs are not shown in the status: requests only wait for them. */
const LASTING_MS = 1000;

export class HandoverKeeper {
  readonly #node: NodeContext;
  /** The ids of the hand-overs that have a running task. */
  readonly #busy = new Set<number>();
  /** The number of keys processed, for each hand-over that this node works on. */
  readonly #keys = new Map<number, number>();
  /** When this node learned of each open one, also if it does not lead. */
  #knownSince: ReadonlyMap<number, Millis> = new Map();

  constructor(node: NodeContext) {
    this.#node = node;
    serveCoverage(node);
  }

  get #decides(): boolean {
    return !this.#node.isStopped() && this.#node.leadsSystemGroup();
  }

  /** The catalog, or the leader of the system group, may have changed. */
  reconcile(): void {
    const node = this.#node;
    const all = openHandovers(node.table().catalog);
    this.#knownSince = new Map(all.map(({ id }) => [id, this.#knownSince.get(id) ?? node.clock.now()]));
    for (const { id, name } of all) {
      if (this.#busy.has(id) || !this.#decides) continue;
      const isWanted = (): boolean =>
        this.#decides && openHandovers(node.table().catalog).some((open) => open.id === id);
      this.#busy.add(id);
      runBackgroundTask(
        node,
        advance(node, name, (keys) => this.#keys.set(id, keys)),
        isWanted,
        () => {
          this.#keys.delete(id);
          this.#busy.delete(id);
          this.reconcile();
        },
      );
    }
  }

  lasting(): readonly HandoverStatus[] {
    const table = this.#node.table();
    const now = this.#node.clock.now();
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
