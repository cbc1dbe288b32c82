/** The checks read what LevelDB itself has written, and find every byte of it that changes. */
import {
  appendFile,
  chmod,
  cp,
  mkdtemp,
  open,
  readFile,
  readdir,
  rename,
  rm,
  stat,
  truncate,
  utimes,
  writeFile,
} from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ClassicLevel } from "classic-level";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { CodecError } from "../../../core/bytes.ts";
import { SeededRandom } from "../../../core/seeded-random.testkit.ts";
import type { DiskError, Store, StoreOperation } from "../../../core/world.ts";
import { openLevelStore } from "../state/level-store.ts";
import { crc32c } from "./crc32c.ts";
import { Scrubber } from "./scrubber.ts";
import { TableWatch } from "./table-watch.ts";
import { damageOfTable, damageOfTableInTurns, decompressSnappy } from "./table.ts";
import { findDamage, tablesInUse } from "./verify.ts";

const name = (i: number): string => `key ${String(i).padStart(6, "0")}`;
/** Some compress well, some do not. */
const valueOf = (i: number): string =>
  i % 3 === 0 ? `${i}`.repeat(40) : Buffer.from(new SeededRandom(i).bytes(120)).toString("latin1");

let whole: string;
let folder: string;

/** A store as a killed process leaves it: tables on two levels, and writes that are in the log only. */
beforeAll(async () => {
  whole = await mkdtemp(join(tmpdir(), "kvorum-leveldb-"));
  folder = join(whole, "copy");
  const db = new ClassicLevel(join(whole, "state"), { writeBufferSize: 65_536, maxFileSize: 100_000 });
  await db.open();
  for (let from = 0; from < 3000; from += 100) {
    const batch = db.batch();
    for (let i = from; i < from + 100; i++) batch.put(name((i * 7) % 3000), valueOf(i));
    await batch.write({ sync: true });
  }
  await db.compactRange(name(0), name(1500));
  const put = (i: number): Promise<void> => db.put(name(i), valueOf(i).repeat(20), { sync: true });
  for (let i = 0; i < 26; i++) await put(i);
  // A flush in the background would change the files while they are copied. This waits for it, and the rest fits the buffer.
  await db.compactRange("none", "none");
  for (let i = 26; i < 40; i++) await put(i);
  await cp(join(whole, "state"), join(whole, "killed"), { recursive: true });
  await db.close();
});
afterAll(() => rm(whole, { recursive: true }));

async function fresh(): Promise<string[]> {
  await rm(folder, { recursive: true, force: true });
  await cp(join(whole, "killed"), folder, { recursive: true });
  return readdir(folder);
}

const oneOf = (names: readonly string[], pattern: RegExp): string => {
  const found = names
    .filter((each) => pattern.test(each))
    .sort()
    .at(-1);
  expect(found).toBeDefined();
  return join(folder, found!);
};

test("the checksum is the one that others compute", () => {
  expect(crc32c(Buffer.from("123456789"))).toBe(0xe3069283);
  const bytes = new SeededRandom(1).bytes(100);
  // Whatever the address in memory that the bytes begin at, and end.
  for (let from = 0; from < 20; from++) {
    for (let to = from; to <= 100; to += 9)
      expect(crc32c(bytes, from, to)).toBe(crc32c(bytes.slice(from, to)));
  }
});

test("compressed bytes come back, with copies that repeat themselves", () => {
  const compressed = Uint8Array.of(12, 4 << 0, 97, 98, (6 << 2) | 2, 2, 0, (2 << 2) | 0, 120, 121, 122);
  expect(Buffer.from(decompressSnappy(compressed)).toString()).toBe("abababababxyz".slice(0, 9) + "xyz");
});

test("the best compression is read", () => {
  const copies = Array.from({ length: 1_000 }, () => [(63 << 2) | 2, 1, 0]).flat();
  expect(decompressSnappy(Uint8Array.of(0x81, 0xf4, 0x03, 0, 97, ...copies))).toHaveLength(64_001);
});

test.each([
  ["a gigabyte in five bytes", [0x80, 0x80, 0x80, 0x80, 0x04]],
  ["a length beyond 31 bits", [0x80, 0x80, 0x80, 0x80, 0x08]],
  ["a copy from before the start", [4, (3 << 2) | 2, 9, 0]],
  ["a literal that is cut short", [4, 3 << 2, 97]],
])("a compressed block with %s is damaged", (_what, bytes) => {
  expect(() => decompressSnappy(Uint8Array.from(bytes))).toThrow(CodecError);
});

