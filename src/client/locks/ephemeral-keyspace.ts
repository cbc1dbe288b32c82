/** Keys that live as long as the client that set them: presence, service discovery. */
import { binaryString } from "../../core/bytes.ts";
import { isCutOff } from "../../core/cut-off.ts";
import { KvorumError } from "../../core/errors.ts";
import { SOON } from "../../core/key-waits.ts";
import type { Millis } from "../../core/machine.ts";
import type { LockFields } from "../../data/types/lock/replies.ts";
import { BOUNDS, type ReadOptions } from "../calls/options.ts";
import { CompactedError } from "../errors.ts";
import { PAGE_OPTIONS, type ScanOptions } from "../keyspaces/scan.ts";
import type { Values } from "../schema/values.ts";
import { isPassing } from "../watch/waiting.ts";
import {
  LEASE_OPTIONS,
  type LeaseOptions,
  type Leases,
  type Observing,
  OBSERVING_OPTIONS,
} from "./leases.ts";
import { obtain } from "./lock.ts";
import { Registration } from "./registration.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";
import { nameText } from "../calls/name-text.ts";

/** They count when the key is created, not when its value is replaced. */
export interface EphemeralOptions extends LeaseOptions, Pick<Observing, "signal"> {
  /** Milliseconds to wait while another client has the key, such as this program before it crashed. Default: not at all. */
  readonly wait?: Millis;
  /** With `fenced`: the key may be gone, and comes back as soon as it can. With any other error it stays away. */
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

type Found = readonly [key: string, lock: LockFields | undefined];

export class EphemeralKeyspace<In, Out = In> {
  readonly #leases: Leases;
  readonly #values: Values<In, Out>;
  readonly #own = new Map<string, Registration>();
  /** The last call that is under way for each key. */
  readonly #turns = new Map<string, Promise<unknown>>();

  constructor(leases: Leases, values: Values<In, Out>) {
    this.#leases = leases;
    this.#values = values;
  }

  /**
   * Creates the key, or replaces the value (at most 8 KiB) of one that this client has. It is gone when the client is closed, or a
   * `ttl` after it was last heard of. Rejects with a `LockedError` if another client has it.
   */
  set(key: string, value: In, options: EphemeralOptions = {}): Promise<void> {
    return this.#inTurn(key, async (name) => {
      checkOptions(options, EPHEMERAL_OPTIONS, BOUNDS);
      const encoded = await this.#values.encode(value);
      const own = this.#own.get(name);
      if (own !== undefined && !own.isOver) return own.set(encoded);
      const { wait, signal, onLost = () => undefined } = options;
      const { driver } = this.#leases;
      const waiting = wait === undefined ? options : { ...options, timeout: wait };
      const terms = { ...this.#leases.terms(key, waiting, wait !== undefined), value: encoded };
      this.#own.set(name, new Registration(driver, terms, await obtain(driver, terms, signal), onLost));
      return undefined;
    });
  }

  /** False: this client does not have the key, or the cluster did not answer and it ends with its lease. */
  delete(key: string): Promise<boolean> {
    return this.#inTurn(key, async (name) => {
      const own = this.#own.get(name);
      this.#own.delete(name);
      return own?.end() ?? false;
    });
  }

  async get(key: string, options?: ReadOptions): Promise<Out | undefined> {
    const [holder] = (await this.#leases.inspect(key, options)).holders;
    return holder === undefined ? undefined : this.#values.decode(holder.value);
  }

  /** Of all clients, sorted by key. One that comes or goes meanwhile may or may not be there. */
  async list(options: ScanOptions = {}): Promise<Map<string, Out>> {
    const values = new Map<string, Out>();
    for (const [key, { holders }] of await this.#all(options))
      if (holders[0] !== undefined) values.set(key, this.#values.decode(holders[0].value));
    return values;
  }

  /**
   * A `set` for each key that is there, then what changes: applied to a map, they keep it current. It goes on through failures that
   * pass. A slow reader skips to a key's latest value.
   */
  async *watch(
    options: Observing & { readonly prefix?: string } = {},
  ): AsyncGenerator<EphemeralChange<Out>, void, undefined> {
    checkOptions(options, OBSERVING_OPTIONS, { prefix: PAGE_OPTIONS.prefix });
    /** The state of each key that was told. */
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

  /** Every key, then each one that changes; from the start again whenever a change may have been missed. */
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
        const hasNoLeader = error instanceof KvorumError && isCutOff(error.code, error.message);
        if (hasNoLeader && options.requireLeader === true) throw error;
        if (!(error instanceof CompactedError) && !isPassing(error)) throw error;
        await new Promise<void>((resolve) => this.#leases.driver.clock.setTimer(SOON.retryAfter, resolve));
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
