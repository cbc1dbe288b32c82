/** Turns a keyspace declaration into its specification: applies defaults and rejects contradictions. */
import {
  type KeyspaceDeclaration,
  type KeyspaceLimits,
  type KeyspaceSpec,
  PLACEMENTS,
} from "../../api/keyspaces.ts";
import { isDatabase } from "../../core/keys/databases.ts";
import { EVICTION_POLICIES } from "../../core/keys/eviction.ts";
import { SLOTS } from "../../core/placement/hash-slot.ts";
import { majorityOf, waitsForAll } from "../../core/replication/in-sync.ts";
import type { Ack } from "../../core/replication/machine.ts";
import { overlap, type Quorums } from "../../core/replication/quorum-sets.ts";
import {
  ACKS,
  ANSWERS,
  ORDERINGS,
  type Conflicts,
  type MinInSync,
  type QuorumSpec,
  type Replication,
  type ReplicationChoice,
  CONFLICTS,
  ALL_REPLICATIONS,
  isReplication,
  isExternal,
  isMerging,
  promisesOf,
} from "../../core/replication/replications.ts";
import { MAX_VALUE_BYTES } from "../../core/sizes.ts";
import { KEYSPACE_NAME, keyspaceNameOf } from "../../core/text/keyspace-name.ts";
import { plural } from "../../core/text/plural.ts";
import { SINCE } from "../../core/versions.ts";
import { gossipText, withGossip } from "./gossip.ts";
import { DEFAULT_RANGE_LIMITS, firstLayout } from "./ranges.ts";
import { type Refusal, badRequest, contradiction } from "./refusal.ts";
import { DEFAULT_KEYSPACE, DEFAULT_LIMITS, DEFAULT_REPLICAS, DEFAULT_SHARDS } from "./state.ts";

const MAX_SHARDS = 1024;
const MIN_RANGE_BYTES = 1024;
/** etcd takes requests of 1.5 MiB by default, and keeps all keys in memory. */
const ETCD_LIMITS = { maxKeyBytes: 4096, maxValueBytes: 1024 * 1024 };

/** The keyspace in a cluster of so many nodes, or why there cannot be one. `version`: the cluster's. */
export function keyspaceSpec(
  wanted: KeyspaceDeclaration,
  nodes: number,
  version: number = SINCE.minInSync,
): KeyspaceSpec | Refusal {
  const { name, replication = "raft", placement = "spread" } = wanted;
  if (!KEYSPACE_NAME.test(name) && !(isDatabase(name) && version >= SINCE.databases)) {
    const mapped = keyspaceNameOf(String(name));
    const advice = KEYSPACE_NAME.test(mapped)
      ? ` Use "${mapped}", which typed clients can declare as ${name}.`
      : "";
    return badRequest(
      `"${name}" is not a keyspace name: use lower-case letters, digits, dots, dashes and underscores, start with a letter, at most 63.${advice}`,
    );
  }
  if (!isReplication(replication)) {
    return contradiction(
      `There is no replication "${String(replication)}": choose one of ${ALL_REPLICATIONS.join(", ")}.`,
    );
  }
  const external = isExternal(replication);
  const shards = (wanted.shards === "auto" ? undefined : wanted.shards) ?? (external ? 1 : DEFAULT_SHARDS);
  const replicas = wanted.replicas ?? (external ? 0 : Math.min(DEFAULT_REPLICAS, nodes));
  if (external && (replicas !== 0 || shards !== 1 || placement !== "spread"))
    return contradiction(
      `replicas, shards and placement cannot be chosen with ${replication}, which stores the data itself: leave them out.`,
    );
  const limits = {
    ...(external ? ETCD_LIMITS : DEFAULT_LIMITS),
    ...(placement === "range" && DEFAULT_RANGE_LIMITS),
    ...wanted.limits,
  };
  if (!external && !isCount(replicas)) return badRequest("replicas must be a whole number from 1.");
  if (replicas > nodes) {
    return contradiction(
      `${replicas} replicas need ${replicas} nodes, and the cluster has ${nodes}: add nodes or ask for fewer.`,
    );
  }
  const shardsProblem = checkShards(shards);
  if (shardsProblem !== null) return badRequest(shardsProblem);
  const limitProblem = checkLimits(limits, { placement, replication });
  if (limitProblem !== null) return badRequest(limitProblem);
  const quorum = quorumSpec(wanted.quorum ?? null, replication, replicas);
  if (quorum !== null && "code" in quorum) return quorum;
  const conflicts = conflictsOf(wanted.conflicts ?? null, replication);
  if (conflicts !== null && typeof conflicts !== "string") return conflicts;
  if (!PLACEMENTS.includes(placement))
    return badRequest(`placement must be one of ${PLACEMENTS.join(", ")}.`);
  if (placement === "range" && !promisesOf(replication).ordered)
    return contradiction(
      `placement range moves keys between shards, which needs one order for all writes, and ${replication} has none: choose replication raft.`,
    );
  if (placement === "range" && name === DEFAULT_KEYSPACE)
    return contradiction(`"${name}" cannot be placed by range: create another keyspace.`);
  const ack = ackOf(wanted.ack, replication);
  if (typeof ack === "object") return ack;
  const frontEnds = frontEndsOf(wanted, replication, version);
  if ("code" in frontEnds) return frontEnds;
  const spec = {
    name,
    replication,
    replicas,
    shards,
    limits,
    quorum,
    conflicts,
    placement,
    ...frontEnds,
    ...(placement === "range" && { layout: firstLayout(name, shards) }),
  };
  const chosen = withGossip<KeyspaceSpec>(
    ack === undefined ? spec : { ...spec, ack },
    wanted.gossip,
    version,
  );
  if ("code" in chosen) return chosen;
  return version < SINCE.minInSync ? chosen : withMinInSync(chosen, wanted.minInSync);
}

