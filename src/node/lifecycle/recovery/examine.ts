/**
 * Determines what can be recovered from a cluster's surviving data directories, and what is lost. Only their
 * working copies are changed.
 */
import { type GroupId, SYSTEM_GROUP } from "../../../core/ids.ts";
import { firstSlotLayout } from "../../../core/placement/resharding.ts";
import { isUnderWay } from "../../../core/replication/migration.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import { CatalogApplier } from "../../replicas/catalog-applier.ts";
import { applyCatalogCommand } from "../../catalog/commands.ts";
import { withHandoversCalledOff, withPrefixesToAssign } from "../../catalog/handovers.ts";
import { isRanged } from "../../catalog/ranges.ts";
import { type Catalog, type CatalogKeyspace, DEFAULT_KEYSPACE, EMPTY_CATALOG } from "../../catalog/state.ts";
import type { Problem } from "../../report/diagnosis.ts";
import { lossesOf, type ShardReport, type Examination } from "./losses.ts";
import { salvageMerging } from "./merging.ts";
import { bestCopy } from "./ordered-logs.ts";
import { OrderedShard } from "./ordered.ts";
import { salvagePerKey } from "./per-key.ts";
import { completeCreations, incompleteCreations, settlePrefixes } from "./prefixes.ts";
import { QuarantineFilter, withReportsOf } from "./quarantined.ts";
import { settleRanges } from "./ranges.ts";
import { membersLeft, type Salvaged, type ShardRemains } from "./salvaged.ts";
import { emptyRecords, type Survivor, takeCopies } from "./survivor.ts";
import { settleTransactions } from "./transactions.ts";

/** Call only once for these survivors. The result is empty if none of them has received a catalog. */
export async function newestCatalog(survivors: readonly Survivor[]): Promise<Catalog> {
  const best = bestCopy(takeCopies(survivors, SYSTEM_GROUP));
  if (best === undefined) return EMPTY_CATALOG;
  const { offline, commands } = best;
  const applier = new CatalogApplier(offline.records, () => undefined);
  for (const { index, command } of commands.filter((entry) => entry.index > offline.records.appliedIndex))
    await offline.change(
      () => applier.apply(index, command),
      () => applier.meta(),
    );
  return withReportsOf(survivors, applier.catalog);
}

export async function examine(
  survivors: readonly Survivor[],
  newest: Catalog,
  onShard?: (done: number, total: number) => void,
): Promise<Examination> {
  const found = new Map<ShardRemains, Salvaged>();
  const ordered = new Map<GroupId, OrderedShard>();
  const salvageAll = async (
    from: Catalog,
    isWanted: (keyspace: CatalogKeyspace) => boolean,
  ): Promise<void> => {
    for (const remains of remainsOf(survivors, from, from.keyspaces.filter(isWanted))) {
      onShard?.(found.size, from.groups.length);
      const shard = await salvage(remains);
      found.set(remains, shard);
      if (shard instanceof OrderedShard) ordered.set(remains.group.id, shard);
    }
  };
  await salvageAll(withChangesCalledOff(newest), ({ name }) => name === DEFAULT_KEYSPACE);
  const completed = await completeCreations(newest, [...ordered.values()]);
  const catalog = withChangesCalledOff(completed);
  await salvageAll(catalog, ({ name }) => name !== DEFAULT_KEYSPACE);
  // Settle transactions first: they may write to keys that then change their shard.
  const transactions = await settleTransactions(ordered);
  const ofPrefixes = [
    ...incompleteCreations(newest, catalog, ordered),
    ...(await settlePrefixes(catalog, ordered)),
  ];
  const hasPrefixes = [...ordered.values()].some((shard) => shard.state().prefixes !== null);
  const keyspaces: CatalogKeyspace[] = [];
  const ofRanges: Problem[] = [];
  for (const known of catalog.keyspaces) {
    // The surviving catalog may be older than the resharding that a shard has seen.
    const isResharded = known.groups.some((id) => ordered.get(id)?.state().ownership?.bySlot === true);
    const keyspace = isResharded ? { layout: firstSlotLayout(known.shards), ...known } : known;
    if (isRanged(keyspace)) {
      const { layout, problems } = await settleRanges(
        keyspace,
        keyspace.groups.map((id) => ordered.get(id)!),
      );
      keyspaces.push({ ...keyspace, layout });
      ofRanges.push(...problems);
    } else keyspaces.push(keyspace);
  }
  const shards = [...found].map(([remains, shard]) => reportOf(remains, shard));
  return {
    survivors,
    catalog: { ...catalog, keyspaces, ...(hasPrefixes && { handovers: withPrefixesToAssign(catalog) }) },
    salvaged: new Map([...found].map(([{ group }, shard]) => [group.id, shard])),
    shards,
    transactions,
    problems: [
      ...lossesOf({ survivors, catalog: completed, shards, transactions }),
      ...ofRanges,
      ...ofPrefixes,
    ],
  };
}

const withChangesCalledOff = (catalog: Catalog): Catalog =>
  catalog.keyspaces
    .filter(({ migration }) => isUnderWay(migration))
    .reduce(
      (before, { name }) => applyCatalogCommand(before, { type: "migration-cancel", name }).catalog,
      withHandoversCalledOff(catalog),
    );

function* remainsOf(
  survivors: readonly Survivor[],
  catalog: Catalog,
  keyspaces: readonly CatalogKeyspace[],
): Iterable<ShardRemains> {
  const groups = new Map(catalog.groups.map((group) => [group.id, group]));
  for (const keyspace of keyspaces) {
    const { external, ordered } = promisesOf(keyspace.replication);
    if (external === true) continue;
    for (const id of keyspace.groups) {
      yield {
        keyspace,
        group: groups.get(id)!,
        filter: new QuarantineFilter(catalog, id, ordered),
        copies: takeCopies(survivors, id),
        blank: emptyRecords(survivors[0]!, id),
      };
    }
  }
}

async function salvage(remains: ShardRemains): Promise<Salvaged> {
  const { name, replication } = remains.keyspace;
  const { ordered, merges } = promisesOf(replication);
  try {
    if (ordered) return await OrderedShard.salvage(remains);
    return await (merges === true ? salvageMerging(remains) : salvagePerKey(remains));
  } catch (cause) {
    throw new Error(`the log of ${name}/${remains.group.shard} cannot be applied: ${String(cause)}`, {
      cause,
    });
  }
}

function reportOf(remains: ShardRemains, { sources, keys, lastWrite, tail }: Salvaged): ShardReport {
  const { keyspace, group, copies, filter } = remains;
  return {
    keyspace: keyspace.name,
    shard: group.shard,
    replication: keyspace.replication,
    replicas: group.settled.length,
    left: membersLeft(remains),
    isFromReader: copies.some(
      ({ survivor: { identity } }) =>
        sources.includes(identity.name) && group.readers?.includes(identity.node),
    ),
    sources,
    keys,
    lastWrite,
    tail,
    skipped: filter.skipped,
  };
}
