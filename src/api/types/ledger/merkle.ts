/**
 * The Merkle tree of RFC 6962, section 2.1, and its proofs. A subtree is named by its leaves, `start` to
 * `end` (exclusive). Sizes go up to 2^53, so bit operations cannot be used on them.
 */
import { sameBytes } from "../../../core/bytes.ts";
import { emptyRoot, type Hash, nodeHash } from "./hashes.ts";

/**
 * The hash of the perfect subtree of 2^level leaves that ends before leaf `end`. It never changes, so it is
 * stored.
 */
export type PerfectHashes = (level: number, end: number) => Hash;

/** Where the right child begins: the left one has the largest power of two that leaves something over. */
function splitOf(start: number, end: number): number {
  let width = 1;
  while (2 * width < end - start) width *= 2;
  return start + width;
}

/** The perfect subtrees that a subtree consists of, largest first: one for each set bit of its size. */
export function peaksOf(stored: PerfectHashes, start: number, end: number): Hash[] {
  const peaks: Hash[] = [];
  for (let level = 0, width = 1; end > start; level++, width *= 2) {
    if ((end - start) % (2 * width) === 0) continue;
    peaks.unshift(stored(level, end));
    end -= width;
  }
  return peaks;
}

export const rootOf = (peaks: readonly Hash[]): Hash =>
  peaks.length === 0 ? emptyRoot() : peaks.reduceRight((right, left) => nodeHash(left, right));

/**
 * Adds a leaf to the peaks of a tree of `size` leaves. Returns the perfect subtrees that it completes, by
 * level.
 */
export function addLeaf(peaks: Hash[], size: number, leaf: Hash): Hash[] {
  const completed = [leaf];
  for (let rest = size; rest % 2 === 1; rest = (rest - 1) / 2)
    completed.push(nodeHash(peaks.pop()!, completed.at(-1)!));
  peaks.push(completed.at(-1)!);
  return completed;
}

/** The subtrees beside the leaves `from` to `to`. For one leaf that is the RFC's audit path. */
export function inclusionProof(stored: PerfectHashes, from: number, to: number, size: number): Hash[] {
  const beside = (start: number, end: number): Hash[] => {
    if (end <= from || start >= to) return [rootOf(peaksOf(stored, start, end))];
    if (start >= from && end <= to) return [];
    const split = splitOf(start, end);
    const [left, right] = [beside(start, split), beside(split, end)];
    return split <= from ? [...right, ...left] : [...left, ...right];
  };
  return beside(0, size);
}

export interface Tree {
  readonly size: number;
  readonly root: Hash;
}

export function provesInclusion(
  from: number,
  leaves: readonly Hash[],
  tree: Tree,
  proof: readonly Hash[],
): boolean {
  const to = from + leaves.length;
  if (to === from || to > tree.size) return false;
  let used = 0;
  const hashOf = (start: number, end: number): Hash => {
    if (end <= from || start >= to) return proof[used++] ?? emptyRoot();
    if (end - start === 1) return leaves[start - from]!;
    const split = splitOf(start, end);
    if (split > from) return nodeHash(hashOf(start, split), hashOf(split, end));
    const right = hashOf(split, end);
    return nodeHash(hashOf(start, split), right);
  };
  return sameBytes(hashOf(0, tree.size), tree.root) && used === proof.length;
}

/** That the first `old` leaves of `size` are the tree of that size. Empty if `old` is 0 or `size`. */
export function consistencyProof(stored: PerfectHashes, old: number, size: number): Hash[] {
  if (old === 0) return [];
  const proof: Hash[] = [];
  let [start, end] = [0, size];
  while (end > old) {
    const split = splitOf(start, end);
    proof.push(rootOf(old <= split ? peaksOf(stored, split, end) : peaksOf(stored, start, split)));
    [start, end] = old <= split ? [start, split] : [split, end];
  }
  // The verifier has the old root already.
  if (start > 0) proof.push(rootOf(peaksOf(stored, start, end)));
  return proof.reverse();
}

export function provesConsistency(old: Tree, tree: Tree, proof: readonly Hash[]): boolean {
  if (old.size > tree.size) return false;
  if (old.size === 0)
    return (
      proof.length === 0 && [old, tree].every(({ size, root }) => size > 0 || sameBytes(root, emptyRoot()))
    );
  let used = 0;
  const next = (): Hash => proof[used++] ?? emptyRoot();
  const hashesOf = (start: number, end: number): readonly [before: Hash, now: Hash] => {
    if (end === old.size) {
      const shared = start === 0 ? old.root : next();
      return [shared, shared];
    }
    const split = splitOf(start, end);
    const [before, now] = old.size <= split ? hashesOf(start, split) : hashesOf(split, end);
    const sibling = next();
    return old.size <= split
      ? [before, nodeHash(now, sibling)]
      : [nodeHash(sibling, before), nodeHash(sibling, now)];
  };
  const [before, now] = hashesOf(0, tree.size);
  return sameBytes(before, old.root) && sameBytes(now, tree.root) && used === proof.length;
}
