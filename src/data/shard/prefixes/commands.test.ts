/** One shard's part in a hand-over, also when the commands of a former keeper come late (SPEC.md). */
import { expect, test } from "vitest";
import { ByteWriter } from "../../../core/bytes.ts";
import { Shard } from "../../data.testkit.ts";
import { FATE, writePiece } from "../../engine/keys/backup-pieces.ts";
import { newHeader, STRING } from "../../engine/records/header.ts";
import { checkRecords } from "../../engine/records.testkit.ts";
import { NOT_HERE } from "../../engine/state/ownership.ts";

const REFUSED = { error: NOT_HERE.message };

const restarted = ({ records, machine }: Shard): Shard => new Shard(records.snapshot(), machine.encodeMeta());

function source(): Shard {
  const shard = new Shard();
  shard.run("mset", "p:k", "1", "pq:k", "1");
  shard.run("hset", "p:hash", "field", "1");
  return shard;
}

test.each([
  ["frozen", "1"],
  ["closed", REFUSED],
  ["released", REFUSED],
  ["purging", REFUSED],
  ["taking", REFUSED],
])("a prefix that is %s takes no writes, also after a restart", (state, read) => {
  const before = source();
  before.run(".prefix-assign", "5", "p", "p", state);
  const shard = restarted(before);
  expect([shard.run("get", "p:k"), shard.run("incr", "p:k"), shard.run("del", "pq:k", "p:k")]).toEqual([
    read,
    REFUSED,
    REFUSED,
  ]);
  expect([shard.run("incr", "pq:k"), shard.run("incr", "p")]).toEqual([2, 1]);
});

test("an older table does not replace a newer one", () => {
  const shard = source();
  shard.run(".prefix-assign", "6", "p");
  shard.run(".prefix-assign", "5", "p", "p", "closed");
  expect(shard.run("incr", "p:k")).toBe(2);
});

test("keys are deleted only in the state for that", () => {
  const shard = source();
  shard.run(".prefix-assign", "5", "p", "p", "released");
  shard.run(".prefix-purge", "p");
  shard.run(".prefix-remove", "p:k");
  expect(shard.machine.keys).toBe(3);
  shard.run(".prefix-assign", "6", "p", "p", "purging");
  expect(shard.run(".scan", "", "10", "", "")).toEqual([null, ["pq:k"]]);
  expect(shard.run(".prefix-purge", "p")).toBe(0);
  expect(shard.machine.keys).toBe(1);
  checkRecords(shard);
});

test("an import that comes after the adoption does not bring a deleted key back", () => {
  const writer = new ByteWriter();
  writePiece(writer, { key: "p:k", follows: "", elements: [], header: newHeader(STRING, 7, 0, 0) });
  const piece = writer.finish();
  const target = new Shard();
  expect(target.run(".prefix-import", "5", "0", "p:k", piece)).toEqual([FATE.restored]);
  target.run(".prefix-adopt", "6", "100", "0");
  expect([target.run(".version", "p:k"), target.run("del", "p:k")]).toEqual([14, 1]);
  expect(restarted(target).run(".prefix-import", "5", "0", "p:k", piece)).toBeNull();
});
