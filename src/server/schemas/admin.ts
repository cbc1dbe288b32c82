/**
 * The schema of administrative requests, from POST /v1/admin and from typed clients. It only rejects malformed
 * requests; the node checks their meaning.
 */
import { EVICTION_POLICIES } from "../../core/keys/eviction.ts";
import {
  ACKS,
  ANSWERS,
  ORDERINGS,
  CONFLICTS,
  ALL_REPLICATIONS,
} from "../../core/replication/replications.ts";
import { z } from "zod";
import { GOSSIP_MODES, STOP_RULES } from "../../core/replication/gossip.ts";
import { groupId } from "../../core/ids.ts";
import { FAILURE_DOMAINS, PLACEMENTS } from "../../api/keyspaces.ts";
import { ROLES } from "../../api/users.ts";
import type { AdminInput } from "../security/administer.ts";
import { MAX_PASSWORD_BYTES, MIN_PASSWORD_LENGTH } from "../security/password.ts";
import { issuesOf } from "./issues.ts";
import { quarantineRequests } from "./quarantine.ts";
import { transactionId, bytes } from "./fields.ts";
import { channelsAndLimits } from "../security/user-schema.ts";
import { parseSetting, settingChange } from "./settings.ts";

const name = z.string().min(1).max(128);
const count = z.int().min(1);
const key = bytes.transform((given) => given.toString("latin1"));
const shard = z.int().min(0);
const group = z.int().min(1).max(0xffff_ffff).transform(groupId);
const someLimits = z.strictObject({
  maxKeyBytes: count.exactOptional().describe("At first 64 KiB."),
  maxValueBytes: count.exactOptional().describe("At first 16 MiB."),
  maxRangeBytes: count.exactOptional(),
  maxRangeLoad: count.exactOptional(),
  maxBytes: z.int().min(0).exactOptional().describe("The size of a cache. At first unlimited."),
  eviction: z.enum(EVICTION_POLICIES).exactOptional().describe("At first `noeviction`."),
});

const minInSync = z
  .union([count, z.literal("majority")])
  .exactOptional()
  .describe("For `primary`, `chain` and `active`: with fewer replicas in sync, a shard refuses writes.");

const gossip = z
  .strictObject({
    mode: z.enum(GOSSIP_MODES).exactOptional(),
    fanout: count.exactOptional(),
    stop: z.enum(STOP_RULES).exactOptional(),
    k: count.exactOptional(),
    feedback: z.boolean().exactOptional(),
  })
  .exactOptional()
  .describe("For `gossip`. At first `push`, a fanout of 2, `counter` with k = 2, and feedback.");

const dryRun = z.boolean().exactOptional().describe("Changes nothing, and returns a `plan`.");

const locality = {
  survives: z
    .enum(FAILURE_DOMAINS)
    .exactOptional()
    .describe("The loss that it should outlive. At first `node`."),
  leaderRegion: name.exactOptional().describe("Where its leaders should be."),
  regions: z.array(name).readonly().exactOptional().describe("The only regions that may hold its data."),
  readReplicas: z.record(name, z.int().min(0)).exactOptional().describe("Copies without a vote, by region."),
};

const choices = {
  quorum: z
    .strictObject({
      r: count.exactOptional(),
      w: count.exactOptional(),
      sloppy: z
        .boolean()
        .exactOptional()
        .describe("Other nodes stand in for unreachable replicas. Default false."),
    })
    .nullable()
    .exactOptional()
    .describe("For `quorum`. Default: majorities."),
  ack: z.enum(ACKS).exactOptional().describe("For `primary`. Default `majority`."),
  answer: z.enum(ANSWERS).exactOptional().describe("For `active`. Default `uniform`."),
  order: z.enum(ORDERINGS).exactOptional().describe("For `active`. Default `sequencer`."),
  minInSync,
};

const shards = z
  .union([count, z.literal("auto")], { error: 'a whole number from 1, or "auto"' })
  .exactOptional()
  .describe(
    "`auto`: as many as help, up to 8. By default an ordered keyspace has 1, and only objects get more.",
  );

