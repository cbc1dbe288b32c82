/** Keys that live as long as the client that set them: presence, service discovery. */
import type { LockFields } from "../../api/types/lock/replies.ts";
import { binaryString } from "../../core/bytes.ts";
import { reasonOfWatchEnd } from "../../core/reasons.ts";
import { KvorumError } from "../../core/errors.ts";
import { SOON } from "../../core/keys/key-waits.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";
import { nameText } from "../calls/name-text.ts";
import { BOUNDS, type ReadOptions } from "../calls/options.ts";
import type { ClientDriver } from "../driver.ts";
import { CompactedError } from "../errors.ts";
import { PAGE_OPTIONS, type ScanOptions } from "../keyspaces/scan.ts";
import type { Values } from "../schema/values.ts";
import { logError, notify } from "../user-code.ts";
import { isTransient } from "../watch/waiting.ts";
import type { LeaseTerms } from "./lease-keeper.ts";
import {
  LEASE_OPTIONS,
  type LeaseOptions,
  type Leases,
  type Observing,
  OBSERVING_OPTIONS,
} from "./leases.ts";
import { type Grant, obtain } from "./lock.ts";

/** These options apply when the key is created, not when its value is replaced. */
export interface EphemeralOptions extends LeaseOptions, Pick<Observing, "signal"> {
  /**
   * Milliseconds to wait while another client holds the key, such as this program before a crash. Default: no
   * wait.
   */
  readonly wait?: Millis;
  /**
   * Called when the key may be lost. After `fenced` it is recreated as soon as possible; after other errors
   * it is not.
   */
  readonly onLost?: (error: KvorumError) => void;
}

const EPHEMERAL_OPTIONS: OptionNames<EphemeralOptions> = {
  ...LEASE_OPTIONS,
  signal: BOUNDS.signal,
  wait: "",
  onLost: "",
};

export type EphemeralChange<T> =
  | { readonly kind: "set"; readonly key: string; readonly value: T }
  | { readonly kind: "delete"; readonly key: string };

const MAX_UNCONFIRMED = 1000;

type Found = readonly [key: string, lock: LockFields | undefined];

export class EphemeralKeyspace<In, Out = In> {
  readonly #leases: Leases;
  readonly #values: Values<In, Out>;
  readonly #own = new Map<string, Registration>();
  /** The latest deletions that the cluster has not confirmed. */
  readonly #unconfirmed: (readonly [name: string, Registration])[] = [];
  /** The last call that is under way for each key. */
  readonly #turns = new Map<string, Promise<unknown>>();

  constructor(leases: Leases, values: Values<In, Out>) {
    this.#leases = leases;
    this.#values = values;
  }

