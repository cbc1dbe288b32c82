/** How a directory is stored: SPEC.md, "Records". Texts are binary strings, times are log time. */
import type { HotKey, Registration } from "../../../api/types/directory/calls.ts";
import type { DirectorySettings, ServerStatus, Total } from "../../../api/types/directory/limits.ts";
import type { BucketStatus } from "../../../api/types/directory/replies.ts";
import { MissingRecord } from "../../engine/keys/damage.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Draft } from "../../engine/keys/draft.ts";
import { Tree } from "../../engine/tree/tree.ts";

/** The remaining part of a rebalancing between two servers. */
export interface Transfer {
  readonly from: number;
  readonly to: number;
  count: number;
  /** The last token that was considered. */
  after: number;
}

export interface Root {
  /** The last number given to a lease, a token or an order. */
  serial: number;
  /** Incremented by every change that makes caches stale. */
  version: number;
  /** The version at which the list of servers last changed. */
  serversVersion: number;
  /** The leases that have not been ended. */
  leases: number[];
  /** Ended leases whose ownerships have yet to be cleared. */
  ended: number[];
  /** Ended leases that may be resumed (`outages.ts`), and until when. */
  dormant?: { readonly leases: readonly number[]; until: Millis };
  /** The leases among which keys are divided into buckets. Absent while no server holds its bucket. */
  buckets?: number[];
  /** Until then, keys without an entry do not count as asleep, since a bucket has just ended. */
  takeoverUntil?: Millis;
  /** Lower bound on the end of any lease or shunning. */
  due: Millis;
  keys: number;
  transfers: Transfer[];
  rebalancedAt: Millis;
  settings: DirectorySettings;
  readonly totals: Record<Total, number>;
}

export interface Report {
  readonly reporter: string;
  readonly zone: string;
  readonly at: Millis;
}

export interface Server extends Registration {
  readonly lease: number;
  /** The hash of its name, so that a server that restarts attracts the same keys. */
  readonly seed: number;
  status: ServerStatus;
  expiry: Millis;
  /** When it stopped being up, or last released a key since. */
  progressAt: Millis;
  shunnedUntil: Millis;
  /** Its last order or change of status, and the last one that it has confirmed. */
  latest: number;
  seen: number;
  keys: number;
  load: number;
  hot: readonly HotKey[];
  reports: readonly Report[];
  /** Present while it may own keys without an entry. */
  bucket?: { readonly token: number; phase: BucketStatus["phase"]; keys: number };
  /** What becomes of its keys, once the lease has been ended. */
  ended?: "reassign" | "forget";
  /** The lease runs again after an outage, and may have lost keys that its server does not know of. */
  isRevived?: true;
}

/** Pseudo-lease of an ownership that only keeps a state until a server is available. */
export const PARKED = 0;

/** One server's ownership of one key. */
export interface Ownership {
  readonly token: number;
  readonly key: string;
  readonly lease: number;
  /** How many owners the key was to have when this was granted; 1: it is exclusive. */
  readonly owners: number;
  hasState?: boolean;
  /** The owner has been told to release the key, for the server with the lease `to` if that is given. */
  recall?: { readonly order: number; readonly at: Millis; to: number | undefined };
}

export interface Entry {
  tokens: number[];
  owners: number;
  /** Consecutive owners that failed to acquire the key. */
  failures: number;
}

/** Records as objects that a command changes in place; `flush` writes those that differ. */
export class RecordTable<Id extends string | number, Row> {
  readonly #draft: Draft;
  readonly #letter: string;
  readonly #slots = new Map<Id, { readonly stored: string | undefined; row: Row | undefined }>();

  constructor(draft: Draft, letter: string) {
    this.#draft = draft;
    this.#letter = letter;
  }

  find(id: Id): Row | undefined {
    const slot = this.#slots.get(id);
    if (slot !== undefined) return slot.row;
    const bytes = this.#draft.find(this.#letter + id);
    const stored = bytes && binaryString(bytes);
    const row = stored === undefined ? undefined : (JSON.parse(stored) as Row);
    this.#slots.set(id, { stored, row });
    return row;
  }

  get(id: Id): Row {
    const row = this.find(id);
    if (row === undefined) throw new MissingRecord("a directory lacks a record that it refers to");
    return row;
  }

  /** A row with this id must not exist. */
  add(id: Id, row: Row): Row {
    this.#slots.set(id, { stored: this.#slots.get(id)?.stored, row });
    return row;
  }

  /** The row must have been read. */
  delete(id: Id): void {
    this.#slots.get(id)!.row = undefined;
  }

  flush(): void {
    for (const [id, { stored, row }] of this.#slots) {
      const text = row === undefined ? undefined : JSON.stringify(row);
      if (text === stored) continue;
      if (text === undefined) this.#draft.delete(this.#letter + id);
      else if (stored === undefined) this.#draft.create(this.#letter + id, binaryBytes(text));
      else this.#draft.update(this.#letter + id, binaryBytes(text));
    }
  }
}

const NUMBER_BYTES = 7;

/** Big endian, so that they sort as numbers do. */
function packed(...numbers: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(NUMBER_BYTES * numbers.length);
  numbers.forEach((number, i) => {
    for (let rest = number, at = NUMBER_BYTES * (i + 1); rest > 0; rest = Math.floor(rest / 256))
      bytes[--at] = rest % 256;
  });
  return bytes;
}

function unpacked(bytes: Uint8Array, index: number): number {
  let number = 0;
  for (let at = 0; at < NUMBER_BYTES; at++) number = number * 256 + bytes[NUMBER_BYTES * index + at]!;
  return number;
}

/** For each lease, tokens in the order of a serial number. */
export class Index {
  readonly #tree: Tree;

  constructor(draft: Draft, letter: string) {
    this.#tree = new Tree(draft, letter);
  }

  get size(): number {
    return this.#tree.size;
  }

  add(lease: number, serial: number, token: number): void {
    this.#tree.set(packed(lease, serial), packed(token));
  }

  delete(lease: number, serial: number): void {
    this.#tree.delete(packed(lease, serial));
  }

  count(lease: number): number {
    return this.#tree.rank(packed(lease + 1)) - this.#tree.rank(packed(lease));
  }

  list(lease: number, after: number, most: number): { readonly serial: number; readonly token: number }[] {
    const found = [];
    for (const at = this.#tree.seek(packed(lease, after + 1)); at.valid && found.length < most; at.move(1)) {
      const key = at.key();
      if (unpacked(key, 0) !== lease) break;
      found.push({ serial: unpacked(key, 1), token: unpacked(at.value(), 0) });
    }
    return found;
  }
}
