/**
 * Chooses the node that Sentinel clients are sent to, and tells them when it has failed.
 *
 * Any node takes any command, so the choice only saves a hop, and nodes need not agree on it. For the same
 * reason a mere change of leader is not announced: clients would drop working connections and resend writes.
 * So they are told to leave a master that gives way only on request.
 */
import { binaryString } from "../../core/bytes.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import { compileGlob } from "../../data/engine/arguments/glob.ts";
import type { Args } from "../../data/engine/contract.ts";
import { HOME_KEY } from "../../data/engine/state/scope.ts";
import type { KvorumNode } from "../../node/api.ts";
import { isBetterLeft } from "../../node/report/gives-way.ts";
import { clusterNodes } from "./cluster/nodes.ts";
import type { ClusterNode } from "./cluster/slot-map.ts";
import type { RespOptions } from "../options/resp-limits.ts";
import type { Recipient } from "./recipient.ts";
import { bulk, bulks } from "./values.ts";
import { Pushes } from "./writer.ts";

export interface Topology {
  /** The nodes with a Redis port, at their advertised addresses. */
  readonly nodes: readonly ClusterNode[];
  readonly self: ClusterNode;
  readonly master: ClusterNode;
  /** False: this node reaches no majority, so clients should ask another. */
  readonly hasQuorum: boolean;
}

/** The channels and patterns that Sentinel clients subscribe to. They carry no data, and need no role. */
const EVENTS: ReadonlySet<string> = new Set(
  "+switch-master switch-master +sdown [-+]sdown [-+]odown +slave +sentinel +slave-reconf-done".split(" "),
);

export const areSentinelEvents = (names: Args): boolean =>
  names.every((name) => name.length < 32 && EVENTS.has(binaryString(name)));

/** How many of the client's subscriptions are to Sentinel's events. */
export function sentinelSubscriptions({ subscriber }: Recipient): number {
  let count = 0;
  if (subscriber.count === 0) return count;
  for (const name of EVENTS)
    count += Number(subscriber.has("channel", name)) + Number(subscriber.has("pattern", name));
  return count;
}

export class Failovers {
  readonly #node: KvorumNode;
  readonly #options: RespOptions;
  /** The nodes that have been the master, and may still have clients. */
  readonly #masters = new Map<NodeId, ClusterNode>();

  constructor(node: KvorumNode, options: RespOptions) {
    this.#node = node;
    this.#options = options;
  }

  /** Null until the catalog has this node's address. */
  topology(): Topology | null {
    const node = this.#node;
    const nodes = clusterNodes({ node, endpoint: { keyspace: null, encrypted: false } });
    const self = nodes.find((each) => each.self);
    const group = node.groupOfKey(HOME_KEY, 0);
    if (self === undefined || group === null) return null;
    const hasQuorum = reachesMajority(node, group);
    const leader = node.leaderOf(group);
    const fit = nodes.filter(({ id, up }) => up && !this.#isAvoided(id));
    const master =
      fit.find(({ id }) => id === leader) ?? (this.#isAvoided(self.id) ? (fit[0] ?? self) : self);
    if (hasQuorum) this.#masters.set(master.id, master);
    else this.#masters.clear();
    return { nodes, self, master, hasQuorum };
  }

  /** To be called periodically with the clients of the ordinary port. */
  follow(clients: Iterable<Recipient>): void {
    const listeners = [...clients].filter((client) => sentinelSubscriptions(client) > 0);
    // Nobody listens, so a failure now must not be announced to those who come later.
    if (listeners.length === 0) return this.#masters.clear();
    const topology = this.topology();
    if (topology === null) return;
    const { master, nodes } = topology;
    const name = this.#options.sentinelName;
    for (const [id, { host, port }] of this.#masters) {
      if (id === master.id || nodes.some((node) => node.id === id && node.up && !this.#isAvoided(id)))
        continue;
      this.#masters.delete(id);
      announce(listeners, "+sdown", `master ${name} ${host} ${port}`);
      announce(listeners, "+switch-master", `${name} ${host} ${port} ${master.host} ${master.port}`);
    }
  }

  #isAvoided(id: NodeId): boolean {
    return this.#options.sentinelAvoidsSlowNodes && isBetterLeft(this.#node, id);
  }
}

/**
 * Whether it reaches a majority of all nodes, or of the replicas of most shards in the group's keyspace, which may
 * outlive many other nodes.
 */
function reachesMajority(node: KvorumNode, group: GroupId): boolean {
  const members = node.nodes().filter(({ lost }) => lost !== true);
  const reached = new Set(members.filter(({ up }) => up).map(({ id }) => id));
  if (2 * reached.size > members.length) return true;
  const all = node.shards();
  const home = all.find((shard) => shard.group === group)?.keyspace;
  const shards = all.filter(({ keyspace }) => keyspace === home);
  const served = shards.filter(
    ({ replicas }) => 2 * replicas.filter((id) => reached.has(id)).length > replicas.length,
  );
  return 2 * served.length > shards.length;
}

/** Bypasses the cluster's channels: each node reports its own view, and `PSUBSCRIBE *` must not hear it. */
function announce(listeners: readonly Recipient[], channel: string, message: string): void {
  const patterns = [...EVENTS].filter((pattern) => compileGlob(pattern)(channel));
  const event = bulks([channel, message]);
  for (const client of listeners) {
    const { subscriber } = client;
    if (subscriber.has("channel", channel)) client.hear(new Pushes([[bulk("message"), ...event]]));
    for (const pattern of patterns)
      if (subscriber.has("pattern", pattern))
        client.hear(new Pushes([[...bulks(["pmessage", pattern]), ...event]]));
  }
}
