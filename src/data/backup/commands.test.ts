import { expect, test } from "vitest";
import { ByteWriter } from "../../core/bytes.ts";
import { bytes, Shard } from "../data.testkit.ts";
import { newCollectionHeader, SET, withExpiry } from "../header.ts";
import { checkRecords } from "../records.testkit.ts";
import { FATE, linkTo, type Piece, writePiece } from "./pieces.ts";

const pieceOf = (member: string, before?: Piece): Piece => ({
  key: "s",
  follows: before === undefined ? "" : linkTo(before),
  elements: [{ id: member, value: bytes("") }],
  header: null,
});
const first = pieceOf("a");
const second = pieceOf("b", first);
const last = { ...pieceOf("c", second), header: newCollectionHeader(SET, 7, 3) };

function send(shard: Shard, piece: Piece, token = "t") {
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
