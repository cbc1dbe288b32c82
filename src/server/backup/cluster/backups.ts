/**
 * The backup coordinator: the node that receives the request takes the cut and relays the chunks of the other
 * nodes.
 */
import { randomUUID } from "node:crypto";
import type { AdminResult } from "../../../api/admin.ts";
import type { FailedBackup, FinishedBackup, FollowedMoment } from "../../../api/backups.ts";
import type { KeyspaceInfo, ShardInfo } from "../../../api/keyspaces.ts";
import { type NodeId, nodeId } from "../../../core/ids.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import { contextOfMeta } from "../../../data/merging/meta.ts";
import { openHandovers } from "../../../node/catalog/handovers.ts";
import { hasDamagedKeys } from "../../../node/catalog/damaged-keys.ts";
import { incompleteAmong, wasRestoring } from "../../../node/catalog/restoring.ts";
import { type Catalog, DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import type { BackupCommand } from "../../../node/catalog/backups.ts";
import { FAILED_TOPIC, REACHED_TOPIC } from "../../../node/cluster/backup/progress.ts";
import { inParallel } from "../attempts.ts";
import type {
  BackupEndpoint,
  Changes,
  CopyRequest,
  Cursor,
  Cut,
  CutRequest,
  ReportEndpoint,
} from "../endpoint.ts";
import { BackupError, Interruption } from "../errors.ts";
import { damageNote, halfRestoredNote, incompleteNote } from "../repository/flaws.ts";
import { specSchema, stampOf, usersSchema } from "../repository/manifest.ts";
import { CursorFeed, firstCursor } from "./cursor-feed.ts";
import { Cutter, feedOf, type OrderedSnapshot, type Snapshot, keysOf, randomBase } from "./cut.ts";
import { type Holder, IDLE_MS, type Reader, readerOf } from "./holder.ts";
import { agreedChunks, changesToFirst, joinedChunks, type ReplicaItems } from "./leaderless-chunks.ts";
import { KeyspaceProbes } from "./probes.ts";
import { accessOf, currentKeyspaces, firstCaughtUp, reachableReplicas } from "./shards.ts";
import type { Chunks } from "./snapshot-chunks.ts";

/** An additional cut evicts the least recently read one, whose reader has probably died. */
const MAX_CUTS = 8;

interface OpenCut {
  /** Identifies the cut to holders, which are contacted before its time is known. */
  readonly name: string;
  readonly parts: readonly Reader[];
  /** The number of the first part, which tells the parts of one attempt from those of another. */
  readonly firstPart?: number;
  readonly timer: NodeJS.Timeout;
  keptAt: number;
}

/** The name of the cut, in the id of its feed. */
const cutOfFeed = (id: string): string | undefined => /-([\da-f]{8})-feed$/.exec(id)?.[1];

const isExternal = ({ replication }: KeyspaceInfo): boolean => promisesOf(replication).external === true;
const shapeOf = (keyspaces: readonly KeyspaceInfo[]): string =>
  keyspaces
    .flatMap(({ replication, shardList }) => [replication, ...shardList.map(({ group }) => group)])
    .join();

/** Reads the next chunk while the command stores the last. */
async function* oneAhead(chunks: Chunks): Chunks {
  let next = chunks.next();
  for (let read = await next; read.done !== true; read = await next) {
    next = chunks.next();
    // A failure is thrown when its turn comes.
    next.catch(() => undefined);
    yield read.value;
  }
}

export class Backups implements BackupEndpoint, ReportEndpoint {
  readonly #holder: Holder;
  readonly #cuts = new Map<string, OpenCut>();
  readonly #probes = new KeyspaceProbes();

  constructor(holder: Holder) {
    this.#holder = holder;
  }

  async cut(request: CutRequest): Promise<Cut> {
    const name = randomUUID().slice(0, 8);
    const parts: Reader[] = [];
    const partOf = (chunks: Chunks): number => parts.push(readerOf(oneAhead(chunks))) - 1;
    const cut = await this.#take(name, request, partOf).catch((error: unknown) => {
      for (const each of [name, feedOf(name)]) this.#holder.tellAll({ type: "release", cut: each });
      throw error;
    });
    await this.#open(cut.id, { name, parts });
    if (request.follow !== true) return cut;
    await this.#open(feedOf(cut.id), { name: feedOf(name), parts: [] });
    return { ...cut, feed: feedOf(cut.id) };
  }

  async chunk(id: string, part: number, index: number): Promise<Uint8Array> {
    const { parts, firstPart = 0 } = this.#use(id);
    const read = parts[part - firstPart];
    if (read === undefined) throw new Interruption("the cut has no such part");
    return read(index);
  }

  async changes(id: string, cursor: Cursor): Promise<Changes> {
    const name = cutOfFeed(id);
    if (name === undefined) throw new BackupError(`${id} is not a feed`, "Ask for a cut with `follow`.");
    const { changes, ...moment } = await new CursorFeed(this.#holder, this.#probes, name, cursor).next();
    const firstPart = randomBase();
    await this.#open(id, { name: feedOf(name), parts: changes.map(readerOf), firstPart });
    return { ...moment, parts: changes.map((_, i) => firstPart + i) };
  }

  async copy({ copy, at, index }: CopyRequest): Promise<Uint8Array> {
    const isLocal = at === this.#holder.node.inquiries.self;
    return this.#holder.call(isLocal ? null : nodeId(at), { type: "read-copy", copy, index });
  }

  async finished(backup: FinishedBackup): Promise<void> {
    await this.#record({ type: "backup-finished", backup });
  }

  async #record(command: BackupCommand): Promise<void> {
    const result = await new Promise<AdminResult>((done) =>
      accessOf(this.#holder.node).recordBackup(command, done),
    );
    if (!result.ok) throw new Interruption(result.message);
  }

  async reached(moment: FollowedMoment): Promise<void> {
    this.#tellAll(REACHED_TOPIC, moment);
  }

  async failed(failure: FailedBackup): Promise<void> {
    const backup = { ...failure, time: this.#holder.node.wall() };
    // The backup may have failed because the catalog has no leader.
    this.#tellAll(FAILED_TOPIC, backup);
    if (backup.of === "backup") await this.#record({ type: "backup-failed", backup });
  }

  /** A node that misses this gets the next. */
  #tellAll(topic: string, news: object): void {
    const { node } = this.#holder;
    for (const { id } of node.nodes()) node.inquiries.ask(id, topic, news, () => undefined);
  }

  async #open(id: string, cut: Omit<OpenCut, "timer" | "keptAt">): Promise<void> {
    clearTimeout(this.#cuts.get(id)?.timer);
    this.#cuts.delete(id);
    const timer = setTimeout(() => this.#cuts.delete(id), IDLE_MS).unref();
    this.#cuts.set(id, { ...cut, timer, keptAt: performance.now() });
    if (this.#cuts.size > MAX_CUTS) await this.release(this.#cuts.keys().next().value!);
  }

  #use(id: string): OpenCut {
    const cut = this.#cuts.get(id);
    if (cut === undefined) throw new Interruption("the node no longer has the cut");
    this.#cuts.delete(id);
    this.#cuts.set(id, cut);
    cut.timer.refresh();
    if (performance.now() - cut.keptAt > IDLE_MS / 30) {
      cut.keptAt = performance.now();
      this.#holder.tellAll({ type: "keep", cut: cut.name });
    }
    return cut;
  }

  async release(id: string): Promise<void> {
    const cut = this.#cuts.get(id);
    this.#cuts.delete(id);
    clearTimeout(cut?.timer);
    // A feed may have had another coordinator.
    const followed = cutOfFeed(id);
    const name = followed === undefined ? cut?.name : feedOf(followed);
    if (name !== undefined) this.#holder.tellAll({ type: "release", cut: name });
  }

  async #take(
    name: string,
    { keyspaces: names, attempt, follow = false }: CutRequest,
    partOf: (chunks: Chunks) => number,
  ): Promise<Cut> {
    const { node } = this.#holder;
    const chosen = await this.#choose(names);
    const before = accessOf(node).catalog;
    if (follow && names.length > 0 && chosen.every(({ replication }) => promisesOf(replication).perKey))
      throw new BackupError(
        "the changes of paxos keyspaces cannot be followed",
        "Use --every without --follow.",
      );
    const { id: self, cluster, version } = node.status();
    const cutter = new Cutter(this.#holder, name, self, follow);
    const ordered = chosen
      .filter(({ replication }) => promisesOf(replication).ordered)
      .flatMap(({ shardList }) => shardList);
    const { snapshots, time, pauseMilliseconds } = await cutter.ordered(ordered, attempt);
    const notes = new Set(
      chosen
        .filter(isExternal)
        .map((keyspace) => `${keyspace.name} is left out: its data is in ${keyspace.replication}`),
    );

    const merging: Snapshot[] = [];
    const keyspaces = await inParallel(
      chosen.filter((keyspace) => !isExternal(keyspace)),
      Infinity,
      async (keyspace) => {
        const own = snapshots.filter(({ shard }) => shard.keyspace === keyspace.name);
        const { merges = false, perKey = false } = promisesOf(keyspace.replication);
        const replicas = await inParallel(merges ? keyspace.shardList : [], Infinity, async (shard) =>
          cutter.merging(shard, await this.#reachable(shard, notes, follow)),
        );
        merging.push(...replicas.map(([first]) => first!));
        const shards = merges
          ? replicas.map((each) => joinedChunks(itemsOf(each, "items")))
          : perKey
            ? keyspace.shardList.map((shard) => this.#agreedChunks(shard, before))
            : orderedChunks(own);
        // Shards without a log have no snapshot that tells how far they have counted.
        const reported = perKey
          ? accessOf(node).catalog.groups.filter((group) => group.keyspace === keyspace.name)
          : [];
        const commandNumber = Math.max(
          0,
          ...own.map(({ state }) => state.version),
          ...reported.map(({ numbers }) => numbers?.reached ?? 0),
        );
        const saved = { spec: specSchema.parse(keyspace), commandNumber, shards: shards.map(partOf) };
        if (!follow || perKey) return saved;
        const origins = keyspace.shardList.map(({ group }, i) => ({
          group,
          part: partOf(
            merges ? changesToFirst(group, itemsOf(replicas[i]!, "items-again")) : originChunks(own[i]!),
          ),
        }));
        return { ...saved, origins };
      },
    );
    if (shapeOf(await this.#choose(names)) !== shapeOf(chosen))
      throw new Interruption("a keyspace was created, dropped, migrated or given more shards");
    const after = accessOf(node).catalog;
    const taken = keyspaces.map(({ spec }) => spec.name);
    const halfRestored = taken.filter((each) => wasRestoring(after, each, before.version));
    // The snapshots are from some time between the two catalogs.
    const incomplete = [...new Set([before, after].flatMap((each) => incompleteAmong(each, halfRestored)))];
    // A backup copies one replica, whose version of a closed key may be the wrong one.
    const damaged = taken.filter((each) => hasDamagedKeys(before, each) || hasDamagedKeys(after, each));

    const whole = names.length === 0;
    const home = whole ? snapshots.find(({ shard }) => shard.keyspace === DEFAULT_KEYSPACE) : undefined;
    const cut = {
      id: `${stampOf(time)}-${name}`,
      time,
      cluster: cluster!,
      ...(after.predecessors && { recoveredFrom: after.predecessors.map((each) => each.cluster) }),
      version,
      whole,
      pauseMilliseconds,
      notes: [
        ...notes,
        ...halfRestored.map(halfRestoredNote),
        ...incomplete.map(incompleteNote),
        ...damaged.map(damageNote),
      ],
      users: whole ? usersSchema.parse(node.users()) : [],
      keyspaces,
      code: home === undefined ? null : partOf(home.read({ type: "code" })),
    };
    if (!follow) return cut;
    const moment = {
      time,
      whole,
      halfRestored,
      incomplete,
      scope: { cluster: cut.cluster, keyspaces: names },
    };
    return { ...cut, cursor: firstCursor(moment, chosen, [...snapshots, ...merging]) };
  }

  async #choose(names: readonly string[]): Promise<readonly KeyspaceInfo[]> {
    const all = await currentKeyspaces(this.#holder.node);
    // Until the purge ends, `default` has stale copies, which a restore would bring back as hidden keys.
    const purging = openHandovers(accessOf(this.#holder.node).catalog).find(
      ({ phase }) => phase === "purging",
    );
    if (purging !== undefined && (names.length === 0 || names.includes(DEFAULT_KEYSPACE)))
      throw new Interruption(`${purging.name} is taking keys over from ${DEFAULT_KEYSPACE}`);
    for (const name of names) {
      const keyspace = all.find((each) => each.name === name);
      if (keyspace === undefined)
        throw new BackupError(`there is no keyspace "${name}"`, "`kvorum keyspace list` shows them.");
      if (isExternal(keyspace))
        throw new BackupError(`the data of ${name} is in ${keyspace.replication}`, "Back it up there.");
    }
    return all.filter(({ name }) => names.length === 0 || names.includes(name));
  }

  /** Without a snapshot, the keys are read after the notes of the cut are fixed. */
  async *#agreedChunks(shard: ShardInfo, before: Catalog): Chunks {
    yield* agreedChunks(this.#holder.node, shard);
    await currentKeyspaces(this.#holder.node);
    const { catalog } = accessOf(this.#holder.node);
    const { keyspace } = shard;
    if (wasRestoring(catalog, keyspace, before.version) && !wasRestoring(before, keyspace, before.version))
      throw new Interruption(`a restore or a deletion in ${keyspace} has begun`);
  }

  /** Orders the reachable replicas: a complete one first, preferably the local one, or one that does not lag. */
  async #reachable(shard: ShardInfo, notes: Set<string>, follows: boolean): Promise<NodeId[]> {
    const { complete, partial, down } = reachableReplicas(this.#holder.node, shard);
    for (const name of down)
      notes.add(`${name} was down: writes to ${shard.keyspace} that no running replica had are missing`);
    const first = follows ? await firstCaughtUp(this.#holder.node, shard, complete) : null;
    return [...new Set([first ?? complete[0]!, ...complete, ...partial])];
  }
}

const itemsOf = (replicas: readonly Snapshot[], type: "items" | "items-again"): ReplicaItems[] =>
  replicas.map((each) => ({ items: each.read({ type }), knows: contextOfMeta(each.meta) }));

function originChunks(snapshot: OrderedSnapshot): Chunks {
  const { keySpace, ownership } = snapshot.state;
  return snapshot.read({
    type: "origin",
    space: keySpace,
    arriving: ownership?.phase === "receiving" ? ownership.slice : null,
    bySlot: ownership?.bySlot === true,
  });
}

function orderedChunks(snapshots: readonly OrderedSnapshot[]): Chunks[] {
  const states = snapshots.map(({ state }) => state);
  return snapshots.map((snapshot) => snapshot.read(keysOf(snapshot.state, states)));
}
