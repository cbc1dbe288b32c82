/** Describes, for the operator, what a recovery would lose. */
import type { GroupId } from "../../../core/ids.ts";
import { isUnderWay } from "../../../core/replication/migration.ts";
import { promisesOf, type Replication } from "../../../core/replication/replications.ts";
import { PEER_VERSION } from "../../../core/world.ts";
import { openHandovers } from "../../catalog/handovers.ts";
import { isShadow } from "../../catalog/shadow.ts";
import { clusterVersion, type Catalog } from "../../catalog/state.ts";
import { keyspaceNamed } from "../../catalog/state.ts";
import { critical, type Problem, warning } from "../../report/diagnosis.ts";
import { alike, listOf, shardsOf } from "../../report/phrases.ts";
import type { Salvaged } from "./salvaged.ts";
import type { Survivor } from "./survivor.ts";
import type { TransactionReport } from "./transactions.ts";

export interface ShardReport extends Pick<Salvaged, "sources" | "keys" | "lastWrite" | "tail"> {
  readonly keyspace: string;
  readonly shard: number;
  readonly replication: Replication;
  /** How many full members it had, and how many of them are among the survivors. */
  readonly replicas: number;
  readonly left: number;
  /** The source of its data is a read replica. */
  readonly isFromReader: boolean;
  /** Quarantined writes that were left out of its log. */
  readonly skipped: readonly string[];
}

export interface Examination {
  readonly survivors: readonly Survivor[];
  /** The newest catalog of any survivor, without migrations, and with layouts that match the data. */
  readonly catalog: Catalog;
  readonly salvaged: ReadonlyMap<GroupId, Salvaged>;
  readonly shards: readonly ShardReport[];
  readonly transactions: readonly TransactionReport[];
  readonly problems: readonly Problem[];
}

type Findings = Pick<Examination, "survivors" | "catalog" | "shards" | "transactions">;

export const lossesOf = (findings: Findings): Problem[] => [
  ...ofShards(findings),
  ...alike(findings.transactions, ({ outcome }) => outcome).map(ofTransactions),
  ...ofCluster(findings),
];

function* ofShards({ shards: all, catalog }: Findings): Iterable<Problem> {
  // A shard that resharding has just added may not have started yet, and has had no keys. An earlier recovery
  // has reset `arrivals`, so ranges count too.
  const shards = all.filter(({ keyspace, shard, sources }) => {
    const { homes = Infinity, arrivals, ranges } = keyspaceNamed(catalog, keyspace)?.layout ?? {};
    if (sources.length > 0 || shard < homes) return true;
    return arrivals![shard]! > 0 || ranges!.some((range) => range.shard === shard);
  });
  const named = (is: (shard: ShardReport) => boolean): string[] =>
    alike(shards.filter(is), ({ keyspace }) => keyspace).map((same) =>
      shardsOf(
        same[0].keyspace,
        same.map(({ shard }) => shard),
      ),
    );
  const otherwise =
    "Add the directory of a node that held a replica, or restore the keyspace from a backup afterwards.";
  for (const which of named(({ sources }) => sources.length === 0))
    yield critical("shard-lost", `${which} will be empty: no copy is left`, otherwise);
  for (const which of named(
    ({ sources, left, isFromReader }) => sources.length > 0 && left === 0 && !isFromReader,
  ))
    yield critical(
      "shard-outdated",
      `${which} may lack writes: all that is left is a copy that was slow, had been dropped, or was not complete yet`,
      "Compare its last write with the time of the failure, since a slow node's copy is usually newer than any backup. If it lacks much, add the directory of another replica, or restore a backup afterwards.",
    );
  const fromReaders = shards.filter(({ left, isFromReader }) => left === 0 && isFromReader);
  yield* alike(fromReaders, ({ keyspace }) => keyspace).map(ofReaders);
  if (shards.some(({ left, replicas }) => left > 0 && left < replicas))
    yield warning(
      "recent-writes",
      "Acknowledged writes that had reached only the lost nodes are gone, and so are such changes of keyspaces and users",
      "Nothing here can list them. Compare the last writes with the time of the failure.",
    );
  const held = shards.flatMap(({ keyspace, shard, skipped }) =>
    [...new Set(skipped)].map((write) => `${write} in ${keyspace}/${shard}`),
  );
  if (held.length > 0)
    yield warning(
      "held-write",
      `Quarantined writes are skipped: ${listOf(held)}`,
      "A lost node may have acknowledged them. See `kvorum quarantine list` afterwards.",
    );
  const tail = shards.reduce((sum, shard) => sum + shard.tail, 0);
  if (tail > 0)
    yield warning(
      "log-tail",
      `Log entries that are not known to have been committed are kept (${tail})`,
      "Most were acknowledged. Expect that writes which timed out have happened too.",
    );
}

