/** The chunks of shards in which no single replica need have all acknowledged writes. */
import type { ShardInfo } from "../../../api/keyspaces.ts";
import { binaryString } from "../../../core/bytes.ts";
import type { Piece } from "../../../data/engine/keys/backup-pieces.ts";
import { EMPTY } from "../../../data/engine/keys/keys.ts";
import { splitAddress } from "../../../data/merging/address.ts";
import { plainCell } from "../../../data/merging/cells.ts";
import { storesOf } from "../../../data/merging/delta.ts";
import { isCounted, ITEMS } from "../../../data/merging/items.ts";
import {
  type CausalContext,
  causalContexts,
  EMPTY_CONTEXT,
  fromBytes,
  toBytes,
} from "../../../data/merging/lattices/index.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { type Change, encodeChanges, META } from "../changes.ts";
import { Chunker, decodeChunk } from "../chunks.ts";
import { ask, scan } from "./shards.ts";
import type { Chunks } from "./snapshot-chunks.ts";

const KEYS_AT_ONCE = 32;

export interface ReplicaItems {
  readonly items: Chunks;
  readonly knows: CausalContext;
}

interface Item {
  readonly address: string;
  /** As a backup stores the join of all replicas. Null: that shows nothing. */
  readonly joined: Uint8Array | null;
  /** The record of the first replica. */
  readonly first: Uint8Array | null;
}

type Kind = ReturnType<typeof splitAddress>["kind"];
type Store = ReturnType<typeof storesOf>["empty"];

const savedForm = (kind: Kind, store: Store): Uint8Array | null =>
  isCounted(kind, store) ? toBytes(storesOf(kind), "counts" in store ? plainCell(store) : store) : null;

/** The items that any replica has, in the order of their addresses. Each batch ends where a replica's chunk does. */
async function* joinedItems(replicas: readonly ReplicaItems[]): AsyncGenerator<readonly Item[]> {
  let known = EMPTY_CONTEXT;
  const cursors = replicas.map((replica) => {
    const knownBefore = known;
    known = causalContexts.join(known, replica.knows);
    return { ...replica, knownBefore, stack: [] as Piece[], isOver: false };
  });
  const batch: Item[] = [];
  for (;;) {
    let address: string | undefined;
    for (const cursor of cursors) {
      if (cursor.stack.length === 0 && !cursor.isOver) {
        yield batch.splice(0);
        const next = await cursor.items.next();
        if (next.done === true) cursor.isOver = true;
        else cursor.stack = decodeChunk(next.value).reverse();
      }
      const first = cursor.stack.at(-1)?.key;
      if (first !== undefined && (address === undefined || first < address)) address = first;
    }
    if (address === undefined) return;
    const { kind } = splitAddress(address);
    const stores = storesOf(kind);
    const records = cursors.map(({ stack }) => (stack.at(-1)?.key === address ? stack.pop()!.header : null));
    let store = stores.empty;
    for (const [at, { knownBefore, knows }] of cursors.entries()) {
      const record = records[at] ?? null;
      store = stores.join(
        store,
        knownBefore,
        record === null ? stores.empty : fromBytes(stores, record),
        knows,
      );
    }
    batch.push({ address, joined: savedForm(kind, store), first: records[0] ?? null });
  }
}

/** The join of the replicas' states: what they would converge to. */
export async function* joinedChunks(replicas: readonly ReplicaItems[]): Chunks {
  const chunker = new Chunker();
  let open: string | null = null;
  for await (const items of joinedItems(replicas)) {
    for (const { address, joined } of items) {
      if (joined === null) continue;
      const { key, kind, part } = splitAddress(address);
      if (open !== null && open !== key) chunker.header(open, EMPTY);
      open = key;
      chunker.element(key, { id: String.fromCharCode(kind) + part, value: joined });
    }
    yield* chunker.take();
  }
  if (open !== null) chunker.header(open, EMPTY);
  yield* chunker.finish();
}

/** The changes that lead from the join of the replicas to the state of the first, whose journal the log continues. */
export async function* changesToFirst(group: number, replicas: readonly ReplicaItems[]): Chunks {
  // A replay applies the first chunk before it loads the keys.
  yield* encodeChanges(group, [[META, "", EMPTY]]);
  if (replicas.length === 1) return;
  for await (const items of joinedItems(replicas)) {
    const differing = items.filter(({ address, joined, first }) => {
      const { kind } = splitAddress(address);
      const own = first && savedForm(kind, fromBytes(storesOf(kind), first));
      return own === null || joined === null ? own !== joined : Buffer.compare(own, joined) !== 0;
    });
    yield* encodeChanges(
      group,
      differing.map(({ address, first }): Change => [ITEMS, address, first]),
    );
  }
}

/** One linearizable read for each key. */
export async function* agreedChunks(node: KvorumNode, shard: ShardInfo): Chunks {
  const chunker = new Chunker();
  for await (const page of scan(node, shard, "")) {
    for (let from = 0; from < page.length; from += KEYS_AT_ONCE) {
      const keys = page.slice(from, from + KEYS_AT_ONCE);
      const headers = await Promise.all(
        keys.map((key) => ask<Uint8Array | null>(node, shard, ".header", key)),
      );
      for (const [at, header] of headers.entries())
        if (header !== null) chunker.header(binaryString(keys[at]!), header);
      yield* chunker.take();
    }
  }
  yield* chunker.finish();
}
