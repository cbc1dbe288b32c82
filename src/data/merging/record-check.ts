/**
 * Checks that a merging shard's derived records match its items (M3 to M6 of RECORDS.md). Replicas are
 * compared by their trees, so only this check detects an item that is wrong locally.
 *
 * Only sums of record hashes are kept, so records may come in any order and number.
 */
import type { MerkleTree } from "../../core/merkle/tree.ts";
import { ByteReader, ByteWriter, binaryBytes, CodecError } from "../../core/bytes.ts";
import { hash64, type Hash64 } from "../../core/encoding/hash64.ts";
import { u64 } from "../engine/records/header.ts";
import { KINDS, MEMBER, splitAddress, STAMPED, STRING } from "./address.ts";
import { type Cell, expiryOf } from "./cells.ts";
import { storesOf } from "./delta.ts";
import { countOf, Header } from "./headers.ts";
import {
  canExpire,
  EXPIRIES,
  INDEX,
  indexId,
  isCounted,
  ITEMS,
  KEYS,
  LEAVES,
  PRESENT,
  TOMBSTONES,
} from "./items.ts";
import { fromBytes } from "./lattices/index.ts";

export class RecordCheck {
  items = 0;
  readonly #tree: MerkleTree;
  readonly #writer = new ByteWriter();
  /** Hashes expected from the items minus those of the derived records; zero if they match. */
  readonly #leaves = new Balance();
  readonly #index = new Balance();
  readonly #headers = new Balance();
  readonly #expiries = new Balance();
  #malformed = false;

  constructor(tree: MerkleTree) {
    this.#tree = tree;
  }

  /** Must be called with every record of one snapshot. */
  add(space: string, id: string, value: Uint8Array): void {
    try {
      if (space === ITEMS) this.#addItem(id, value);
      else this.#addDerived(space, id, value);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.#malformed = true;
    }
  }

  get fits(): boolean {
    const balances = [this.#leaves, this.#index, this.#headers, this.#expiries];
    return !this.#malformed && balances.every(({ isEven }) => isEven);
  }

  #addItem(address: string, value: Uint8Array): void {
    this.items++;
    this.#writer.binary(address);
    this.#writer.raw(value);
    this.#leaves.join(this.#tree.hashEntry(this.#writer.finish()));
    this.#index.join(hashOf(indexId(address)));
    const { key, kind } = splitAddress(address);
    const store = fromBytes(storesOf(kind), value);
    const expiry = canExpire(kind) ? expiryOf(store as Cell) : 0;
    if (expiry !== 0) this.#expiries.join(hashOf(u64(expiry) + (kind === STRING ? key : address)));
    if (!isCounted(kind, store)) return;
    if (kind !== STAMPED) this.#headers.add(hashOf(key, kind), 1);
    else {
      this.#headers.add(hashOf(key, MEMBER), 1);
      this.#index.join(hashOf(address));
    }
  }

  #addDerived(space: string, id: string, value: Uint8Array): void {
    if (space === INDEX || space === PRESENT) this.#index.join(hashOf(id));
    else if (space === EXPIRIES || space === TOMBSTONES) this.#expiries.join(hashOf(id));
    else if (space === LEAVES) {
      const reader = new ByteReader(value);
      this.#leaves.join({ high: reader.u32(), low: reader.u32() });
    } else if (space === KEYS) {
      const header = new Header(id, value);
      for (const kind of KINDS) this.#headers.add(hashOf(id, kind), -countOf(header, kind));
    }
  }
}

class Balance {
  #high = 0;
  #low = 0;

  /** Adding the same hash twice cancels it. */
  join({ high, low }: Hash64): void {
    this.#high ^= high;
    this.#low ^= low;
  }

  add({ high, low }: Hash64, times: number): void {
    this.#high = (this.#high + Math.imul(high, times)) | 0;
    this.#low = (this.#low + Math.imul(low, times)) | 0;
  }

  get isEven(): boolean {
    return this.#high === 0 && this.#low === 0;
  }
}

const hashOf = (text: string, seed = 0): Hash64 => hash64(binaryBytes(text), seed);
