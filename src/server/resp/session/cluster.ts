/**
 * CLUSTER: answers cluster-aware clients about the connection's chosen keyspace. Plain clients get an error.
 */
import { Failure, MapReply, type Reply } from "../../../core/reply.ts";
import { hashSlot, SLOTS, shardOfSlot } from "../../../core/placement/hash-slot.ts";
import { NOT_AN_INTEGER } from "../../../data/engine/failures.ts";
import type { ClusterNode, SlotRange } from "../cluster/slot-map.ts";
import { type ClusterView, clusterView, DISABLED, fullClusterView, NO_SHARDS } from "../cluster/view.ts";
import type { OrderedCommand, Session } from "../session.ts";
import { container } from "../subcommands.ts";
import { bulk, integer, mapReply } from "../values.ts";
import { NO_KEY } from "../../security/refusals.ts";
import { callOptionsOf } from "./call-options.ts";
import { eachPage } from "./pages.ts";
import { listingShards } from "../../../core/placement/layout.ts";

const INVALID_SLOT = new Failure("ERR Invalid slot");
const INVALID_COUNT = new Failure("ERR Invalid slot or number of keys");
const KEYS_PER_PAGE = 1000;

const CLUSTER_FACTS = {
  name: "cluster",
  group: "cluster",
  since: "3.0.0",
  summary: "Describes slots and nodes to cluster-aware clients",
} as const;

export const CLUSTER = container(CLUSTER_FACTS, {
  info: {
    arity: 2,
    help: ["INFO", "Counts nodes and slots, and says whether all slots are served."],
    start: fromView(describeCluster),
  },
  keyslot: {
    arity: 3,
    help: ["KEYSLOT <key>", "Computes which of the 16,384 slots a key falls into."],
    run: ({ cluster }, args) => (cluster === null ? DISABLED : hashSlot(args[0]!)),
  },
  myid: {
    arity: 2,
    help: ["MYID", "Answers what CLUSTER NODES calls this node."],
    run(session) {
      const view = clusterView(session);
      if (view instanceof Failure) return view;
      const self = view.nodes.find((node) => node.self);
      return self === undefined ? NO_SHARDS : bulk(nodeName(view.cluster, self));
    },
  },
  nodes: {
    arity: 2,
    help: ["NODES", "Answers the nodes of the cluster, and their slots."],
    start: fromView(listNodes),
  },
  shards: {
    arity: 2,
    help: ["SHARDS", "Answers the nodes, and the slots that each of them leads."],
    start: fromView(listShards),
  },
  slots: {
    arity: 2,
    help: ["SLOTS", "Answers slot ranges, each with the node that leads it."],
    start: fromView(listSlots),
  },
  countkeysinslot: {
    arity: 3,
    help: [
      "COUNTKEYSINSLOT <slot>",
      "Counts a slot's keys in this connection's keyspace. Looks at all keys of a shard.",
    ],
    start(session, args, done) {
      const slot = integer(args[0]);
      let keys = 0;
      const count = (): boolean => (keys++, true);
      visitSlot(session, slot, INVALID_SLOT, count, (failure) => done(failure ?? keys));
    },
  },
  getkeysinslot: {
    arity: 4,
    help: [
      "GETKEYSINSLOT <slot> <count>",
      "Answers at most <count> keys of <slot>, in this connection's keyspace. Looks at all keys of a shard.",
    ],
    start(session, args, done) {
      const [slot, wanted] = args.map(integer);
      const most = Math.min(wanted ?? 0, session.server.options.maxListedKeys);
      const keys: Uint8Array[] = [];
      const take = (key: Uint8Array): boolean => keys.length < most && keys.push(key) < most;
      const within = wanted === undefined || slot === undefined ? undefined : most < 0 ? -1 : slot;
      visitSlot(session, within, INVALID_COUNT, take, (failure) => done(failure ?? keys));
    },
  },
});

function fromView(describe: (view: ClusterView) => Reply): OrderedCommand["run"] {
  return (session, _args, done) =>
    fullClusterView(session, (view) => done(view instanceof Failure ? view : describe(view)));
}

/**
 * Forty hex digits, as in Redis: the node's number, which is the part that tools show, then the cluster's 32
 * digits.
 */
