/**
 * The background work for keyspaces that are placed by range. Every node reports its traffic; the leader of
 * the system group does the rest.
 */
import type { GroupId } from "../../core/ids.ts";
import type { Layout } from "../../core/placement/layout.ts";
import { isRanged, type RangedKeyspace } from "../catalog/ranges.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import { Balancer } from "./balancer.ts";
import { type BackgroundTaskHost, runBackgroundTask } from "./background-task.ts";
import { takeStep } from "./mover.ts";
import type { TrafficReport } from "./traffic.ts";

export interface KeeperHost extends BackgroundTaskHost {
  table(): RoutingTable;
  /** This node leads the system group. */
  decides(): boolean;
  isStopped(): boolean;
  /** Sends the local traffic samples to the deciding node. */
  reportTraffic(): void;
}

const TICK_MS = 1000;

const hasStep = ({ move, flushes }: Layout): boolean => move !== null || flushes.length > 0;

export class RangeKeeper {
  readonly #host: KeeperHost;
  /** Both by the first group of a keyspace. */
  readonly #balancers = new Map<GroupId, Balancer>();
  readonly #busy = new Set<GroupId>();
  #isTicking = false;

  constructor(host: KeeperHost) {
    this.#host = host;
  }

  /** The catalog, or the leader of the system group, may have changed. */
  tend(): void {
    const host = this.#host;
    const table = host.table();
    for (const id of this.#balancers.keys())
      if (!host.decides() || table.group(id) === undefined) this.#balancers.delete(id);
    if (!table.hasRanges || host.isStopped()) return;
    if (host.decides()) for (const keyspace of table.catalog.keyspaces.filter(isRanged)) this.#work(keyspace);
    if (this.#isTicking) return;
    this.#isTicking = true;
    host.clock.setTimer(TICK_MS, () => {
      this.#isTicking = false;
      host.reportTraffic();
      this.tend();
    });
  }

  onTraffic(report: TrafficReport): void {
    const id = this.#host.table().keyspace(report.keyspace)?.groups[0];
    if (id !== undefined) this.#balancers.get(id)?.onTraffic(report);
  }

  #work(keyspace: RangedKeyspace): void {
    const host = this.#host;
    const { layout } = keyspace;
    const id = keyspace.groups[0]!;
    if (this.#busy.has(id)) return;
    const balancer = this.#balancers.get(id) ?? new Balancer(host.clock);
    this.#balancers.set(id, balancer);
    const task = hasStep(layout) ? takeStep(keyspace) : balancer.next(keyspace);
    if (task === null) return;
    const isWanted = (): boolean => {
      const present = host.table().keyspaceOfGroup(id)?.layout;
      return (
        !host.isStopped() &&
        host.decides() &&
        present?.step === layout.step &&
        hasStep(present) === hasStep(layout)
      );
    };
    this.#busy.add(id);
    runBackgroundTask(host, task, isWanted, () => {
      this.#busy.delete(id);
      this.tend();
    });
  }
}
