/**
 * Produces the moment after a cursor, from the journals of any replicas (src/server/backup/SPEC.md). The
 * coordinator keeps nothing between two moments, so any node can produce the next.
 */
import { inParallel } from "../attempts.ts";
import type { Cursor, ShardCursor } from "../endpoint.ts";
import { BackupError, Interruption } from "../errors.ts";
import { timeText } from "../repository/manifest.ts";
import type { KeyspaceInfo, ShardInfo } from "../../../api/keyspaces.ts";
import { type NodeId, nodeId } from "../../../core/ids.ts";
import { promisesOf } from "../../../core/replications.ts";
import { openHandovers } from "../../../node/catalog/handovers.ts";
import { wasRestoring } from "../../../node/catalog/restoring.ts";
import { type Catalog, DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import {
  caughtUp,
  Cutter,
  feedOf,
  type IndexedMark,
  NoConsistentCut,
  type OrderedSnapshot,
  type Snapshot,
} from "./cut.ts";
import type { Step } from "./feed.ts";
import type { Holder } from "./holder.ts";
import { AT_SNAPSHOT } from "./journal.ts";
import { accessOf, currentKeyspaces, titleOf } from "./shards.ts";

/** With each such time since the last moment, writes may pause for longer. */
const PATIENCE_MS = 5000;

export interface CursorStep extends Step {
  readonly cursor?: Cursor;
  readonly notes?: string[];
}

interface FollowedShard {
  readonly shard: ShardInfo;
  readonly isOrdered: boolean;
  readonly stored: ShardCursor;
  readonly floor: number;
}

/** The catalog, compared with a cursor. */
interface Survey {
  readonly shards: readonly FollowedShard[];
  readonly created: readonly string[];
  readonly dropped: readonly string[];
}

const ended = (why: string): BackupError => new BackupError(why, "Take a new backup.");

const floorsOf = ({ groups }: Catalog): ReadonlyMap<number, number> =>
  new Map(groups.map(({ id, numbers }) => [id, numbers?.floor ?? 0]));

const outlineOf = ({ shards, created, dropped }: Survey): string =>
  JSON.stringify([shards.map(({ floor }) => floor), created, dropped]);

/** `suppliers`: the snapshots whose replicas have opened journals. */
export function firstCursor(
  moment: Pick<Cursor, "time" | "whole" | "halfRestored">,
  keyspaces: readonly KeyspaceInfo[],
  suppliers: readonly Snapshot[],
): Cursor {
  const nodes = new Map(suppliers.map(({ shard, at }) => [shard.group, at]));
  const isFollowed = ({ shardList }: KeyspaceInfo): boolean =>
    shardList.some(({ group }) => nodes.has(group));
  const followed = keyspaces.filter(isFollowed).map(({ name, replication, shardList }) => ({
    name,
    replication,
    shards: shardList.map(({ group }) => ({ group, at: nodes.get(group)!, index: AT_SNAPSHOT, floor: 0 })),
  }));
  return { ...moment, followed, others: keyspaces.flatMap((each) => (isFollowed(each) ? [] : each.name)) };
}

export class CursorFeed {
  readonly #holder: Holder;
  readonly #cut: string;
  readonly #cursor: Cursor;
  readonly #cutter: Cutter;

  constructor(holder: Holder, cut: string, cursor: Cursor) {
    this.#holder = holder;
    this.#cut = cut;
    this.#cursor = cursor;
    this.#cutter = new Cutter(holder, cut, holder.node.inquiries.self);
  }

  /** Throws a `BackupError` if no later attempt can succeed. */
  async next(): Promise<CursorStep> {
    const survey = await this.#survey();
    const { version } = accessOf(this.#holder.node).catalog;
    this.#holder.tellAll({
      type: "stored",
      cut: feedOf(this.#cut),
      shards: survey.shards.map(({ shard, stored, isOrdered }) => [shard.group, stored.index, isOrdered]),
    });
    const [outcome] = await Promise.allSettled([this.#step(survey)]);
    // Also after a failure, which a drop may have caused.
    if (outlineOf(await this.#survey()) !== outlineOf(survey))
      throw new Interruption("the keyspaces are changing");
    if (outcome.status === "fulfilled")
      return { ...outcome.value, cursor: this.#withRestores(outcome.value.cursor, version) };
    if (!(outcome.reason instanceof NoConsistentCut)) throw outcome.reason;
    return { time: null, pauseMilliseconds: outcome.reason.pauseMilliseconds, changes: [] };
  }

  /** A keyspace that is not followed stays as whole as it last was. */
  #withRestores(cursor: Cursor, since: number): Cursor {
    const { catalog } = accessOf(this.#holder.node);
    const followed = cursor.followed.map(({ name }) => name);
    const halfRestored = [
      ...cursor.halfRestored.filter((name) => !followed.includes(name)),
      ...followed.filter((name) => wasRestoring(catalog, name, since)),
    ];
    return { ...cursor, halfRestored };
  }

  async #survey(): Promise<Survey> {
    const { followed, others, whole } = this.#cursor;
    const present = new Map((await currentKeyspaces(this.#holder.node)).map((each) => [each.name, each]));
    const { catalog } = accessOf(this.#holder.node);
    const known = [...followed.map(({ name }) => name), ...others];
    const created = whole ? [...present.keys()].filter((name) => !known.includes(name)) : [];
    // Later moments would have lost these keys, or have stale copies of them.
    const taker =
      openHandovers(catalog).find(({ phase }) => phase === "purging")?.name ??
      catalog.groups.find(({ keyspace, takenOver }) => takenOver !== undefined && created.includes(keyspace))
        ?.keyspace;
    if (taker !== undefined && known.includes(DEFAULT_KEYSPACE))
      throw ended(`${taker} has taken keys over from ${DEFAULT_KEYSPACE}`);
    const floors = floorsOf(catalog);
    const groupsOf = (list: readonly { readonly group: number }[]): string =>
      list.map(({ group }) => group).join();
    const shards = followed.flatMap(({ name, replication, shards: stored }) => {
      const now = present.get(name);
      if (now === undefined) return [];
      if (now.replication !== replication || groupsOf(now.shardList) !== groupsOf(stored))
        throw ended(`${name} was replaced, migrated or given more shards`);
      const isOrdered = promisesOf(now.replication).ordered;
      return now.shardList.map((shard, i) => ({
        shard,
        isOrdered,
        stored: stored[i]!,
        floor: floors.get(shard.group) ?? 0,
      }));
    });
    const dropped = known.filter((name) => !present.has(name));
    if (shards.length === 0 && !whole) throw ended("no keyspace is left to follow");
    return { shards, created, dropped };
  }

  async #step(survey: Survey): Promise<Required<CursorStep>> {
    const ordered = survey.shards.filter(({ isOrdered }) => isOrdered);
    const merging = survey.shards.filter(({ isOrdered }) => !isOrdered);
    // Mark the merging shards first, so that a moment contains nothing later than its time.
    const merged = await inParallel(merging, Infinity, (each) => this.#markMerging(each));
    const lost = [...new Set(merging.flatMap(({ shard }, i) => (merged[i] === null ? shard.keyspace : [])))];
    const attempt = Math.max(1, Math.ceil((this.#holder.node.wall() - this.#cursor.time) / PATIENCE_MS));
    const { snapshots, time, pauseMilliseconds } = await this.#cutter.moment(
      ordered.map(({ shard }) => shard),
      attempt,
      (i, commandNumber, earlier) => this.#markOrdered(ordered[i]!, commandNumber, earlier?.at),
    );
    const marked = [
      ...ordered.map((each, i) => ({
        ...each,
        mark: snapshots[i]!,
        floor: this.#floorAt(each, snapshots[i]!),
      })),
      ...merging.flatMap((each, i) =>
        lost.includes(each.shard.keyspace) ? [] : { ...each, mark: merged[i]! },
      ),
    ];
    const changes = marked
      .filter(({ mark, stored }) => mark.index !== stored.index || mark.at !== stored.at)
      .map(({ mark, stored, isOrdered }) =>
        mark.read({ type: "changes", withMeta: isOrdered, stretch: [stored.index, mark.index] }),
      );
    const reached = marked.map(({ stored: { group }, mark: { at, index }, floor }) => ({
      group,
      at,
      index,
      floor,
    }));
    return { time, pauseMilliseconds, changes, ...this.#advanced(time, reached, survey, lost) };
  }

  /**
   * The history that a mark belongs to. After a failover, a replica that has not applied the new floor may still
   * hold entries that the others have lost, and whose indexes they will use again.
   */
  #floorAt({ shard, stored, floor }: FollowedShard, { state }: OrderedSnapshot): number {
    if (state.floor >= floor) return floor;
    const { groups } = accessOf(this.#holder.node).catalog;
    return groups.find(({ id }) => id === shard.group)?.view === undefined ? floor : stored.floor;
  }

  #advanced(
    time: number,
    reached: readonly ShardCursor[],
    { created, dropped }: Survey,
    lost: readonly string[],
  ): Pick<Required<CursorStep>, "cursor" | "notes"> {
    const before = this.#cursor;
    const byGroup = new Map(reached.map((each) => [each.group, each]));
    const followed = before.followed
      .filter(({ name }) => !dropped.includes(name) && !lost.includes(name))
      .map((each) => ({ ...each, shards: each.shards.map(({ group }) => byGroup.get(group)!) }));
    const others = [...before.others, ...created, ...lost].filter((name) => !dropped.includes(name));
    const last = timeText(before.time);
    const notes = [
      ...created.map((name) => `${name} was created after ${last}, and is only in later backups`),
      ...dropped.map((name) => `${name} was dropped after ${last}`),
      ...lost.map((name) => `${name} is as of ${last}: the replica that supplied its changes was lost`),
    ];
    return { cursor: { ...before, time, followed, others }, notes };
  }

  /** Replicas that merge have different records, so none can stand in for another. */
  async #markMerging({ shard, stored }: FollowedShard): Promise<IndexedMark | null> {
    const at = nodeId(stored.at);
    return this.#isUp(at) ? this.#cutter.markAfter(shard, at, stored.index, false) : null;
  }

  async #markOrdered(
    { shard, stored, floor }: FollowedShard,
    commandNumber: number,
    preferred = nodeId(stored.at),
  ): Promise<IndexedMark & OrderedSnapshot> {
    const gone = (): Error => ended(`no running replica of ${titleOf(shard)} has its changes`);
    let passing: Interruption | undefined;
    for (const at of new Set([preferred, ...shard.replicas])) {
      if (!this.#isUp(at) || (stored.index === AT_SNAPSHOT && at !== stored.at)) continue;
      try {
        const mark = await caughtUp(commandNumber, async () => {
          const found = await this.#cutter.markAfter(shard, at, stored.index, floor === stored.floor);
          if (found === null) throw gone();
          return found;
        });
        if (mark.index >= stored.index) return mark;
        passing = new NoConsistentCut("a replica is behind");
      } catch (error) {
        if (error instanceof Interruption) passing = error;
        else if (!(error instanceof BackupError)) throw error;
      }
    }
    throw passing ?? gone();
  }

  #isUp(node: NodeId): boolean {
    return this.#holder.node.nodes().some(({ id, up }) => id === node && up);
  }
}
