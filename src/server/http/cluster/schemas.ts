/** Response schemas of the routes under /v1/cluster. */
import { z } from "zod";
import type { Change } from "../../../node/report/changes.ts";
import type { Diagnosis } from "../../../node/report/diagnosis.ts";
import { EVENT_KINDS, EVENT_TONES } from "../../../node/report/journal.ts";
import type { ClusterEvent } from "../../../node/report/timeline.ts";
import { UPGRADE_STATES, type UpgradeStatus } from "../../../api/upgrade.ts";

export const diagnosisSchema = z.object({
  health: z.enum(["healthy", "degraded", "unavailable"]),
  summary: z.string(),
  problems: z
    .array(
      z.object({
        code: z.string(),
        severity: z.enum(["critical", "warning"]),
        text: z.string(),
        advice: z.string(),
      }),
    )
    .readonly(),
  notes: z
    .array(z.object({ code: z.string(), text: z.string(), advice: z.string() }))
    .readonly()
    .meta({ description: "Worth knowing, but without effect on the health." }),
}) satisfies z.ZodType<Diagnosis>;

export const eventsSchema = z.array(
  z.object({
    at: z.int().meta({ description: "When a node first noticed it, in milliseconds since 1970." }),
    kind: z.enum(EVENT_KINDS),
    tone: z.enum(EVENT_TONES),
    text: z.string(),
    keyspace: z.string().nullable(),
    shards: z.int().meta({ description: "How many shards it concerns." }),
    cause: z
      .object({ id: z.string(), at: z.int(), tone: z.enum(EVENT_TONES), text: z.string() })
      .nullable()
      .meta({
        description: "Its likely cause, which all events with this `id` share. Null: it stands alone.",
      }),
  }) satisfies z.ZodType<ClusterEvent>,
);

const node = z.object({
  name: z.string(),
  state: z.enum(["ready", "not ready", "silent", "unreachable"]),
  membership: z.enum(["alive", "suspect", "dead", "left"]).nullable(),
  zone: z.string().nullable(),
  region: z.string().nullable(),
  weight: z.int(),
  leaving: z.boolean().meta({ description: "It was removed, and is being drained." }),
  maintenance: z.boolean().meta({ description: "It is marked as under maintenance." }),
  lost: z.boolean().meta({ description: "It has been down for so long that its replicas are replaced." }),
  resp: z.string(),
  http: z.string(),
  peer: z.string(),
  report: z
    .object({
      version: z.string(),
      uptimeMilliseconds: z.number(),
      logBytes: z.number(),
      loopLagMilliseconds: z.number(),
    })
    .nullable(),
});

const shard = z.object({
  shard: z.int(),
  group: z.int(),
  retired: z.literal(true).optional().meta({ description: "Resharding has given it up." }),
  health: diagnosisSchema.shape.health,
  leader: z.string().nullable(),
  term: z.int().nullable(),
  commitIndex: z.int().nullable(),
  missing: z.int().meta({
    description: "Copies that it lacks of those that its keyspace wants, or of two. 0 on a single node.",
  }),
  equal: z.boolean().nullable().meta({
    description:
      "Where replicas merge: whether they hold the same. Null if one that has not answered may differ.",
  }),
  replicas: z.array(
    z.object({
      node: z.string(),
      role: z.string(),
      lag: z.int().nullable().meta({ description: "Log entries behind the leader." }),
      current: z.boolean().meta({ description: "It answers, has not stopped, and is not far behind." }),
    }),
  ),
});

const change = z.object({
  keyspace: z.string(),
  kind: z.enum(["replicas", "shards"]),
  text: z.string(),
  done: z.number(),
  total: z.number(),
  unit: z.string(),
}) satisfies z.ZodType<Change>;

const upgrade = z.object({
  state: z.enum(UPGRADE_STATES),
  clusterVersion: z.int(),
  nodeVersion: z.int(),
  waitsFor: z.array(z.string()).readonly().meta({ description: "Nodes that are down or not upgraded." }),
  committed: z.array(z.string()).readonly().meta({ description: "Nodes that cannot go back." }),
}) satisfies z.ZodType<UpgradeStatus>;

export const overviewSchema = diagnosisSchema.extend({
  seenFrom: z.string(),
  upgrade: upgrade.optional(),
  nodes: z.array(node),
  keyspaces: z.array(
    z.object({
      name: z.string().meta({ description: "`(system)` is the group that holds the catalog." }),
      replication: z.string(),
      placement: z.string().nullable(),
      hasLeaders: z.boolean(),
      shards: z.array(shard),
    }),
  ),
  backups: z
    .array(
      z.object({
        keyspace: z.string().meta({ description: "`*`: the whole cluster." }),
        ageMilliseconds: z.number(),
        maxAgeMilliseconds: z.number(),
        tested: z.boolean(),
        lagMilliseconds: z.number().nullable(),
        maxLagMilliseconds: z.number().exactOptional(),
      }),
    )
    .exactOptional()
    .meta({ description: "The last good backups." }),
  changes: z.array(change).meta({ description: "The keyspaces whose replicas or keys are moving." }),
});

export type Overview = z.infer<typeof overviewSchema>;
