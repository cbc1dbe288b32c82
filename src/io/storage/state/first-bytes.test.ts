/** What records say of themselves without being read: from memory, and right after everything that changes the store. */
import { expect, test } from "vitest";
import { LOOK_UPS_FOR_A_PAGE, PAGE_RECORDS } from "./indexed-space.ts";
import type { ExportedChunk, SnapshotHandle } from "./snapshot-export.ts";
import type { ImportResult } from "./snapshot-import.ts";
import { apply, applyDrop, G1, TestNode } from "./state.testkit.ts";
import { recordKey, recordPrefix } from "./keys.ts";

const NOTHING = -1;
const byte = (text: string): number => text.charCodeAt(0);
/** So small that nothing that was read is kept. */
const NO_CACHE = { cacheBytes: 0 };

/** How often the store is asked while `act` runs. */
function lookUps(node: TestNode, act: () => void): number {
  const before = node.disk.counts.gets;
  act();
  return node.disk.counts.gets - before;
}

test("records flushed by this process, and absent ones, need no store look-up", () => {
  const node = new TestNode(1, NO_CACHE);
  const records = node.state.openGroup(G1);
  apply(records, ["a", "1", "one"], ["a", "2", "two"], ["a", "empty", ""]);
  node.flush();
  apply(records, ["a", "1", "uno"], ["a", "2", null]);
  node.flush();
  const found: number[] = [];
  const asked = lookUps(node, () => {
    for (const id of ["1", "2", "empty", "never"]) found.push(records.firstByte("a", id));
  });
  expect(found).toEqual([byte("u"), NOTHING, 0, NOTHING]);
  expect(asked).toBe(0);
});

test.each(["absent", "older"])("a record that looks %s in the store is reported as damage", (looks) => {
  const node = new TestNode(1, NO_CACHE);
  const records = node.state.openGroup(G1);
  const key = recordKey(recordPrefix(G1, records.generation), "a", "1");
  apply(records, ["a", "1", "version 1"]);
  node.flush();
  const value = node.store.get(key)!;
  apply(records, ["a", "1", "version 2"]);
  node.flush();
  node.wait<void>((done) =>
    node.store.write([looks === "older" ? { type: "put", key, value } : { type: "delete", key }], done),
  );
  expect(() => records.get("a", "1")).toThrow("missing or outdated");
  node.clock.runUntil(() => node.failure !== null);
  expect(node.failure?.kind).toBe("corrupt");
});

test("without index memory, every read looks in the store, also for absent records", () => {
  const node = new TestNode(1, { ...NO_CACHE, indexBytes: 0 });
  const records = node.state.openGroup(G1);
  apply(records, ["a", "1", "one"]);
  node.flush();
  const found: number[] = [];
  const asked = lookUps(node, () => {
    for (const id of ["1", "1", "never"]) found.push(records.firstByte("a", id));
  });
  expect(found).toEqual([byte("o"), byte("o"), NOTHING]);
  expect(asked).toBe(3);
});

test("after a restart the store is asked once for each record that it has", () => {
  const node = new TestNode(1, NO_CACHE);
  apply(node.state.openGroup(G1), ["a", "1", "one"]);
  node.flush();
  node.restart();
  const records = node.state.openGroup(G1);
  expect(lookUps(node, () => expect(records.firstByte("a", "1")).toBe(byte("o")))).toBe(1);
  expect(lookUps(node, () => expect(records.firstByte("a", "1")).toBe(byte("o")))).toBe(0);
  expect(lookUps(node, () => expect(records.firstByte("a", "2")).toBe(NOTHING))).toBe(1);
  expect(lookUps(node, () => expect(records.firstByte("a", "2")).toBe(NOTHING))).toBe(1);
});

/** A node that has just started, with so many records in its store. */
function restarted(count: number) {
  const node = new TestNode(1, NO_CACHE);
  const ids = Array.from({ length: count }, (_, i) => `${i}`);
  apply(node.state.openGroup(G1), ...ids.map((id) => ["a", id, "old"] as const));
  node.flush();
  node.restart();
  const records = node.state.openGroup(G1);
  const askForAPage = (): void => {
    for (let i = 0; i < LOOK_UPS_FOR_A_PAGE; i++) expect(records.get("a", `new ${i}`)).toBeUndefined();
  };
  return { node, records, ids, askForAPage };
}

test("look-ups after a restart fill the index page by page, until the store is not asked any more", () => {
  const { node, records, ids, askForAPage } = restarted(2.5 * PAGE_RECORDS);
  const asked = [1, 2, 3, 4].map(() => {
    node.clock.run(100);
    return lookUps(node, askForAPage);
  });
  expect(asked).toEqual([LOOK_UPS_FOR_A_PAGE, LOOK_UPS_FOR_A_PAGE, LOOK_UPS_FOR_A_PAGE, 0]);
  const overwrite = (): void =>
    expect(ids.filter((id) => records.firstByte("a", id) !== byte("o"))).toEqual([]);
  expect(lookUps(node, overwrite)).toBe(0);
});

