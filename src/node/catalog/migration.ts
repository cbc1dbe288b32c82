/**
 * The catalog's part of a migration: it collects what nodes report, and decides what becomes of a seal
 * (../moving/migration/SPEC.md).
 */
import type { MigrationTarget, MigrationRequest } from "../../api/admin.ts";
import { migratesText } from "../../core/reasons.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { LogIndex, Millis } from "../../core/replication/machine.ts";
import { isUnderWay, type Migration } from "../../core/replication/migration.ts";
import { isMerging, promisesOf, type ReplicationChoice } from "../../core/replication/replications.ts";
import { SINCE } from "../../core/versions.ts";
import { isBounded, keptMinInSync, keyspaceSpec, protocolText } from "./keyspace.ts";
import { type Refusal, type Outcome, contradiction, changePending, noKeyspace } from "./refusal.ts";
import { withShadow } from "./shadow.ts";
import { cutsKeyGroup } from "./splitting.ts";
import {
  type Catalog,
  type CatalogGroup,
  type CatalogKeyspace,
  type CatalogNode,
  clusterVersion,
  DEFAULT_KEYSPACE,
  isPlanned,
  keyspaceNamed,
} from "./state.ts";
import { firstView, preservedAck } from "./views.ts";

/** Bounded, because each attempt pauses the keyspace. */
const MAX_ATTEMPTS = 5;

/** A replica has stopped just before the seal, and its state is durable up to `base`. */
export interface Sealed {
  readonly group: GroupId;
  readonly base: LogIndex;
  readonly leads: boolean;
}

export type Finding =
  | { readonly is: "ready" }
  | { readonly is: "sealed"; readonly replicas: readonly Sealed[] }
  | { readonly is: "copying"; readonly keys: number }
  | { readonly is: "copied"; readonly marks: Readonly<Record<GroupId, string>> }
  | { readonly is: "impossible"; readonly reason: string }
  | { readonly is: "stuck"; readonly reason: string }
  | { readonly is: "serving"; readonly pauses: readonly Millis[] };

interface Report {
  readonly type: "migration-report";
  readonly name: string;
  readonly step: number;
  readonly node: NodeId;
  readonly finding: Finding;
}

export type MigrationCommand = MigrationRequest | Report;

/** A keyspace and its groups. */
interface Subject {
  readonly keyspace: CatalogKeyspace;
  readonly groups: readonly CatalogGroup[];
}

export function changeMigration(catalog: Catalog, command: MigrationCommand): Outcome {
  const { name } = command;
  const keyspace = keyspaceNamed(catalog, name);
  if (keyspace === undefined) return noKeyspace(name);
  const subject = { keyspace, groups: catalog.groups.filter((group) => group.keyspace === name) };
  const step = catalog.version + 1;
  const next =
    command.type === "migration-start"
      ? start(catalog, subject, command.to)
      : command.type === "migration-cancel"
        ? cancel(subject, step)
        : applyReport(subject, command, step);
  if ("code" in next) return next;
  const groups = new Map(next.groups.map((group) => [group.id, group]));
  const { migration } = next.keyspace;
  return {
    changes: withShadow(
      {
        nextGroup: catalog.nextGroup,
        keyspaces: catalog.keyspaces.map((each) => (each === keyspace ? next.keyspace : each)),
        groups: catalog.groups.map((group) => groups.get(group.id) ?? group),
      },
      next.keyspace,
    ),
    detail: isUnderWay(migration)
      ? migratesText(name, protocolText(keyspace), protocolText(migration!.to))
      : `${name} stays with ${protocolText(next.keyspace)}`,
  };
}

/** A migration waits for every holder, and no replica moves meanwhile. So it fails when a holder is lost. */
export function withoutStalledMigrations(catalog: Catalog): Pick<Catalog, "keyspaces" | "groups"> {
  let { keyspaces, groups } = catalog;
  for (const { name, migration } of catalog.keyspaces) {
    const lost = isUnderWay(migration) ? lostHolderOf(catalog, name) : undefined;
    if (lost === undefined) continue;
    const finding = {
      is: "impossible",
      reason: `${lost.name} is lost, and its replicas have to be replaced`,
    } as const;
    const report = { type: "migration-report", name, step: migration!.step, node: lost.id, finding } as const;
    const failed = changeMigration({ ...catalog, keyspaces, groups }, report);
    if ("changes" in failed) ({ keyspaces = keyspaces, groups = groups } = failed.changes);
  }
  return { keyspaces, groups };
}

const lostHolderOf = ({ nodes, groups }: Catalog, name: string): CatalogNode | undefined =>
  nodes.find(
    ({ id, lost }) => lost && groups.some((group) => group.keyspace === name && group.replicas.includes(id)),
  );