/** No write waited for a read replica, so only the time of its last entry bounds the loss. */
function ofReaders(same: readonly [ShardReport, ...ShardReport[]]): Problem {
  const which = shardsOf(
    same[0].keyspace,
    same.map(({ shard }) => shard),
  );
  const nodes = listOf([...new Set(same.flatMap(({ sources }) => sources))]);
  const earliest = Math.min(...same.map(({ lastWrite }) => lastWrite ?? 0));
  const missing =
    earliest === 0 ? "any write" : `writes acknowledged after ${new Date(earliest).toISOString()}`;
  return warning(
    "read-replica",
    `${which} will go on from read replicas at ${nodes}: ${missing} may be missing`,
    "A read replica lacks the writes that were on their way, and all since it was cut off. Compare each shard's last write with the time of the failure, or add the directory of a voter.",
  );
}

function ofTransactions(same: readonly [TransactionReport, ...TransactionReport[]]): Problem {
  const all = (field: "keys" | "missing"): string =>
    listOf([...new Set(same.flatMap((report) => report[field]))]);
  const which =
    same.length === 1
      ? "A transaction over several shards is"
      : `${same.length} transactions over several shards are`;
  const check = `Check ${all("keys") || "their keys"} and what is written with them; --json lists all.`;
  switch (same[0].outcome) {
    case "torn":
      return critical(
        "transaction-torn",
        `${which} torn: committed, but missing in ${all("missing")}`,
        check,
      );
    case "aborted":
      return warning(
        "transaction-in-doubt",
        `${which} in doubt, and will be aborted: nothing that is left shows a commit`,
        check,
      );
    case "completed":
      return warning(
        "transaction-completed",
        `${which} committed and half done, and will be completed`,
        "Nothing is lost by that.",
      );
  }
}

/** Under views one replica is enough to go on from, by a promotion if need be. */
const canGoOn = ({ replication, left, replicas }: ShardReport): boolean =>
  promisesOf(replication).views ? left > 0 : 2 * left > replicas;

function* ofCluster({ survivors, catalog, shards }: Findings): Iterable<Problem> {
  for (const { name, replication, migration } of catalog.keyspaces) {
    if (isShadow(name)) continue;
    if (isUnderWay(migration))
      yield warning(
        "migration",
        `The migration of ${name} is called off: it stays with ${replication}`,
        "Start it again afterwards.",
      );
  }
  for (const { name, phase } of openHandovers(catalog))
    if (phase === "copying" || phase === "switching")
      yield warning(
        "creation",
        `The creation of ${name} is called off: its keys stay in default`,
        "Create it again afterwards.",
      );
  if (clusterVersion(catalog) < PEER_VERSION)
    yield warning(
      "upgrade",
      "The old cluster was not upgraded to this version, and the new one will be",
      "Install this version on all machines. Older ones ignore the fence: never start them on the old directories.",
    );
  const fenced = survivors.filter(({ fence }) => fence !== null).map(({ identity }) => identity.name);
  const voters = survivors.filter(({ identity }) => catalog.systemVoters.includes(identity.node));
  if (fenced.length > 0)
    yield warning(
      "recovered-before",
      `An earlier recovery has fenced ${listOf(fenced)}`,
      "If its cluster has served, what was written there is not in these directories. Stop it yourself: it is not fenced.",
    );
  else if (2 * voters.length > catalog.systemVoters.length && shards.every(canGoOn))
    yield warning(
      "majority-left",
      "These directories are a majority of the system group, and enough for every shard, so the cluster may need no recovery",
      "Start their nodes and ask `kvorum doctor`: replacing lost nodes by empty ones loses nothing, unless it asks for a promotion.",
    );
}