describe("a store of LevelDB", () => {
  test("that is intact has no damage, open, killed and closed", async () => {
    await fresh();
    expect((await tablesInUse(folder))!.length).toBeGreaterThan(1);
    expect(await findDamage(folder)).toBeNull();
    expect(await findDamage(join(whole, "state"))).toBeNull();
    expect(await findDamage(join(whole, "never there"))).toBeNull();
  });

  test("every byte of a table counts, but for those that nobody reads", async () => {
    const table = await readFile(oneOf(await fresh(), /\.ldb$/));
    const unnoticed: number[] = [];
    for (let at = 0; at < table.length; at += at < table.length - 400 ? 61 : 1) {
      table[at]! ^= 16;
      if (damageOfTable(table) === null) unnoticed.push(at);
      table[at]! ^= 16;
    }
    // The footer has 40 bytes for two places, and fills up with zeros.
    expect(unnoticed.every((at) => at >= table.length - 44 && at < table.length - 8)).toBe(true);
  });

  test("a large table is checked to its end, with other work in between", async () => {
    const names = (await fresh()).filter((each) => each.endsWith(".ldb"));
    const tables = await Promise.all(names.map((each) => readFile(join(folder, each))));
    const table = tables.reduce((largest, each) => (each.length > largest.length ? each : largest));
    table[Math.floor(0.9 * table.length)]! ^= 16;
    const otherWork = vi.fn<() => void>();
    setImmediate(otherWork);
    expect(await damageOfTableInTurns(table)).toMatchObject({ why: "checksum mismatch in a block" });
    expect(otherWork).toHaveBeenCalled();
  });

  test("a byte that flips anywhere is found, or LevelDB reads the same as before without it", async () => {
    const random = new SeededRandom(5);
    let refused = 0;
    for (let round = 0; round < 40; round++) {
      const names = (await fresh()).filter((each) => !each.startsWith("LO"));
      const file = join(folder, names[Math.floor(random.next() * names.length)]!);
      const bytes = await readFile(file);
      bytes[Math.floor(random.next() * bytes.length)]! ^= 1 << Math.floor(random.next() * 8);
      await writeFile(file, bytes);
      if ((await findDamage(folder)) !== null) {
        refused++;
        continue;
      }
      const db = new ClassicLevel(folder);
      const lost: number[] = [];
      for (let i = 0; i < 40; i++) if ((await db.get(name(i))) !== valueOf(i).repeat(20)) lost.push(i);
      await db.close();
      // The last write may have been torn by a crash: Kvorum's own log tells.
      expect(lost.filter((i) => i !== 39)).toEqual([]);
    }
    expect(refused).toBeGreaterThan(25);
  });

  test.each([
    ["a table that is missing", /\.ldb$/, (file: string) => rm(file), /is missing, though MANIFEST/],
    [
      "a table that was cut short",
      /\.ldb$/,
      (file: string) => truncate(file, 5000),
      /ends here, and was \d+ bytes/,
    ],
    ["a log that is missing", /\d\.log$/, (file: string) => rm(file), /is missing, though MANIFEST/],
    [
      "a list of files that is missing",
      /^MANIFEST/,
      (file: string) => rm(file),
      /names "MANIFEST-\d+", which is not/,
    ],
    ["a list of files that is empty", /^MANIFEST/, (file: string) => truncate(file, 0), /the file is empty/],
    ["no CURRENT", /^CURRENT/, (file: string) => rename(file, `${file}.old`), /missing, though there is \d+/],
  ])("%s is damage", async (_, pattern, harm, why) => {
    const file = oneOf(await fresh(), pattern);
    await harm(file);
    expect((await findDamage(folder))?.why).toMatch(why);
  });

  test("a log that ends in the middle of its last write is what a crash leaves", async () => {
    const log = oneOf(await fresh(), /\d\.log$/);
    await truncate(log, (await readFile(log)).length - 10);
    expect(await findDamage(folder)).toBeNull();
  });

  test("a table that changes while the store is open is found by the time that all were read", async () => {
    await fresh();
    const db = new ClassicLevel(folder);
    await db.open();
    const scrubber = new Scrubber(
      folder,
      () => undefined,
      () => undefined,
    );
    const tables = (await tablesInUse(folder))!;
    for (let i = 0; i <= tables.length; i++) expect(await scrubber.step()).toBeNull();
    const file = join(folder, tables[0]!);
    const bytes = await readFile(file);
    bytes[100]! ^= 1;
    await writeFile(file, bytes);
    const found = [];
    for (let i = 0; i < 2 * tables.length; i++) found.push(await scrubber.step());
    scrubber.stop();
    await db.close();
    expect(found).toContainEqual({ file: tables[0], offset: 0, why: "checksum mismatch in a block" });
  });

  test("the table watcher reports a changed table, but not one that is only touched", async () => {
    const file = oneOf(await fresh(), /\.ldb$/);
    const tables = new TableWatch(folder, (error) => expect.fail(error.message));
    const told = new Promise((found) => tables.onDamage(found));
    await utimes(file, 1, 1);
    await appendFile(file, "x");
    expect(await told).toMatchObject({
      file: file.slice(folder.length + 1),
      why: "the end of the table is not there",
    });
    tables.close();
  });

  test("a table that was written under watch is watched from when the manifest changes", async () => {
    const names = await fresh();
    const bytes = await readFile(oneOf(names, /\.ldb$/));
    const tables = new TableWatch(folder, (error) => expect.fail(error.message));
    const told = new Promise((found) => tables.onDamage(found));
    const file = join(folder, "999999.ldb");
    await writeFile(file, bytes.subarray(0, 100));
    await appendFile(file, bytes.subarray(100));
    await appendFile(oneOf(names, /^MANIFEST/), "x");
    await utimes(folder, 1, 1);
    await appendFile(file, "x");
    expect(await told).toMatchObject({ file: "999999.ldb", why: "the end of the table is not there" });
    tables.close();
  });

  test("a finished table that the manifest does not name is no damage when LevelDB uses its number again", async () => {
    const names = await fresh();
    const last = Math.max(...names.map((each) => Number(/\d+/.exec(each)?.[0] ?? 0)));
    const leftovers = [1, 2, 3, 4].map((more) => `${String(last + more).padStart(6, "0")}.ldb`);
    const table = await readFile(oneOf(names, /\.ldb$/));
    for (const leftover of leftovers) await writeFile(join(folder, leftover), table);
    // While it is written anew, such a table has no end.
    const cutShort = async (): Promise<void> => {
      for (const leftover of leftovers) await writeFile(join(folder, leftover), table.subarray(0, 100));
    };
    let cut: Promise<void> | undefined;
    // It is called twice, as a store also opens by itself.
    const opening = vi.spyOn(ClassicLevel.prototype, "open").mockImplementation(async function (
      this: ClassicLevel,
    ) {
      await (cut ??= cutShort());
      opening.mockRestore();
      await this.open();
    });
    const store = await new Promise<Store>((done, failed) => {
      openLevelStore(folder, (error, opened) => (error === null ? done(opened!) : failed(error)));
    });
    expect(store.get(Buffer.from(name(1000)))).toBeDefined();
    await new Promise((closed) => store.close(closed));
    expect(await findDamage(folder)).toBeNull();
  });

  test("an open store answers nothing from a table that has changed, nor does the next one", async () => {
    await fresh();
    const store = await new Promise<Store>((done, failed) => {
      openLevelStore(folder, (error, opened) => (error === null ? done(opened!) : failed(error)));
    });
    const write = (operations: readonly StoreOperation[]): Promise<void> =>
      new Promise((done, failed) => {
        store.write(operations, (error) => (error === null ? done() : failed(error)));
      });
    const damage = new Promise<DiskError>((found) => store.onDamaged!(found));
    const key = Buffer.from(name(1000));
    expect(store.get(key)).toBeDefined();
    const file = oneOf(await readdir(folder), /\.ldb$/);
    await chmod(file, 0o640);
    await utimes(file, 1, 1);
    // More than the write buffer has room for: another table is made.
    const large = { type: "put", key, value: new Uint8Array(9 * 1024 * 1024) } as const;
    for (let i = 0; i < 4; i++) await write([large]);
    expect(store.get(key)).toHaveLength(large.value.length);
    const bytes = await open(file, "r+");
    await bytes.write(Buffer.from("?"), 0, 1, 100);
    await bytes.close();
    expect(await damage).toMatchObject({
      kind: "corrupt",
      path: file,
      message: `${file}: offset 0: checksum mismatch in a block`,
    });
    expect(() => store.get(key)).toThrow("checksum mismatch");
    await expect(write([large])).rejects.toThrow("checksum mismatch");
    await new Promise<void>((done) => store.close(() => done()));
    // Merged into another table, it would have a checksum that fits.
    await cp(join(whole, "killed"), folder, { recursive: true });
    expect(await findDamage(folder)).toMatchObject({
      file: "DAMAGED",
      why: expect.stringMatching(/^\d+\.ldb was found damaged while it was in use: offset 0: checksum/),
    });
  });

  test("an idle store's tables are listed once, and again when new ones appear", async () => {
    await fresh();
    const db = new ClassicLevel(folder);
    await db.open();
    const ignore = (): void => undefined;
    const scrubber = new Scrubber(folder, ignore, ignore);
    const before = (await tablesInUse(folder))!;
    await utimes(folder, 1, 1);
    const pass = async (): Promise<void> => {
      for (let i = 0; i < before.length; i++) expect(await scrubber.step()).toBeNull();
    };
    await pass();
    // Whoever lists a folder closes its files to others.
    const file = join(folder, "CURRENT");
    await chmod(file, 0o644);
    await pass();
    expect((await stat(file)).mode & 0o777).toBe(0o644);
    await writeFile(join(folder, "other"), "");
    await pass();
    expect((await stat(file)).mode & 0o777).toBe(0o600);
    scrubber.stop();
    await db.close();
  });

  test("a write that is missing between others is damage, though each is intact", async () => {
    const log = oneOf(await fresh(), /\d\.log$/);
    const bytes = await readFile(log);
    const first = 7 + bytes.readUInt16LE(4);
    await writeFile(log, Buffer.concat([bytes.subarray(0, first), bytes.subarray(0, first)]));
    expect((await findDamage(folder))?.why).toMatch(/write \d+ comes where \d+ is expected/);
  });
});
