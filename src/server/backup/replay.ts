/**
 * Turns a point in time between backups into a backup: rebuilds the shards in a temporary store, replays the
 * log, and reads them as a node would.
 */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import type { Amount } from "../../core/amount.ts";
import { binaryStringOfPart } from "../../core/bytes.ts";
import type { LoadedRange } from "../../core/records.ts";
import { elementSpace } from "../../data/engine/records/header.ts";
import { EMPTY } from "../../data/engine/keys/keys.ts";
import { spanOfKey } from "../../data/merging/address.ts";
import { ITEMS } from "../../data/merging/items.ts";
import { EMPTY_CONTEXT } from "../../data/merging/lattices/index.ts";
import { type Level, readPage } from "../../io/storage/leveldb/reads.ts";
import type { Supervision } from "./attempts.ts";
import { type Change, decodeChanges, groupOfChanges, META, NOTES, OUTLINE, WITHDRAWN } from "./changes.ts";
import { decodeChunk } from "./chunks.ts";
import { keysOf } from "./cluster/cut.ts";
import { stateOf } from "./cluster/holder.ts";
import { joinedChunks } from "./cluster/leaderless-chunks.ts";
import { withOffersReturned } from "./cluster/returned-offers.ts";
import { type Chunks, type Ranges, snapshotChunks } from "./cluster/snapshot-chunks.ts";
import { BackupError } from "./errors.ts";
import { halfRestoredNote, incompleteNote } from "./repository/flaws.ts";
import { type Manifest, type SavedKeyspace, sha256, timeText } from "./repository/manifest.ts";
import type { KeptKeyspace, Outlines } from "./repository/outlines.ts";
import type { Repository } from "./repository/repository.ts";
import { keyPrefixOf } from "./selection.ts";
import { countInto } from "./take.ts";

/** A moment in the log of a backup. */
export interface Moment {
  readonly manifest: Manifest;
  readonly time: number;
  /** The keyspaces that are needed. Absent: all. */
  readonly only?: readonly string[] | undefined;
}

class RebuiltShard {
  readonly #level: Level;
  readonly #group: number;
  meta: Uint8Array = EMPTY;

  constructor(level: Level, group: number) {
    this.#level = level;
    this.#group = group;
  }

