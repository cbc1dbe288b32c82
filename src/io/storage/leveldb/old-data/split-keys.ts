/**
 * Makes a store safe whose keys have been split over two tables of a level (see `reads.ts`), as releases up to 1.0.0
 * did. The newer version of such a key may already lie below the older one, which only reading all tables shows.
 *
 * The cure is to write the newest version again: it then hides all others, and compactions drop them as it descends.
 * Opening LevelDB may begin the compaction that loses that version, so the write is added to the closed store, as one
 * more of its logs. That is atomic, and every release can open the result.
 */
import { open, readdir, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { ByteWriter } from "../../../../core/bytes.ts";
import { syncFolder } from "../../../world/platform/files.ts";
import { PRIVATE_FILE } from "../../private.ts";
import { diskError } from "../errors.ts";
import { fileNumber, type Manifest, TEMPORARY_FILE } from "../manifest.ts";
import { LevelReader } from "../reader.ts";
import { fileOfRecord, readRecords } from "../records.ts";
import { type Version, versionsIn } from "../table.ts";
import { nullIfMissing } from "../verify.ts";

/** A copy of `CURRENT`. Each opening begins a new manifest, so it is outdated once an older release has run. */
const CHECKED = "CHECKED";
/** A write in a log: its sequence number, its count, and then operations of these kinds. */
const WRITE = { headerBytes: 12, delete: 0, put: 1 };
const KEYS_PER_TURN = 10_000;

/** The newest value by key, as a binary string; null for a deletion. */
type Rewrites = Map<string, Uint8Array | null>;

export async function isChecked(folder: string, manifest: Manifest): Promise<boolean> {
  const checked = await readFile(join(folder, CHECKED), "latin1").catch(nullIfMissing);
  return manifest.tables.size < 2 || (checked === `${manifest.name}\n` && !manifest.hasEverSplit);
}

/** Tolerates a full volume, on which a node must still start. The next start then checks again. */
export async function markChecked(folder: string): Promise<void> {
  try {
    await writeFile(join(folder, CHECKED), await readFile(join(folder, "CURRENT")), { mode: PRIVATE_FILE });
  } catch (error) {
    if (diskError(error, folder).kind !== "full") throw error;
  }
}

/** Walks through the tables of a level, with one of them in memory. */
class LevelCursor {
  version: Version | undefined;
  readonly #tables: number[];
  #versions: Iterator<Version, undefined> = [].values();

  constructor(tables: readonly { readonly number: number }[]) {
    this.#tables = tables.map(({ number }) => number).reverse();
  }

  /** False at the end of a table. */
  next(): boolean {
    this.version = this.#versions.next().value;
    return this.version !== undefined;
  }

  async nextTable(read: (table: number) => Promise<Buffer>): Promise<void> {
    const table = this.#tables.pop();
    if (table !== undefined) this.#versions = versionsIn(await read(table));
    this.next();
  }
}

/** Finds the keys that are split, or whose topmost version is not the newest. The tables must have been verified. */
export async function findMisplaced(
  folder: string,
  manifest: Manifest,
  onProgress: (share: number) => void,
): Promise<Rewrites> {
  const names = new Map((await readdir(folder)).map((name) => [fileNumber(name, "table"), name]));
  let count = 0;
  const read = (table: number): Promise<Buffer> => {
    onProgress(count++ / manifest.tables.size);
    return readFile(join(folder, names.get(table)!));
  };
  const [levelZero, ...levels] = manifest.levels();
  const cursors = levels.filter((tables) => tables.length > 0).map((tables) => new LevelCursor(tables));
  for (const cursor of cursors) await cursor.nextTable(read);
  const split = manifest.splitKeys();
  const rewrites: Rewrites = new Map();
  for (let keys = 1; ; keys++) {
    let topmost: Version | undefined;
    for (const { version } of cursors)
      if (version !== undefined && (topmost === undefined || version.key < topmost.key)) topmost = version;
    if (topmost === undefined) break;
    const { key } = topmost;
    let newest = topmost;
    for (const cursor of cursors) {
      while (cursor.version?.key === key) {
        if (cursor.version.sequence > newest.sequence) newest = cursor.version;
        if (!cursor.next()) await cursor.nextTable(read);
      }
    }
    if (newest !== topmost || split.has(key)) rewrites.set(key, newest.value && new Uint8Array(newest.value));
    if (keys % KEYS_PER_TURN === 0) await setImmediate();
  }
  if (rewrites.size === 0) return rewrites;
  // A version in level 0 or in a log is newer still, and already hides the others.
  for (const { number } of levelZero!)
    for (const { key } of versionsIn(await read(number))) rewrites.delete(key);
  for (const log of manifest.logsAmong(await readdir(folder)))
    for (const write of readRecords(await readFile(join(folder, log))).records)
      for (const key of keysIn(write)) rewrites.delete(key);
  return rewrites;
}

function* keysIn(write: Uint8Array): Generator<string> {
  for (const reader = new LevelReader(write, WRITE.headerBytes); reader.remaining > 0;) {
    const kind = reader.u8();
    yield reader.take(reader.varint()).toString("latin1");
    if (kind === WRITE.put) reader.skipSlice();
  }
}

/** Adds a write to the closed store, after the one numbered `lastSequence`. */
export async function appendWrite(
  folder: string,
  manifest: Manifest,
  lastSequence: number,
  rewrites: Rewrites,
): Promise<void> {
  const logs = manifest.logsAmong(await readdir(folder));
  // What a crash has left of a write would count as damage once another follows it.
  for (const name of logs) {
    const log = await open(join(folder, name), "r+");
    try {
      await log.truncate(readRecords(await log.readFile()).end);
      await log.sync();
    } finally {
      await log.close();
    }
  }
  const header = Buffer.alloc(WRITE.headerBytes);
  header.writeUInt32LE(rewrites.size, header.writeBigUInt64LE(BigInt(lastSequence + 1)));
  const operations = new ByteWriter();
  for (const [key, value] of rewrites) {
    operations.u8(value === null ? WRITE.delete : WRITE.put);
    operations.bytes(Buffer.from(key, "latin1"));
    if (value !== null) operations.bytes(value);
  }
  const [temporary, log] = [join(folder, TEMPORARY_FILE), Buffer.concat([header, operations.finish()])];
  await writeFile(temporary, fileOfRecord(log), { mode: PRIVATE_FILE, flush: true });
  const number = fileNumber(logs.at(-1)!, "log")! + 1;
  await rename(temporary, join(folder, `${String(number).padStart(6, "0")}.log`));
  await syncFolder(folder);
}
