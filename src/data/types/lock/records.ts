/** How a lock is stored: RECORDS.md, "Locks". */
import { TYPES } from "../../../api/types/table.ts";
import { ByteReader, ByteWriter } from "../../../core/bytes.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import {
  bodyOffset,
  type Header,
  newCollectionHeader,
  newHeader,
  u64,
  withCount,
} from "../../engine/records/header.ts";

export const LOCK = TYPES.lock.code;

/** A holder or a waiter. Neighbours are given by their tokens; 0: there is none. */
export interface Claim {
  /**
   * The version of the command that made the claim. Claims are granted in this order, so it is the fencing
   * token.
   */
  readonly token: number;
  readonly owner: string;
  /** How many may hold the lock together with equal claims. */
  readonly permits: number;
  value: Uint8Array;
  expiry: Millis;
  /** The version at which it was granted or its value last changed; 0 while it waits. */
  granted: number;
  previous: number;
  next: number;
}

const ROOT_FIELDS = [
  "first",
  "last",
  "firstWaiter",
  "holders",
  "waiters",
  // Lower bound on the end of any holder's lease.
  "due",
  // Upper bound on the end of any claim's lease; the key's expiry.
  "until",
  // The waiter that is checked for a lapsed lease next.
  "swept",
] as const;

export type Root = Record<(typeof ROOT_FIELDS)[number], number>;

/** The id of its space and the number of its records. */
const COLLECTION_BYTES = 16;

export const claimId = (token: number): string => `c${u64(token)}`;
export const ownerId = (owner: string): string => `o${owner}`;

export function decodeRoot(header: Header | undefined): Root {
  const root = { first: 0, last: 0, firstWaiter: 0, holders: 0, waiters: 0, due: 0, until: 0, swept: 0 };
  if (header === undefined) return root;
  const reader = new ByteReader(header.subarray(bodyOffset(header) + COLLECTION_BYTES));
  for (const field of ROOT_FIELDS) root[field] = reader.varint();
  return root;
}

export function lockHeader(old: Header | undefined, version: number, root: Root): Header {
  const count = 2 * (root.holders + root.waiters);
  const counted =
    old === undefined ? newCollectionHeader(LOCK, version, count) : withCount(old, version, count);
  const writer = new ByteWriter(64);
  writer.raw(counted.subarray(bodyOffset(counted), bodyOffset(counted) + COLLECTION_BYTES));
  for (const field of ROOT_FIELDS) writer.varint(root[field]);
  const header = newHeader(LOCK, version, root.until, writer.length);
  header.set(writer.finish(), bodyOffset(header));
  return header;
}

export function encodeClaim({ owner, permits, value, expiry, granted, previous, next }: Claim): Uint8Array {
  const writer = new ByteWriter(32 + owner.length + value.length);
  for (const number of [permits, expiry, granted, previous, next]) writer.varint(number);
  writer.binary(owner);
  writer.bytes(value);
  return writer.finish();
}

export function decodeClaim(token: number, record: Uint8Array): Claim {
  const reader = new ByteReader(record);
  return {
    token,
    permits: reader.varint(),
    expiry: reader.varint(),
    granted: reader.varint(),
    previous: reader.varint(),
    next: reader.varint(),
    owner: reader.binary(),
    value: reader.bytes(),
  };
}

export function encodeToken(token: number): Uint8Array {
  const writer = new ByteWriter(8);
  writer.varint(token);
  return writer.finish();
}

export const decodeToken = (record: Uint8Array): number => new ByteReader(record).varint();
