import { expect, test } from "vitest";
import { ByteWriter } from "../../../core/bytes.ts";
import { bytes, Shard } from "../../data.testkit.ts";
import { FATE, linkTo, type Piece, writePiece } from "../../engine/keys/backup-pieces.ts";
import { newCollectionHeader, withExpiry } from "../../engine/records/header.ts";
import { checkRecords } from "../../engine/records.testkit.ts";
import { spanOfKey } from "../../merging/address.ts";
import { ITEMS } from "../../merging/items.ts";
import { type Replica, threeReplicas } from "../../merging/merging.testkit.ts";
import { checkRecords as checkItems } from "../../merging/records.testkit.ts";
import { SET } from "../../types/set/sets.ts";

const pieceOf = (member: string, before?: Piece): Piece => ({
  key: "s",
  follows: before === undefined ? "" : linkTo(before),
  elements: [{ id: member, value: bytes("") }],
  header: null,
});
const first = pieceOf("a");
const second = pieceOf("b", first);
const last = { ...pieceOf("c", second), header: newCollectionHeader(SET, 7, 3) };

function send(shard: Shard | Replica, piece: Piece, token = "t") {
  const writer = new ByteWriter();
  writePiece(writer, piece);
  return shard.run(".restore", 1000, token, piece.key, writer.finish());
}

test("a collection appears whole or not at all, whatever is repeated, skipped or mixed in", () => {
  const shard = new Shard();
  for (const piece of [first, first, second, first]) expect(send(shard, piece)).toEqual([FATE.staged]);
  expect(send(shard, last)).toEqual([FATE.broken]);
  expect(send(shard, second, "another backup")).toEqual([FATE.broken]);
  for (const piece of [second, second]) expect(send(shard, piece)).toEqual([FATE.staged]);
  expect(shard.run("exists", "s")).toBe(0);
  expect([send(shard, last), send(shard, last)]).toEqual([[FATE.restored], [FATE.kept]]);
  expect(shard.run("smismember", "s", "a", "b", "c")).toEqual([1, 1, 1]);
  checkRecords(shard);
});

test("a key that is written meanwhile stays, and what was staged is freed", () => {
  const shard = new Shard();
  for (const piece of [first, second]) send(shard, piece);
  expect(send(shard, { ...last, header: withExpiry(last.header, 7, 1) })).toEqual([FATE.expired]);
  shard.run("set", "s", "newer");
  expect(send(shard, last)).toEqual([FATE.kept]);
  shard.run(".restore-tidy");
  expect(shard.run("get", "s")).toBe("newer");
  checkRecords(shard);
});

test("malformed pieces change nothing", () => {
  const shard = new Shard();
  for (const header of [[], [15], [SET, 0]])
    expect(send(shard, { ...first, header: Uint8Array.from(header) })).toHaveProperty("error");
  expect(shard.run(".restore", 0, "t", "k", "junk")).toHaveProperty("error");
  expect(shard.records.dump()).toEqual({});
});

test("all siblings come back and reach the other replicas, each time that they were deleted", () => {
  const replicas = threeReplicas("siblings");
  const [a] = replicas;
  const spread = (): void => {
    for (const delta of replicas.flatMap(({ deltas }) => deltas))
      for (const each of replicas) each.merge(delta);
  };
  const valuesAt = (replica: Replica) =>
    ["f", "g"].map((field) => (replica.run(".siblings", "h", field) as unknown[])[1]);
  for (const each of replicas) each.run("hset", "h", "f", `of ${each.id}`, "g", each.id);
  spread();
  a.run("hincrby", "h", "g", 10);
  const before = valuesAt(a);
  expect(before.flat()).toHaveLength(6);
  const elements = a.records
    .load({ space: ITEMS, from: "", limit: 9 })
    .entries.map(({ id, value }) => ({ id: id.slice(spanOfKey("h").from.length), value }));
  for (const restorer of [a, ...replicas]) {
    restorer.run("del", "h");
    expect(send(restorer, { key: "h", follows: "", elements, header: bytes("") })).toEqual([FATE.restored]);
    spread();
    expect(replicas.map(valuesAt)).toEqual([before, before, before]);
    replicas.forEach(checkItems);
  }
  a.run("hset", "h", "f", "one", "g", "two");
  spread();
  expect(valuesAt(replicas[2])).toEqual([["one"], ["two"]]);
});
