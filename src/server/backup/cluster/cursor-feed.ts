/**
 * Produces the moment after a cursor, from the journals of any replicas (src/server/backup/SPEC.md). The cursor
 * has all the state that matters, so any node can produce the next.
 */
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import { openHandovers } from "../../../node/catalog/handovers.ts";
import { incompleteAmong, wasRestoring } from "../../../node/catalog/restoring.ts";
import { DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import { inParallel } from "../attempts.ts";
import type { Changes, Cursor } from "../endpoint.ts";
import { BackupError, Interruption } from "../errors.ts";
import { specSchema } from "../repository/manifest.ts";
import type { OutlinedKeyspace } from "../repository/outlines.ts";
import { Cutter, feedOf, NoConsistentCut, type Snapshot } from "./cut.ts";
import type { Holder, StoredShard } from "./holder.ts";
import { AT_SNAPSHOT } from "./journal.ts";
import type { KeyspaceProbes } from "./probes.ts";
import { accessOf, currentKeyspaces } from "./shards.ts";
import type { Chunks } from "./snapshot-chunks.ts";
import { type SourceMark, SourceReplicas } from "./source-replicas.ts";

/** With each such time since a keyspace's last moment, writes may pause for longer. */
const PATIENCE_MS = 5000;

/** If `time` is null, the changes wait for the next step. */
type Step = Omit<Changes, "parts"> & { readonly changes: readonly Chunks[] };

/** The keyspaces that the backup covers now. */
interface Survey {
  readonly keyspaces: readonly KeyspaceInfo[];
  /** The keyspaces of whose keys `default` still has stale copies. */
  readonly handedOver: string[];
  /** Differs if shards, histories or the owners of keys do. */
  readonly shape: string;
}

const isFollowable = ({ replication }: KeyspaceInfo): boolean => promisesOf(replication).perKey !== true;

/** Joins the sets that overlap, and leaves out those of fewer than two names. */
function merged(sets: readonly (readonly string[])[]): string[][] {
  const setOf = new Map<string, string[]>();
  for (const set of sets) {
    const joined = [...new Set([...new Set(set)].flatMap((name) => setOf.get(name) ?? name))].sort();
    for (const name of joined) setOf.set(name, joined);
  }
  return [...new Set(setOf.values())].filter((names) => names.length > 1);
}

/** `sources`: the snapshots whose replicas have opened journals. */
export function firstCursor(
  moment: Omit<Cursor, "followed" | "others" | "takesCopies">,
  keyspaces: readonly KeyspaceInfo[],
  sources: readonly Snapshot[],
): Cursor {
  const nodes = new Map(sources.map(({ shard, at }) => [shard.group, at]));
  const isFollowed = ({ shardList }: KeyspaceInfo): boolean =>
    shardList.some(({ group }) => nodes.has(group));
  const followed = keyspaces.filter(isFollowed).map(({ name, replication, shardList }) => ({
    name,
    replication,
    shards: shardList.map(({ group }) => ({ group, at: nodes.get(group)!, index: AT_SNAPSHOT, floor: 0 })),
  }));
  return { ...moment, followed, others: keyspaces.flatMap((each) => (isFollowed(each) ? [] : each.name)) };
}

/** One step of a feed. */
export class CursorFeed {
  /** Why a keyspace is not part of the moment, by its name. */
  readonly #troubles = new Map<string, Error>();
  readonly #holder: Holder;
  readonly #probes: KeyspaceProbes;
  readonly #cut: string;
  readonly #cursor: Cursor;
  readonly #cutter: Cutter;
  readonly #sources: SourceReplicas;
  #pauseMilliseconds = 0;

  constructor(holder: Holder, probes: KeyspaceProbes, cut: string, cursor: Cursor) {
    this.#holder = holder;
    this.#probes = probes;
    this.#cut = cut;
    this.#cursor = cursor;
    this.#cutter = new Cutter(holder, cut, holder.node.inquiries.self);
    this.#sources = new SourceReplicas(holder.node, this.#cutter, cursor);
  }

  /** Throws a `BackupError` if no later attempt can succeed. */
  async next(): Promise<Step> {
    const survey = await this.#survey();
    const { version } = accessOf(this.#holder.node).catalog;
    const followable = survey.keyspaces.filter(isFollowable);
    this.#tellStored(followable);
    const moment = await this.#moment(await this.#warmUp(followable));
    if ((await this.#survey()).shape !== survey.shape) throw new Interruption("the keyspaces are changing");
    const pauseMilliseconds = this.#pauseMilliseconds;
    const troubles = [...this.#troubles].map(([name, { message }]) => ({ name, reason: message }));
    if (moment === null) return { time: null, pauseMilliseconds, changes: [], troubles };

    const { time, marks } = moment;
    const changes = marks
      .filter(({ at, index, stored }) => index !== stored.index || at !== stored.at)
      .map(({ read, index, stored, state }) =>
        read({ type: "changes", withMeta: state !== null, stretch: [stored.index, index] }),
      );
    const cursor = this.#advanced(survey, time, marks, version);
    const notes = cursor.others
      .filter((name) => !this.#cursor.others.includes(name))
      .map((name) => `${name} is a new paxos keyspace, and is only in later backups`);
    const keyspaces = survey.keyspaces.map((each) => this.#outlineOf(each, cursor, survey));
    return { time, pauseMilliseconds, changes, cursor, notes, keyspaces, troubles };
  }

  async #survey(): Promise<Survey> {
    const { node } = this.#holder;
    const { whole, scope } = this.#cursor;
    const all = await currentKeyspaces(node);
    if (scope.cluster !== node.status().cluster)
      throw new BackupError("the node belongs to another cluster", "Take a new backup.");
    const keyspaces = all.filter(
      ({ name, replication }) =>
        (whole || scope.keyspaces.includes(name)) && !promisesOf(replication).external,
    );
    const { catalog } = accessOf(node);
    const handedOver = openHandovers(catalog).flatMap(({ name, phase }) => (phase === "purging" ? name : []));
    const groups = catalog.groups.map(({ id, keyspace, numbers }) => [id, keyspace, numbers?.floor]);
    return { keyspaces, handedOver, shape: JSON.stringify([groups, catalog.nextGroup, handedOver]) };
  }

  #tellStored(keyspaces: readonly KeyspaceInfo[]): void {
    const shards = keyspaces.flatMap(({ replication, shardList }) =>
      shardList.flatMap(({ group }): StoredShard[] => {
        const stored = this.#sources.storedOf(group);
        if (stored === undefined) return [];
        return [[group, stored.index, promisesOf(replication).ordered, stored.copy ?? group]];
      }),
    );
    this.#holder.tellAll({ type: "stored", cut: feedOf(this.#cut), shards });
  }

  /** Marks the journals of the keyspaces that answer in time. Merging shards are not marked again. */
  async #warmUp(keyspaces: readonly KeyspaceInfo[]): Promise<SourceMark[]> {
    const outcomes = await inParallel(keyspaces, Infinity, async (keyspace) => {
      const outcome = await this.#probes.run(this.#cut, keyspace.name, () =>
        this.#sources.warmUp(keyspace, this.#lagOf(keyspace.name)),
      );
      if (!(outcome instanceof Error)) return outcome;
      this.#troubles.set(keyspace.name, outcome);
      return [];
    });
    return outcomes.flat();
  }

  /** Tries once more without the keyspaces that are in the way. Null: no keyspace is part of a moment. */
  async #moment(warm: readonly SourceMark[]): Promise<{ time: number; marks: SourceMark[] } | null> {
    for (let tries = 0; tries < 2; tries++) {
      const left = warm.filter(({ shard }) => !this.#troubles.has(shard.keyspace));
      if (left.length === 0 && this.#troubles.size > 0) break;
      const ordered = left.flatMap(({ state, ...mark }) => (state === null ? [] : { ...mark, state }));
      const lag = Math.max(1, ...ordered.map(({ shard }) => this.#lagOf(shard.keyspace)));
      try {
        const { snapshots, time, pauseMilliseconds } = await this.#cutter.moment(
          ordered.map(({ shard }) => shard),
          Math.ceil(lag / PATIENCE_MS),
          (i, commandNumber, earlier = ordered[i]!) => this.#sources.markAgain(earlier, commandNumber),
          ordered,
        );
        this.#pauseMilliseconds += pauseMilliseconds;
        return { time, marks: [...snapshots, ...left.filter(({ state }) => state === null)] };
      } catch (error) {
        if (!(error instanceof NoConsistentCut)) throw error;
        this.#pauseMilliseconds += error.pauseMilliseconds;
        for (const name of error.keyspaces) this.#troubles.set(name, error);
      }
    }
    return null;
  }

  #advanced({ keyspaces }: Survey, time: number, marks: readonly SourceMark[], since: number): Cursor {
    const before = this.#cursor;
    const reached = new Map(marks.map((mark) => [mark.shard.group, this.#sources.reachedBy(mark)]));
    const followed = keyspaces.filter(isFollowable).map(({ name, replication, shardList }) => ({
      name,
      replication,
      shards: shardList.flatMap(({ group }) => reached.get(group) ?? this.#sources.storedOf(group) ?? []),
      ...(this.#troubles.has(name) && { time: this.#timeOf(name) }),
    }));
    const others = keyspaces.flatMap((each) => (isFollowable(each) ? [] : each.name));
    const { catalog } = accessOf(this.#holder.node);
    // A keyspace that is not part of the moment stays as whole as it last was.
    const isAbsent = (name: string): boolean => this.#troubles.has(name) || others.includes(name);
    const halfRestored = keyspaces
      .map(({ name }) => name)
      .filter((name) =>
        isAbsent(name) ? before.halfRestored.includes(name) : wasRestoring(catalog, name, since),
      );
    const incomplete = [
      ...(before.incomplete ?? []).filter(isAbsent),
      ...incompleteAmong(
        catalog,
        halfRestored.filter((name) => !isAbsent(name)),
      ),
    ];
    const linked = merged([...(before.linked ?? []), ...this.#links(keyspaces, marks)]);
    return { ...before, time, followed, others, halfRestored, incomplete, linked };
  }

  /** Sets of keyspaces that may share transactions, or between which keys have moved (BK19). */
  #links(keyspaces: readonly KeyspaceInfo[], marks: readonly SourceMark[]): string[][] {
    const { followed } = this.#cursor;
    const { groups } = accessOf(this.#holder.node).catalog;
    const names = new Map(marks.map(({ shard }) => [shard.group, shard.keyspace]));
    const known = marks.map(({ shard, partners }) => [
      shard.keyspace,
      ...[...(partners?.groups ?? [])].flatMap((group) => names.get(group) ?? []),
    ]);
    const uncertain = marks.flatMap(({ shard, partners, stored }) => {
      if (partners === null) return [];
      const hasForgotten = !partners.isComplete && stored.index === AT_SNAPSHOT && stored.copy !== undefined;
      // Only a decider knows all participants, so a partner that does not report may hide any others.
      return hasForgotten || [...partners.groups].some((group) => !names.has(group)) ? shard.keyspace : [];
    });
    const absent = keyspaces.flatMap(({ name, replication }) =>
      this.#troubles.has(name) && promisesOf(replication).ordered ? name : [],
    );
    // No moment will have a new keyspace that is not followed, so it would hold `default` back for good.
    const takers = keyspaces
      .filter((each) => isFollowable(each) && !followed.some(({ name }) => name === each.name))
      .flatMap(({ name }) => (groups.some((each) => each.keyspace === name && each.takenOver) ? name : []));
    return [...known, uncertain.length > 0 ? [...uncertain, ...absent] : [], [DEFAULT_KEYSPACE, ...takers]];
  }

  #outlineOf(
    keyspace: KeyspaceInfo,
    { followed, linked = [] }: Cursor,
    { handedOver }: Survey,
  ): OutlinedKeyspace {
    const spec = specSchema.parse(keyspace);
    const linkedTo = linked.find((names) => names.includes(spec.name))?.filter((name) => name !== spec.name);
    if (this.#troubles.has(spec.name)) return { spec, shards: null, ...(linkedTo && { linkedTo }) };
    const shards = followed.find(({ name }) => name === spec.name)?.shards ?? [];
    return {
      spec,
      shards: shards.map(({ group, copy }) => copy ?? group),
      ...(linkedTo && { linkedTo }),
      ...(spec.name === DEFAULT_KEYSPACE && handedOver.length > 0 && { handedOver }),
    };
  }

  /** The last moment that has the keyspace, or the one before it was created. */
  #timeOf(name: string): number {
    return this.#cursor.followed.find((each) => each.name === name)?.time ?? this.#cursor.time;
  }

  #lagOf(name: string): number {
    return this.#holder.node.wall() - this.#timeOf(name);
  }
}
