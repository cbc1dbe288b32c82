/** A shard is partitioned while nobody uses it. No request stalls, so health can tell only from the links. */
import {
  admitsOutage,
  claimsHealth,
  describeReport,
  healthReports,
} from "../../../src/sim/oracle/service.ts";
import { Story } from "../../../src/sim/stories.testkit.ts";

/** Time to notice a silent link. */
const GRACE_MS = 5000;

export function runIdleOutage(seed: number): readonly string[] {
  // Of five nodes the system group can spare two, and a paxos shard has no leader that would be missed.
  const story = new Story({
    seed,
    nodes: 5,
    defaultShards: 1,
  });
  story.createKeyspace({ name: "p", replication: "paxos", shards: 1, replicas: 3 });
  story.until("a healthy cluster", () =>
    healthReports(story.cluster).every((report) => claimsHealth(report, 0)),
  );
  const { groups, nodes } = story.host("n1").node!.running!.context.table().catalog;
  const shard = groups.find(({ keyspace }) => keyspace === "p")!;
  const holders = nodes.filter(({ id }) => shard.replicas.includes(id));
  for (const { name } of holders.slice(1)) story.isolate(story.host(name));
  story.pass(GRACE_MS);
  const silent = healthReports(story.cluster).find((report) => !admitsOutage(report, shard.id));
  if (silent === undefined) return [];
  return [["no replica reaches another, and health does not say so", ...describeReport(silent)].join("\n")];
}
