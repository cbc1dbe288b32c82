/** A backup directory: `manifests/ID.json`, the shared `chunks/ab/SHA256.gz`, and `changes/ID.log`. */
import { randomUUID } from "node:crypto";
import { access, mkdir, mkdtemp, open, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { syncFolder } from "../../../io/world/platform/files.ts";
import { rename } from "../../../io/world/platform/rename.ts";
import { inParallel } from "../attempts.ts";
import { ChangeLog, ChangeLogWriter } from "./change-log.ts";
import { compress, decompress } from "./compression.ts";
import { BackupError, damaged, unlessMissing } from "../errors.ts";
import { withLock } from "./lock.ts";
import { chunksOf, decodeManifest, encodeManifest, type Manifest, sha256, timeOfId } from "./manifest.ts";
import { type Pin, pinBackup, pinnedBackups } from "./pins.ts";

/** Where a backup is written. */
export interface Sink {
  /** Stores a chunk. Returns the number of bytes added: 0 if the chunk was already present. */
  put(hash: string, chunk: Uint8Array): Promise<number>;
  commit(manifest: Manifest): Promise<void>;
}

interface Rank {
  readonly id: string;
  readonly rank: number;
  /** False if the value is derived from the date in the id. */
  readonly isRecorded: boolean;
}

const FILES_AT_ONCE = 4;
/** How far a cluster's clock may be ahead of this machine's before it counts as wrong. */
const MAX_AHEAD_MS = 60_000;
const MANIFEST_FILE = /^\d{8}T\d{9}Z-\w+\.json$/;
const CHUNK_FILE = /^[0-9a-f]{64}\.gz/;
const LOG_FILE = /^\d{8}T\d{9}Z-\w+\.log$/;

const namesIn = async (directory: string): Promise<string[]> =>
  (await unlessMissing(readdir(directory, { recursive: true }))) ?? [];

async function required<T>(path: string, use: (path: string) => Promise<T>): Promise<T> {
  const result = await unlessMissing(use(path));
  if (result === null) throw damaged(`${path} is missing`);
  return result;
}

export class Repository implements Sink {
  readonly directory: string;
  readonly #isDurable: boolean;
  #confirmLock: (() => Promise<void>) | null = null;

  constructor(directory: string, isDurable = true) {
    this.directory = directory;
    this.#isDurable = isDurable;
  }

  static async temporary<T>(use: (repository: Repository) => Promise<T>): Promise<T> {
    const directory = await mkdtemp(join(tmpdir(), "kvorum-backup-"));
    try {
      return await use(new Repository(directory, false));
    } finally {
      await rm(directory, { recursive: true, force: true });
    }
  }

  /** Runs `work` under the writer lock. Required for all writes. */
  async exclusively<T>(work: () => Promise<T>): Promise<T> {
    await mkdir(join(this.directory, "chunks"), { recursive: true, mode: 0o700 });
    return withLock(this.directory, (confirm) => {
      this.#confirmLock = confirm;
      return work().finally(() => (this.#confirmLock = null));
    });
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

  async #ranks(): Promise<Rank[]> {
    const names = await namesIn(join(this.directory, "manifests"));
    const ids = names.filter((name) => MANIFEST_FILE.test(name)).map((name) => basename(name, ".json"));
    const ranks = await inParallel(ids.sort(), FILES_AT_ONCE, async (id): Promise<Rank> => {
      // An unreadable manifest is ordered by its date. The error surfaces when the backup is used.
      const manifest = await this.manifest(id).catch(() => null);
      return { id, rank: manifest?.rank ?? (timeOfId(id) || 0), isRecorded: manifest?.rank !== undefined };
    });
    return ranks.sort((a, b) => a.rank - b.rank);
  }

  async manifest(id: string): Promise<Manifest> {
    return decodeManifest(await readFile(this.#manifestPath(id)), this.#manifestPath(id));
  }

  async has(id: string): Promise<boolean> {
    return (await unlessMissing(access(this.#manifestPath(id)))) !== null;
  }

  /** Keeps `prune` from removing the backup. Null: it is gone already. */
  async pin(id: string, name: string = randomUUID()): Promise<Pin | null> {
    const pin = await pinBackup(this.directory, id, name);
    // Check only after pinning. `#remove` does these steps in the opposite order, so one side always notices
    // the other.
    if (await this.has(id)) return pin;
    await pin.remove();
    return null;
  }

  /** Null: the backup was not followed. */
  changes({ id, time, keyspaces }: Manifest): ChangeLog | null {
    return keyspaces.some(({ origins }) => origins !== undefined)
      ? new ChangeLog(this.#logPath(id), time)
      : null;
  }

  async momentUpTo(manifest: Manifest, limit: number): Promise<number> {
    return (await this.changes(manifest)?.momentUpTo(limit)) ?? manifest.time;
  }

  async beginChanges(id: string): Promise<ChangeLogWriter> {
    const path = this.#logPath(id);
    await this.#write(path, new Uint8Array(0));
    await this.#sync([dirname(path)]);
    return new ChangeLogWriter(await open(path, "a"));
  }

  removeChanges(id: string): Promise<void> {
    return rm(this.#logPath(id), { force: true });
  }

  /** Reads a chunk. Throws unless it matches its checksum. */
  async get(hash: string): Promise<Uint8Array> {
    const path = this.#chunkPath(hash);
    const packed = await required(path, (file) => readFile(file));
    const chunk = await decompress(packed).catch((error: Error) => {
      throw damaged(`${path} cannot be unpacked (${error.message})`);
    });
    if (sha256(chunk) !== hash) throw damaged(`${path} does not match its checksum`);
    return chunk;
  }

  /** Checks chunks against their hashes. Skips those in `sound`, and adds the others to it. */
  async verify(
    hashes: readonly string[],
    signal: AbortSignal,
    sound = new Set<string>(),
    onChecked?: (chunks: number) => void,
  ): Promise<void> {
    let checked = 0;
    await inParallel(hashes, FILES_AT_ONCE, async (hash) => {
      signal.throwIfAborted();
      if (!sound.has(hash)) await this.get(hash);
      sound.add(hash);
      onChecked?.(++checked);
    });
  }

  /** A chunk is read before it is reused, so that no new backup inherits damage. */
  async put(hash: string, chunk: Uint8Array): Promise<number> {
    try {
      await this.get(hash);
      return 0;
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
    }
    const packed = await compress(chunk);
    await this.putPacked(hash, packed);
    return packed.length;
  }

  putPacked(hash: string, packed: Uint8Array): Promise<void> {
    return this.#write(this.#chunkPath(hash), packed);
  }

  async commit(manifest: Manifest): Promise<void> {
    const paths = chunksOf(manifest).map((hash) => this.#chunkPath(hash));
    const path = this.#manifestPath(manifest.id);
    await inParallel(paths, FILES_AT_ONCE, (chunk) => required(chunk, access));
    await this.#sync([...new Set(paths.map(dirname)), join(this.directory, "chunks"), this.directory]);
    await this.confirmLock();
    const rank = Math.max(manifest.time, ((await this.#ranks()).at(-1)?.rank ?? 0) + 1);
    await this.#write(path, encodeManifest({ ...manifest, rank }));
    await this.#sync([dirname(path), this.directory]);
  }

  /**
   * Removes old backups and returns their ids. The newest are kept per series (one cluster and set of
   * keyspaces), so that backups of an empty replacement do not displace those of the lost cluster. Also keeps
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
      needed.add(`${manifest.id}.log`);
      for (const hash of chunksOf(manifest)) needed.add(`${hash}.gz`);
    };
    const old: string[] = [];
    for (const id of (await this.idsInSureOrder()).reverse()) {
      const manifest = await this.manifest(id);
      const names = manifest.whole ? [] : manifest.keyspaces.map(({ spec }) => spec.name).sort();
      const series = [manifest.cluster, ...names].join(" ");
      counts.set(series, (counts.get(series) ?? 0) + 1);
      if (counts.get(series)! > keep && reach.get(series)! <= since) old.push(id);
      else need(manifest);
      reach.set(series, manifest.time);
    }
    await this.confirmLock();
    const pinned = await pinnedBackups(this.directory);
    const removed: string[] = [];
    for (const id of old) {
      const pinFile = pinned.get(id) ?? (await this.#remove(id));
      if (pinFile === null) removed.push(id);
      else {
        need(await this.manifest(id));
        onPinned?.(id, pinFile);
      }
    }
    if (old.length > 0) await this.#sync([join(this.directory, "manifests")]);
    for (const [folder, pattern] of [
      ["changes", LOG_FILE],
      ["chunks", CHUNK_FILE],
    ] as const)
      for (const name of await namesIn(join(this.directory, folder))) {
        if (!pattern.test(basename(name)) || needed.has(basename(name))) continue;
        await this.confirmLock();
        await rm(join(this.directory, folder, name));
      }
    return removed;
  }

  /** Removes a manifest. If a reader has pinned it meanwhile, puts it back and returns the pin file. */
  async #remove(id: string): Promise<string | null> {
    const path = this.#manifestPath(id);
    const content = await readFile(path);
    await rm(path);
    const pinFile = (await pinnedBackups(this.directory)).get(id) ?? null;
    if (pinFile !== null) await this.#write(path, content);
    return pinFile;
  }

  async #sync(directories: readonly string[]): Promise<void> {
    if (this.#isDurable) await inParallel(directories, FILES_AT_ONCE, syncFolder);
  }

  async #write(path: string, bytes: Uint8Array): Promise<void> {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    const unfinished = `${path}.${randomUUID()}.part`;
    try {
      await writeFile(unfinished, bytes, { flag: "wx", mode: 0o600, flush: this.#isDurable });
      await rename(unfinished, path);
    } catch (error) {
      await rm(unfinished, { force: true });
      throw error;
    }
  }

  #logPath(id: string): string {
    return join(this.directory, "changes", `${id}.log`);
  }

  #chunkPath(hash: string): string {
    return join(this.directory, "chunks", hash.slice(0, 2), `${hash}.gz`);
  }

  #manifestPath(id: string): string {
    return join(this.directory, "manifests", `${id}.json`);
  }
}
