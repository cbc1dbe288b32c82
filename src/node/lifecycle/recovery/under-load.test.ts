/**
 * The power fails while clients write, keyspaces migrate, and ranges and slots move. With a majority of the disks,
 * nothing acknowledged is missing.
 */
import { expect, test } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import type { AdminRequest } from "../../../api/admin.ts";
import { REPLICATIONS } from "../../../core/replication/replications.ts";
import type { Reply } from "../../../core/reply.ts";
import { compareReplicas } from "../../../sim/oracle/compare-replicas.ts";
import { commandCall } from "../../../sim/operations/workload.ts";
import { Disaster } from "./recovery.testkit.ts";

const NODES = ["n1", "n2", "n3"];
const ORDERED = ["raft", "primary", "chain", "active"] as const;
const TARGETS = REPLICATIONS.filter((name) => name !== "paxos");
/** Each is incremented as one. */
const COUNTERS = [
  ["m:a"],
  ["p:a"],
  ["r:a"],
  ["r:z"],
  ["t:{a}", "t:{b}"],
  ["r:b", "r:y"],
  ["s:a"],
  ["s:b", "s:c"],
];

/** One request at a time, for as long as the node runs. */
function increment(story: Disaster, host: string, keys: readonly string[]) {
  const { node, clock } = story.host(host);
  const calls = keys.map((key) => commandCall("incr", key));
  const counter = { keys, sent: 0, acknowledged: 0 };
  const done = (reply: Reply): void => {
    if (typeof [reply].flat()[0] === "number") counter.acknowledged++;
    clock!.setTimer(3, send);
  };
  const send = (): void => {
    counter.sent++;
    if (calls.length === 1) node!.execute(calls[0]!, {}, done);
    else node!.transaction(calls, [], {}, done);
  };
  send();
  return counter;
}

test.each(seeds(extent({ gate: 3, soak: 18 }), 33))("seed %i", async (seed) => {
  const story = new Disaster({ seed });
  const random = story.cluster.random.fork("disaster");
  const target = TARGETS[seed % TARGETS.length]!;
  const [from, to] = [random.pick(ORDERED), random.pick(ORDERED)];
  story.create({ name: "m", replication: from, shards: 1 });
  story.create({ name: "t", replication: from, shards: 2 });
  story.create({ name: "p", replication: "paxos", shards: 1 });
  story.create({ name: "r", placement: "range", shards: 2 });
  story.create({ name: "s", shards: 2 });
  const counters = COUNTERS.map((keys) => increment(story, random.pick(NODES), keys));
  const changes: AdminRequest[] = [
    { type: "migration-start", name: "m", to: { replication: target } },
    { type: "migration-start", name: "t", to: { replication: to } },
    { type: "range-split", name: "r", key: "n", shard: 1 },
    { type: "keyspace-alter", name: "s", limits: {}, shards: seed % 2 === 0 ? 1 : 4 },
  ];
  story.pass(100);
  for (const change of changes) story.host("n1").node!.admin(change, () => undefined);
  story.pass(random.between(0, 150));

  // These two acknowledge what only one disk has.
  const lost = [from, to, target].some((name) => name === "active" || name === "gossip")
    ? null
    : random.pick(NODES);
  const found = await story.recover(NODES.filter((name) => name !== lost));
  expect(found.problems.filter(({ severity }) => severity === "critical")).toEqual([]);
  expect(JSON.stringify([found.problems, found.shards])).not.toContain(":next");
  story.join("r2");
  for (const { keys, sent, acknowledged } of counters) {
    const values = keys.map((key) => Number(story.do("r2", `incr ${key}`)) - 1);
    expect(new Set(values).size, `of ${keys.join()}`).toBe(1);
    expect(acknowledged, `of ${keys.join()}`).toBeGreaterThan(0);
    expect(values[0], `of ${keys.join()}`).toBeGreaterThanOrEqual(acknowledged);
    expect(values[0], `of ${keys.join()}`).toBeLessThanOrEqual(sent);
  }
  expect(compareReplicas(story.cluster)).toEqual([]);
});
