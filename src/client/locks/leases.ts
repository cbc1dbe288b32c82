/**
 * Code shared by locks, elections and ephemeral keys, which are all locks in the shard.
 *
 * If their node is cut off, waiters of the typed client move to another node, and keep waiting if there is none.
 * `observe` and `watch` do the same, unless `requireLeader` ends them with `no-leader`. For Redis and HTTP
 * clients, the wait ends with that error.
 *
 * A place in the queue has its own lease, which is `ttl` clamped to between 2 and 15 s, and is renewed three times
 * within that time. A dead waiter delays the others for at most this long, and a waiter keeps its place through an
 * outage of at most this long.
 *
 * What wrong clocks do to a lease:
 *
 * - The holder's machine is suspended. Its monotonic clock may stop. The next renewal aborts the signal.
 * - The leader's time jumps ahead by d, through a skew of under 1 s or because most clocks step ahead permanently by up
 *   to 5 s. (A larger step usually spares locks.) Leases expire d early. If d exceeds `margin`, two processes may
 *   believe that they hold the lock, but the fence admits only one.
 * - Most clocks are set back by d. A dead holder keeps its lock up to 5 s longer, or d longer if its lease had
 *   more than d left.
 */
import * as lockCalls from "../../api/types/lock/calls.ts";
import { type LockFields, observeAgain } from "../../api/types/lock/replies.ts";
import { binaryString } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { AbortSignalLike } from "../calls/abort-signal.ts";
import type { Caller } from "../calls/caller.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";
import { nameText, uniqueName } from "../calls/name-text.ts";
import { Operation } from "../calls/operation.ts";
import { BOUNDS, LIFETIME_WORDS, type ReadOptions, type WriteOptions } from "../calls/options.ts";
import type { ClientDriver } from "../driver.ts";
import { KeyOperations, Keyspace, notAString, wholeMillis } from "../keyspaces/keyspace.ts";
import type { Names } from "../schema/names.ts";
import { encodeText } from "../calls/utf8.ts";
import { waitFor } from "../watch/waiting.ts";
import type { Watch, WatchOptions } from "../watch/watch.ts";
import type { LeaseTerms } from "./lease-keeper.ts";

/** Lease options, set for the keyspace or for one call. */
export interface LeaseOptions {
  /** The lease in milliseconds, and so how long a dead client keeps it: 100 to a week. Default 10 000. */
  readonly ttl?: Millis;
  /**
   * Milliseconds before expiry at which an unrenewed lease counts as lost, to allow for clock drift: at most
   * half of `ttl`. Default: a tenth.
   */
  readonly margin?: Millis;
  /**
   * The name shown to others: at most 230 bytes, not necessarily unique. Default: host name and process id.
   */
  readonly owner?: string;
}

export interface Waiting {
  /** Milliseconds after which the wait ends with `locked`. Default: never. */
  readonly timeout?: Millis;
  /** Ends the wait with `aborted`. It has no effect afterwards. */
  readonly signal?: AbortSignalLike;
}

export interface Observing {
  /** Ends the observation with `aborted`. */
  readonly signal?: AbortSignalLike;
  /** Fails with `no-leader` if all reachable nodes stay cut off. Default: waits for them. */
  readonly requireLeader?: boolean;
}

export const LEASE_OPTIONS: OptionNames<LeaseOptions> = {
  ttl: `${LIFETIME_WORDS} expiresIn lease leaseTime duration`,
  margin: "",
  owner: "holder",
};
export const WAITING_OPTIONS: OptionNames<Waiting> = {
  ...BOUNDS,
  timeout: "wait maxWait acquireTimeout deadline",
};
export const OBSERVING_OPTIONS: OptionNames<Observing> = { signal: BOUNDS.signal, requireLeader: "" };

const DEFAULT_TTL_MS = 10_000;

export class Leases extends Keyspace<KeyOperations> {
  readonly #defaults: LeaseOptions;

  constructor(caller: Caller, names: Names, defaults: LeaseOptions) {
    super(caller, new KeyOperations(names), "lock");
    this.#defaults = defaults;
  }

  get driver(): ClientDriver {
    return this.caller.driver;
  }

  /** The terms of an exclusive claim without a value, under a unique owner. */
  terms(key: string, options: LeaseOptions & Waiting, waits: boolean): LeaseTerms {
    const defaults = this.#defaults;
    const { margin = defaults.margin, timeout = waits ? Infinity : this.caller.defaultTimeout } = options;
    const ttl = wholeMillis(options.ttl ?? defaults.ttl ?? DEFAULT_TTL_MS);
    if (margin !== undefined && !(margin >= 0 && margin <= ttl / 2))
      throw new KvorumError("bad-request", `margin must be from 0 to half of the ttl, ${ttl / 2} ms.`);
    if (!(timeout >= 0))
      throw new KvorumError("bad-request", "A timeout is a number of milliseconds from 0.");
    return {
      keyspace: this.name,
      key: this.operations.names.inside(key),
      owner: encodeText(
        `${nameText(options.owner ?? defaults.owner ?? this.driver.name ?? processName(), "An owner")}#${uniqueName()}`,
      ),
      ttl,
      margin,
      permits: 1,
      value: new Uint8Array(0),
      waits,
      timeout,
    };
  }

  inspect(key: string, options?: ReadOptions): Promise<LockFields> {
    const { name, rest, decode } = lockCalls.info();
    return this.reading(({ names }) => new Operation("read", name, names.inside(key), rest, decode), options);
  }

  revoke(key: string, options?: WriteOptions): Promise<boolean> {
    return this.writing((at) => at.clear(key), options);
  }

  changes(options: WatchOptions): Watch<never> {
    return this.watching(notAString, options);
  }

  /**
   * Yields the current holders, then the latest ones after each change. Survives the same failures as a
   * watch.
   */
  async *observe(key: string, options: Observing): AsyncGenerator<LockFields, never, undefined> {
    checkOptions(options, OBSERVING_OPTIONS);
    const { signal, requireLeader } = options;
    const whole = this.operations.names.inside(key);
    const reading = { consistency: "linearizable", ...(signal === undefined ? {} : { signal }) } as const;
    for (let known = ""; ;) {
      const waiting = { key: whole, line: `after ${known}`, signal, requireLeader };
      const next = await waitFor(this.driver, waiting, async () => {
        const value = await this.inspect(key, reading);
        return observeAgain(value, known) ?? { value };
      });
      known = binaryString(next!.state);
      yield next!;
    }
  }
}

/** Avoids imports of Node's modules, which web pages could not bundle. */
function processName(): string {
  const { process } = globalThis as { readonly process?: Partial<NodeJS.Process> };
  const host = process?.getBuiltinModule?.("node:os").hostname();
  return host === undefined ? "client" : `${host}:${process?.pid}`;
}