  apply(changes: Iterable<Change>): Promise<void> {
    const batch = this.#level.batch();
    for (const [space, id, value] of changes) {
      if (space === META) this.meta = value!;
      else if (value === null) batch.del(this.#key(space, id));
      else batch.put(this.#key(space, id), value);
    }
    return batch.write();
  }

  readonly ranges: Ranges = async ({ space, from, limit, bytes }): Promise<LoadedRange> => {
    const end = this.#key(space, "", "\x01");
    const range = { from: this.#key(space, from), to: end, limit, limitBytes: bytes };
    const { entries, more } = await readPage(this.#level, range);
    return {
      entries: entries.map(({ key, value }) => ({
        id: binaryStringOfPart(key, end.length, key.length),
        value,
      })),
      more,
    };
  };

  #key(space: string, id: string, separator = "\0"): Buffer {
    return Buffer.from(`${this.#group} ${space}${separator}${id}`, "latin1");
  }
}

/** Backwards, because a collection's header, which names its space, comes after its elements. */
async function load(
  shard: RebuiltShard,
  hashes: readonly string[],
  merges: boolean,
  getAll: (hashes: readonly string[]) => AsyncIterable<Uint8Array>,
): Promise<void> {
  const { keySpace } = stateOf(shard.meta);
  let space = ITEMS;
  for await (const chunk of getAll(hashes.toReversed())) {
    const changes: Change[] = [];
    for (const { key, elements, header } of decodeChunk(chunk).reverse()) {
      if (header !== null && !merges) {
        changes.push([keySpace, key, header]);
        if (elements.length > 0) space = elementSpace(header);
      }
      const prefix = merges ? spanOfKey(key).from : "";
      for (const { id, value } of elements) changes.push([space, prefix + id, value]);
    }
    await shard.apply(changes);
  }
}

const whyEarlier = ({ spec, heldBackBy }: KeptKeyspace): string =>
  heldBackBy.length === 0
    ? "its later changes are not kept"
    : `later moments lack ${heldBackBy.join(" or ")}, with which it may share transactions; ` +
      `--keyspace ${spec.name} restores its later changes`;

class Replay {
  readonly #source: Repository;
  readonly #into: Repository;
  readonly #supervision: Supervision;
  /** By their ids in the log, each with the last moment whose changes it gets. */
  readonly #shards = new Map<number, { readonly shard: RebuiltShard; readonly time: number }>();

  constructor(source: Repository, into: Repository, supervision: Supervision) {
    this.#source = source;
    this.#into = into;
    this.#supervision = supervision;
  }

  async run(level: Level, { manifest, time, only }: Moment): Promise<Manifest> {
    const outlines = await this.#source.outlines(manifest, time);
    const wanted = [...(await outlines.at(time, (name) => only?.includes(name) ?? true))];
    const kept = wanted.flatMap(([, each]) => each ?? []);
    for (const each of kept)
      if (each.time > manifest.time) await this.#rebuild(level, each, manifest, outlines);
    const notes = await this.#applyLog(manifest, time, kept, outlines);
    for (const name of only === undefined ? outlines.droppedBy(time) : [])
      notes.add(`${name} had been dropped; --keyspace ${name} restores its last state`);
    const keyspaces: SavedKeyspace[] = [];
    for (const [name, each] of wanted) {
      const saved = manifest.keyspaces.find(({ spec }) => spec.name === name);
      if (each === null) notes.add(`${name} is left out: it had been created, and was not yet stored`);
      else {
        if (each.shards.length === 0)
          notes.add(
            `${name} is as of ${timeText(manifest.time)}: changes of ${each.spec.replication} keyspaces are not kept`,
          );
        else if (each.time < time) notes.add(`${name} is as of ${timeText(each.time)}: ${whyEarlier(each)}`);
        const isUnchanged = each.shards.length === 0 || each.time === manifest.time;
        if (isUnchanged) await this.#copy(saved!.shards.flat());
        keyspaces.push(isUnchanged ? saved! : await this.#save(each, saved?.keys));
      }
    }
    await this.#copy(manifest.code);
    const { hasOutlines: _hasOutlines, ...rest } = manifest;
    return { ...rest, time, keyspaces, notes: [...notes] };
  }

  /** Loads what the changes of each shard build on: its part of the backup, or its copy. */
  async #rebuild(level: Level, kept: KeptKeyspace, manifest: Manifest, outlines: Outlines): Promise<void> {
    const { name, conflicts } = kept.spec;
    const { shards = [], origins = [] } = manifest.keyspaces.find(({ spec }) => spec.name === name) ?? {};
    const total = [...shards, ...origins.map(({ chunks }) => chunks)].flat().length;
    let done = 0;
    const source = this.#source;
    const advance = (): void => this.#progress(`reading ${name}`, { done: done++, total, unit: "chunk" });
    async function* getAll(hashes: readonly string[]): AsyncGenerator<Uint8Array> {
      for await (const chunk of source.getAll(hashes)) {
        advance();
        yield chunk;
      }
    }
    for (const id of kept.shards) {
      const shard = new RebuiltShard(level, id);
      this.#shards.set(id, { shard, time: kept.time });
      const at = origins.findIndex(({ group }) => group === id);
      if (at < 0) {
        for await (const chunk of outlines.copyOf(id)) {
          this.#progress(`reading ${name}`);
          await shard.apply(decodeChanges(chunk));
        }
        continue;
      }
      const { chunks } = origins[at]!;
      // The first chunk has the meta, which the keys need. The others may replace records of the keys.
      for await (const chunk of getAll(chunks.slice(0, 1))) await shard.apply(decodeChanges(chunk));
      await load(shard, shards[at]!, conflicts !== null, getAll);
      for await (const chunk of getAll(chunks.slice(1))) await shard.apply(decodeChanges(chunk));
    }
  }

  /** Returns the notes that hold. */
  async #applyLog(
    manifest: Manifest,
    time: number,
    kept: readonly KeptKeyspace[],
    outlines: Outlines,
  ): Promise<Set<string>> {
    const notes = new Set(manifest.notes);
    // A keyspace that is as of an earlier moment is as whole as it was then.
    const lastMoments = new Map(
      kept.flatMap((each) =>
        [halfRestoredNote, incompleteNote].map((noteOf) => [noteOf(each.spec.name), each.time] as const),
      ),
    );
    for await (const { chunk, after } of this.#source.changes(manifest)!.changesUpTo(time)) {
      this.#progress("applying changes");
      const id = groupOfChanges(chunk);
      const rebuilt = this.#shards.get(id);
      if (rebuilt !== undefined && after < rebuilt.time) await rebuilt.shard.apply(decodeChanges(chunk));
      for (const [space, note] of id === NOTES ? decodeChanges(chunk) : []) {
        if (after >= (lastMoments.get(note) ?? time)) continue;
        if (space === OUTLINE) outlines.demand(Number(note));
        else if (space === WITHDRAWN) notes.delete(note);
        else notes.add(note);
      }
    }
    return notes;
  }

  /** `keys`: an estimate. */
  async #save({ spec, shards: ids, handedOver = [] }: KeptKeyspace, keys?: number): Promise<SavedKeyspace> {
    const rebuilt = ids.map((id) => this.#shards.get(id)!.shard);
    const states = rebuilt.map(({ meta }) => stateOf(meta));
    const size = { keys: 0, bytes: 0, commandNumber: Math.max(...states.map(({ version }) => version)) };
    const without = handedOver.map(keyPrefixOf);
    const shards: string[][] = [];
    for (const [at, { ranges }] of rebuilt.entries()) {
      const state = states[at]!;
      const chunks: Chunks =
        spec.conflicts === null
          ? snapshotChunks(await withOffersReturned(ranges, state), { ...keysOf(state, states), without })
          : joinedChunks([{ items: snapshotChunks(ranges, { type: "items" }), knows: EMPTY_CONTEXT }]);
      const hashes: string[] = [];
      for await (const chunk of chunks) {
        countInto(size, chunk);
        this.#progress(`preparing ${spec.name}`, { done: size.keys, total: keys, unit: "key" });
        hashes.push(sha256(chunk));
        await this.#into.put(hashes.at(-1)!, chunk);
      }
      shards.push(hashes);
    }
    return { spec, ...size, shards };
  }

  async #copy(hashes: readonly string[]): Promise<void> {
    for await (const chunk of this.#source.getAll(hashes)) await this.#into.put(sha256(chunk), chunk);
  }

  #progress(task: string, amount?: Amount): void {
    this.#supervision.signal.throwIfAborted();
    this.#supervision.onProgress(task, amount);
  }
}

/** The chunks of the answer are in `into`. */
export async function replay(
  source: Repository,
  moment: Moment,
  into: Repository,
  supervision: Supervision,
): Promise<Manifest> {
  const directory = join(into.storage.place, "shards");
  const level: Level = new ClassicLevel<Uint8Array, Uint8Array>(directory, {
    keyEncoding: "view",
    valueEncoding: "view",
  });
  try {
    await level.open();
    return await new Replay(source, into, supervision).run(level, moment);
  } catch (error) {
    if (!(error instanceof Error && "code" in error && String(error.code).startsWith("LEVEL_"))) throw error;
    throw new BackupError(
      `${directory}: ${error.message}`,
      "Set TMPDIR to a directory with room for twice the data.",
    );
  } finally {
    await level.close();
    await rm(directory, { recursive: true, force: true });
  }
}
