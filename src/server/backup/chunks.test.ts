import { expect, test } from "vitest";
import { binaryString } from "../../core/bytes.ts";
import { bytesOfPiece, type Piece } from "../../data/engine/keys/backup-pieces.ts";
import { encodeChunk, splitChunk } from "./chunks.ts";

test("a chunk is split into the arguments of its pieces", () => {
  const pieces: Piece[] = [
    { key: "\xff", follows: "", elements: [], header: new Uint8Array(200).fill(1) },
    { key: "list", follows: "link", elements: [{ id: "element", value: Uint8Array.of(1) }], header: null },
  ];
  // A request's body need not begin with its buffer.
  const chunk = Uint8Array.of(0, ...encodeChunk(pieces)).subarray(1);
  expect(splitChunk(chunk).map(({ piece, key, bytes }) => [piece, binaryString(key), bytes])).toEqual(
    pieces.map((piece) => [piece, piece.key, bytesOfPiece(piece)]),
  );
});