export const adminSchema = z.discriminatedUnion("type", [
  z.strictObject({
    type: z.literal("keyspace-create"),
    spec: z.strictObject({
      name,
      replication: z.enum(ALL_REPLICATIONS).exactOptional().describe("Default `raft`."),
      replicas: count.exactOptional().describe("The target number of copies. Default 3."),
      shards,
      autoSplit: z
        .literal(true)
        .exactOptional()
        .describe('Like `shards: "auto"`, beginning with the number in `shards`.'),
      limits: someLimits.exactOptional(),
      conflicts: z
        .enum(CONFLICTS)
        .nullable()
        .exactOptional()
        .describe("For `gossip` and `quorum`. Default `latest`."),
      placement: z
        .enum(PLACEMENTS)
        .exactOptional()
        .describe(
          "`spread` (default) balances replicas by the weights of nodes, and `range` also keeps keys in order. " +
            "`ring` and `rendezvous` place shards by hash.",
        ),
      gossip,
      ...choices,
      ...locality,
    }),
    dryRun,
  }),
  z.strictObject({
    type: z.literal("keyspace-alter"),
    name,
    limits: someLimits,
    ack: z.enum(ACKS).exactOptional(),
    minInSync,
    gossip,
    replicas: count.exactOptional(),
    quorum: z.strictObject({ r: count.exactOptional(), w: count.exactOptional() }).exactOptional(),
    shards,
    ...locality,
    leaderRegion: name.nullable().exactOptional(),
    dryRun,
  }),
  z.strictObject({
    type: z.literal("migration-start"),
    name,
    to: z.strictObject({ replication: z.enum(ALL_REPLICATIONS), ...choices }),
  }),
  z.strictObject({ type: z.literal("migration-cancel"), name }),
  z.strictObject({ type: z.literal("keyspace-drop"), name, force: z.boolean().exactOptional() }),
  z.strictObject({ type: z.literal("keyspace-take-over"), name, discard: z.boolean().exactOptional() }),
  z.strictObject({ type: z.literal("keyspace-spread"), name, dryRun }),
  z.strictObject({ type: z.literal("shard-promote"), name, shard, node: name }),
  z.strictObject({ type: z.literal("range-split"), name, key, shard: shard.exactOptional() }),
  z.strictObject({ type: z.literal("range-merge"), name, key }),
  z.strictObject({ type: z.literal("range-move"), name, key, shard }),
  z.strictObject({ type: z.literal("upgrade-hold") }),
  z.strictObject({ type: z.literal("upgrade-finish") }),
  settingChange,
  z.strictObject({ type: z.literal("node-maintenance"), node: name, on: z.boolean() }),
  z.strictObject({ type: z.literal("node-remove"), node: name, dryRun }),
  z.strictObject({
    type: z.literal("transfer-leader"),
    group: z.int().min(0).max(0xffff_ffff).transform(groupId),
    to: name,
  }),
  z.strictObject({
    type: z.literal("verify"),
    group: z.int().min(0).max(0xffff_ffff).transform(groupId),
    repair: z.strictObject({ prefer: z.array(name).optional() }).optional(),
  }),
  z.strictObject({ type: z.literal("transaction-settle"), group, id: transactionId }),
  z.strictObject({
    type: z.literal("user-put"),
    name,
    password: z.string().min(MIN_PASSWORD_LENGTH).max(MAX_PASSWORD_BYTES).exactOptional(),
    grants: z.array(z.strictObject({ keyspace: name, role: z.enum(ROLES) })).exactOptional(),
    ...channelsAndLimits,
  }),
  z.strictObject({ type: z.literal("user-delete"), name }),
  ...quarantineRequests,
]) satisfies z.ZodType<AdminInput>;

/** The request, or one sentence that names every field that is wrong. */
export function parseAdminRequest(body: unknown): AdminInput | { readonly problem: string } {
  const result = adminSchema.safeParse(body);
  if (result.success) return result.data.type === "setting-change" ? parseSetting(result.data) : result.data;
  return { problem: issuesOf(result.error, "the body") };
}
