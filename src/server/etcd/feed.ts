/**
 * The change feed of a keyspace. A node shares one etcd watch among its watchers; lagging watchers read
 * etcd's history.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Millis } from "../../core/replication/machine.ts";
import type { Reply } from "../../core/reply.ts";
import {
  bodyOffset,
  type Header,
  newCollectionHeader,
  newHeader,
  STRING,
} from "../../data/engine/records/header.ts";
import { type ChangeEvent, History, type HistoryLimits } from "../../data/engine/state/history.ts";
import { encodeEvent } from "../../data/shard/changes.ts";
import { LOCK } from "../../data/types/lock/records.ts";
import { decodeChanges, endOf, STEPS } from "./layout.ts";
import { only, type RangeResponse } from "./messages.ts";
import { eventsUnder, type EtcdStore } from "./store.ts";

const RETRY_MS = 250;

interface Page {
  /** Changes up to there are compacted. */
  readonly start: number;
  readonly upTo: number;
  readonly events: readonly ChangeEvent[];
}

/**
 * Yields pages of changes, the first without waiting for a change. `after` -1 starts at the present. Ends
 * after a "compacted" page.
 */
async function* pagesAfter(
  { client, paths }: EtcdStore,
  keyspace: string,
  after: number,
  stop: AbortController,
): AsyncGenerator<Page, void> {
  const key = paths.changes(keyspace);
  let from = Math.max(1, Math.floor((after + 1) / STEPS));
  const { revision, ranges } = await client.read([{ ...only(key), keys_only: true }]);
  // A watcher that has missed nothing continues, however far etcd has compacted.
  if (after < 0 || lastChange(ranges) < from) {
    yield { start: 0, upTo: Math.max(after, endOf(revision)), events: [] };
    from = revision + 1;
  }
  for (;;) {
    let oldest = 0;
    for await (const { compact_revision: compacted, events = [] } of client.watch(key, from, stop)) {
      oldest = Number(compacted ?? 0);
      if (oldest > 0) break;
      if (events.length === 0) continue;
      from = Number(events.at(-1)!.kv.mod_revision) + 1;
      yield {
        start: 0,
        upTo: endOf(from - 1),
        events: events.flatMap(({ kv }) => decodeChanges(kv)).filter((event) => event.revision > after),
      };
    }
    // In an idle keyspace the position often predates the compaction although no change was lost.
    const kept = await client.read([{ ...only(key), keys_only: true, revision: oldest }]);
    if (lastChange(kept.ranges) >= from) {
      yield { start: endOf(oldest - 1), upTo: after, events: [] };
      return;
    }
    from = oldest + 1;
  }
}

const lastChange = ([range]: readonly RangeResponse[]): number => Number(range!.kvs?.[0]?.mod_revision ?? 0);

/** Answers `.changes`. */
export async function changesAfter(
  store: EtcdStore,
  keyspace: string,
  after: number,
  prefix: string,
  timeout: Millis,
): Promise<Reply> {
  const stop = new AbortController();
  const timer = setTimeout(() => stop.abort(), timeout);
  const pages = pagesAfter(store, keyspace, after, stop);
  try {
    const { start, upTo, events } = (await pages.next()).value!;
    return [start, upTo, eventsUnder(prefix, events).map(encodeEvent)];
  } finally {
    clearTimeout(timer);
    await pages.return();
  }
}

interface FeedHost {
  readonly store: EtcdStore;
  readonly keyspace: string;
  readonly limits: HistoryLimits;
  onChanges(): void;
  onError(error: unknown): void;
}

export class EtcdChanges {
  history: History | null = null;
  readonly #host: FeedHost;
  #stop = new AbortController();
  #isClosed = false;

  constructor(host: FeedHost) {
    this.#host = host;
    void this.#follow();
  }

  close(): void {
    this.#isClosed = true;
    this.#stop.abort();
  }

  async #follow(): Promise<void> {
    const { store, keyspace } = this.#host;
    while (!this.#isClosed) {
      this.#stop = new AbortController();
      try {
        for await (const page of pagesAfter(store, keyspace, this.history?.revision ?? -1, this.#stop))
          this.#take(page);
      } catch (error) {
        this.#host.onError(error);
        await sleep(RETRY_MS, undefined, { ref: false });
      }
    }
  }

  #take({ start, upTo, events }: Page): void {
    if (start > 0) {
      // The watchers will query etcd and get the error themselves.
      this.history = null;
      return;
    }
    if (this.history === null) {
      this.history = new History(this.#host.limits);
      this.history.begin(upTo);
    }
    const { history } = this;
    for (const { revision, changes } of events) {
      for (const change of changes) {
        if (change.kind === "flush") history.noteFlush();
        else if (change.kind === "set") history.noteSet(change.key, headerWith(change.value));
        else history.noteRemoval(change.key, change.kind);
      }
      history.commit(revision);
    }
    history.commit(upTo);
    this.#host.onChanges();
  }
}

/** A history takes values from headers, and none from that of a collection. */
function headerWith(value: Uint8Array | null): Header {
  if (value === null) return newCollectionHeader(LOCK, 0, 0);
  const header = newHeader(STRING, 0, 0, value.length);
  header.set(value, bodyOffset(header));
  return header;
}
