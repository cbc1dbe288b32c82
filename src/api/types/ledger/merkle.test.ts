import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { extent, seeds } from "../../../../test/extent.ts";
import { ProofFuzz } from "../../../data/types/ledger/fuzz.testkit.ts";
import { type Hash, hex, nodeHash } from "./hashes.ts";
import {
  addLeaf,
  consistencyProof,
  inclusionProof,
  peaksOf,
  type PerfectHashes,
  provesConsistency,
  provesInclusion,
  rootOf,
} from "./merkle.ts";
import { portableSha256, sha256 } from "./sha256.ts";

test("SHA-256 agrees with Node's at every length around a block's end", () => {
  const bytes = Uint8Array.from({ length: 70_000 }, (_, i) => i * 131 + (i >> 8));
  for (const length of [...Array(300).keys(), 69_999]) {
    const input = bytes.subarray(1, 1 + length);
    const expected = createHash("sha256").update(input).digest("hex");
    expect([hex(portableSha256(input)), hex(sha256(input))]).toEqual([expected, expected]);
  }
});

// Leaves, roots and proofs are the known answers of Certificate Transparency, from github.com/transparency-dev/merkle
// (testonly/constants.go and testdata). Most hashes are given by their first four bytes.
const LEAVES = [
  "",
  "00",
  "10",
  "2021",
  "3031",
  "40414243",
  "5051525354555657",
  "606162636465666768696a6b6c6d6e6f",
].map((leaf) => sha256(Buffer.from(`00${leaf}`, "hex")));
const peaks: Hash[] = [];
const completed = LEAVES.map((leaf, i) => addLeaf(peaks, i, leaf));
const stored: PerfectHashes = (level, end) => completed[end - 1]![level]!;
const tree = (size: number, hashes = stored) => ({ size, root: rootOf(peaksOf(hashes, 0, size)) });
const short = (hashes: readonly Hash[]): string => hashes.map((hash) => hex(hash).slice(0, 8)).join(" ");

test("known roots", () => {
  expect(short(LEAVES.map((_, size) => tree(size).root))).toBe(
    "e3b0c442 6e340b9c fac54203 aeb6bcfe d37ee418 4e3bbb1f 76e67dad ddb89be4",
  );
  expect(hex(rootOf(peaks))).toBe("5dc9da79a70659a9ad559cb701ded9a2ab9d823aad2f4960cfe370eff4604328");
});

test.each([
  [0, 8, "96a296d2 5f083f0a 6b47aaf2"],
  [5, 8, "bc1a0643 ca854ea1 d37ee418"],
  [2, 3, "fac54203"],
  [1, 5, "6e340b9c 5f083f0a bc1a0643"],
])("the known audit path of leaf %i in %i", (index, size, expected) => {
  const proof = inclusionProof(stored, index, index + 1, size);
  expect(short(proof)).toBe(expected);
  expect(provesInclusion(index, [LEAVES[index]!], tree(size), proof)).toBe(true);
});

test.each([
  [1, 8, "96a296d2 5f083f0a 6b47aaf2"],
  [6, 8, "0ebc5d34 ca854ea1 d37ee418"],
  [2, 5, "5f083f0a bc1a0643"],
  [6, 7, "0ebc5d34 b08693ec d37ee418"],
])("the known consistency proof from %i to %i", (old, size, expected) => {
  const proof = consistencyProof(stored, old, size);
  expect(short(proof)).toBe(expected);
  expect(provesConsistency(tree(old), tree(size), proof)).toBe(true);
});

test("a proof in 2^53 - 1 leaves reads at most two hashes a level", () => {
  const levels = [LEAVES[0]!];
  while (levels.length < 53) levels.push(nodeHash(levels.at(-1)!, levels.at(-1)!));
  let reads = 0;
  const alike: PerfectHashes = (level) => (reads++, levels[level]!);
  const [old, all] = [tree(2 ** 40 + 12_345, alike), tree(Number.MAX_SAFE_INTEGER, alike)];
  reads = 0;
  expect(
    provesInclusion(old.size, [LEAVES[0]!], all, inclusionProof(alike, old.size, old.size + 1, all.size)),
  ).toBe(true);
  expect(provesConsistency(old, all, consistencyProof(alike, old.size, all.size))).toBe(true);
  expect(reads).toBeLessThanOrEqual(2 * 2 * 53);
});

test.each(seeds(extent({ gate: 10, soak: 200 })))("the fuzzer of proofs, seed %i", (seed) => {
  expect(() => new ProofFuzz(seed).run()).not.toThrow();
});