  /**
   * Creates the key, or replaces its value (at most 8 KiB) if this client holds it. The key is deleted when
   * the client closes, or `ttl` after its last renewal. Rejects with a `LockedError` if another client holds
   * it.
   */
  set(key: string, value: In, options: EphemeralOptions = {}): Promise<void> {
    return this.#inTurn(key, async (name) => {
      checkOptions(options, EPHEMERAL_OPTIONS, BOUNDS);
      const encoded = await this.#values.encode(value);
      const own = this.#own.get(name);
      if (own !== undefined && !own.isOver) return own.set(encoded);
      await own?.end();
      const { wait, signal, onLost = () => undefined } = options;
      const { driver } = this.#leases;
      const waiting = wait === undefined ? options : { ...options, timeout: wait };
      const terms = { ...this.#leases.terms(key, waiting, wait !== undefined), value: encoded };
      this.#own.set(name, new Registration(driver, terms, await obtain(driver, terms, signal), onLost));
      return undefined;
    });
  }

  /**
   * Deletes the key. Returns false if this client does not hold it, or if the cluster did not answer; the
   * client then keeps trying, and the call can be repeated.
   */
  delete(key: string): Promise<boolean> {
    return this.#inTurn(key, async (name) => {
      const own = this.#own.get(name);
      if (own === undefined) return false;
      const isDeleted = await own.end();
      if (isDeleted) this.#own.delete(name);
      else this.#keepUnconfirmed(name, own);
      return isDeleted;
    });
  }

  /** Leaves the registration to a repeated `delete`, or to a `set` that its lease would keep out. */
  #keepUnconfirmed(name: string, own: Registration): void {
    if (this.#unconfirmed.push([name, own]) <= MAX_UNCONFIRMED) return;
    const [oldest, registration] = this.#unconfirmed.shift()!;
    if (this.#own.get(oldest) === registration) this.#own.delete(oldest);
  }

  async get(key: string, options?: ReadOptions): Promise<Out | undefined> {
    const [holder] = (await this.#leases.inspect(key, options)).holders;
    return holder === undefined ? undefined : this.#values.decode(holder.value);
  }

  /** Lists the keys of all clients, sorted. A key created or deleted meanwhile may or may not be included. */
  async list(options: ScanOptions = {}): Promise<Map<string, Out>> {
    const values = new Map<string, Out>();
    for (const [key, { holders }] of await this.#all(options))
      if (holders[0] !== undefined) values.set(key, this.#values.decode(holders[0].value));
    return values;
  }

  /**
   * Yields a `set` for each existing key, then the changes; applied to a map, they keep it current. Continues
   * across transient failures. A slow reader skips to a key's latest value.
   */
  async *watch(
    options: Observing & { readonly prefix?: string } = {},
  ): AsyncGenerator<EphemeralChange<Out>, void, undefined> {
    checkOptions(options, OBSERVING_OPTIONS, { prefix: PAGE_OPTIONS.prefix });
    /** The last state reported for each key. */
    const told = new Map<string, string>();
    for await (const [key, lock] of this.#look(options, told)) {
      if (lock?.holders[0] === undefined) {
        if (told.delete(key)) yield { kind: "delete", key };
      } else if (told.get(key) !== binaryString(lock.state)) {
        told.set(key, binaryString(lock.state));
        yield { kind: "set", key, value: this.#values.decode(lock.holders[0].value) };
      }
    }
  }

  /** Yields every key, then each one that changes. Restarts whenever a change may have been missed. */
  async *#look(
    options: Observing & { readonly prefix?: string },
    told: ReadonlyMap<string, unknown>,
  ): AsyncGenerator<Found, never> {
    const { signal, prefix = "" } = options;
    const reading = { ...(signal && { signal }), consistency: "linearizable" } as const;
    for (;;) {
      const changes = this.#leases.changes(options);
      try {
        await changes.started();
        const all = await this.#all({ ...reading, prefix });
        for (const key of told.keys()) if (!all.has(key)) yield [key, undefined];
        yield* all;
        for await (const change of changes) {
          if (change.kind === "flush") break;
          yield [change.key, await this.#leases.inspect(change.key, reading)];
        }
      } catch (error) {
        const hasNoLeader =
          error instanceof KvorumError && reasonOfWatchEnd(error.code, error.message) === "cut-off";
        if (hasNoLeader && options.requireLeader === true) throw error;
        if (!(error instanceof CompactedError) && !isTransient(error)) throw error;
        await this.#leases.driver.sleep(SOON.retryAfter);
      } finally {
        await changes.return();
      }
    }
  }

  async #all(options: ScanOptions): Promise<Map<string, LockFields>> {
    const found: (readonly [string, LockFields])[] = [];
    const reading = Object.fromEntries(Object.entries(options).filter(([name]) => !(name in PAGE_OPTIONS)));
    const read = async (key: string) => [key, await this.#leases.inspect(key, reading)] as const;
    let cursor: string | undefined;
    do {
      const page = await this.#leases.keyPage({ ...options, cursor });
      found.push(...(await Promise.all(page.keys.map(read))));
      ({ cursor } = page);
    } while (cursor !== undefined);
    return new Map(found.sort(([a], [b]) => (a < b ? -1 : 1)));
  }

  /** Calls for one key take effect in the order in which they were made. */
  async #inTurn<R>(given: string, run: (name: string) => Promise<R>): Promise<R> {
    const key = nameText(given);
    const call = (): Promise<R> => run(key);
    const turn = this.#turns.get(key)?.then(call, call) ?? call();
    this.#turns.set(key, turn);
    try {
      return await turn;
    } finally {
      if (this.#turns.get(key) === turn) this.#turns.delete(key);
    }
  }
}

/** An ephemeral key of this client: a lock with a value, reacquired whenever it is lost. */
class Registration {
  readonly #driver: ClientDriver;
  /** The owner is reused, so reacquiring a lease that has not expired in the shard just renews it. */
  #terms: LeaseTerms;
  #grant: Grant;
  readonly #onLost: (error: KvorumError) => void;
  readonly #ended = new AbortController();

  constructor(driver: ClientDriver, terms: LeaseTerms, grant: Grant, onLost: (error: KvorumError) => void) {
    this.#driver = driver;
    this.#terms = { ...terms, waits: true, timeout: Infinity };
    this.#grant = grant;
    this.#onLost = onLost;
    void this.#keep();
  }

  /** Whether the key was deleted, or cannot be reacquired. */
  get isOver(): boolean {
    return this.#ended.signal.aborted;
  }

  /** Rejects with `fenced` while the key is lost. */
  async set(value: Uint8Array): Promise<void> {
    await this.#grant.setValue(value);
    this.#terms = { ...this.#terms, value };
  }

  end(): Promise<boolean> {
    this.#ended.abort();
    return this.#grant.lock.release();
  }

  async #keep(): Promise<void> {
    for (;;) {
      const { signal } = this.#grant.lock;
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve));
      this.#report(signal.reason);
      try {
        this.#grant = await obtain(this.#driver, this.#terms, this.#ended.signal);
      } catch (error) {
        this.#report(error);
        this.#ended.abort();
        return;
      }
      if (this.isOver) await this.#grant.lock.release();
    }
  }

  #report(error: unknown): void {
    if (!(error instanceof KvorumError)) throw error;
    if (error.code !== "aborted") notify(() => this.#onLost(error), logError);
  }
}
