/**
 * Watchers pinned to a node, one per node and shard. During faults, each must receive the changes that others
 * received, or an error: a watch must not go silent, even if its node is partitioned.
 */
import type { GroupId } from "../../core/ids.ts";
import type { KvorumNode } from "../../node/api.ts";
import type { SimulatedClock } from "../simulated-clock.ts";
import type { SimulatedCluster } from "../simulated-cluster.ts";

const LOOK_MS = 250;
/**
 * Two seconds to detect a silent peer, three for the watch to wait for a leader, plus slack for slow disks.
 */
const MAX_SILENCE_MS = 9000;

export class ResidentWatchers {
  readonly problems: string[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #groups: readonly GroupId[];
  /** The highest revision that any watcher has received. */
  readonly #heard = new Map<GroupId, number>();
  readonly #occupied = new WeakSet<KvorumNode>();
  #isStopped = false;

  constructor(cluster: SimulatedCluster, groups: readonly GroupId[]) {
    this.#cluster = cluster;
    this.#groups = groups;
  }

  /** Also attaches watchers to every process that starts later. */
  start(): void {
    if (this.#isStopped || this.#groups.length === 0) return;
    for (const { name, node, clock } of this.#cluster.hosts) {
      if (node === null || clock === null || this.#occupied.has(node)) continue;
      this.#occupied.add(node);
      for (const group of this.#groups) clock.deliver(() => this.#watch(name, node, clock, group));
    }
    this.#cluster.scheduler.after(LOOK_MS, () => this.start());
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Silence is counted by the node's own timers, so a process that stands still is not blamed. */
  #watch(name: string, node: KvorumNode, clock: SimulatedClock, group: GroupId): void {
    let at = 0;
    let awaited = 0;
    let silence = 0;
    let hasEnded = false;
    const reach = (revision: number): void => {
      at = revision;
      this.#heard.set(group, Math.max(revision, this.#heard.get(group) ?? 0));
    };
    const handle = node.watch(
      group,
      {},
      { onStart: reach, onEvents: (_events, upTo) => reach(upTo), onEnd: () => (hasEnded = true) },
    );
    const look = (): void => {
      if (this.#isStopped) return handle.close();
      if (hasEnded) return this.#watch(name, node, clock, group);
      if (at >= awaited) {
        awaited = this.#heard.get(group) ?? 0;
        silence = 0;
      } else if ((silence += LOOK_MS) > MAX_SILENCE_MS) {
        this.problems.push(
          `violated: watchers: the watch of group ${group} at ${name} was silent for ${MAX_SILENCE_MS} ms: ` +
            `it stands at ${at} without an error, and others have heard of ${awaited}`,
        );
        return handle.close();
      }
      return void clock.setTimer(LOOK_MS, look);
    };
    clock.setTimer(LOOK_MS, look);
  }
}
