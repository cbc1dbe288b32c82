/** Verifies ledger data from a server or a file. The input is untrusted, including its types. */
import { sameBytes } from "../../../core/bytes.ts";
import { entryHash, type Hash, hex, isHex, NO_HASH, unhex } from "./hashes.ts";
import { addLeaf, provesConsistency, provesInclusion, rootOf, type Tree } from "./merkle.ts";

/** Stands for the first `size` entries of a ledger. Hashes are 64 hexadecimal digits. */
export interface LedgerHead {
  readonly size: number;
  readonly root: string;
}

export interface EntryFacts {
  /** From 0. */
  readonly index: number;
  /** The shard's time at the append, in milliseconds since 1970. */
  readonly time: number;
  /** The hash of the entry before it. */
  readonly previous: string;
  readonly hash: string;
}

export interface RawEntry extends EntryFacts {
  readonly data: Uint8Array;
}

export const WRONG_HASH = "its content does not match its hash";
export const WRONG_LINK = "it is not bound to the entry before it: one of the two was rewritten";

const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;
const isProof = (value: unknown): value is readonly string[] => Array.isArray(value) && value.every(isHex);

export function isHead(value: unknown): value is LedgerHead {
  const { size, root } = (value ?? {}) as Partial<LedgerHead>;
  return isCount(size) && isHex(root);
}

export const sameHead = (a: LedgerHead, b: LedgerHead): boolean =>
  a.size === b.size && a.root.toLowerCase() === b.root.toLowerCase();

export const headText = ({ size, root }: LedgerHead): string => `${size}:${root}`;

/** The inverse of `headText`. */
export function parseHead(text: string): LedgerHead | null {
  const [, size, root] = /^(\d+)[:\s]+(\w+)$/.exec(text.trim().toLowerCase()) ?? [];
  const head = { size: Number(size), root };
  return isHead(head) ? head : null;
}

const treeOf = ({ size, root }: LedgerHead): Tree => ({ size, root: unhex(root) });

/** The hash of an entry that fits at `index` behind `previous` (if that is known), or why it does not. */
function fit(entry: RawEntry, index: number, previous: Hash | undefined): Hash | string {
  if (!isCount(entry.index) || !isCount(entry.time)) return "its index or time is not a whole number";
  if (!isHex(entry.previous) || !isHex(entry.hash)) return "its hashes do not have 64 hexadecimal digits";
  if (entry.index !== index) return `entry ${entry.index} stands in its place`;
  const link = unhex(entry.previous);
  const hash = entryHash(index, entry.time, link, entry.data);
  if (!sameBytes(hash, unhex(entry.hash))) return WRONG_HASH;
  return sameBytes(link, index === 0 ? NO_HASH : (previous ?? link)) ? hash : WRONG_LINK;
}

export interface Misfit {
  readonly index: number;
  readonly problem: string;
}

/** Returns the first entry that does not fit; null if these are the entries of `head` from `from` on. */
export function findMisfit(
  from: number,
  entries: readonly RawEntry[],
  head: LedgerHead,
  proof: readonly string[],
): Misfit | null {
  const leaves: Hash[] = [];
  for (const entry of entries) {
    const index = from + leaves.length;
    const hash = fit(entry, index, leaves.at(-1));
    if (typeof hash === "string") return { index, problem: hash };
    leaves.push(hash);
  }
  if (isHead(head) && isProof(proof) && provesInclusion(from, leaves, treeOf(head), proof.map(unhex)))
    return null;
  const which = entries.length > 1 ? `it and the ${entries.length - 1} after it` : "it";
  return { index: from, problem: `the proof for ${which} does not lead to the head` };
}

/**
 * Whether `proof` shows that `later` has all entries of `earlier`, unchanged (RFC 6962, 2.1.2). Needs no
 * server.
 */
export function verifyConsistency(
  earlier: LedgerHead,
  later: LedgerHead,
  proof: readonly string[] | null,
): boolean {
  return (
    isHead(earlier) &&
    isHead(later) &&
    isProof(proof) &&
    provesConsistency(treeOf(earlier), treeOf(later), proof.map(unhex))
  );
}

/** Computes the head of a whole ledger from its entries, in O(log n) memory. */
export class LedgerAudit {
  readonly #peaks: Hash[] = [];
  #last: Hash | undefined;
  size = 0;

  get head(): LedgerHead {
    return { size: this.size, root: hex(rootOf(this.#peaks)) };
  }

  /** Adds the next entry. Returns why it does not fit, or null. */
  add(entry: RawEntry): string | null {
    const hash = fit(entry, this.size, this.#last);
    if (typeof hash === "string") return hash;
    addLeaf(this.#peaks, this.size++, hash);
    this.#last = hash;
    return null;
  }
}
