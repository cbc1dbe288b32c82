/**
 * One command's view of a lock: a doubly linked list of claims in arrival order, with the holders at the
 * front.
 *
 * ```
 *   first ─▶ holder ◀─▶ holder ◀─▶ waiter ◀─▶ waiter ◀─▶ waiter ◀─ last
 *                                    ▲ firstWaiter
 * ```
 *
 * One rule covers mutexes, read/write locks and semaphores: the first waiter is admitted if the lock is free,
 * or if the holders asked for the same number of permits and one is left. Claims never overtake, so writers
 * do not starve and tokens only grow.
 *
 * Nothing is written before `save`, so a failed command has no effect.
 */
import { sameBytes } from "../../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../../core/records.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { Failure } from "../../../core/reply.ts";
import { asDamage, present } from "../../engine/keys/damage.ts";
import { findCollection } from "../../engine/keys/elements.ts";
import type { Header } from "../../engine/records/header.ts";
import {
  elementSpaceToWrite,
  findKeyToWrite,
  forgetKey,
  storeKey,
  storeKeyQuietly,
} from "../../engine/keys/keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import {
  type Claim,
  claimId,
  decodeClaim,
  decodeRoot,
  decodeToken,
  encodeClaim,
  encodeToken,
  LOCK,
  lockHeader,
  ownerId,
  type Root,
} from "./records.ts";

/**
 * Waiters that each command checks for expiry: more than it can add, so dead ones do not pile up behind a
 * live one.
 */
const SWEPT = 2;

export class Lock {
  readonly #records: RecordReader;
  readonly #context: ShardContext;
  readonly #key: string;
  readonly #exists: boolean;
  readonly #space: string;
  readonly #root: Root;
  /** What has been read, by token; undefined: it is gone. */
  readonly #claims = new Map<number, Claim | undefined>();
  readonly #changed = new Set<Claim>();
  readonly #removed: Claim[] = [];
  /** Whether to notify watchers; renewals and changes among the waiters do not. */
  #notifies = false;

  static open(records: RecordReader, context: ShardContext, key: string): Lock | Failure {
    const header = findCollection(records, context, key, LOCK);
    return header instanceof Failure ? header : new Lock(records, context, key, header);
  }

  private constructor(records: RecordReader, context: ShardContext, key: string, header: Header | undefined) {
    this.#records = records;
    this.#context = context;
    this.#key = key;
    this.#exists = header !== undefined;
    this.#space = elementSpaceToWrite(context, header);
    try {
      this.#root = decodeRoot(header);
    } catch (error) {
      throw asDamage(error);
    }
  }

  get root(): Readonly<Root> {
    return this.#root;
  }

  /** The claim with this token, while it holds the lock. */
  holder(token: number): Claim | undefined {
    const claim = this.#claim(token);
    return claim !== undefined && claim.granted > 0 && !this.#hasLapsed(claim) ? claim : undefined;
  }

