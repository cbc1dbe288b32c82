/**
 * SENTINEL: every node answers as a sentinel that watches the cluster, under whatever name a client asks for.
 */
import { createHash } from "node:crypto";
import { Failure, NULL_ARRAY, type Reply, Status } from "../../../core/reply.ts";
import type { ClusterNode } from "../cluster/slot-map.ts";
import type { Topology } from "../failovers.ts";
import type { Session } from "../session.ts";
import { container, type Subcommand } from "../subcommands.ts";
import { bulk, bulks, mapReply, textOf } from "../values.ts";

const NOT_HERE = new Failure("ERR SENTINEL is not available on the cluster port");
const NO_MASTER = new Failure("NOQUORUM This node does not reach a majority, and names no master");

type Answer = (topology: Topology, name: string, session: Session) => Reply;

const subcommand = (usage: string, effect: string, answer: Answer): Subcommand => ({
  arity: 1 + usage.split(" ").length,
  help: [usage, effect],
  run(session, [name]) {
    const { endpoint, shared } = session.server;
    if (endpoint.keyspace !== null) return NOT_HERE;
    const topology = shared.failovers.topology();
    if (topology === null) return new Failure("LOADING the node is starting", "no-leader");
    return answer(topology, name === undefined ? shared.options.sentinelName : textOf(name), session);
  },
});

export const SENTINEL = container(
  { name: "sentinel", group: "server", since: "2.8.4", summary: "Tells Sentinel clients which node to use" },
  {
    "get-master-addr-by-name": subcommand(
      "GET-MASTER-ADDR-BY-NAME <name>",
      "Answers the host and port to connect to, or nil if this node is cut off.",
      ({ master, hasQuorum }) => (hasQuorum ? bulks([master.host, String(master.port)]) : NULL_ARRAY),
    ),
    // node-redis asks the next sentinel after an error, but the same one again if the master is flagged as down.
    master: subcommand("MASTER <name>", "Describes the node to connect to.", (topology, ...asked) =>
      topology.hasQuorum ? describeMaster(topology, ...asked) : NO_MASTER,
    ),
    masters: subcommand(
      "MASTERS",
      "Lists that node under the name of the option sentinelName.",
      (...asked) => [describeMaster(...asked)],
    ),
    replicas: subcommand("REPLICAS <name>", "Describes the other nodes.", describeReplicas),
    slaves: subcommand("SLAVES <name>", "Is the same as REPLICAS.", describeReplicas),
    sentinels: subcommand("SENTINELS <name>", "Describes all nodes but this one.", ({ nodes }, _, session) =>
      nodes
        .filter(({ self }) => !self)
        .map((node) => describe(node, runId(session, node), "sentinel", node.up, session, {})),
    ),
    myid: subcommand("MYID", "Answers this node's id as a sentinel.", ({ self }, _, session) =>
      bulk(runId(session, self)),
    ),
    ckquorum: subcommand("CKQUORUM <name>", "Says whether this node reaches a majority.", (topology) => {
      const usable = `${topology.nodes.filter(({ up }) => up).length} usable Sentinels.`;
      return topology.hasQuorum
        ? new Status(`OK ${usable} Quorum and failover authorization can be reached`)
        : new Failure(`NOQUORUM ${usable} This node does not reach a majority`);
    }),
  },
);

const runId = ({ server }: Session, { id }: ClusterNode): string =>
  createHash("sha1").update(`${server.node.status().cluster} ${id}`).digest("hex");

function describe(
  node: ClusterNode,
  name: string,
  role: "master" | "slave" | "sentinel",
  isUsable: boolean,
  session: Session,
  more: Readonly<Record<string, string | number>>,
): Reply {
  const flags = isUsable ? role : `s_down,${role},disconnected`;
  const fields = { name, ip: node.host, port: node.port, runid: runId(session, node), flags, ...more };
  return mapReply(
    Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, bulk(String(value))])),
  );
}

function describeMaster({ master, nodes, hasQuorum }: Topology, name: string, session: Session): Reply {
  return describe(master, name, "master", hasQuorum, session, {
    "role-reported": "master",
    // Nodes choose independently, and clients ignore a sentinel whose epoch is below another's.
    "config-epoch": 0,
    "num-slaves": nodes.length - 1,
    "num-other-sentinels": nodes.length - 1,
    quorum: Math.floor(nodes.length / 2) + 1,
  });
}

function describeReplicas({ master, nodes, hasQuorum }: Topology, _name: string, session: Session): Reply {
  return nodes
    .filter((node) => node !== master)
    .map((node) =>
      describe(node, `${node.host}:${node.port}`, "slave", node.up && hasQuorum, session, {
        "role-reported": "slave",
        "master-link-status": node.up ? "ok" : "err",
        "master-host": master.host,
        "master-port": master.port,
        "slave-priority": 100,
      }),
    );
}