/** The keyspace with this minimum, or with the default of a keyspace that is created now. */
export function withMinInSync<Spec extends KeyspaceSpec>(
  spec: Spec,
  wanted: MinInSync | undefined,
): Spec | Refusal {
  const { minInSync: _before, ...rest } = spec;
  const { replication, replicas } = spec;
  if (wanted === undefined) return waitsForAll(spec) ? { ...spec, minInSync: "majority" } : (rest as Spec);
  if (promisesOf(replication).views !== true)
    return contradiction(
      `minInSync cannot be chosen with ${replication}: leave it out, or choose replication primary, chain or active.`,
    );
  if (wanted !== "majority" && !isCount(wanted))
    return badRequest('minInSync must be a whole number from 1, or "majority".');
  if (wanted !== "majority" && wanted > replicas)
    return contradiction(
      `minInSync = ${wanted} asks for more replicas than there are: choose up to ${replicas}.`,
    );
  return { ...spec, minInSync: wanted };
}

/**
 * The keyspace with this number of replicas. R and W are `asked`, or else stay: a majority as a majority, and
 * any other number as it is.
 */
export function withReplicas<Spec extends KeyspaceSpec>(
  spec: Spec,
  replicas: number,
  asked: Partial<Quorums> = {},
): Spec | Refusal {
  const before = spec.quorum;
  const kept = (value: number): number =>
    value === majorityOf(spec.replicas) ? majorityOf(replicas) : value;
  const wanted = { ...(before && { ...before, r: kept(before.r), w: kept(before.w) }), ...asked };
  const quorum = quorumSpec(wanted, spec.replication, replicas);
  if (quorum !== null && "code" in quorum) return quorum;
  const isAsked = (asked.r ?? asked.w) !== undefined;
  if (quorum !== null && !isAsked && overlap(before!, spec.replicas) && !overlap(quorum, replicas))
    return contradiction(
      `With r = ${quorum.r} and w = ${quorum.w}, reads of ${replicas} replicas could miss acknowledged writes: choose r and w as well (--r, --w).`,
    );
  return { ...spec, replicas, quorum };
}

/** A numeric `minInSync` survives a change of `ack` or protocol. Otherwise the new default applies. */
export const keptMinInSync = ({ minInSync }: ReplicationChoice): number | undefined =>
  typeof minInSync === "number" ? minInSync : undefined;