test("a full index finds every record, and few new ones need a look-up, also after a restart", () => {
  // Room for 12,288 entries, and 32 KiB for the filter.
  const node = new TestNode(1, { ...NO_CACHE, indexBytes: 224 * 1024 });
  const ids = Array.from({ length: 20_000 }, (_, i) => `${i}`);
  apply(node.state.openGroup(G1), ...ids.map((id) => ["a", id, "old"] as const));
  node.flush();
  const check = (): void => {
    const records = node.state.openGroup(G1);
    const askForNew = (): void => {
      for (let i = 0; i < 1000; i++) expect(records.firstByte("a", `new ${i}`)).toBe(NOTHING);
    };
    expect(lookUps(node, askForNew)).toBeLessThan(20);
    expect(ids.filter((id) => records.get("a", id) === undefined)).toEqual([]);
    expect(ids.filter((id) => records.firstByte("a", id) !== byte("o"))).toEqual([]);
  };
  check();
  node.restart();
  for (let page = 0; page <= ids.length / PAGE_RECORDS; page++) {
    for (let i = 0; i < LOOK_UPS_FOR_A_PAGE; i++) node.state.openGroup(G1).firstByte("a", "absent");
    node.clock.run(100);
  }
  check();
});

test("an index page overtaken by a flush restores no deleted or changed record", () => {
  const { node, records, askForAPage } = restarted(3);
  const range = node.store.range.bind(node.store);
  let arrive = (): void => undefined;
  node.store.range = (wanted, done) => range(wanted, (error, page) => (arrive = () => done(error, page)));
  askForAPage();
  node.clock.run(100);
  apply(records, ["a", "0", null], ["a", "1", "changed"]);
  node.flush();
  arrive();
  expect(["0", "1", "2"].map((id) => records.firstByte("a", id))).toEqual([NOTHING, byte("c"), byte("o")]);
});

test("a space that was dropped and purged has nothing, although the index knew what was in it", () => {
  const node = new TestNode(1, NO_CACHE);
  const records = node.state.openGroup(G1);
  apply(records, ["a", "1", "one"]);
  node.flush();
  applyDrop(records, "a");
  expect(records.firstByte("a", "1")).toBe(NOTHING);
  node.flush();
  node.purge();
  expect(records.firstByte("a", "1")).toBe(NOTHING);
});

test("a group that was emptied has nothing, and what comes then is known", () => {
  const node = new TestNode(1, NO_CACHE);
  const records = node.state.openGroup(G1);
  apply(records, ["a", "1", "one"], ["a", "2", "two"]);
  node.flush();
  node.wait<void>((done) => node.state.resetGroup(G1, done));
  expect(records.firstByte("a", "1")).toBe(NOTHING);
  apply(records, ["a", "2", "zwei"]);
  node.flush();
  expect([records.firstByte("a", "1"), records.firstByte("a", "2")]).toEqual([NOTHING, byte("z")]);
});

test("after a snapshot was installed its records count, and the store is not asked for them", () => {
  const sender = new TestNode(1);
  apply(sender.state.openGroup(G1), ["a", "1", "one"], ["a", "2", "two"]);
  apply(sender.state.openGroup(G1), ["a", "3", "three"]);
  const handle = sender.wait<SnapshotHandle>((done) => sender.state.exportSnapshot(G1, done));
  const piece = sender.wait<ExportedChunk>((done) => handle.read(new Uint8Array(0), 10_000, done));
  expect(piece.next).toBeNull();

  const node = new TestNode(2, NO_CACHE);
  const records = node.state.openGroup(G1);
  apply(records, ["a", "1", "uno"], ["a", "4", "quattro"]);
  node.flush();
  const chunk = { cursor: new Uint8Array(0), ...piece };
  const result = node.wait<ImportResult>((done) => node.state.importChunk(G1, handle, chunk, done));
  expect(result.installed).toBe(true);
  const found: number[] = [];
  const asked = lookUps(node, () => {
    for (const id of ["1", "2", "3", "4"]) found.push(records.firstByte("a", id));
  });
  expect(found).toEqual([byte("o"), byte("t"), byte("t"), NOTHING]);
  expect(asked).toBe(0);
});

test("a snapshot that goes on after a restart has the records of its first pieces too", () => {
  const sender = new TestNode(1);
  apply(sender.state.openGroup(G1), ["a", "1", "one"], ["a", "2", "two"]);
  const handle = sender.wait<SnapshotHandle>((done) => sender.state.exportSnapshot(G1, done));
  const node = new TestNode(2, NO_CACHE);
  const pass = (cursor: Uint8Array, bytes: number): ImportResult => {
    const piece = sender.wait<ExportedChunk>((done) => handle.read(cursor, bytes, done));
    return node.wait<ImportResult>((done) => node.state.importChunk(G1, handle, { cursor, ...piece }, done));
  };
  const { next } = pass(new Uint8Array(0), 1);
  node.restart();
  expect(pass(next!, 10_000).installed).toBe(true);
  expect(["1", "2"].map((id) => node.state.openGroup(G1).firstByte("a", id))).toEqual([byte("o"), byte("t")]);
});
