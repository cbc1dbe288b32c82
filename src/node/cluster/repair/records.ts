/** What a repair knows about the records of a shard (data/RECORDS.md). */
import { TYPES } from "../../../api/types/table.ts";
import {
  expireAt,
  expiryId,
  expirySpaceOf,
  fieldExpirySpaceOf,
  firstDeadline,
  type Header,
  headerType,
  INDEXED_TYPES,
  indexedTypeOf,
  indexSpaceOf,
  isCollection,
  keySpaceOf,
  splitExpiryId,
} from "../../../data/engine/records/header.ts";
import { KEYS } from "../../../data/engine/sessions/remembered.ts";
import { SESSIONS } from "../../../data/engine/sessions/session.ts";

/** A record's space and id, as a binary string that sorts as the store does. */
export type Path = string;

export const pathOf = (space: string, id: string): Path => String.fromCharCode(space.length) + space + id;

export function splitPath(path: Path): [space: string, id: string] {
  const end = 1 + path.charCodeAt(0);
  return [path.slice(1, end), path.slice(end)];
}

/** The key whose header or index entry this record is, if any. */
export function keyOf(space: string, id: string, epoch: number): string | null {
  if (space === expirySpaceOf(epoch) || space === fieldExpirySpaceOf(epoch)) return splitExpiryId(id).key;
  const isListed = INDEXED_TYPES.some((type) => space === indexSpaceOf(type, epoch));
  return isListed || space === keySpaceOf(epoch) ? id : null;
}

export function indexEntriesOf(key: string, header: Header, epoch: number): Path[] {
  const [expiry, deadline, type] = [expireAt(header), firstDeadline(header), indexedTypeOf(header)];
  return [
    ...(expiry === 0 ? [] : [pathOf(expirySpaceOf(epoch), expiryId(expiry, key))]),
    ...(deadline === 0 ? [] : [pathOf(fieldExpirySpaceOf(epoch), expiryId(deadline, key))]),
    ...(type === null ? [] : [pathOf(indexSpaceOf(type, epoch), key)]),
  ];
}

/** Whether each element is one record, which no other refers to. */
export const isFlat = (header: Header): boolean =>
  headerType(header) === TYPES.hash.code || headerType(header) === TYPES.set.code;

/** The numbers of records that a shard's meta keeps (RC4, RC6). */
export const TOTALS = ["keys", "collections", "sessions", "idempotencyKeys"] as const;
export type Totals = Record<(typeof TOTALS)[number], number>;

export const noTotals = (): Totals => ({ keys: 0, collections: 0, sessions: 0, idempotencyKeys: 0 });

export function tally(totals: Totals, keySpace: string, space: string, value: Uint8Array, by: 1 | -1): void {
  if (space === SESSIONS) totals.sessions += by;
  else if (space === KEYS) totals.idempotencyKeys += by;
  else if (space === keySpace) {
    totals.keys += by;
    if (isCollection(value)) totals.collections += by;
  }
}