export const checkShards = (shards: number): string | null =>
  isCount(shards) && shards <= Math.min(MAX_SHARDS, SLOTS)
    ? null
    : `shards must be a whole number from 1 to ${MAX_SHARDS}.`;

/** Returns what is wrong with the limits, or null if they are valid. */
export function checkLimits(
  limits: KeyspaceLimits,
  { placement, replication }: Pick<KeyspaceSpec, "placement" | "replication">,
): string | null {
  const { maxKeyBytes, maxValueBytes, maxRangeBytes, maxRangeLoad } = limits;
  if (placement !== "range" && (maxRangeBytes ?? maxRangeLoad) !== undefined)
    return "maxRangeBytes and maxRangeLoad are for keyspaces with placement range.";
  if (maxRangeBytes !== undefined && !(isCount(maxRangeBytes) && maxRangeBytes >= MIN_RANGE_BYTES))
    return `maxRangeBytes must be a whole number from ${MIN_RANGE_BYTES}.`;
  if (maxRangeLoad !== undefined && !isCount(maxRangeLoad))
    return "maxRangeLoad must be a whole number from 1.";
  if (
    isExternal(replication) &&
    (maxKeyBytes > ETCD_LIMITS.maxKeyBytes || maxValueBytes > ETCD_LIMITS.maxValueBytes)
  )
    return "In etcd, maxKeyBytes is at most 4 KiB and maxValueBytes at most 1 MiB.";
  if (!isCount(maxKeyBytes) || maxKeyBytes > DEFAULT_LIMITS.maxKeyBytes) {
    return `maxKeyBytes must be a whole number from 1 to ${DEFAULT_LIMITS.maxKeyBytes}.`;
  }
  if (!isCount(maxValueBytes) || maxValueBytes > MAX_VALUE_BYTES) {
    return `maxValueBytes must be a whole number from 1 to ${MAX_VALUE_BYTES} (48 MiB).`;
  }
  return checkSizeLimit(limits, { placement, replication });
}

/** Whether the keyspace has a size limit, or an eviction policy that waits for one. */
export const isBounded = ({ maxBytes = 0, eviction = "noeviction" }: Partial<KeyspaceLimits>): boolean =>
  maxBytes !== 0 || eviction !== "noeviction";

export function checkSizeLimit(
  limits: KeyspaceLimits,
  { placement, replication }: Pick<KeyspaceSpec, "placement" | "replication">,
): string | null {
  const { maxBytes = 0, eviction = "noeviction" } = limits;
  if (!Number.isSafeInteger(maxBytes) || maxBytes < 0)
    return "maxBytes must be a whole number, or 0 for no limit.";
  if (!EVICTION_POLICIES.includes(eviction))
    return `eviction must be one of ${EVICTION_POLICIES.join(", ")}.`;
  if (!isBounded(limits)) return null;
  if (!promisesOf(replication).ordered || isExternal(replication))
    return `A size limit and eviction need a log that orders all writes of a shard, and ${replication} keeps none here: use raft, primary, chain or active.`;
  return placement === "range"
    ? "A keyspace with placement range cannot have a size limit: use another placement."
    : null;
}

/** Empty without a limit. */
function sizeLimitText({ maxBytes = 0, eviction = "noeviction" }: KeyspaceLimits): string {
  return maxBytes === 0 ? "" : `, at most ${plural(maxBytes, "byte")} (${eviction})`;
}

/** Such as `quorum (r 2, w 2, strict), 3 replicas, 8 shards`. */
export function summaryOf(spec: KeyspaceSpec): string {
  if (isExternal(spec.replication)) return `stored in ${spec.replication}`;
  const placed = spec.placement === "spread" ? "" : `, placed by ${spec.placement}`;
  return `${protocolText(spec)}, ${plural(spec.replicas, "replica")}, ${plural(spec.shards, "shard")}${placed}${sizeLimitText(spec.limits)}`;
}

