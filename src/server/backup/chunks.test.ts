import { expect, test } from "vitest";
import { binaryString } from "../../core/bytes.ts";
import { bytesOfPiece, type Piece } from "../../data/engine/keys/backup-pieces.ts";
import { DEFAULT_HISTORY_LIMITS } from "../../data/engine/state/history.ts";
import { encodeChunk, joinChunks, splitChunk } from "./chunks.ts";

const string = (key: string, kib: number): Piece => ({
  key,
  follows: "",
  elements: [],
  header: new Uint8Array(kib * 1024).fill(kib),
});
const elements = [{ id: "element", value: Uint8Array.of(1) }];
const first: Piece = { key: "list", follows: "", elements, header: null };
const last: Piece = { ...string("list", 1), follows: "link", elements };

test("a chunk is split into the arguments of its pieces", () => {
  const pieces = [string("\xff", 1), first];
  // A request's body need not begin with its buffer.
  const chunk = Uint8Array.of(0, ...encodeChunk(pieces)).subarray(1);
  expect(splitChunk(chunk).map(({ piece, key, bytes }) => [piece, binaryString(key), bytes])).toEqual(
    pieces.map((piece) => [piece, piece.key, bytesOfPiece(piece)]),
  );
});

test("chunks are joined up to the size of a full one, but never within a key", async () => {
  const sizes = { a: 100, b: 100, c: 100, large: 600, d: 100 };
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (const [key, kib] of Object.entries(sizes)) yield encodeChunk([string(key, kib)]);
    yield encodeChunk([first]);
    yield encodeChunk([last, string("e", 1)]);
  }
  const joined = [];
  for await (const { pieces, count } of joinChunks(chunks()))
    joined.push(`${count}: ${pieces.map(({ key }) => key).join()}`);
  expect(joined).toEqual(["3: a,b,c", "1: large", "2: d,list", "1: list,e"]);
});

test("joined chunks of small keys stay far below what a shard remembers for its watchers", async () => {
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (let chunk = 0; chunk < 12; chunk++)
      yield encodeChunk(Array.from({ length: 1000 }, (_, at) => string(`${chunk}:${at}`, 0)));
  }
  const counts = [];
  for await (const { pieces } of joinChunks(chunks())) counts.push(pieces.length);
  expect(counts.reduce((sum, count) => sum + count)).toBe(12_000);
  expect(Math.max(...counts)).toBeLessThan(DEFAULT_HISTORY_LIMITS.changes / 4);
});

test("joined chunks of long keys fit what one of many shards remembers on a small node", async () => {
  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (let chunk = 0; chunk < 12; chunk++)
      yield encodeChunk(Array.from({ length: 200 }, (_, at) => string(`${chunk}:${at}`.padEnd(100), 0)));
  }
  const keyBytes = [];
  for await (const { pieces } of joinChunks(chunks())) keyBytes.push(100 * pieces.length);
  expect(Math.max(...keyBytes)).toBeLessThan(64 * 1024);
});
