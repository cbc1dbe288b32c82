/**
 * A lease's side of its bucket (src/data/types/directory/SPEC.md, "Buckets"): the keys that it owns without an entry,
 * and what it has to ask of the directory next. `ServerLease` sends those requests, one at a time.
 */
import type { BucketStatus, Orders } from "../../api/types/directory/replies.ts";
import { invariant } from "../../core/assert.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { ClientRuntime } from "../driver.ts";

const SECOND_MS = 1_000;
/** The pause after a request that the directory has refused, or not answered. */
const RETRY_MS = 1_000;

/** Null: nothing but the ordinary requests. */
type Step = "open" | "register" | "close" | null;

export class LeaseBucket {
  /** The tokens of the keys without an entry, until they have one or are over. */
  readonly implicit = new Map<string, number>();
  /** Whether the cluster version has buckets, as the last `.acquire` has told. */
  isSupported: boolean;
  /** As the directory has last reported it. Undefined while the lease holds no bucket. */
  #status: BucketStatus | undefined;
  /** The token of the bucket that it has last asked to close. */
  #closed = 0;
  /** The implicit keys that are to get an entry. */
  readonly #wanted = new Set<string>();
  readonly #clock: ClientRuntime["clock"];
  readonly #busyAbove: number;
  /** The keys that were asked for in the second since `#countedSince`, and in the one before. */
  #asked = 0;
  #askedBefore = 0;
  #countedSince: Millis = -Infinity;
  #pausedUntil: Millis = -Infinity;

  /** `busyAbove`: the new keys a second beyond which the server takes them without entries. */
  constructor(clock: ClientRuntime["clock"], busyAbove: number) {
    this.#clock = clock;
    this.#busyAbove = busyAbove;
    // With this threshold, no `.acquire` need come first.
    this.isSupported = busyAbove === 0;
  }

  get isHeld(): boolean {
    return this.#status !== undefined;
  }

  get isDropping(): boolean {
    return this.#status?.phase === "dropping";
  }

  /** Whether new keys are to be taken without entries. */
  get takesKeys(): boolean {
    return this.#isOpen && this.#isBusy;
  }

  get nextStep(): Step {
    if (!this.isSupported || this.#clock.now() < this.#pausedUntil) return null;
    if (this.#status === undefined) return this.#isBusy ? "open" : null;
    if (this.implicit.size === 0) return this.takesKeys ? null : "close";
    return this.#wanted.size > 0 || this.#status.phase === "closing" ? "register" : null;
  }

  onAsked(): void {
    this.#turnSecond();
    this.#asked++;
  }

  /** The status, unless it has the present number of keys. */
  get miscounted(): BucketStatus | undefined {
    return this.#status?.keys === this.implicit.size ? undefined : this.#status;
  }

  /**
   * False if the directory does not know the bucket that has the keys (BU4), or gives one of them a token that is not
   * new (BU7), as after a loss of its latest writes.
   */
  onOrders({ bucket, orders }: Orders): boolean {
    if (this.implicit.size > 0 && bucket?.token !== this.#status!.token) return false;
    this.#status = bucket;
    return orders.every(
      ({ action, key, token }) => action === "release" || token > (this.implicit.get(key) ?? 0),
    );
  }

  pause(): void {
    this.#pausedUntil = this.#clock.now() + RETRY_MS;
  }

  /** Returns the token to close. The request may take effect at any time, so the bucket takes no further key. */
  close(): number {
    invariant(this.implicit.size === 0, "A bucket is closed while it has keys.");
    return (this.#closed = this.#status!.token);
  }

  add(key: string, token: number): void {
    invariant(this.#isOpen, "A key is taken without an entry, and without an open bucket.");
    this.implicit.set(key, token);
  }

  delete(key: string): void {
    this.implicit.delete(key);
    this.#wanted.delete(key);
  }

  /** False if the key is not implicit. */
  want(key: string): boolean {
    if (this.implicit.has(key)) this.#wanted.add(key);
    return this.#wanted.has(key);
  }

  toRegister(most: number): string[] {
    const keys: string[] = [];
    const hasNone = this.#wanted.size === 0 && this.#status?.phase === "closing";
    for (const key of (hasNone ? this.implicit : this.#wanted).keys()) if (keys.push(key) >= most) break;
    return keys;
  }

  get #isOpen(): boolean {
    return this.#status?.phase === "open" && this.#status.token !== this.#closed;
  }

  get #isBusy(): boolean {
    this.#turnSecond();
    return Math.max(this.#asked, this.#askedBefore) > this.#busyAbove;
  }

  #turnSecond(): void {
    const now = this.#clock.now();
    const passed = now - this.#countedSince;
    if (passed < SECOND_MS) return;
    this.#askedBefore = passed < 2 * SECOND_MS ? this.#asked : 0;
    this.#asked = 0;
    this.#countedSince = now;
  }
}
