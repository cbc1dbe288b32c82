/**
 * The background work for keyspaces whose keys move between shards. Every node reports its traffic; the leader of
 * the system group does the rest.
 */
import type { GroupId } from "../../../core/ids.ts";
import { hasStep, keyOrderOf } from "../../../core/placement/layout.ts";
import { handoverOf } from "../../catalog/handovers.ts";
import { isRanged, type RangedKeyspace } from "../../catalog/ranges.ts";
import { DEFAULT_KEYSPACE } from "../../catalog/state.ts";
import type { NodeContext } from "../../context.ts";
import { runBackgroundTask } from "./background-task.ts";
import { Balancer } from "./balancer.ts";
import { MoveRoom } from "./move-room.ts";
import { takeStep } from "./mover.ts";
import type { TrafficReport } from "./traffic.ts";

const TICK_MS = 1000;

export class RangeKeeper {
  readonly #node: NodeContext;
  readonly #reportTraffic: () => void;
  /** All by the first group of a keyspace. */
  readonly #balancers = new Map<GroupId, Balancer>();
  readonly #rooms = new Map<GroupId, MoveRoom>();
  readonly #busy = new Set<GroupId>();
  #isTicking = false;

  /** `reportTraffic` sends the local traffic samples to the leader of the system group. */
  constructor(node: NodeContext, reportTraffic: () => void) {
    this.#node = node;
    this.#reportTraffic = reportTraffic;
  }

  /** The catalog, or the leader of the system group, may have changed. */
  reconcile(): void {
    const node = this.#node;
    const table = node.table();
    for (const known of [this.#balancers, this.#rooms])
      for (const id of known.keys())
        if (!node.leadsSystemGroup() || table.group(id) === undefined) known.delete(id);
    if (!table.hasRanges || node.isStopped()) return;
    if (node.leadsSystemGroup())
      for (const keyspace of table.catalog.keyspaces.filter(isRanged)) this.#work(keyspace);
    if (this.#isTicking || !table.catalog.keyspaces.some(keyOrderOf)) return;
    this.#isTicking = true;
    node.clock.setTimer(TICK_MS, () => {
      this.#isTicking = false;
      this.#reportTraffic();
      this.reconcile();
    });
  }

  onTraffic(report: TrafficReport): void {
    const id = this.#node.table().keyspace(report.keyspace)?.groups[0];
    if (id !== undefined) this.#balancers.get(id)?.onTraffic(report);
  }

  #work(keyspace: RangedKeyspace): void {
    const node = this.#node;
    const { layout } = keyspace;
    const id = keyspace.groups[0]!;
    if (this.#busy.has(id) || (layout.bySlot === true && !hasStep(layout))) return;
    // New shards of `default` have yet to be told which prefixes are not theirs.
    if (keyspace.name === DEFAULT_KEYSPACE && handoverOf(node.table().catalog, keyspace.name)) return;
    const balancer = this.#balancers.get(id) ?? new Balancer(node.clock);
    this.#balancers.set(id, balancer);
    const room = this.#rooms.get(id) ?? new MoveRoom(node);
    this.#rooms.set(id, room);
    const task = hasStep(layout)
      ? (room.giveUp(keyspace) ?? takeStep(node, keyspace, () => room.mayMove(keyspace)))
      : balancer.next(keyspace);
    if (task === null) return;
    const isWanted = (): boolean => {
      const present = node.table().keyspaceOfGroup(id)?.layout;
      return (
        !node.isStopped() &&
        node.leadsSystemGroup() &&
        present?.step === layout.step &&
        hasStep(present) === hasStep(layout)
      );
    };
    this.#busy.add(id);
    runBackgroundTask(node, task, isWanted, () => {
      this.#busy.delete(id);
      this.reconcile();
    });
  }
}
