/**
 * Checks the files of a LevelDB store for corruption before LevelDB opens them. The order matters: LevelDB
 * does not verify its tables, gives compacted data a new checksum, and on opening skips damaged log records
 * and continues with later ones.
 *
 * A loss at the very end of the newest log cannot be detected from the files alone, since a crash looks the
 * same. Every write records which entries it reflects, so Kvorum's own log either has the rest or reports
 * that it does not (`node/replicas/storage/open-storage.ts`).
 */
import { writeFileSync } from "node:fs";
import { readFile, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { PRIVATE_FILE } from "../private.ts";
import type { FileDamage } from "./errors.ts";
import { fileNumber, Manifest } from "./manifest.ts";
import { LevelReader } from "./reader.ts";
import { readRecords } from "./records.ts";
import { damageOfTable, damageOfTableInTurns } from "./table.ts";

/**
 * The marker file for corruption found while the store was open. LevelDB may compact damaged data into new
 * tables with valid checksums and remove the old ones before closing, so the next start would find nothing.
 */
const NOTE = "DAMAGED";

/** Writes the marker file, durably before returning. */
export function noteDamage(folder: string, { file, offset, why }: FileDamage): void {
  const text = `${file} was found damaged while it was in use: offset ${offset}: ${why}`;
  writeFileSync(join(folder, NOTE), text, { mode: PRIVATE_FILE, flush: true });
}

/**
 * The first damage that is found in `folder`; null when all that LevelDB will read is intact. Of the `skipped` tables,
 * only the given size is checked.
 */
export async function findDamage(
  folder: string,
  manifest = new Manifest(folder),
  skipped: ReadonlyMap<string, number> = new Map(),
): Promise<FileDamage | null> {
  const note = await readIfThere(join(folder, NOTE));
  if (note !== null) return { file: NOTE, offset: 0, why: note.toString() };
  const names = await namesIn(folder);
  if (!names.includes("CURRENT")) {
    // Without any records the store is new, or its making was interrupted.
    const used = names.find((name) => fileNumber(name, "table") !== null || fileNumber(name, "log") !== null);
    return used === undefined
      ? null
      : { file: "CURRENT", offset: 0, why: `the file is missing, though there is ${used}` };
  }
  return (
    (await damageOfManifest(manifest, names)) ??
    (await verifyLogs(folder, names, manifest)).damage ??
    (await damageOfTables(folder, names, manifest, skipped))
  );
}

/**
 * LevelDB names its very first manifest in `CURRENT` without syncing it, and replaces it before it takes a write.
 * If a power failure came in between, this returns the files to remove, in a safe order, so that it begins again.
 */
export async function filesOfUnfinishedStore(folder: string, { name }: Manifest): Promise<string[] | null> {
  if (fileNumber(name, "manifest") !== 1) return null;
  const files = (await namesIn(folder)).filter(
    (each) => fileNumber(each, "log") ?? fileNumber(each, "table"),
  );
  for (const file of files) if ((await stat(join(folder, file))).size > 0) return null;
  return [...files, "CURRENT"];
}

/** The tables in use, by their names. For a store that is open: null when the list is just being replaced. */
export async function tablesInUse(folder: string): Promise<readonly string[] | null> {
  const names = await namesIn(folder);
  const manifest = new Manifest(folder);
  return (await damageOfManifest(manifest, names)) === null ? manifest.tablesAmong(names) : null;
}

/** Null when it is intact, or gone. */
export async function damageOfTableFile(folder: string, file: string): Promise<FileDamage | null> {
  const table = await readIfThere(join(folder, file));
  const damage = table === null ? null : await damageOfTableInTurns(table);
  return damage === null ? null : { file, ...damage };
}

export function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === "ENOENT") return null;
  throw error;
}

const namesIn = async (folder: string): Promise<string[]> =>
  (await readdir(folder).catch(nullIfMissing))?.sort() ?? [];

const readIfThere = (path: string): Promise<Buffer | null> => readFile(path).catch(nullIfMissing);

/** Reads the manifest to its end, and compares it with the `names` in its folder. */
export async function damageOfManifest(
  manifest: Manifest,
  names: readonly string[],
): Promise<FileDamage | null> {
  const damage = await manifest.read().catch((error: Error) => nullIfMissing(error) ?? manifest.misnamed());
  if (damage !== null) return damage;
  const { name, torn } = manifest;
  if (manifest.isEmpty) return torn ?? { file: name, offset: 0, why: "the file is empty" };
  // A change is durable before the files that it replaces are removed. If they are gone, a change is missing
  // here.
  const file = manifest.missingFrom(names);
  return file === null
    ? null
    : (torn ?? { file, offset: 0, why: `the file is missing, though ${name} names it` });
}

async function damageOfTables(
  folder: string,
  names: readonly string[],
  manifest: Manifest,
  skipped: ReadonlyMap<string, number>,
): Promise<FileDamage | null> {
  const sizeOf = (file: string): number => manifest.tables.get(fileNumber(file, "table")!)!.size;
  const used = manifest.tablesAmong(names).filter((file) => skipped.get(file) !== sizeOf(file));
  // Read the next file while this one is checked.
  let next = used.length === 0 ? null : readFile(join(folder, used[0]!));
  for (const [i, file] of used.entries()) {
    const table = (await next)!;
    next = i + 1 < used.length ? readFile(join(folder, used[i + 1]!)) : null;
    const size = sizeOf(file);
    const damage =
      table.length === size
        ? damageOfTable(table)
        : { offset: table.length, why: `the file ends here, and was ${size} bytes long` };
    if (damage !== null) {
      await next;
      return { file, ...damage };
    }
  }
  return null;
}

interface VerifiedLogs {
  readonly damage: FileDamage | null;
  /** Where the last log breaks off, as a crash may leave it. */
  readonly torn: FileDamage | null;
  readonly lastSequence: number;
}

/** Writes are numbered without a gap through all logs; each says its number, and how many records it has. */
export async function verifyLogs(
  folder: string,
  names: readonly string[],
  manifest: Manifest,
): Promise<VerifiedLogs> {
  const { lastSequence } = manifest;
  let expected: number | null = null;
  let end: FileDamage | null = null;
  const found = (damage: FileDamage | null): VerifiedLogs => ({
    damage,
    torn: end,
    lastSequence: Math.max(lastSequence, (expected ?? 0) - 1),
  });
  for (const file of manifest.logsAmong(names)) {
    const { records, torn, isDamaged } = readRecords(await readFile(join(folder, file)));
    // A log is only begun when what is in the one before is durable.
    if (end !== null && records.length > 0) return found(end);
    if (torn !== null && isDamaged) return found({ file, ...torn });
    for (const record of records) {
      if (record.length < 12) return found({ file, offset: 0, why: "a record is too short" });
      const reader = new LevelReader(record);
      const sequence = reader.u64();
      if (expected === null ? sequence > lastSequence + 1 : sequence !== expected) {
        return found({
          file,
          offset: 0,
          why: `write ${sequence} comes where ${expected ?? lastSequence + 1} is expected`,
        });
      }
      expected = sequence + reader.u32();
    }
    if (torn !== null) end = { file, ...torn };
  }
  return found(null);
}
