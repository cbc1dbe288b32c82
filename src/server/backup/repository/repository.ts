/**
 * The backups in one storage: `manifests/ID.json`, the shared `chunks/ab/SHA256.gz`, and `changes/ID.log` with
 * the files beside it. With a key, all three are encrypted, and chunks are `chunks/ab/HMAC.enc`. Empty files
 * `ID.MARK` record what checks have found (`flaws.ts`).
 */
import { randomUUID } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { inParallel, readAhead } from "../attempts.ts";
import { outlinesNamedIn } from "../changes.ts";
import { BackupError, isUnavailable, KeyMismatch, missing, unlessUnavailable } from "../errors.ts";
import { Folder } from "../storage/folder.ts";
import { fileOfPiece } from "../storage/growing-file.ts";
import type { Storage } from "../storage/storage.ts";
import { ChangeLog, ChangeLogWriter } from "./change-log.ts";
import type { BackupKey } from "./encryption.ts";
import { ALL_MARKS, flawsOf, type Mark, seriesOf, trackDoubt } from "./flaws.ts";
import {
  chunksOf,
  type Count,
  countOf,
  decodeManifest,
  encodeManifest,
  type Manifest,
  timeOfId,
} from "./manifest.ts";
import { Outlines } from "./outlines.ts";
import { type Pin, pinBackup, pinnedBackups } from "./pins.ts";
import { packChunk, storedName, unpackChunk } from "./stored-chunks.ts";

/** Where a backup is written. */
export interface Sink {
  /** Null: the backup is not encrypted. */
  readonly key: BackupKey | null;
  /** Stores a chunk. Returns the number of bytes added: 0 if the chunk was already present. */
  put(hash: string, chunk: Uint8Array): Promise<number>;
  commit(manifest: Manifest): Promise<void>;
}

interface Rank {
  readonly id: string;
  readonly rank: number;
  /** False if the value is derived from the date in the id. */
  readonly isRecorded: boolean;
  readonly count: Count | null;
  readonly cluster: string | null;
}

const MANIFESTS_AT_ONCE = 4;
/** How far a cluster's clock may be ahead of this machine's before it counts as wrong. */
const MAX_AHEAD_MS = 60_000;
const MANIFEST_FILE = /^manifests\/(\d{8}T\d{9}Z-\w+)\.json$/;
/** Also matches what an unfinished write has left. */
const CHUNK_FILE = /^chunks\/[0-9a-f]{2}\/[0-9a-f]{64}\.(gz|enc)/;
const CHANGES_FILE = /^changes\/(\d{8}T\d{9}Z-\w+)\.(?:log|outlines|copy-\d+)$/;

const manifestFile = (id: string): string => `manifests/${id}.json`;
const markFile = (id: string, mark: Mark): string => `${id}.${mark}`;
const marksAmong = (files: ReadonlySet<string>, id: string): Mark[] =>
  ALL_MARKS.filter((mark) => files.has(markFile(id, mark)));
const changesFile = (id: string, file: string): string => `changes/${id}.${file}`;

export class Repository implements Sink {
  readonly storage: Storage;
  readonly key: BackupKey | null;
  /** A manifest never changes, and may be large and far away. */
  readonly #recordedRanks = new Map<string, Rank>();
  #confirmLock: (() => Promise<void>) | null = null;

  constructor(storage: Storage, key: BackupKey | null = null) {
    this.storage = storage;
    this.key = key;
  }

  /** Its storage is a folder, in which `use` may keep other files too. */
  static async temporary<T>(
    use: (repository: Repository) => Promise<T>,
    key: BackupKey | null = null,
  ): Promise<T> {
    const directory = await mkdtemp(join(tmpdir(), "kvorum-backup-"));
    try {
      return await use(new Repository(new Folder(directory, false), key));
    } finally {
      await rm(directory, { recursive: true, force: true });
    }
  }

