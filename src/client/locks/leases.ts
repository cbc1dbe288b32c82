/** What locks, elections and ephemeral keys have in common: in the shard, each is a lock. */
import { binaryString } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/machine.ts";
import { infoOf, type LockFields, observeAgain } from "../../data/types/lock/replies.ts";
import type { AbortSignalLike } from "../calls/abort-signal.ts";
import type { Caller } from "../calls/caller.ts";
import { Operation } from "../calls/operation.ts";
import { BOUNDS, LIFETIME_WORDS, type ReadOptions, type WriteOptions } from "../calls/options.ts";
import type { ClientDriver } from "../driver.ts";
import { KeyOperations, Keyspace, notAString, wholeMillis } from "../keyspaces/keyspace.ts";
import type { Names } from "../keyspaces/names.ts";
import { encodeText } from "../schema/codec.ts";
import { waitFor } from "../watch/waiting.ts";
import type { Watch, WatchOptions } from "../watch/watch.ts";
import type { LeaseTerms } from "./lease-keeper.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";
import { nameText } from "../calls/name-text.ts";

/** Given with the keyspace, or with one call. */
export interface LeaseOptions {
  /** Milliseconds for which a client that has died keeps it: 100 to a week. Default 10 000. */
  readonly ttl?: Millis;
  /**
   * Milliseconds before the end of an unrenewed lease at which it counts as lost, to allow for clocks that differ: at most half of
   * `ttl`. Default: a tenth.
   */
  readonly margin?: Millis;
  /** The name that others see, of at most 230 bytes; it need not be unique. Default: host name and process id. */
  readonly owner?: string;
}

export interface Waiting {
  /** Milliseconds after which the wait ends with `locked`. Default: never. */
  readonly timeout?: Millis;
  /** Ends the wait with `aborted`. It has no effect afterwards. */
  readonly signal?: AbortSignalLike;
}

export interface Observing {
  /** Ends it with `aborted`. */
  readonly signal?: AbortSignalLike;
  /** Ends it with `no-leader` when all nodes that the client reaches stay cut off. Default: it waits for them. */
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

  /** Of an exclusive claim without a value, under an owner of its own. */
  terms(key: string, options: LeaseOptions & Waiting, waits: boolean): LeaseTerms {
    const defaults = this.#defaults;
    const { margin = defaults.margin, timeout = waits ? Infinity : this.caller.defaultTimeout } = options;
    const ttl = wholeMillis(options.ttl ?? defaults.ttl ?? DEFAULT_TTL_MS);
    if (margin !== undefined && !(margin >= 0 && margin <= ttl / 2))
      throw new KvorumError("bad-request", `margin must be from 0 to half of the ttl, ${ttl / 2} ms.`);
    if (!(timeout >= 0))
      throw new KvorumError("bad-request", "A timeout is a number of milliseconds from 0.");
    const unique = crypto.getRandomValues(new BigUint64Array(1))[0]!.toString(36);
    return {
      keyspace: this.name,
      key: this.operations.names.inside(key),
      owner: encodeText(
        `${nameText(options.owner ?? defaults.owner ?? processName(), "An owner")}#${unique}`,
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
    return this.reading(
      ({ names }) => new Operation("read", "lock.info", names.inside(key), [], infoOf),
      options,
    );
  }

  revoke(key: string, options?: WriteOptions): Promise<boolean> {
    return this.writing((at) => at.clear(key), options);
  }

  changes(options: WatchOptions): Watch<never> {
    return this.watching(notAString, options);
  }

  /** The present holders, then the latest ones whenever they differ. It goes on as long as a watch would. */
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

/** Without an import, which web pages could not bundle. */
function processName(): string {
  const { process } = globalThis as { readonly process?: Partial<NodeJS.Process> };
  const host = process?.getBuiltinModule?.("node:os").hostname();
  return host === undefined ? "client" : `${host}:${process?.pid}`;
}
