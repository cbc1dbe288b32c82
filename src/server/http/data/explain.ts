/** What a keyspace promises, as data and in sentences. */
import { promisesOf } from "../../../core/replication/replications.ts";
import { z } from "zod";
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import type { LeadershipInfo } from "../../../api/status.ts";
import type { NodeId } from "../../../core/ids.ts";
import type { TimeAlone } from "../../../core/replication/ordered.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { type ExplainedLeader, explainLeaders } from "../../../node/report/explain-leader.ts";
import { explainKeyspace, explainRisk } from "../../../node/report/explain.ts";
import { COMMON } from "./inputs.ts";
import { type DataRoute, route } from "./route.ts";

const said = z.looseObject({ text: z.string() });

const explanation = z.looseObject({
  keyspace: z.string(),
  replication: z.string(),
  kind: z.enum(["ordered", "merging", "per-key", "external"]),
  summary: z.string(),
  replicas: z.int(),
  acknowledged: said.extend({ replicas: z.int() }),
  reads: said.extend({ replicas: z.int(), consistency: z.array(z.string()) }),
  survives: said.extend({ writes: z.int(), reads: z.int(), lostDisks: z.int() }),
  quorum: said
    .extend({
      n: z.int(),
      r: z.int(),
      w: z.int(),
      sloppy: z.boolean(),
      readsSeeNewest: z.boolean(),
      writesMeet: z.boolean(),
    })
    .nullable(),
  failover: said,
  conflicts: said.extend({ policy: z.string().nullable() }),
  refused: z.array(z.looseObject({ what: z.string(), why: z.string() })),
  gossip: said
    .extend({ mode: z.string(), fanout: z.int(), stop: z.string(), k: z.int(), feedback: z.boolean() })
    .optional(),
  ranges: said.optional(),
  size: said.optional(),
  risk: said.nullable(),
  staleness: said.nullable(),
  leaders: z
    .array(
      said.extend({
        shard: z.int(),
        group: z.int(),
        leader: z.string().nullable(),
        leadership: z.looseObject({}).nullable(),
      }),
    )
    .nullable(),
});

const explain = route("GET /explain", {
  id: "explainKeyspace",
  group: "Cluster",
  summary: "Explain the guarantees of a keyspace",
  description:
    "When a write is acknowledged, what a read sees, which failures it survives, what a failover costs, what is refused and why: in " +
    "sentences, with the numbers beside them. Times are in milliseconds. The staleness of a quorum is estimated from this " +
    "node's recent measurements as a coordinator. `leaders` gives the reason for each shard's leader; it is null in keyspaces that " +
    "merge, which have none.",
  query: COMMON,
  answers: { 200: { description: "The explanation.", schema: explanation } },
  run: async ({ incoming: { node, keyspace } }) => ({
    body: {
      ...explainKeyspace(keyspace, node.measuredLegs(keyspace.name)),
      risk: explainRisk(keyspace, await timesOf(node, keyspace)),
      leaders: promisesOf(keyspace.replication).leader ? await leadersOf(node, keyspace) : null,
    },
  }),
});

const timesOf = (node: KvorumNode, { ack, answer, shardList }: KeyspaceInfo): Promise<readonly TimeAlone[]> =>
  ack === "primary" || answer === "first"
    ? new Promise((done) =>
        node.timesAlone(
          shardList.map(({ group }) => group),
          done,
        ),
      )
    : Promise.resolve([]);

async function leadersOf(node: KvorumNode, keyspace: KeyspaceInfo): Promise<readonly ExplainedLeader[]> {
  const groups = keyspace.shardList.map(({ group }) => group);
  const leaderships = await new Promise<readonly LeadershipInfo[]>((done) => node.leaderships(groups, done));
  const { nodes } = node.status();
  const nameOf = (id: NodeId): string => nodes.find((known) => known.id === id)?.name ?? `node ${id}`;
  return explainLeaders(keyspace, leaderships, nameOf);
}

export const explainRoutes: readonly DataRoute[] = [explain];
