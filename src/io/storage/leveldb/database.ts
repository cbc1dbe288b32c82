/**
 * An open LevelDB whose own files stay small. LevelDB appends to its manifest and to its diagnostic `LOG` with
 * every compaction, and begins new ones only when it opens. So it is reopened once they have grown.
 *
 * Look-ups are synchronous and cannot wait for that. They are served by a *checkpoint*: a second LevelDB in a
 * subfolder, made of hard links to the tables and a copy of the log. Writes wait meanwhile, so both have the
 * same records. Nothing is ever recovered from a checkpoint, so a crash is like one during any other start.
 */
import { createReadStream } from "node:fs";
import { copyFile, link, mkdir, readdir, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { ClassicLevel, type DatabaseOptions } from "classic-level";
import { DiskError } from "../../../core/world.ts";
import { volumeOf } from "../../world/platform/volume.ts";
import { demandDescriptors } from "../descriptors.ts";
import { PRIVATE_FOLDER, restrictFolder } from "../private.ts";
import { diskError, errorOf, type FileDamage } from "./errors.ts";
import { fileNumber, Manifest } from "./manifest.ts";
import { ALL_KEYS, type Level, LevelViews } from "./reads.ts";
import { appendWrite, findMisplaced, isChecked, markChecked } from "./old-data/split-keys.ts";
import type { TableWatch } from "./table-watch.ts";
import { damageOfManifest, filesOfUnfinishedStore, findDamage, nullIfMissing, verifyLogs } from "./verify.ts";

export type Settings = DatabaseOptions<Uint8Array, Uint8Array> & {
  readonly writeBufferSize: number;
  readonly maxFileSize: number;
};

export interface OpeningReports {
  /** Called with what a long opening waits for, which may be the same as before. */
  readonly onProgress: (waitingFor: string) => void;
  /** Called when so many records were saved from returning to an older value (`old-data/split-keys.ts`). */
  readonly onRewritten: (records: number) => void;
}

const CHECKPOINT = "checkpoint";
/** More than LevelDB and the write-ahead log open together. */
const OPENING_DESCRIPTORS = 16;
/** How long writes may wait for earlier reads to end. The export of a snapshot can take hours. */
const MAX_DRAIN_MS = 250;
/** LevelDB's minimum. */
const CHECKPOINT_OPEN_FILES = 74;
/** In write buffers: 12 that reopening or a compaction may write before it frees any, and 12 for the node's reserve. */
const WORKING_SPACE = 24;
/** LevelDB's usual limit for one compaction below level 0. */
const COMPACTION_TABLES = 25;
const LOG_POLL_MS = 10;
/** A line of `LOG`. Line breaks in keys are escaped there, and a key ends with its version. */
const LEFT_LEVEL_ZERO = /Manual compaction at level-0 .* will stop at \(end\)$/m;

export class Database {
  /** Where look-ups go: the checkpoint while the store is reopened, and for good if that fails. */
  level: Level;
  /**
   * After a failed write the end of LevelDB's own log is unknown, and another write could make what it has
   * unreadable. Only opening the store anew helps, also when the disk was full and is not any more.
   */
  failure: DiskError | null = null;
  readonly views = new LevelViews();
  readonly #path: string;
  readonly #settings: Settings;
  readonly #tables: TableWatch;
  readonly #readers = new Set<Promise<void>>();
  #lastWriter: Promise<unknown> = Promise.resolve();
  /** The size of the manifest and `LOG` after opening, which follows the number of tables. */
  #openedBytes = 0;
  #checkpoint: Level | null = null;
  #manifest: Manifest | null = null;

  private constructor(level: Level, path: string, settings: Settings, tables: TableWatch) {
    this.level = level;
    this.#path = path;
    this.#settings = settings;
    this.#tables = tables;
  }

  /** Opens or creates the store, after verifying all of it but the `skipped` tables (see `findDamage`). */
  static async open(
    path: string,
    settings: Settings,
    tables: TableWatch,
    skipped: ReadonlyMap<string, number>,
    reports: OpeningReports,
  ): Promise<Database> {
    const manifest = await verifiedManifest(path, skipped);
    tables.forgetAllBut(manifest.tables);
    const isSafe = await isChecked(path, manifest);
    // The search for split keys relies on the contents of all tables.
    if (!isSafe && skipped.size > 0) return Database.open(path, settings, tables, new Map(), reports);
    const level = isSafe
      ? await openLevel(path, settings, manifest)
      : await openUnchecked(path, settings, manifest, reports);
    const database = new Database(level, path, settings, tables);
    try {
      await database.#joinSplitKeys(manifest.splitKeys(), reports);
      await markChecked(path);
      await restrictFolder(path, (name) => !skipped.has(name));
      await database.#removeCheckpoint();
      database.#openedBytes = await database.#historyBytes();
    } catch (error) {
      await database.close();
      throw error;
    }
    return database;
  }

  /** Keeps the present `level` open for a read or a view, until the returned function is called. */
  keepOpen(): () => void {
    let end: () => void;
    const ended = new Promise<void>((resolve) => (end = resolve));
    this.#readers.add(ended);
    return () => {
      this.#readers.delete(ended);
      end();
    };
  }

  /** Waits briefly for the present readers. Returns whether they have ended, and work may go on. */
  drain(): Promise<boolean> {
    const ended = Promise.all(this.#readers).then(() => this.isWorking);
    return Promise.race([ended, sleep(MAX_DRAIN_MS, false)]);
  }

  /** Runs writes one at a time, as LevelDB's threads keep no order. If one fails, so do all later ones. */
  write(work: (level: Level) => Promise<void>): Promise<void> {
    return this.#exclusively(() => this.#orFail(this.views.change(() => work(this.level))));
  }

  /**
   * Moves the write buffer into a table, and then compacts the range. Writes wait until LevelDB has begun a new
   * buffer, as `LevelViews.change` demands. A new log is the sign of that.
   *
   * They also wait until the range has left level 0. LevelDB repeats that step for as long as new tables arrive, and
   * hardly compacts level 1 meanwhile, which then grows without bound and is rewritten each time. Only `LOG` tells
   * that the step has ended: a whole other compaction can run between its last table and its last look.
   */
  async compactRange(from: Uint8Array, to: Uint8Array): Promise<void> {
    const events = join(this.#path, "LOG");
    const newestLog = async (): Promise<number> =>
      (await readdir(this.#path)).reduce((newest, name) => Math.max(newest, fileNumber(name, "log") ?? 0), 0);
    const mayWrite = async (oldLog: number, start: number): Promise<boolean> =>
      (await newestLog()) > oldLog &&
      (from === ALL_KEYS.to || LEFT_LEVEL_ZERO.test(await text(createReadStream(events, { start }))));
    let compacted: Promise<void> | undefined;
    const begin = async (): Promise<void> => {
      const oldLog = await newestLog();
      const start = (await stat(events).catch(nullIfMissing))?.size ?? 0;
      compacted = this.level.compactRange(from, to);
      const ended = compacted.then(() => true);
      // If the files cannot be read, the end of the compaction will do.
      while (!(await Promise.race([ended, sleep(LOG_POLL_MS, false)])))
        if (await mayWrite(oldLog, start).catch(() => false)) return;
    };
    await this.#exclusively(() => this.views.change(begin));
    await compacted;
  }

  /** Moves the write buffer into a table. LevelDB then also removes the tables that nothing reads any more. */
  flush(): Promise<void> {
    return this.compactRange(ALL_KEYS.to, ALL_KEYS.to);
  }

  /** Removes the replaced tables that views have pinned, which would otherwise stay until the next compaction. */
  async removeUnpinned(): Promise<void> {
    const stored = (await readdir(this.#path)).filter((name) => fileNumber(name, "table") !== null);
    if (stored.length <= (await this.manifest()).tables.size) return;
    if ((await volumeOf(this.#path)).freeBytes >= 2 * this.#settings.writeBufferSize) await this.flush();
  }

  get folder(): string {
    return this.#path;
  }

  /** Whether work in the background may go on. Closing sets `failure` as well. */
  get isWorking(): boolean {
    return this.failure === null;
  }

  /** The present list of tables. Must not be called while the store is reopened. */
  async manifest(): Promise<Manifest> {
    this.#manifest ??= new Manifest(this.#path);
    this.#refuse(await this.#manifest.read());
    return this.#manifest;
  }

  async hasWorkingSpace(): Promise<boolean> {
    return (await volumeOf(this.#path)).freeBytes >= WORKING_SPACE * this.#settings.writeBufferSize;
  }

  /**
   * Reopens the store if its manifest and `LOG` have doubled, and have grown by `maxHistoryBytes`; with null, in any
   * case. Returns whether it has, after which neither names a key that no table holds.
   */
  async trimHistory(maxHistoryBytes: number | null): Promise<boolean> {
    if (this.#checkpoint !== null && !(await this.drain())) return false;
    await this.#removeCheckpoint();
    const grown = (await this.#historyBytes()) - this.#openedBytes;
    if (maxHistoryBytes !== null && grown < Math.max(maxHistoryBytes, this.#openedBytes)) return false;
    if (!(await this.drain()) || !(await this.hasWorkingSpace())) return false;
    const original = this.level;
    const manifest = new Manifest(this.#path);
    try {
      await mkdir(join(this.#path, CHECKPOINT), PRIVATE_FOLDER);
      // Most of the work is done before writes have to wait.
      await this.#linkTables(manifest);
      await this.#exclusively(() => this.#reopenBesideCheckpoint(manifest));
    } finally {
      // A snapshot of the checkpoint keeps it until a later call.
      if (await this.drain()) await this.#removeCheckpoint();
    }
    return this.level !== original;
  }

  async close(): Promise<void> {
    await this.#removeCheckpoint().finally(() => this.level.close());
  }

  /** Each key has a newer version above its two tables by now, which merges them as it descends. */
  async #joinSplitKeys(keys: ReadonlySet<string>, { onProgress }: OpeningReports): Promise<void> {
    if (keys.size === 0) return;
    const manifest = await this.manifest();
    let left = keys;
    for (const key of keys) {
      if (!left.has(key)) continue;
      onProgress(`the state store to be repaired (${percent(1 - left.size / keys.size)})`);
      await this.compactRange(Buffer.from(key, "latin1"), Buffer.from(key, "latin1"));
      left = (await this.manifest()).splitKeys();
    }
    if (left.size > 0) {
      // LevelDB tells the error of a compaction only to the next write.
      await this.write((level) => level.batch().del(ALL_KEYS.to).write({ sync: true }));
      throw new DiskError("io", this.#path, "keys are still split over two tables after their compaction");
    }
    // A new manifest, so that any split key in it is a new one.
    await this.#reopen(this.level, manifest, manifest.lastSequence);
  }

  #exclusively(work: () => Promise<void>): Promise<void> {
    const done = this.#lastWriter.then(() => (this.failure === null ? work() : Promise.reject(this.failure)));
    this.#lastWriter = Promise.allSettled([done]);
    return done;
  }

  #orFail(work: Promise<void>): Promise<void> {
    return work.catch((error: unknown) => Promise.reject((this.failure ??= diskError(error, this.#path))));
  }

  async #historyBytes(): Promise<number> {
    const names = (await readdir(this.#path)).filter((name) => /^(LOG$|MANIFEST-)/.test(name));
    const files = await Promise.all(names.map((name) => stat(join(this.#path, name))));
    return files.reduce((sum, { size }) => sum + size, 0);
  }

  /** Links no table that the manifest lacks: the checkpoint could reuse its number, and overwrite it. */
  async #linkTables(manifest: Manifest): Promise<void> {
    const folder = join(this.#path, CHECKPOINT);
    const linked = new Set(await readdir(folder));
    this.#refuse(await manifest.read());
    for (const name of manifest.tablesAmong(await readdir(this.#path)))
      if (!linked.has(name)) await link(join(this.#path, name), join(folder, name)).catch(nullIfMissing);
  }

  /** Returns the number of the last write, or null if LevelDB was just replacing a log or a table. */
  async #completeCheckpoint(manifest: Manifest): Promise<number | null> {
    const folder = join(this.#path, CHECKPOINT);
    const logs = (await readdir(this.#path)).filter((name) => fileNumber(name, "log") !== null);
    if (logs.length !== 1) return null;
    await this.#linkTables(manifest);
    await copyFile(join(this.#path, logs[0]!), join(folder, logs[0]!));
    await writeFile(join(folder, manifest.name), manifest.condensed());
    await writeFile(join(folder, "CURRENT"), `${manifest.name}\n`);
    if (manifest.missingFrom(await readdir(folder)) !== null) return null;
    const { damage, torn, lastSequence } = await verifyLogs(folder, logs, manifest);
    // No write is under way, so even the last record must be whole.
    this.#refuse(damage ?? torn);
    return lastSequence;
  }

  async #reopenBesideCheckpoint(manifest: Manifest): Promise<void> {
    const lastSequence = await this.#completeCheckpoint(manifest);
    if (lastSequence === null || !this.isWorking) return;
    const folder = join(this.#path, CHECKPOINT);
    const settings = { ...this.#settings, maxOpenFiles: CHECKPOINT_OPEN_FILES };
    const original = this.level;
    this.#checkpoint = await openComplete(folder, settings, new Manifest(folder), lastSequence);
    await demandDescriptors(this.#path, OPENING_DESCRIPTORS);
    this.level = this.#checkpoint;
    if (!(await this.drain())) {
      this.level = original;
      return;
    }
    await this.#orFail(this.#reopen(original, manifest, lastSequence));
    if (!manifest.hasEverSplit) await markChecked(this.#path);
  }

  async #reopen(original: Level, manifest: Manifest, lastSequence: number): Promise<void> {
    await original.close();
    this.#manifest = null;
    const names = await readdir(this.#path);
    this.#refuse(await damageOfManifest(manifest, names));
    // Closing abandons a compaction. LevelDB reuses the numbers of its tables, which would look like damage.
    for (const name of names) {
      const table = fileNumber(name, "table");
      if (table !== null && !manifest.tables.has(table)) await rm(join(this.#path, name));
    }
    this.#tables.forgetAllBut(manifest.tables);
    // LevelDB would carry over the keys at which its last compactions ended. Opening condenses a bloated manifest.
    if (!manifest.isBloated) await manifest.condense();
    this.level = await openComplete(this.#path, this.#settings, manifest, lastSequence);
    await rm(join(this.#path, "LOG.old"), { force: true });
    this.#openedBytes = await this.#historyBytes();
  }

  async #removeCheckpoint(): Promise<void> {
    await this.#checkpoint?.close();
    this.#checkpoint = null;
    await rm(join(this.#path, CHECKPOINT), { recursive: true, force: true });
  }

  #refuse(damage: FileDamage | null): void {
    if (damage !== null) throw errorOf(this.#path, damage);
  }
}

/** In steps of five, so that the log stays short. */
const percent = (share: number): string => `${5 * Math.floor(20 * share)}%`;

async function verifiedManifest(path: string, skipped: ReadonlyMap<string, number>): Promise<Manifest> {
  const manifest = new Manifest(path);
  const damage = await findDamage(path, manifest, skipped);
  if (damage === null) return manifest;
  // Apparent corruption may be another process writing.
  const refusal = await probeLock(path);
  if (refusal?.kind === "locked") throw refusal;
  const unfinished = await filesOfUnfinishedStore(path, manifest);
  if (unfinished === null) throw errorOf(path, damage);
  for (const name of unfinished) await rm(join(path, name));
  return new Manifest(path);
}

/** Opens a store that may have split keys, after writing their newest versions again. */
async function openUnchecked(
  path: string,
  settings: Settings,
  manifest: Manifest,
  { onProgress, onRewritten }: OpeningReports,
): Promise<Level> {
  const refusal = await probeLock(path);
  if (refusal !== null) throw refusal;
  if (manifest.splitKeys().size > 0) await demandRoomToCompact(path, settings, manifest);
  const rewrites = await findMisplaced(path, manifest, (share) =>
    onProgress(`the state store to be checked (${percent(share)})`),
  );
  const { lastSequence } = await verifyLogs(path, await readdir(path), manifest);
  if (rewrites.size > 0) {
    await appendWrite(path, manifest, lastSequence, rewrites);
    onRewritten(rewrites.size);
  }
  return openComplete(path, settings, manifest, lastSequence + rewrites.size);
}

async function demandRoomToCompact(path: string, settings: Settings, manifest: Manifest): Promise<void> {
  const [levelZero, ...lower] = manifest.levels();
  const bytesOf = (tables = lower.flat()): number => tables.reduce((sum, { size }) => sum + size, 0);
  const merged = Math.min(bytesOf(), COMPACTION_TABLES * settings.maxFileSize);
  const needed = settings.writeBufferSize + bytesOf(levelZero) + merged;
  const { freeBytes } = await volumeOf(path);
  if (freeBytes >= needed) return;
  const advice = "enlarge the volume, or remove other files from it";
  throw new DiskError(
    "full",
    path,
    `repairing the state store needs ${Math.ceil(needed / 2 ** 20)} MiB of free space: ${advice}`,
  );
}

/** Why LevelDB cannot take the store's lock, or null. It does that before it rejects an existing store. */
async function probeLock(path: string): Promise<DiskError | null> {
  const probe = new ClassicLevel(path, { createIfMissing: false, errorIfExists: true });
  const refusal = await probe.open().catch((error: unknown) => diskError(error, path));
  return refusal === undefined || refusal.message.includes("error_if_exists") ? null : refusal;
}

async function openLevel(path: string, settings: Settings, manifest: Manifest): Promise<Level> {
  if (manifest.isBloated) {
    const refusal = await probeLock(path);
    if (refusal !== null) throw refusal;
    await manifest.condense();
  }
  // LevelDB skips a log that it cannot open, and then deletes it.
  await demandDescriptors(join(path, ".."), OPENING_DESCRIPTORS);
  const level = new ClassicLevel<Uint8Array, Uint8Array>(path, {
    ...settings,
    keyEncoding: "view",
    valueEncoding: "view",
  });
  try {
    await level.open();
  } catch (error) {
    // LevelDB refuses some ends that a crash leaves in the manifest, and does not say where they are.
    const { torn } = manifest;
    throw torn !== null && diskError(error, path).kind === "corrupt" ? errorOf(path, torn) : error;
  }
  return level;
}

/** Opens a store that must have all writes up to `sequence`, as LevelDB ignores errors in reading its log. */
async function openComplete(
  path: string,
  settings: Settings,
  manifest: Manifest,
  sequence: number,
): Promise<Level> {
  const level = await openLevel(path, settings, manifest);
  try {
    const recovered = new Manifest(path);
    const damage = await recovered.read();
    if (damage !== null) throw errorOf(path, damage);
    if (recovered.lastSequence === sequence) return level;
    throw new DiskError("io", path, `LevelDB recovered write ${recovered.lastSequence}, not ${sequence}`);
  } catch (error) {
    await level.close();
    throw error;
  }
}
