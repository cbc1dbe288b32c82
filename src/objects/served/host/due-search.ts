/**
 * A server's search for objects that are due. It reads the time of the index's first entry once a second, and
 * compares that with the cluster's time at every tick. A watch would save those reads, but can fall silent.
 */
import { isTransient } from "../../../client/watch/waiting.ts";
import { takeFromOldServers } from "../../compat/served/old-servers.ts";
import { event, type ObjectHost } from "../owner/tasks.ts";
import { ALARM } from "../timers/table.ts";
import type { DueKind } from "../schedule/due-index.ts";

/** By then the owner of a loaded object has run its timer, and removed the entry. */
const GRACE_MS = 100;
const TICKS_PER_READ = 4;
/** So long before the first entry, and after a change of servers, newer entries are likely to need this search. */
const NEAR_MS = 2000;

export class DueSearch {
  readonly #host: ObjectHost;
  readonly #kinds: readonly DueKind[];
  readonly #onError: (error: unknown) => void;
  readonly #earliest: Record<DueKind, number> = { alarm: Infinity, wake: Infinity };
  #ticksUntilRead = 0;
  #isSearching = false;

  constructor(host: ObjectHost, onError: (error: unknown) => void) {
    this.#host = host;
    this.#kinds = host.definition.has(ALARM) ? ["alarm", "wake"] : ["wake"];
    this.#onError = onError;
  }

  /** Called four times a second. */
  tick(): void {
    this.#ticksUntilRead--;
    if (this.#isSearching) return;
    this.#isSearching = true;
    void this.#search()
      .catch((error: unknown) => (isTransient(error) ? undefined : this.#onError(error)))
      .finally(() => (this.#isSearching = false));
  }

  /** Every server reads all entries that are due, and wakes those objects that the directory gives it. */
  async #search(): Promise<void> {
    const host = this.#host;
    if (this.#ticksUntilRead <= 0) {
      this.#ticksUntilRead = TICKS_PER_READ;
      await Promise.all(
        this.#kinds.map(async (kind) => (this.#earliest[kind] = await host.dueIndex.earliest(kind))),
      );
    }
    for (const kind of this.#kinds) {
      const time = host.time() - GRACE_MS;
      if (time < this.#earliest[kind] - NEAR_MS && time > host.lostAt + NEAR_MS) continue;
      for await (const entries of host.dueIndex.due(kind, time)) {
        for (const { object, id, at } of entries) host.take(object, { kind: "due", ...event(id, at) });
        if (kind === "wake") await takeFromOldServers(host, entries);
      }
    }
  }
}