export function protocolText({
  replication,
  quorum,
  conflicts,
  ack,
  answer,
  order,
  minInSync,
  gossip,
}: ReplicationChoice & Pick<KeyspaceSpec, "gossip">): string {
  const choices = [
    ...(quorum === null ? [] : [`r ${quorum.r}`, `w ${quorum.w}`, quorum.sloppy ? "sloppy" : "strict"]),
    ...(conflicts === null || conflicts === "latest" ? [] : [conflicts]),
    ...(gossip === undefined ? [] : [gossipText(gossip)]),
    ...(ack === undefined ? [] : [`ack ${ack}`]),
    ...(answer === undefined ? [] : [`answer ${answer}`, `order ${order}`]),
    ...(typeof minInSync === "number" ? [`min in sync ${minInSync}`] : []),
  ];
  return choices.length === 0 ? replication : `${replication} (${choices.join(", ")})`;
}

const ACKNOWLEDGES: Readonly<Record<Exclude<Replication, "quorum">, string>> = {
  raft: "acknowledges by majority, always",
  primary: "has ack for that",
  chain: "acknowledges a write when all replicas have it",
  active: "has answer for that",
  gossip: "acknowledges a write when one replica has it and reads from one",
  paxos: "acknowledges by majority, always",
  etcd: "acknowledges by a majority of its own members",
};

function quorumSpec(
  wanted: Partial<QuorumSpec> | null,
  replication: Replication,
  n: number,
): QuorumSpec | Refusal | null {
  if (replication !== "quorum") {
    const given = Object.keys(wanted ?? {});
    if (given.length === 0) return null;
    return contradiction(
      `${given.join(", ")} cannot be chosen with ${replication}, which ${ACKNOWLEDGES[replication]}: leave it out, or choose replication quorum.`,
    );
  }
  // Only commands of releases before 2.0 leave `sloppy` open (strict-quorums.ts).
  const { r = majorityOf(n), w = majorityOf(n), sloppy = true } = wanted ?? {};
  for (const [name, value] of [
    ["r", r],
    ["w", w],
  ] as const) {
    if (!isCount(value)) return badRequest(`${name} must be a whole number from 1.`);
    if (value > n) {
      return contradiction(
        `${name} = ${value} asks for more replicas than there are: choose ${name} up to ${n}, or ${value} replicas.`,
      );
    }
  }
  if (typeof sloppy !== "boolean") return badRequest("sloppy must be true or false.");
  return { r, w, sloppy };
}

function conflictsOf(wanted: Conflicts | null, replication: Replication): Conflicts | Refusal | null {
  if (!isMerging(replication)) {
    if (wanted === null) return null;
    return contradiction(
      `conflicts cannot be chosen with ${replication}, which puts all writes of a key in one order and so has none: leave it out, or choose replication gossip or quorum.`,
    );
  }
  if (wanted === null) return "latest";
  if (CONFLICTS.includes(wanted)) return wanted;
  return badRequest(`conflicts must be one of ${CONFLICTS.join(", ")}.`);
}

/** Undefined where there is nothing to choose. */
export function ackOf(wanted: Ack | undefined, replication: Replication): Ack | Refusal | undefined {
  if (promisesOf(replication).acks !== true) {
    if (wanted === undefined) return undefined;
    return contradiction(
      `ack cannot be chosen with ${replication}: leave it out, or choose replication primary.`,
    );
  }
  if (wanted === undefined) return "majority";
  return ACKS.includes(wanted) ? wanted : badRequest(`ack must be one of ${ACKS.join(", ")}.`);
}

function frontEndsOf(
  wanted: KeyspaceDeclaration,
  replication: Replication,
  version: number,
): Pick<KeyspaceSpec, "answer" | "order"> | Refusal {
  if (promisesOf(replication).frontEnds !== true) {
    const given = (["answer", "order"] as const).find((name) => wanted[name] !== undefined);
    if (given === undefined) return {};
    return contradiction(
      `${given} cannot be chosen with ${replication}: leave it out, or choose replication active.`,
    );
  }
  const { answer = version >= SINCE.uniformDefault ? "uniform" : "first", order = "sequencer" } = wanted;
  if (!ANSWERS.includes(answer)) return badRequest(`answer must be one of ${ANSWERS.join(", ")}.`);
  return ORDERINGS.includes(order)
    ? { answer, order }
    : badRequest(`order must be one of ${ORDERINGS.join(", ")}.`);
}

const isCount = (value: number): boolean => Number.isInteger(value) && value >= 1;
