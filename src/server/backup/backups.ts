/** The node that is asked for a backup takes the cut, and passes on the chunks of all others. */
import { randomBytes } from "node:crypto";
import { inParallel } from "../../backup/attempts.ts";
import type { BackupEndpoint, Cut, CutRequest } from "../../backup/endpoint.ts";
import { BackupError, Interruption } from "../../backup/errors.ts";
import { specSchema, usersSchema } from "../../backup/manifest.ts";
import { promisesOf } from "../../core/replications.ts";
import type { KeyspaceInfo, ShardInfo } from "../../node/api.ts";
import { DEFAULT_KEYSPACE } from "../../node/catalog/state.ts";
import { Cutter, type OrderedSnapshot, spansOf } from "./cut.ts";
import { type Holder, IDLE_MS, type Reader, readerOf } from "./holder.ts";
import { agreedChunks, joinedChunks } from "./leaderless-chunks.ts";
import { accessOf, currentKeyspaces, titleOf } from "./shards.ts";
import type { Chunks } from "./snapshot-chunks.ts";

/** A further one displaces the one that was read least recently, whose reader has probably died. */
const MOST_CUTS = 8;

interface OpenCut {
  /** By which holders know it: they are asked before its time is known. */
  readonly name: string;
  readonly parts: readonly Reader[];
  readonly timer: NodeJS.Timeout;
  keptAt: number;
}

const isExternal = ({ replication }: KeyspaceInfo): boolean => promisesOf(replication).external === true;
const groupsOf = (keyspaces: readonly KeyspaceInfo[]): string =>
  keyspaces.flatMap(({ shardList }) => shardList.map(({ group }) => group)).join();

export class Backups implements BackupEndpoint {
  readonly #holder: Holder;
  readonly #cuts = new Map<string, OpenCut>();

  constructor(holder: Holder) {
    this.#holder = holder;
  }

  async cut(request: CutRequest): Promise<Cut> {
    const name = randomBytes(4).toString("hex");
    const parts: Reader[] = [];
    const cut = await this.#take(name, request, (chunks) => parts.push(readerOf(chunks)) - 1).catch(
      (error: unknown) => {
        this.#holder.tellAll({ type: "release", cut: name });
        throw error;
      },
    );
    const timer = setTimeout(() => this.#cuts.delete(cut.id), IDLE_MS).unref();
    this.#cuts.set(cut.id, { name, parts, timer, keptAt: performance.now() });
    if (this.#cuts.size > MOST_CUTS) await this.release(this.#cuts.keys().next().value!);
    return cut;
  }

  async chunk(id: string, part: number, index: number): Promise<Uint8Array> {
    const cut = this.#cuts.get(id);
    const read = cut?.parts[part];
    if (cut === undefined || read === undefined) throw new Interruption("the node no longer has the cut");
    this.#cuts.delete(id);
    this.#cuts.set(id, cut);
    cut.timer.refresh();
    if (performance.now() - cut.keptAt > IDLE_MS / 30) {
      cut.keptAt = performance.now();
      this.#holder.tellAll({ type: "keep", cut: cut.name });
    }
    return read(index);
  }

  async release(id: string): Promise<void> {
    const cut = this.#cuts.get(id);
    if (cut === undefined) return;
    this.#cuts.delete(id);
    clearTimeout(cut.timer);
    this.#holder.tellAll({ type: "release", cut: cut.name });
  }

  async #take(
    name: string,
    { keyspaces: names, attempt }: CutRequest,
    partOf: (chunks: Chunks) => number,
  ): Promise<Cut> {
    const { node } = this.#holder;
    const chosen = await this.#choose(names);
    const { id: self, cluster, version } = node.status();
    const cutter = new Cutter(this.#holder, name, self);
    const ordered = chosen
      .filter(({ replication }) => promisesOf(replication).ordered)
      .flatMap(({ shardList }) => shardList);
    const { snapshots, time, pauseMilliseconds } = await cutter.ordered(ordered, attempt);
    const notes = new Set(
      chosen
        .filter(isExternal)
        .map((keyspace) => `${keyspace.name} is left out: its data is in ${keyspace.replication}`),
    );

    const keyspaces = await inParallel(
      chosen.filter((keyspace) => !isExternal(keyspace)),
      Infinity,
      async (keyspace) => {
        const own = snapshots.filter(({ shard }) => shard.keyspace === keyspace.name);
        const { merges = false, perKey = false } = promisesOf(keyspace.replication);
        const shards = merges
          ? await inParallel(keyspace.shardList, Infinity, (shard) => this.#joined(cutter, shard, notes))
          : perKey
            ? keyspace.shardList.map((shard) => agreedChunks(node, shard))
            : orderedChunks(own);
        const commandNumber = Math.max(0, ...own.map(({ state }) => state.version));
        return { spec: specSchema.parse(keyspace), commandNumber, shards: shards.map(partOf) };
      },
    );
    if (groupsOf(await this.#choose(names)) !== groupsOf(chosen))
      throw new Interruption("the keyspaces changed during the cut");

    const whole = names.length === 0;
    const home = whole ? snapshots.find(({ shard }) => shard.keyspace === DEFAULT_KEYSPACE) : undefined;
    return {
      id: `${new Date(time).toISOString().replace(/[-:.]/g, "")}-${name}`,
      time,
      cluster: cluster!,
      version,
      whole,
      pauseMilliseconds,
      notes: [...notes],
      users: whole ? usersSchema.parse(node.users()) : [],
      keyspaces,
      code: home === undefined ? null : partOf(home.read({ type: "code" })),
    };
  }

  async #choose(names: readonly string[]): Promise<readonly KeyspaceInfo[]> {
    const all = await currentKeyspaces(this.#holder.node);
    for (const name of names) {
      const keyspace = all.find((each) => each.name === name);
      if (keyspace === undefined)
        throw new BackupError(`there is no keyspace "${name}"`, "`kvorum keyspace list` shows them.");
      if (isExternal(keyspace))
        throw new BackupError(`the data of ${name} is in ${keyspace.replication}`, "Back it up there.");
    }
    return all.filter(({ name }) => names.length === 0 || names.includes(name));
  }

  async #joined(cutter: Cutter, shard: ShardInfo, notes: Set<string>): Promise<Chunks> {
    const { node } = this.#holder;
    // While a shard moves, its data may be only with those that it leaves.
    const complete = accessOf(node).catalog.groups.find(({ id }) => id === shard.group)?.settled ?? [];
    const nodes = node.nodes().filter(({ id }) => shard.replicas.includes(id) || complete.includes(id));
    const reached = nodes.filter(({ up }) => up).map(({ id }) => id);
    if (!reached.some((id) => complete.includes(id)))
      throw new Interruption(`${titleOf(shard)}: no complete replica is up`);
    for (const { name, up } of nodes)
      if (!up)
        notes.add(`${name} was down: writes to ${shard.keyspace} that no running replica had are missing`);
    return joinedChunks(await cutter.merging(shard, reached));
  }
}

function orderedChunks(snapshots: readonly OrderedSnapshot[]): Chunks[] {
  const states = snapshots.map(({ state }) => state);
  return snapshots.map((snapshot) =>
    snapshot.read({ type: "keys", space: snapshot.state.keySpace, spans: spansOf(snapshot.state, states) }),
  );
}
