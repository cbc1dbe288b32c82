/** Checks the invariants of RECORDS.md on a replica in memory. */
import { expect } from "vitest";
import { MerkleTree } from "../../core/merkle/tree.ts";
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { u32, u64 } from "../engine/records/header.ts";
import { type Kind, KINDS, MEMBER, splitAddress, STAMPED, STRING } from "./address.ts";
import { type Cell, expiryOf } from "./cells.ts";
import { storesOf } from "./delta.ts";
import { countOf, Header } from "./headers.ts";
import { indexId, isCounted } from "./items.ts";
import { fromBytes, knows, toBytes } from "./lattices/index.ts";
import type { Replica } from "./merging.testkit.ts";
import { Meta } from "./meta.ts";
import { RecordCheck } from "./record-check.ts";

export function checkRecords(replica: Replica): void {
  const { records, shard } = replica;
  const space = (name: string): [string, Uint8Array][] => [...(records.spaces.get(name) ?? [])];
  const ids = (name: string): string[] => [...(records.spaces.get(name)?.keys() ?? [])].sort();
  const meta = Meta.decode(shard.encodeMeta(), shard.replica);
  const tree = new MerkleTree(shard.summary.tree.shape);
  const dots = new Set<string>();
  const counts = new Map<string, Map<Kind, number>>();
  const expiries: string[] = [];
  const present: string[] = [];
  const tombstones: string[] = [];

  for (const [address, bytes] of space("m")) {
    const { key, kind } = splitAddress(address);
    const store = fromBytes(storesOf(kind), bytes);
    // M1: no item is empty, and every one is in its only form.
    expect(storesOf(kind).isEmpty(store)).toBe(false);
    expect(toBytes(storesOf(kind), store)).toEqual(bytes);
    // M2: every dot is known, and at one place.
    for (const dot of storesOf(kind).dots(store)) {
      expect(knows(meta.context, dot)).toBe(true);
      expect(dots).not.toContain(`${dot.replica}.${dot.counter}`);
      dots.add(`${dot.replica}.${dot.counter}`);
    }
    tree.update(binaryBytes(address), null, bytes);
    const expiry = kind === MEMBER ? 0 : expiryOf(store as Cell);
    if (expiry !== 0 && kind === STRING) expiries.push(u64(expiry) + key);
    else if (expiry !== 0) tombstones.push(u64(expiry) + address);
    if (!isCounted(kind, store)) continue;
    if (kind === STAMPED) present.push(address);
    const counted = kind === STAMPED ? MEMBER : kind;
    const ofKey = counts.get(key) ?? new Map<Kind, number>();
    counts.set(key, ofKey.set(counted, (ofKey.get(counted) ?? 0) + 1));
  }

  // M3: the index names exactly the items.
  expect(ids("n")).toEqual(ids("m").map(indexId).sort());
  // M4: headers count the items of their keys, and the meta counts the headers.
  expect(new Map(space("k").map(([key, header]) => [key, decodeCounts(header)]))).toEqual(counts);
  expect(shard.keys).toBe(counts.size);
  // M5: the expiry index names exactly the strings that expire.
  expect(ids("x")).toEqual(expiries.sort());
  expect([ids("p"), ids("y")]).toEqual([present.sort(), tombstones.sort()]);
  // M6: the tree is that of the items, in memory and in the records.
  const stored = new Map(space("t").map(([leaf, hash]) => [leaf, binaryString(hash)]));
  const expected = new Map<string, string>();
  for (let leaf = 0; leaf < tree.leaves; leaf++) {
    const { high, low } = tree.hashOf(tree.firstLeaf + leaf);
    if (!shard.summary.tree.has(tree.firstLeaf + leaf, high, low))
      expect.fail(`leaf ${leaf} is not up to date`);
    if (high !== 0 || low !== 0) expected.set(u32(leaf), u32(high) + u32(low));
  }
  expect(stored).toEqual(expected);
  expect(shard.summary.tree.root).toEqual(tree.root);
  // M7: nothing else is there.
  for (const name of records.spaces.keys()) expect("mnkxtpy").toContain(name);
  const check = new RecordCheck(tree);
  for (const name of records.spaces.keys()) for (const [id, value] of space(name)) check.add(name, id, value);
  expect(check.fits).toBe(true);
}

function decodeCounts(bytes: Uint8Array): ReadonlyMap<Kind, number> {
  const header = new Header("", bytes);
  return new Map(
    KINDS.map((kind) => [kind, countOf(header, kind)] as const).filter(([, count]) => count > 0),
  );
}