  /** The holders with a live lease, oldest first. */
  *holders(): Generator<Claim, undefined> {
    for (const claim of this.#granted()) if (!this.#hasLapsed(claim)) yield claim;
  }

  claimOf(owner: string): Claim | undefined {
    const record = this.#exists ? this.#records.get(this.#space, ownerId(owner)) : undefined;
    return record === undefined ? undefined : this.#claim(decodeToken(record));
  }

  /** Ends the leases that are over, and admits whoever is next. Every write begins with it. */
  settle(): void {
    const root = this.#root;
    if (root.due <= this.#context.time) {
      root.due = root.until;
      for (const claim of this.#granted()) {
        if (this.#hasLapsed(claim)) this.#unlink(claim);
        else root.due = Math.min(root.due, claim.expiry);
      }
    }
    for (let left = SWEPT; left > 0 && root.waiters > 0; left--) {
      const claim = present(this.#claim(Math.max(root.swept, root.firstWaiter)));
      root.swept = claim.next;
      if (this.#hasLapsed(claim)) this.#unlink(claim);
    }
    this.#admit();
  }

  /** Whether a new claim would be granted at once. */
  isFreeFor(permits: number): boolean {
    return this.#root.waiters === 0 && this.#hasRoomFor(permits);
  }

  /** Adds a claim at the end of the wait queue, and grants it if the lock is free for it. */
  add({ owner, permits, value }: Pick<Claim, "owner" | "permits" | "value">, ttl: Millis): Claim {
    const root = this.#root;
    const token = this.#context.version;
    const claim = { token, owner, permits, value, expiry: 0, granted: 0, previous: root.last, next: 0 };
    this.#claims.set(token, claim);
    if (root.last === 0) root.first = token;
    else this.#toChange(root.last).next = token;
    root.last = token;
    if (root.waiters++ === 0) root.firstWaiter = token;
    this.extend(claim, ttl);
    this.#admit();
    return claim;
  }

  /** Makes the claim's lease end `ttl` from now. */
  extend(claim: Claim, ttl: Millis): void {
    const expiry = this.#context.time + ttl;
    // A shortened lease must wake the waiters, or they would sleep until the old expiry.
    if (claim.granted > 0 && expiry < claim.expiry) this.#notifies = true;
    claim.expiry = expiry;
    this.#changed.add(claim);
    this.#root.until = Math.max(this.#root.until, claim.expiry);
    if (claim.granted > 0) this.#noteLease(claim);
  }

  /** The log time is set back or forward: `moved` says what becomes of a deadline. */
  shift(moved: (time: Millis) => Millis): void {
    const root = this.#root;
    for (let token = root.first; token !== 0;) {
      const claim = this.#toChange(token);
      claim.expiry = moved(claim.expiry);
      token = claim.next;
    }
    root.due = moved(root.due);
    root.until = moved(root.until);
    this.#notifies = true;
  }

  setValue(claim: Claim, value: Uint8Array): void {
    if (sameBytes(claim.value, value)) return;
    claim.value = value;
    this.#changed.add(claim);
    if (claim.granted > 0) this.#announce(claim);
  }

  remove(claim: Claim): void {
    this.#unlink(claim);
    this.#admit();
  }

  save(records: RecordWriter): void {
    if (this.#changed.size + this.#removed.length === 0) return;
    const context = this.#context;
    const root = this.#root;
    if (root.first !== 0 && root.first === root.last) root.until = present(this.#claim(root.first)).expiry;
    const old = findKeyToWrite(records, context, this.#key);
    for (const { token, owner } of this.#removed) {
      records.delete(this.#space, claimId(token));
      records.delete(this.#space, ownerId(owner));
    }
    for (const claim of this.#changed) {
      const { token, owner } = claim;
      records.put(this.#space, claimId(token), encodeClaim(claim));
      if (token === context.version) records.put(this.#space, ownerId(owner), encodeToken(token));
    }
    if (root.first === 0) {
      forgetKey(records, context, this.#key, old!);
      return;
    }
    const store = this.#notifies ? storeKey : storeKeyQuietly;
    store(records, context, this.#key, old, lockHeader(old, context.version, root));
  }

  #admit(): void {
    const root = this.#root;
    while (root.waiters > 0) {
      const claim = present(this.#claim(root.firstWaiter));
      if (this.#hasLapsed(claim)) {
        this.#unlink(claim);
        continue;
      }
      if (!this.#hasRoomFor(claim.permits)) return;
      root.firstWaiter = claim.next;
      root.waiters--;
      root.holders++;
      this.#announce(claim);
      this.#noteLease(claim);
    }
  }

  #hasRoomFor(permits: number): boolean {
    const { holders, first } = this.#root;
    return holders === 0 || (holders < permits && present(this.#claim(first)).permits === permits);
  }

  #announce(holder: Claim): void {
    holder.granted = this.#context.version;
    this.#changed.add(holder);
    this.#notifies = true;
  }

  #noteLease({ expiry }: Claim): void {
    const root = this.#root;
    root.due = root.holders === 1 ? expiry : Math.min(root.due, expiry);
  }

  #unlink(claim: Claim): void {
    const root = this.#root;
    const { token, previous, next } = claim;
    if (previous === 0) root.first = next;
    else this.#toChange(previous).next = next;
    if (next === 0) root.last = previous;
    else this.#toChange(next).previous = previous;
    if (root.firstWaiter === token) root.firstWaiter = next;
    if (root.swept === token) root.swept = next;
    if (claim.granted === 0) root.waiters--;
    else {
      root.holders--;
      this.#notifies = true;
    }
    this.#claims.set(token, undefined);
    this.#changed.delete(claim);
    this.#removed.push(claim);
  }

  /** In a read the node's clock counts, as the log time stands still while nothing is written. */
  #hasLapsed({ expiry }: Claim): boolean {
    return expiry <= this.#context.clock;
  }

  *#granted(): Generator<Claim, undefined> {
    for (let token = this.#root.first; token !== this.#root.firstWaiter;) {
      const claim = present(this.#claim(token));
      yield claim;
      token = claim.next;
    }
  }

  #toChange(token: number): Claim {
    const claim = present(this.#claim(token));
    this.#changed.add(claim);
    return claim;
  }

  #claim(token: number): Claim | undefined {
    if (this.#exists && !this.#claims.has(token)) {
      const record = this.#records.get(this.#space, claimId(token));
      if (record !== undefined) this.#claims.set(token, decodeClaim(token, record));
    }
    return this.#claims.get(token);
  }
}