/** Why something has to wait for a migration of one of these keyspaces; null: none is under way. */
export function blockingMigration(keyspaces: readonly CatalogKeyspace[]): string | null {
  const found = keyspaces.find(({ migration }) => isUnderWay(migration));
  if (found === undefined) return null;
  return `"${found.name}" is migrating to ${found.migration!.to.replication}: wait for that, or call it off (kvorum keyspace alter ${found.name} --cancel).`;
}

const choiceOf = ({
  replication,
  quorum,
  conflicts,
  ack,
  answer,
  order,
  minInSync,
}: ReplicationChoice): ReplicationChoice => ({
  replication,
  quorum,
  conflicts,
  ...(ack && { ack }),
  ...(answer && { answer }),
  ...(order && { order }),
  ...(minInSync && { minInSync }),
});

function start(catalog: Catalog, subject: Subject, target: MigrationTarget): Subject | Refusal {
  const { keyspace, groups } = subject;
  const { name, replicas, shards, placement, replication: from, migration: last } = keyspace;
  const never = whyNever(keyspace, target, clusterVersion(catalog));
  if (never !== null && target.replication !== from) return contradiction(never);
  const { minInSync: _minimum, ...choice } = choiceOf(keyspace);
  const minInSync = promisesOf(target.replication).views && keptMinInSync(keyspace);
  const kept = { ...(target.replication === from && choice), ...(minInSync && { minInSync }) };
  const declared = { ...kept, ...target, name, replicas, shards, placement };
  const spec = keyspaceSpec(declared, replicas, clusterVersion(catalog));
  if ("code" in spec) return spec;
  const to = choiceOf(spec);
  const present = isUnderWay(last) ? last!.to : keyspace;
  const keepsMinimum = (target.minInSync ?? present.minInSync) === present.minInSync;
  if (protocolText(to) === protocolText(present) && keepsMinimum) return subject;
  const other = blockingMigration([keyspace]);
  if (other !== null) return changePending(other);
  if (never !== null) return contradiction(never);
  const lost = lostHolderOf(catalog, name);
  if (lost !== undefined)
    return changePending(
      `${lost.name} is lost, and has replicas of "${name}": start, replace or remove it first.`,
    );
  // The planner may not have begun to drain a removed node yet, and could not while the keyspace migrates.
  const leaving = new Set(
    isPlanned(catalog) ? catalog.nodes.flatMap((node) => (node.leaving ? node.id : [])) : [],
  );
  const moving = groups.find((group) =>
    group.settled.some((node) => leaving.has(node) || !group.replicas.includes(node)),
  );
  if (moving !== undefined)
    return changePending(`Replicas of ${name}/${moving.shard} are moving to other nodes (kvorum status).`);
  // Shards may have fewer replicas than the keyspace asks for, and older nodes do not lower R and W for that.
  const holders = Math.min(...groups.map((group) => group.replicas.length));
  if (!isPlanned(catalog) && to.quorum !== null && Math.max(to.quorum.r, to.quorum.w) > holders)
    return contradiction(
      `"${name}" has only ${holders} of its ${replicas} replicas, too few for ${protocolText(to)}: add nodes, or lower R and W.`,
    );
  const migration: Migration = {
    from,
    to,
    phase: "catching-up",
    step: catalog.version + 1,
    attempt: 1,
    reported: [],
  };
  return { keyspace: { ...keyspace, migration }, groups };
}

function whyNever(
  { name, replication, readReplicas, layout, limits, hasKeyGroups, shards, groups }: CatalogKeyspace,
  to: MigrationTarget,
  version: number,
): string | null {
  const instead = "Create another keyspace and copy the keys.";
  if (!promisesOf(replication).ordered)
    return `"${name}" cannot migrate: ${replication} has no common log in which a last write could be fixed. ${instead}`;
  // Merging keyspaces have no layout, so each shard must have the slots that the hash alone would give one.
  const areWhole =
    hasKeyGroups === true ||
    (hasKeyGroups === false && version >= SINCE.splitsOnRequest && !cutsKeyGroup(layout));
  const isEven = areWhole && groups.length === shards && layout?.ranges.length === shards;
  if (isMerging(to.replication) && layout?.bySlot === true && !isEven)
    return `"${name}" cannot migrate to ${to.replication}: it was resharded. ${instead}`;
  if (isMerging(to.replication) && isBounded(limits))
    return `"${name}" cannot migrate to ${to.replication}, which keeps no size limit. Remove it first: kvorum keyspace alter ${name} --max-bytes 0 --eviction noeviction.`;
  if (isMerging(to.replication) && readReplicas !== undefined)
    return `"${name}" cannot migrate to ${to.replication}, which has no log for read replicas to follow. Drop them first: kvorum keyspace alter ${name} --no-read-replicas.`;
  if (isMerging(to.replication))
    return name === DEFAULT_KEYSPACE
      ? `"${name}" cannot migrate to ${to.replication}: it also holds scripts and functions. ${instead}`
      : null;
  return promisesOf(to.replication).ordered
    ? null
    : `No keyspace can migrate to ${to.replication}. ${instead}`;
}

