/** Bugs that leave every history linearizable, and break what is promised while faults last. */
import type { PlantedBug } from "../bug.ts";

export const PROMISE_BUGS: readonly PlantedBug[] = [
  {
    name: "majority-of-one",
    breaks: "A view shrinks to one member, which acknowledges writes as a majority.",
    file: "catalog/in-sync.ts",
    find: `const minimum = minInSyncOf(keyspace, replicas); const quorum = quorumOf(keyspace, replicas);`,
    replace: `const minimum = 1; const quorum = 1;`,
    scenarios: ["primaries-in-outages"],
  },
  {
    name: "views-ignore-broken-links",
    breaks: "A view keeps two members that cannot reach each other, and its shard stands still.",
    file: "views/views.ts",
    find: `isBroken: (a, b) => this.#links.isBroken(group, a, b)`,
    replace: `isBroken: () => false`,
    scenarios: ["chains-over-a-broken-link"],
  },
  {
    name: "hung-disk-keeps-leading",
    breaks: "A node whose disk hangs keeps its Raft leaderships, and their shards take no writes.",
    file: "cluster/slow/withdrawal.ts",
    find: `leaders.push(replica);`,
    replace: `leaders.push();`,
    scenarios: ["hung-disk"],
  },
  {
    name: "only-very-slow-nodes-give-way",
    breaks: "A node that is slow, but within the limits for disks, keeps holding up its shards.",
    file: "cluster/slow/verdict.ts",
    find: `slowness < NOTICEABLE`,
    replace: `slowness < 1`,
    scenarios: ["slow-node"],
  },
  {
    name: "nobody-relays",
    breaks: "Requests fail at a node that cannot reach their leader, though a third node reaches both.",
    file: "mesh/bridges.ts",
    find: `this.#host.post(next, { ...probe, relays: relays + 1 });`,
    replace: `return;`,
    scenarios: ["broken-link"],
  },
  {
    name: "health-ignores-broken-links",
    breaks:
      "Health counts every replica that answers the operator, and hides the outage of a partitioned shard.",
    file: "report/links.ts",
    find: `return filtered(among, (other) => !misses(node, other) && !misses(other, node));`,
    replace: `return among;`,
    scenarios: ["idle-outage"],
  },
  {
    name: "ready-without-a-majority",
    breaks: "A node that is cut off stays ready, so that load balancers go on sending clients to it.",
    file: "readiness.ts",
    find: "milliseconds < ELECTION_GRACE_MS",
    replace: `true`,
    scenarios: ["lasting-isolation"],
  },
];
