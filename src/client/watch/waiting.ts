/** Waiting for a key in the typed client: `core/keys/key-waits.ts` over the client's watches. */
import type { WatchEvent } from "../../api/watch.ts";
import { isWorthRetrying, KvorumError } from "../../core/errors.ts";
import type { GroupId } from "../../core/ids.ts";
import { KeyWaits, type NotYet, SOON } from "../../core/keys/key-waits.ts";
import { following, rangedKeyspace, rangedShards } from "../../core/placement/layout.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { abortError, type AbortSignalLike, onAbort } from "../calls/abort-signal.ts";
import type { ClientDriver } from "../driver.ts";
import { closedError } from "../errors.ts";
import { ShardWatch } from "./shard-watch.ts";

/** Not a field of the driver: programs that never wait do not bundle this. */
const WAITS = new WeakMap<ClientDriver, KeyWaits>();

/** Returns the driver's waits, which use callbacks for the simulator. Closing the client cancels them all. */
export function waitsOf(driver: ClientDriver): KeyWaits {
  const known = WAITS.get(driver);
  if (known !== undefined) return known;
  const waits = newWaits(driver);
  WAITS.set(driver, waits);
  if (driver.closed) waits.close();
  else driver.onClose(() => waits.close());
  return waits;
}

/**
 * Waits with watches of their own. `sift` sees all events first, and returns those that may wake a waiter.
 */
export function newWaits(
  driver: ClientDriver,
  sift?: (events: readonly WatchEvent[]) => readonly WatchEvent[],
  onStatus?: (group: GroupId, isLive: boolean) => void,
): KeyWaits {
  return new KeyWaits({
    clock: driver.clock,
    groupOf: (key) => driver.groupOfKey(key),
    reachOf: (group) => rangedShards(driver.topology?.keyspaces, group),
    watch(group, prefix, listener) {
      // Watch at the leader: deferred followers learn of a change 10 ms later.
      const known = following(rangedKeyspace(driver.topology?.keyspaces, group));
      const shard = { group, following: known, atLeader: true, requireLeader: true };
      let leader = driver.leaderOf(group);
      const watch: ShardWatch = new ShardWatch(driver, shard, prefix, null, {
        ...listener,
        onEvents(events) {
          // A watch that carries data lasts for days, so it moves with the leader.
          if (sift !== undefined && (driver.leaderOf(group) ?? leader) !== leader) {
            leader = driver.leaderOf(group);
            watch.close();
            watch.start();
          }
          listener.onEvents(sift?.(events) ?? events);
        },
        onStatus: () => onStatus?.(group, watch.status === "live"),
        onFailed({ code, message }) {
          onStatus?.(group, false);
          listener.onEnd(code, message);
        },
      });
      watch.start();
      return watch;
    },
  });
}

/** How long a stop waits for a reply that it can do without. Longer than a failover. */
export const STOP_WAIT_MS = 1000;

/** Whether an error is transient: the cluster was not reached, or did not answer. */
export const isTransient = (error: unknown): boolean =>
  error instanceof KvorumError && isWorthRetrying(error.code);

interface Waiting {
  /** The full key, with the keyspace's prefix. */
  readonly key: Uint8Array;
  /** Names the awaited condition. Among waiters for the same one, only the first retries. */
  readonly line: string;
  /** Default: for ever. */
  readonly timeout?: Millis | undefined;
  readonly signal?: AbortSignalLike | undefined;
  /**
   * Rejects with `no-leader` if all reachable nodes are cut off, for callers that take silence to mean no
   * change.
   */
  readonly requireLeader?: boolean | undefined;
  /** Attempts have no effect, so the signal need not wait for one. */
  readonly onlyReads?: boolean;
}

/**
 * Repeats `attempt` until it yields a value, across transient errors and unknown outcomes. At the deadline,
 * resolves to undefined or rejects with the last attempt's error. Rejects with `aborted` if the signal aborts
 * or the client closes. Unless `onlyReads` is set, an attempt in flight is always awaited and its value
 * returned, so that nothing it took is lost.
 */
export function waitFor<T>(
  driver: ClientDriver,
  { key, line, timeout = Infinity, signal, requireLeader = false, onlyReads = false }: Waiting,
  attempt: () => Promise<{ readonly value: T } | NotYet>,
): Promise<T | undefined> {
  if (signal?.aborted === true) return Promise.reject(abortError(signal));
  return new Promise((resolve, reject) => {
    let settle: () => void;
    let cutOff: KvorumError | null = null;
    const once = async (): Promise<NotYet | null> => {
      try {
        const result = await attempt();
        settle = () => resolve("value" in result ? result.value : undefined);
        return "value" in result ? null : result;
      } catch (error) {
        settle = () => reject(error);
        return isTransient(error) ? SOON : null;
      }
    };
    const cancel = waitsOf(driver).wait({
      keys: [key],
      line,
      timeout,
      attempt: (tried) => void once().then(tried),
      onCutOff(detail) {
        if (!requireLeader) return;
        cutOff = new KvorumError("no-leader", detail);
        cancel();
      },
      ended(end) {
        unlisten();
        if (end !== "cancelled") settle();
        else if (signal?.aborted === true) reject(abortError(signal));
        else reject(cutOff ?? closedError());
      },
    });
    const unlisten = onAbort(signal, () => {
      cancel();
      if (onlyReads) reject(abortError(signal!));
    });
  });
}
