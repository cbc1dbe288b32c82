/**
 * Checks that no change of the catalog lowers the number of failures that a key survives, and that no shard is
 * founded on dead nodes while live ones could take it. It goes by the machines, and not by the catalog's marks.
 */
import type { GroupId, NodeId } from "../../core/ids.ts";
import { shardAt } from "../../core/placement/layout.ts";
import { majorityOf } from "../../core/replication/in-sync.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { allowsRegion } from "../../node/catalog/planner/rules.ts";
import { type Catalog, type CatalogGroup, keyspaceNamed } from "../../node/catalog/state.ts";
import { catalogsOf } from "../faults/operator.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";
import type { SimulatedHost } from "../simulated-host.ts";

/** What changes within this time is judged as one change. */
const SAMPLE_MS = 10;
/** From a decision until the catalog shows it. A node that dies meanwhile is a failure after the step. */
const DECISION_MS = 500;

const groupIn = ({ groups }: Catalog, id: GroupId): CatalogGroup | undefined =>
  groups.find((group) => group.id === id);

const spare = (working: number, { replicas: { length } }: CatalogGroup): number =>
  Math.min(working, length) - majorityOf(length);

export class ToleranceChecker {
  readonly problems: string[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #isFaulty: (host: SimulatedHost) => boolean;
  /** When the node last ran, or another thought so. */
  readonly #aliveAt = new Map<NodeId, Millis>();
  /** When the cluster last had a reason not to count on the node. */
  readonly #doubtedAt = new Map<NodeId, Millis>();
  /** When each step of a layout or of a group was first seen. */
  readonly #began = new Map<string, Millis>();
  #catalog: Catalog | undefined;

  constructor(cluster: SimulatedCluster, isFaulty: (host: SimulatedHost) => boolean) {
    this.#cluster = cluster;
    this.#isFaulty = isFaulty;
  }

  start(): void {
    const history = (catalog: Catalog): number => catalog.predecessors?.length ?? 0;
    const before = this.#catalog;
    const [after] = [before ?? [], catalogsOf(this.#cluster)]
      .flat()
      .sort((a, b) => history(b) - history(a) || b.version - a.version);
    this.#catalog = after;
    if (after !== undefined) this.#observe(after);
    if (before && after && after !== before && history(after) === history(before))
      this.#compare(before, after);
    this.#cluster.scheduler.after(SAMPLE_MS, () => this.start());
  }

  #observe({ nodes, groups }: Catalog): void {
    const { hosts, scheduler } = this.#cluster;
    const running = hosts.flatMap(({ node }) => node?.running?.context ?? []);
    for (const { id, name, leaving, lost, full, down } of nodes) {
      const host = hosts.find((each) => each.name === name);
      const links = running.filter(({ isUp }) => isUp(id)).length;
      if (host?.isUp === true || links > 0) this.#aliveAt.set(id, scheduler.now());
      const isSound = host?.node?.ready === true && !this.#isFaulty(host) && links === running.length;
      const isCopying = groups.some(
        ({ replicas, settled }) => replicas.includes(id) && !settled.includes(id),
      );
      if (!isSound || isCopying || leaving || lost || full || down) this.#doubtedAt.set(id, scheduler.now());
    }
  }

  #compare(before: Catalog, after: Catalog): void {
    const now = this.#cluster.scheduler.now();
    for (const group of after.groups) {
      const was = groupIn(before, group.id);
      const key = `group ${group.id}`;
      if (was?.replicas.join() !== group.replicas.join()) this.#began.set(key, now);
      const keyspace = keyspaceNamed(after, group.keyspace)!;
      if (was !== undefined) this.#judge("a change of replicas", was, group, this.#began.get(key) ?? 0);
      else {
        const settled = before.nodes.flatMap(({ id, region }) => (allowsRegion(keyspace, region) ? id : []));
        this.#judge("its founding", { ...group, settled }, group, now);
      }
    }
    for (const { layout, groups } of after.keyspaces) {
      if (layout === undefined) continue;
      const was = before.keyspaces.find((each) => each.groups[0] === groups[0])?.layout;
      const key = `layout ${groups[0]}`;
      const began = this.#began.get(key) ?? 0;
      if (was?.step !== layout.step) this.#began.set(key, now);
      if (was === undefined) continue;
      for (const place of [...was.ranges, ...layout.ranges]
        .map(({ from }) => from)
        .concat(layout.move?.reached ?? [])) {
        const [source, target] = [groups[shardAt(was, place)]!, groups[shardAt(layout, place)]!];
        if (source !== target)
          this.#judge("a move of keys", groupIn(before, source)!, groupIn(after, target)!, began);
      }
    }
  }

  /** Every doubt about a node counts in favour of the cluster. */
  #judge(step: string, from: CatalogGroup, to: CatalogGroup, began: Millis): void {
    const since = began - DECISION_MS;
    const sound = from.settled.filter((id) => (this.#doubtedAt.get(id) ?? 0) < since);
    const alive = [...new Set([...to.replicas, ...to.settled])].filter(
      (id) => (this.#aliveAt.get(id) ?? 0) >= since,
    );
    const [had, has] = [spare(sound.length, from), spare(alive.length, to)];
    if (has < had && this.problems.length === 0)
      this.problems.push(
        `after ${step} at ${Math.round(this.#cluster.scheduler.now())} ms, ${to.keyspace}/${to.shard} survives ` +
          `${has} failures instead of ${had}: it is on the nodes ${to.replicas.join()}, and ${alive.join()} live`,
      );
  }
}
