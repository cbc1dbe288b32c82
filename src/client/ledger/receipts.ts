/** Entries and receipts as JSON: the same in the client, over HTTP and in exports. */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import {
  type EntryFacts,
  findMisfit,
  isHead,
  type LedgerHead,
  type RawEntry,
  sameHead,
} from "../../api/types/ledger/verify.ts";
import { decodeText } from "../calls/utf8.ts";

export interface JsonEntry extends EntryFacts {
  /** The bytes that were hashed: as text if they are UTF-8. */
  readonly data: string | { readonly base64: string };
}

/** Proof that an entry is included in `head`. */
export interface Receipt extends JsonEntry {
  readonly head: LedgerHead;
  readonly proof: readonly string[];
}

export function jsonEntry(entry: RawEntry): JsonEntry {
  try {
    return { ...entry, data: decodeText(entry.data) };
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return { ...entry, data: { base64: btoa(binaryString(entry.data)) } };
  }
}

const encoder = /* @__PURE__ */ new TextEncoder();

/** Returns null if the entry has no data. Its other fields are checked with its hash. */
export function rawEntry(entry: JsonEntry): RawEntry | null {
  const data: unknown = entry?.data;
  if (typeof data === "string")
    return /\p{Surrogate}/u.test(data) ? null : { ...entry, data: encoder.encode(data) };
  const { base64 } = (data ?? {}) as { readonly base64?: unknown };
  if (typeof base64 !== "string" || base64.length % 4 !== 0 || !/^[A-Za-z\d+/]*={0,2}$/.test(base64))
    return null;
  return { ...entry, data: binaryBytes(atob(base64)) };
}

/**
 * Whether the receipt's entry is in `head` (RFC 6962, 2.1.1). Needs no server. Anyone can forge a receipt
 * with a matching head, so `head` must be one that you trust, or that `verifyConsistency` ties to one.
 */
export function verifyReceipt(receipt: Receipt, head: LedgerHead): boolean {
  const entry = rawEntry(receipt);
  if (entry === null || findMisfit(entry.index, [entry], head, receipt.proof) !== null) return false;
  return isHead(receipt.head) && sameHead(receipt.head, head);
}
