/** Checks the invariants of data/RECORDS.md on a shard in memory. */
import { expect } from "vitest";
import { SESSION_WINDOW } from "../../api/envelope.ts";
import { ByteReader } from "../../core/bytes.ts";
import type { Shard } from "../data.testkit.ts";
import {
  elementCount,
  elementSpace,
  expireAt,
  expiryId,
  expirySpaceOf,
  fieldExpirySpaceOf,
  firstDeadline,
  hasDeadlines,
  headerType,
  INDEXED_TYPES,
  indexSpaceOf,
  isCollection,
  isPacked,
  keySpaceOf,
  u64,
} from "./records/header.ts";
import { isWellPacked } from "./records/packed-hash.ts";
import { sizeOfKey, sizeOfRecord } from "./limits/shard-size.ts";
import { decodeShardState } from "./state/shard-state.ts";

export function checkRecords(shard: Shard): void {
  const { records, machine } = shard;
  const state = decodeShardState(machine.encodeMeta(), records);
  const headers = [...(records.spaces.get(state.keySpace) ?? [])];
  const collections = headers.filter(([, header]) => isCollection(header));

  // RC1: the indexes hold exactly the keys that expire, and those of the indexed types.
  const expiring = headers.filter(([, header]) => expireAt(header) !== 0);
  const index = [...(records.spaces.get(state.expirySpace)?.keys() ?? [])];
  expect(index.sort()).toEqual(expiring.map(([key, header]) => expiryId(expireAt(header), key)).sort());
  const [expiries, , isComplete] = shard.run(".expiring") as readonly number[];
  if (isComplete === 1) expect(expiries).toBe(index.length);
  const expiringHashes = headers.filter(([, header]) => hasDeadlines(header));
  // A rewind lists hashes under further times.
  const listedHashes = [...(records.spaces.get(fieldExpirySpaceOf(state.epoch))?.keys() ?? [])];
  const firsts = expiringHashes.map(([key, header]) => expiryId(firstDeadline(header), key));
  expect(listedHashes.filter((id) => state.rewinds.length === 0 || firsts.includes(id)).sort()).toEqual(
    firsts.sort(),
  );
  for (const type of INDEXED_TYPES) {
    const listed = headers.filter(([, header]) => headerType(header) === type.code).map(([key]) => key);
    expect(new Set(records.spaces.get(indexSpaceOf(type, state.epoch))?.keys())).toEqual(new Set(listed));
  }

  // RC2: collections count their elements and are never empty.
  for (const [key, header] of collections) {
    expect([key, elementCount(header)]).toEqual([key, records.spaces.get(elementSpace(header))?.size]);
  }

  // PH1. RC4 and RC5 hold PH2.
  expect(headers.filter(([, header]) => isPacked(header) && !isWellPacked(header))).toEqual([]);

  // RC4: the meta counts the keys.
  expect([state.keys, state.collections]).toEqual([headers.length, collections.length]);

  // RC6: sessions and idempotency keys are counted, indexed by their expiry, and sessions keep no reply beyond their
  // window.
  const space = (name: string): [string, Uint8Array][] => [...(records.spaces.get(name) ?? [])];
  const sessions = space("s").map(([token, value]) => {
    const reader = new ByteReader(value);
    return { token, expires: reader.varint(), acknowledged: reader.varint() };
  });
  const bySessionExpiry = space("i").map(([id]) => id);
  expect(bySessionExpiry.sort()).toEqual(sessions.map((one) => expiryId(one.expires, one.token)).sort());
  const keys = space("d").map(([key, value]) =>
    expiryId(Number(new DataView(value.buffer, value.byteOffset).getBigUint64(0)), key),
  );
  expect(
    space("j")
      .map(([id]) => id)
      .sort(),
  ).toEqual(keys.sort());
  expect([state.sessions, state.idempotencyKeys]).toEqual([sessions.length, keys.length]);
  for (const { token, acknowledged } of sessions) {
    for (const [sequence] of space(`r${token}`)) {
      expect(sequence >= u64(acknowledged) && sequence < u64(acknowledged + SESSION_WINDOW)).toBe(true);
    }
  }

  // RC7: the meta lists the records of open transactions.
  const { prepared, committed } = state.transactions;
  expect([prepared.size, committed.size]).toEqual([space("p").length, space("c").length]);

  // RC8: a size that has been measured is that of the headers and their elements.
  if (state.bound?.size?.isComplete === true) {
    const sizes = [
      ...headers.map(([key, header]) => sizeOfKey(key, header)),
      ...collections
        .flatMap(([, header]) => space(elementSpace(header)))
        .map(([id, value]) => sizeOfRecord(id, value)),
    ];
    expect(state.bound.size.bytes).toBe(sizes.reduce((sum, bytes) => sum + bytes, 0));
    expect(space(state.bound.size.space)).toHaveLength(collections.length);
  }

  // RC5 (and RC3, because two owners would make the numbers differ): nothing else is there.
  const garbage = state.garbage.map(({ epoch }) => keySpaceOf(epoch));
  const garbageHeaders = garbage.flatMap((space) => [...(records.spaces.get(space)?.values() ?? [])]);
  const owners = [...collections.map(([, header]) => header), ...garbageHeaders.filter(isCollection)];
  const elementSpaces = owners.map(elementSpace).filter((space) => !records.dropped.has(space));
  const replySpaces = sessions.map(({ token }) => `r${token}`);
  const known = [
    "a",
    "s",
    "i",
    "d",
    "j",
    "p",
    "c",
    "l",
    "u",
    "f",
    "t",
    "w",
    ...replySpaces,
    state.keySpace,
    ...(state.ownership?.index ? [state.ownership.index.space] : []),
    ...(state.bound?.size ? [state.bound.size.space] : []),
    expirySpaceOf(state.epoch),
    fieldExpirySpaceOf(state.epoch),
    ...INDEXED_TYPES.map((type) => indexSpaceOf(type, state.epoch)),
    ...garbage,
    ...elementSpaces,
  ];
  expect(new Set(known).size).toBe(known.length);
  for (const space of records.spaces.keys()) expect(known).toContain(space);
}
