/**
 * The reachability between nodes, from their reports. A node that answers an operator may still be cut off
 * from its peers.
 */
import { SYSTEM_GROUP } from "../../core/ids.ts";
import type { ClusterView, ShardView } from "./cluster-view.ts";

const filtered = (names: ReadonlySet<string>, keeps: (name: string) => boolean): ReadonlySet<string> =>
  new Set([...names].filter(keeps));

export class Reachability {
  readonly #present: ReadonlySet<string>;
  /** For each node that reported: the nodes that it cannot reach. */
  readonly #unreached = new Map<string, ReadonlySet<string>>();
  readonly #leaseless = new Set<string>();
  readonly #systemLeader: string | null;

  /** `stopping`: a node that will no longer relay between others. */
  constructor({ nodes, shards }: ClusterView, present: ReadonlySet<string>, stopping?: string) {
    this.#present = present;
    const relay = nodes.find(({ info }) => info.name === stopping)?.info.id ?? null;
    for (const { info, status } of nodes) {
      if (status?.leaseMissingMilliseconds !== undefined) this.#leaseless.add(info.name);
      const unreached = status?.nodes.flatMap(({ name, up, via }) => (up && via !== relay ? [] : name));
      if (unreached !== undefined) this.#unreached.set(info.name, new Set(unreached));
    }
    this.#systemLeader = shards.find(({ group }) => group === SYSTEM_GROUP)?.leader ?? null;
  }

  /**
   * Without the nodes whose report lacks their replica of the shard: they are starting, or have lost their
   * disk.
   */
  presentFor({ replicas }: ShardView): ReadonlySet<string> {
    const lacking = replicas.filter(({ node, role }) => role === "unreachable" && this.#unreached.has(node));
    if (lacking.length === 0) return this.#present;
    return filtered(this.#present, (name) => !lacking.some(({ node }) => node === name));
  }

  /** Itself included. A link is broken if either end says so. */
  reachedBy(node: string, among: ReadonlySet<string>): ReadonlySet<string> {
    const misses = (from: string, to: string): boolean => this.#unreached.get(from)?.has(to) === true;
    return filtered(among, (other) => !misses(node, other) && !misses(other, node));
  }

  /** Without those that reach the system group's leader and yet get no lease in time. */
  withTimelyLease(among: ReadonlySet<string>): ReadonlySet<string> {
    return this.#leaseless.size === 0 ? among : filtered(among, (name) => !this.#leaseless.has(name));
  }

  /** Those that reach the system group's leader; all, where no report names one. */
  withLease(among: ReadonlySet<string>): ReadonlySet<string> {
    return this.#systemLeader === null ? among : this.reachedBy(this.#systemLeader, among);
  }
}