  /** Runs `work` under the writer lock. Required for all writes. */
  exclusively<T>(work: () => Promise<T>): Promise<T> {
    return this.storage.withLock(async (confirm) => {
      await this.checkKey();
      this.#confirmLock = confirm;
      return work().finally(() => (this.#confirmLock = null));
    });
  }

  /** Throws if the backups here have another key than ours, so that keys are never mixed by mistake. */
  async checkKey(): Promise<void> {
    let mismatch: KeyMismatch | undefined;
    for (const id of (await this.#idsByDate()).reverse()) {
      try {
        await this.manifest(id);
        return;
      } catch (error) {
        if (isUnavailable(error)) throw error;
        // Other errors surface when the backup is used.
        if (error instanceof KeyMismatch) mismatch ??= error;
      }
    }
    if (mismatch !== undefined) throw mismatch;
  }

  async isEmpty(): Promise<boolean> {
    return (await this.#idsByDate()).length === 0;
  }

  async confirmLock(): Promise<void> {
    await this.#confirmLock?.();
  }

  /** The backups in the order in which they were taken, whatever the clocks showed. */
  async ids(): Promise<string[]> {
    return (await this.#ranks()).map(({ id }) => id);
  }

  /**
   * Like `ids`, for callers that treat the last id as the newest. Throws if a wrong clock may have put it
   * last.
   */
  async idsInSureOrder(): Promise<string[]> {
    const ranks = await this.#ranks();
    const last = ranks.at(-1);
    const isFuture = ({ rank }: Rank): boolean => rank > Date.now() + MAX_AHEAD_MS;
    if (last !== undefined && !last.isRecorded && isFuture(last) && !ranks.every(isFuture)) {
      // If it is damaged, that is the error to report.
      const { id } = await this.manifest(last.id);
      throw new BackupError(
        `the backup ${id} is dated in the future, so it is not known which one is the newest`,
        "Take a new backup, which counts as the newest; or restore a certain one with --at ID.",
      );
    }
    return ranks.map(({ id }) => id);
  }

  /** Those of all backups that can be read. */
  async counts(): Promise<Count[]> {
    return (await this.#ranks()).flatMap(({ count }) => count ?? []);
  }

  /** Like `ids`, without the backups that cannot be read. */
  async idsByCluster(): Promise<Map<string, string[]>> {
    const ids = new Map<string, string[]>();
    for (const { id, cluster } of await this.#ranks())
      if (cluster !== null && ids.get(cluster)?.push(id) === undefined) ids.set(cluster, [id]);
    return ids;
  }

  async #idsByDate(): Promise<string[]> {
    const ids: string[] = [];
    for await (const name of this.storage.namesIn("manifests"))
      ids.push(...(MANIFEST_FILE.exec(name)?.slice(1) ?? []));
    return ids.sort();
  }

  async #ranks(): Promise<Rank[]> {
    const ranks = await inParallel(await this.#idsByDate(), MANIFESTS_AT_ONCE, (id) => this.#rank(id));
    return ranks.sort((a, b) => a.rank - b.rank);
  }

  async #rank(id: string): Promise<Rank> {
    const known = this.#recordedRanks.get(id);
    if (known !== undefined) return known;
    // An unreadable manifest is ordered by its date. The error surfaces when the backup is used.
    const manifest = await this.manifest(id).catch((error: unknown) => {
      if (isUnavailable(error)) throw error;
      return null;
    });
    const rank = {
      id,
      rank: manifest?.rank ?? (timeOfId(id) || 0),
      isRecorded: manifest?.rank !== undefined,
      count: manifest && countOf(manifest),
      cluster: manifest && manifest.cluster,
    };
    if (rank.isRecorded) this.#recordedRanks.set(id, rank);
    return rank;
  }

  async manifest(id: string): Promise<Manifest> {
    const file = manifestFile(id);
    return decodeManifest(await this.#read(file), this.storage.placeOf(file), this.key, id);
  }

  async has(id: string): Promise<boolean> {
    return (await this.storage.check(manifestFile(id))) !== "missing";
  }

  /** For explaining another failure. False if the storage cannot tell. */
  async isRemoved(id: string): Promise<boolean> {
    return (await unlessUnavailable(this.has(id))) === false;
  }

  /** Keeps `prune` from removing the backup. Null: it is gone already. */
  async pin(id: string, name: string = randomUUID()): Promise<Pin | null> {
    const pin = await pinBackup(this.storage, id, name);
    // Check only after pinning. `#remove` does these steps in the opposite order, so one side always notices
    // the other.
    if (await this.has(id)) return pin;
    await pin.remove();
    return null;
  }

  /** Null: the backup was not followed. */
  changes(manifest: Manifest): ChangeLog | null {
    return manifest.keyspaces.some(({ origins }) => origins !== undefined)
      ? this.#log(manifest, "log")
      : null;
  }

  outlines(manifest: Manifest, upTo = Infinity): Promise<Outlines> {
    return Outlines.read(manifest, upTo, (file) => this.#log(manifest, file));
  }

  #log({ id, time }: Manifest, file: string): ChangeLog {
    return new ChangeLog(this.storage, changesFile(id, file), this.key, time);
  }

  /** Checks the log of a backup, and the files beside it. */
  async verifyChanges(manifest: Manifest, signal: AbortSignal): Promise<void> {
    const named: number[] = [];
    await this.changes(manifest)?.verify(signal, (chunk) => named.push(...outlinesNamedIn(chunk)));
    const outlines = await this.outlines(manifest);
    for (const time of named) outlines.demand(time);
    await outlines.verify(signal);
  }

  async momentUpTo(manifest: Manifest, limit: number): Promise<number> {
    return (await this.changes(manifest)?.momentUpTo(limit)) ?? manifest.time;
  }

  /** Creates the log of a backup, or a file beside it. */
  async beginChanges(id: string, file = "log"): Promise<ChangeLogWriter> {
    const name = changesFile(id, file);
    return new ChangeLogWriter(await this.storage.beginAppending(name), name, this.key);
  }

  /** Removes the log of a backup that has failed. A commit that has failed may still have arrived. */
  async discardChanges(id: string): Promise<void> {
    if (await this.has(id)) return;
    const pieces = await this.storage.entries(changesFile(id, ""), /./);
    await inParallel(pieces, this.storage.width, ({ name }) => this.storage.remove(name));
  }

  /** Reads a chunk. Throws unless it matches its checksum. */
  async get(hash: string): Promise<Uint8Array> {
    const file = this.#chunkFile(hash);
    return unpackChunk(hash, await this.#read(file), this.key, this.storage.placeOf(file));
  }

  /** Like `get`, for many chunks in order. */
  getAll(hashes: readonly string[]): AsyncGenerator<Uint8Array> {
    return readAhead(hashes, this.storage.width, (hash) => this.get(hash));
  }

  /** Checks chunks against their hashes. Skips those in `sound`, and adds the others to it. */
  async verify(
    hashes: readonly string[],
    signal: AbortSignal,
    sound = new Set<string>(),
    onChecked?: (chunks: number) => void,
  ): Promise<void> {
    const unchecked = hashes.filter((hash) => !sound.has(hash));
    let checked = 0;
    signal.throwIfAborted();
    for await (const _chunk of this.getAll(unchecked)) {
      signal.throwIfAborted();
      sound.add(unchecked[checked++]!);
      onChecked?.(hashes.length - unchecked.length + checked);
    }
  }

  async put(hash: string, chunk: Uint8Array): Promise<number> {
    if (await this.#isSound(hash)) return 0;
    const packed = await packChunk(hash, chunk, this.key);
    await this.storage.write(this.#chunkFile(hash), packed);
    return packed.length;
  }

  /** Stores a chunk of a stream, by its stored name. */
  putPacked(name: string, packed: Uint8Array): Promise<void> {
    return this.storage.write(this.#fileOfName(name), packed);
  }

  /** A chunk is checked before it is reused, so that no new backup inherits damage. */
  async #isSound(hash: string): Promise<boolean> {
    const state = await this.storage.check(this.#chunkFile(hash));
    if (state !== "present") return state === "intact";
    try {
      await this.get(hash);
      return true;
    } catch (error) {
      if (error instanceof BackupError) return false;
      throw error;
    }
  }

  async commit(manifest: Manifest): Promise<void> {
    const { storage } = this;
    const chunks = chunksOf(manifest).map((hash) => this.#chunkFile(hash));
    await inParallel(chunks, storage.width, async (file) => {
      if ((await storage.check(file)) === "missing") throw missing(storage.placeOf(file));
    });
    await storage.sync(chunks);
    const rank = Math.max(manifest.time, ((await this.#ranks()).at(-1)?.rank ?? 0) + 1);
    await this.confirmLock();
    await storage.write(manifestFile(manifest.id), encodeManifest({ ...manifest, rank }, this.key));
    await storage.sync([manifestFile(manifest.id)]);
  }

  /** Needs no lock, since a reader may be the one that finds out. */
  async setMark(id: string, mark: Mark, isSet: boolean): Promise<void> {
    if (isSet === (await this.#marks(id)).includes(mark)) return;
    const file = markFile(id, mark);
    await (isSet ? this.storage.touch(file) : this.storage.remove(file));
    await this.storage.sync([file]);
  }

  async #marks(id: string): Promise<Mark[]> {
    return marksAmong(await this.#files(`${id}.`), id);
  }

  async #files(prefix = ""): Promise<Set<string>> {
    return new Set((await this.storage.entries(prefix, /./)).map(({ name }) => name));
  }

  /** The backups that have failed a test, or follow one that has with no passed test since. */
  async doubted(): Promise<Set<string>> {
    const files = await this.#files();
    const doubted = new Set<string>();
    if (![...files].some((name) => name.endsWith(markFile("", "failed")))) return doubted;
    const isDoubted = trackDoubt();
    for (const id of [...(await this.idsByCluster()).values()].flat())
      if (isDoubted(await this.manifest(id), marksAmong(files, id))) doubted.add(id);
    return doubted;
  }

  async recordPassedTest(id: string): Promise<void> {
    await this.setMark(id, "failed", false);
    if ((await this.doubted()).has(id)) await this.setMark(id, "passed", true);
  }

  /** Why the backup, or a moment or selection of it, is known not to be whole. */
  async flaws(manifest: Manifest, id = manifest.id): Promise<string[]> {
    return flawsOf(manifest, await this.#marks(id));
  }

  /**
   * Removes old backups and returns their ids. The newest without flaws or doubt are kept per series,
   * so that backups of an empty replacement do not displace those of the lost cluster. Also keeps
   * everything needed to restore to a time from `since` on, and pinned backups, which are reported to
   * `onPinned`. Removes nothing if a manifest is unreadable.
   */
  async prune(
    keep: number,
    since = Infinity,
    onPinned?: (id: string, pinFile: string) => void,
  ): Promise<string[]> {
    const counts = new Map<string, number>();
    const reach = new Map<string, number>();
    const needed = new Set<string>();
    const need = (manifest: Manifest): void => {
      needed.add(manifest.id);
      for (const hash of chunksOf(manifest)) needed.add(this.#chunkFile(hash));
    };
    const files = await this.#files();
    const marksOf = (id: string): Mark[] => marksAmong(files, id);
    const doubted = await this.doubted();
    const old: string[] = [];
    for (const id of (await this.idsInSureOrder()).reverse()) {
      const manifest = await this.manifest(id);
      const series = seriesOf(manifest);
      const newer = counts.get(series) ?? 0;
      if (newer >= keep && reach.get(series)! <= since) old.push(id);
      else need(manifest);
      if (doubted.has(id) || flawsOf(manifest, marksOf(id)).length > 0) continue;
      counts.set(series, newer + 1);
      reach.set(series, manifest.time);
    }
    await this.confirmLock();
    const pinned = await pinnedBackups(this.storage);
    const removed: string[] = [];
    for (const id of old) {
      const pinFile = pinned.get(id) ?? (await this.#remove(id));
      if (pinFile === null) removed.push(id);
      else {
        need(await this.manifest(id));
        onPinned?.(id, pinFile);
      }
    }
    await this.storage.sync(old.map(manifestFile));
    for (const id of removed) for (const mark of marksOf(id)) await this.storage.remove(markFile(id, mark));
    await this.#sweep("changes", (name) => {
      const id = CHANGES_FILE.exec(fileOfPiece(name))?.[1];
      return id !== undefined && !needed.has(id);
    });
    await this.#sweep("chunks", (name) => CHUNK_FILE.test(name) && !needed.has(name));
    for (const folder of ["chunks", "manifests"]) await this.storage.removeUnfinished(folder);
    return removed;
  }

  async #sweep(folder: string, isGarbage: (name: string) => boolean): Promise<void> {
    const { storage } = this;
    const batch: string[] = [];
    const removeBatch = async (): Promise<void> => {
      await this.confirmLock();
      await inParallel(batch.splice(0), storage.width, (name) => storage.remove(name));
    };
    for await (const name of storage.namesIn(folder))
      if (isGarbage(name) && batch.push(name) === storage.width) await removeBatch();
    if (batch.length > 0) await removeBatch();
  }

  /** Removes a manifest. If a reader has pinned it meanwhile, puts it back and returns the pin file. */
  async #remove(id: string): Promise<string | null> {
    const file = manifestFile(id);
    const content = await this.#read(file);
    await this.storage.remove(file);
    this.#recordedRanks.delete(id);
    const pinFile = (await pinnedBackups(this.storage)).get(id) ?? null;
    if (pinFile !== null) await this.storage.write(file, content);
    return pinFile;
  }

  async #read(file: string): Promise<Buffer> {
    const content = await this.storage.read(file);
    if (content === null) throw missing(this.storage.placeOf(file));
    return content;
  }

  #chunkFile(hash: string): string {
    return this.#fileOfName(storedName(hash, this.key));
  }

  #fileOfName(name: string): string {
    return `chunks/${name.slice(0, 2)}/${name}.${this.key === null ? "gz" : "enc"}`;
  }
}
