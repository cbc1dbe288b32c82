/**
 * A server's search for objects that are due. It polls the index while that is in use, since a watch would
 * report each of its writes to every server. While no entry is near, it watches the index instead.
 *
 * ```
 *             after some polls, if no entry is near
 *   polling ────────────────────────────────────────▶ watching
 *      ▲                                                  │
 *      └──────────────────────────────────────────────────┘ an entry is near, the index or the servers have changed,
 *                                                           or the watch fails
 * ```
 */
import { isTransient, newWaits } from "../../../client/watch/waiting.ts";
import type { KeyWaits, NotYet } from "../../../core/keys/key-waits.ts";
import { takeFromOldServers } from "../../compat/served/old-servers.ts";
import { event } from "../owner/tasks.ts";
import { ALARM } from "../timers/table.ts";
import type { DueKind, IndexedHost } from "./due-index.ts";

/** By then the owner of a loaded object has run its timer, and removed the entry. */
const GRACE_MS = 100;
const POLLS_BEFORE_WATCH = 8;
/** An entry that is due sooner is not worth a watch. */
const NEAR_MS = 2_000;
/** In case this clock drifts from the cluster's, or that one leaps. */
const MAX_WATCH_MS = 60_000;

export class DueSearch {
  readonly #host: IndexedHost;
  readonly #kinds: readonly DueKind[];
  readonly #onError: (error: unknown) => void;
  #polls = 0;
  #isPolling = false;
  #lostAt = 0;
  /** Not the client's: these would watch the common prefix with the directory, and so all objects. */
  #waits: KeyWaits | null = null;

  constructor(host: IndexedHost, onError: (error: unknown) => void) {
    this.#host = host;
    this.#kinds = host.definition.has(ALARM) ? ["alarm", "wake"] : ["wake"];
    this.#onError = onError;
  }

  /** Called four times a second. */
  tick(): void {
    // A server may have died together with the watch's node, whose silence is noticed only after many seconds.
    if (this.#lostAt !== this.#host.lostAt) this.stopWatching();
    this.#lostAt = this.#host.lostAt;
    if (this.#isPolling || this.#waits !== null) return;
    if (this.#polls++ === POLLS_BEFORE_WATCH) this.#watch();
    this.#isPolling = true;
    void this.#poll()
      .catch((error: unknown) => (isTransient(error) ? undefined : this.#onError(error)))
      .finally(() => (this.#isPolling = false));
  }

  /** The next tick polls again. */
  stopWatching(): void {
    const waits = this.#waits;
    this.#waits = null;
    this.#polls = 0;
    waits?.close();
  }

  /** Every server reads all entries that are due, and wakes those objects that the directory gives it. */
  async #poll(): Promise<void> {
    const host = this.#host;
    for (const kind of this.#kinds) {
      for await (const entries of host.dueIndex.due(kind, host.time() - GRACE_MS)) {
        for (const { object, id, at } of entries) host.take(object, { kind: "due", ...event(id, at) });
        if (kind === "wake") await takeFromOldServers(host, entries);
      }
    }
  }

  #watch(): void {
    const { caller, dueIndex } = this.#host;
    // Later, since the watch is in the middle of a step.
    const stop = (): void => queueMicrotask(() => (this.#waits === waits ? this.stopWatching() : undefined));
    const waits: KeyWaits = newWaits(
      caller.driver,
      (events) => {
        if (events.length > 0) stop();
        return [];
      },
      (_group, isLive) => (isLive ? undefined : stop()),
    );
    this.#waits = waits;
    waits.wait({
      keys: [dueIndex.key],
      line: null,
      timeout: MAX_WATCH_MS,
      // The polls that follow a failure report it.
      attempt: (tried) => void this.#untilNext().then(tried, () => tried(null)),
      ended: stop,
    });
  }

  /** Null if an entry is near. */
  async #untilNext(): Promise<NotYet | null> {
    const host = this.#host;
    const times = await Promise.all(this.#kinds.map((kind) => host.dueIndex.earliest(kind)));
    const left = Math.min(...times) - host.time();
    return left < NEAR_MS ? null : { retryAfter: left };
  }
}