function cancel(subject: Subject, step: number): Subject | Refusal {
  const { name, migration } = subject.keyspace;
  if (isUnderWay(migration)) return enter(subject, { phase: "cancelled", step });
  const late = migration?.phase === "done" ? `: it has switched to ${migration.to.replication} already` : "";
  return contradiction(`"${name}" is not migrating${late}.`);
}

const amend = ({ keyspace, groups }: Subject, news: Partial<Migration>): Subject => ({
  keyspace: { ...keyspace, migration: { ...keyspace.migration!, ...news } },
  groups,
});

const enter = (
  { keyspace, groups }: Subject,
  news: Partial<Migration> & Pick<Migration, "phase" | "step">,
): Subject =>
  amend(
    { keyspace, groups: groups.map(({ sealed: _sealed, copied: _copied, ...group }) => group) },
    { ...news, reported: [] },
  );

function applyReport(subject: Subject, report: Report, step: number): Subject | Refusal {
  const { migration } = subject.keyspace;
  const { node, finding } = report;
  if (migration?.step !== report.step) return contradiction("That step of the migration is over.");
  if (finding.is === "impossible") return enter(subject, { phase: "failed", step, reason: finding.reason });
  if (finding.is === "copying") return amend(subject, { keys: { ...migration.keys, [node]: finding.keys } });
  if (finding.is === "copied") {
    const { marks } = finding;
    return {
      ...subject,
      groups: subject.groups.map((group) =>
        group.id in marks ? { ...group, copied: marks[group.id]! } : group,
      ),
    };
  }
  if (finding.is === "stuck") {
    const { attempt } = migration;
    const { reason } = finding;
    return attempt < MAX_ATTEMPTS
      ? enter(subject, { phase: "catching-up", step, reason, attempt: attempt + 1 })
      : enter(subject, { phase: "failed", step, reason });
  }
  if (migration.reported.includes(node)) return subject;
  const reported = [...migration.reported, node];
  if (finding.is === "serving") {
    const { ms = 0, shards = 0 } = migration.pause ?? {};
    const pause = { ms: Math.max(ms, ...finding.pauses), shards: shards + finding.pauses.length };
    return amend(subject, { reported, pause });
  }
  if (finding.is === "ready") {
    const areReady = subject.groups.every(({ replicas }) =>
      replicas.every((each) => reported.includes(each)),
    );
    return areReady ? enter(subject, { phase: "sealing", step }) : amend(subject, { reported });
  }
  const told = new Map(finding.replicas.map((sealed) => [sealed.group, sealed]));
  const groups = subject.groups.map((group) => withSealed(group, node, told.get(group.id)));
  const next = amend({ ...subject, groups }, { reported });
  return groups.every(isSealed) ? switched(next, step) : next;
}

function withSealed(group: CatalogGroup, node: NodeId, told: Sealed | undefined): CatalogGroup {
  if (told === undefined) return group;
  const { base, by } = group.sealed ?? { base: told.base, by: [] };
  if (base !== told.base) return group;
  return { ...group, sealed: { base, by: told.leads ? [node, ...by] : [...by, node] } };
}

const isSealed = ({ replicas, sealed }: CatalogGroup): boolean =>
  replicas.every((node) => sealed?.by.includes(node) === true);

function switched(subject: Subject, step: number): Subject {
  const { ack: _ack, answer: _answer, order: _order, minInSync: _minimum, ...rest } = subject.keyspace;
  const { from, to } = rest.migration!;
  const keyspace = {
    ...withoutLeaderRegion(rest, to),
    ...to,
    formerly: [...new Set([...(rest.formerly ?? []), from])],
  };
  const groups = subject.groups.map(({ view: _view, ...group }): CatalogGroup => {
    const { base, by } = group.sealed!;
    const founders = by.filter((node) => group.replicas.includes(node));
    // No epoch has ever been above the catalog's version, so late news of an earlier view fits no later one.
    const view = promisesOf(to.replication).views && {
      ...firstView(founders, preservedAck(to)),
      epoch: step,
    };
    return {
      ...group,
      founders,
      departed: [],
      settled: founders,
      era: { number: step, base },
      ...(view && { view }),
    };
  });
  return enter({ keyspace, groups }, { phase: "done", step });
}

/** A protocol without leaders has no use for one, and a later change of the keyspace would be refused for it. */
function withoutLeaderRegion(keyspace: CatalogKeyspace, { replication }: ReplicationChoice): CatalogKeyspace {
  const { leaderRegion: _region, ...leaderless } = keyspace;
  return promisesOf(replication).leader ? keyspace : leaderless;
}