const nodeName = (cluster: string, { id }: ClusterNode): string => id.toString(16).padStart(8, "0") + cluster;

const rangesOf = ({ ranges }: ClusterView, { id }: ClusterNode): readonly SlotRange[] =>
  ranges.filter(({ node }) => node.id === id);

function describeCluster({ nodes, ranges }: ClusterView): Reply {
  const assigned = ranges.reduce((sum, { first, last }) => sum + last - first + 1, 0);
  const fields: readonly (readonly [string, string | number])[] = [
    ["cluster_state", assigned === SLOTS ? "ok" : "fail"],
    ["cluster_slots_assigned", assigned],
    ["cluster_slots_ok", assigned],
    ["cluster_slots_pfail", 0],
    ["cluster_slots_fail", 0],
    ["cluster_known_nodes", nodes.length],
    ["cluster_size", new Set(ranges.map(({ node }) => node.id)).size],
    ["cluster_current_epoch", 0],
    ["cluster_my_epoch", 0],
    ["cluster_stats_messages_sent", 0],
    ["cluster_stats_messages_received", 0],
    ["total_cluster_links_buffer_limit_exceeded", 0],
  ];
  return bulk(fields.map(([name, value]) => `${name}:${value}\r\n`).join(""));
}

/**
 * Every node is listed as a master, which in Redis means that it accepts writes. Follower replicas are not
 * reported.
 */
function listNodes(view: ClusterView): Reply {
  const lines = view.nodes.map((node) => {
    const flags = `${node.self ? "myself," : ""}master${node.up ? "" : ",fail"}`;
    const link = node.up ? "connected" : "disconnected";
    const slots = rangesOf(view, node).map(({ first, last }) =>
      first === last ? first : `${first}-${last}`,
    );
    const address = `${node.host}:${node.port}@${node.peerPort}`;
    return `${[nodeName(view.cluster, node), address, flags, "-", 0, 0, 0, link, ...slots].join(" ")}\n`;
  });
  return bulk(lines.join(""));
}

function listSlots({ cluster, ranges }: ClusterView): Reply {
  return ranges.map(({ first, last, node }) => [
    first,
    last,
    [bulk(node.host), node.port, bulk(nodeName(cluster, node)), new MapReply([])],
  ]);
}

function listShards(view: ClusterView): Reply {
  return view.nodes.map((node) => {
    const member = new MapReply([
      [bulk("id"), bulk(nodeName(view.cluster, node))],
      [bulk(view.encrypted ? "tls-port" : "port"), node.port],
      [bulk("ip"), bulk(node.host)],
      [bulk("endpoint"), bulk(node.host)],
      [bulk("role"), bulk("master")],
      [bulk("replication-offset"), 0],
      [bulk("health"), bulk(node.up ? "online" : "fail")],
    ]);
    return mapReply({
      slots: rangesOf(view, node).flatMap(({ first, last }) => [first, last]),
      nodes: [member],
    });
  });
}

/**
 * Passes the keys of a slot to `visit` until it returns false. `slot` is undefined if it was not a number;
 * `invalid` is the error for a slot that does not exist.
 */
function visitSlot(
  session: Session,
  slot: number | undefined,
  invalid: Failure,
  visit: (key: Uint8Array) => boolean,
  done: (failure: Failure | null) => void,
): void {
  const view = clusterView(session);
  if (view instanceof Failure) {
    done(view);
    return;
  }
  if (slot === undefined || slot < 0 || slot >= SLOTS) {
    done(slot === undefined ? NOT_AN_INTEGER : invalid);
    return;
  }
  const { name, shardList } = view.keyspace;
  if (session.access?.in(name, "read") !== true) {
    done(NO_KEY);
    return;
  }
  const number = shardOfSlot(slot, listingShards(view.keyspace));
  const shard = shardList.find((other) => other.shard === number);
  if (shard === undefined) {
    done(NO_SHARDS);
    return;
  }
  const query = { count: KEYS_PER_PAGE, match: null, type: new Uint8Array(0) };
  const node = session.server.node;
  eachPage(node, shard.group, query, callOptionsOf(session), done, ({ elements }, goOn) =>
    goOn(elements.every((key) => !(key instanceof Uint8Array) || hashSlot(key) !== slot || visit(key))),
  );
}
