/**
 * Serves keyspaces with replication `etcd` on one node (docs/guides/etcd.md). All state is in etcd, so nodes need no
 * coordination.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ExternalStatus } from "../../api/status.ts";
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import type { GroupId } from "../../core/ids.ts";
import { isExternal } from "../../core/replication/replications.ts";
import { Failure, OK, type Reply } from "../../core/reply.ts";
import type { Logger } from "../../core/world.ts";
import type { Args } from "../../data/engine/contract.ts";
import { typeName } from "../../data/engine/records/header.ts";
import { matcher, parseStep } from "../../data/engine/keys/scan-steps.ts";
import type { History, HistoryLimits } from "../../data/engine/state/history.ts";
import type { ExternalEngine, ExternalHost } from "../../node/replicas/external.ts";
import type { Request } from "../../node/replicas/request.ts";
import { rowsOf } from "./admission.ts";
import { EtcdClient, type EtcdClientSettings } from "./client.ts";
import { changesAfter, EtcdChanges } from "./feed.ts";
import { EtcdError } from "./http.ts";
import { exposing, giveUp, RequestQueue } from "./lane.ts";
import { keyOfRow, Paths, rowOfKey } from "./layout.ts";
import { within } from "./messages.ts";
import { chunks, EtcdStore, MAX_ROWS } from "./store.ts";

interface EtcdSettings extends EtcdClientSettings {
  /** The limit on waiting requests, so that a slow etcd leaves room for other keyspaces. */
  readonly maxWaiting: number;
  readonly history: HistoryLimits;
}

type WholeCommand = (store: EtcdStore, keyspace: string, args: Args, request: Request) => Promise<Reply>;

const MAINTENANCE_INTERVAL_MS = 500;
const IDLE_FEED_MS = 10_000;
const CATCH_UP_MS = 30_000;
/** The limit on concurrent whole-keyspace commands, each of which uses its own connection. */
const MAX_KEYSPACE_COMMANDS = 256;

const WHOLE: Readonly<Record<string, WholeCommand>> = {
  ".scan": scan,
  ".dbsize": countKeys,
  ".randomkey": randomKey,
  ".flush": (store, keyspace, _args, request) => exposing([request], store.flush(keyspace)).then(() => OK),
  ".changes": (store, keyspace, [after, prefix]) =>
    changesAfter(store, keyspace, Number(binaryString(after!)), binaryString(prefix!), CATCH_UP_MS),
};

export class EtcdEngine implements ExternalEngine {
  readonly #host: ExternalHost;
  readonly #settings: EtcdSettings;
  readonly #log: Logger;
  readonly #store: EtcdStore;
  readonly #lanes = new Map<GroupId, { readonly reads: RequestQueue; readonly writes: RequestQueue }>();
  readonly #feeds = new Map<GroupId, { readonly feed: EtcdChanges; readonly askedAt: number }>();
  #whole = 0;
  #lastProblem: string | null = null;
  #lastError = "";
  #isClosed = false;

  constructor(host: ExternalHost, settings: EtcdSettings, log: Logger) {
    this.#host = host;
    this.#settings = settings;
    this.#log = log;
    this.#store = new EtcdStore(new EtcdClient(settings), new Paths(settings.prefix), () => host.wall());
    void this.#maintain();
  }

  take(request: Request): void {
    const { outage } = this.#store.client;
    if (this.#isClosed) return request.giveUp("closing");
    if (outage !== null) return giveUp(request, new EtcdError(outage, true));
    const { group, operation } = request;
    const table = this.#host.table();
    const { name, limits } = table.keyspaceOfGroup(group)!;
    const isWhole = operation.kind === "command" && Object.hasOwn(WHOLE, operation.spec.name);
    if (this.#waiting() >= this.#settings.maxWaiting || (isWhole && this.#whole >= MAX_KEYSPACE_COMMANDS))
      return request.giveUp("overloaded", `${this.#waiting()} requests wait for etcd.`);
    if (isWhole) {
      this.#whole++;
      void WHOLE[operation.spec.name]!(this.#store, name, operation.args, request)
        .then(
          (reply) => request.succeed(reply, 0),
          (error: unknown) => giveUp(request, error),
        )
        .finally(() => this.#whole--);
      return;
    }
    const rows = rowsOf(request, name, table);
    if (rows instanceof Failure) return request.succeed(rows, 0);
    const lane = (): RequestQueue => new RequestQueue(name, this.#store, this.#host.quarantineGuard(group));
    const lanes = this.#lanes.get(group) ?? { reads: lane(), writes: lane() };
    this.#lanes.set(group, lanes);
    lanes[request.write ? "writes" : "reads"].add({ request, rows, maxValueBytes: limits.maxValueBytes });
  }

  history(group: GroupId): History | null {
    if (this.#isClosed) return null;
    const feed =
      this.#feeds.get(group)?.feed ??
      new EtcdChanges({
        store: this.#store,
        keyspace: this.#host.table().keyspaceOfGroup(group)!.name,
        limits: this.#settings.history,
        onChanges: () => this.#host.onChanges(group),
        onError: (error) => this.#onError(error),
      });
    this.#feeds.set(group, { feed, askedAt: performance.now() });
    return feed.history;
  }

  erase(keyspace: string, answer: (problem: string | null) => void): void {
    void this.#store.erase(keyspace).then(
      () => answer(null),
      (error: unknown) => answer(`etcd has not confirmed the deletion (${(error as Error).message}).`),
    );
  }

  cutOff(): string | null {
    const { outage } = this.#store.client;
    return outage === null ? null : `it cannot reach etcd (${outage})`;
  }

  status(): ExternalStatus {
    const { clusterId, outage, writeProblem } = this.#store.client;
    return {
      store: clusterId === null ? null : `${this.#settings.prefix} of cluster ${clusterId}`,
      problem: outage ?? writeProblem,
    };
  }

  close(): void {
    this.#isClosed = true;
    for (const { feed } of this.#feeds.values()) feed.close();
    this.#store.client.close();
  }

  #waiting(): number {
    let count = this.#whole;
    for (const { reads, writes } of this.#lanes.values()) count += reads.size + writes.size;
    return count;
  }

  /** Removes expired rows, which also detects when etcd becomes unavailable or recovers. */
  async #maintain(): Promise<void> {
    for (let isBehind = false; ;) {
      if (!isBehind) await sleep(MAINTENANCE_INTERVAL_MS, undefined, { ref: false });
      if (this.#isClosed) return;
      this.#forgetUnused();
      isBehind = false;
      for (const { name, replication } of this.#host.table().catalog.keyspaces) {
        try {
          if (isExternal(replication) && (await this.#store.sweep(name))) isBehind = true;
        } catch (error) {
          this.#onError(error);
          if (this.#store.client.outage !== null) break;
        }
      }
      this.#logHealth();
    }
  }

  #forgetUnused(): void {
    for (const group of this.#lanes.keys())
      if (!this.#host.table().isExternal(group)) this.#lanes.delete(group);
    for (const [group, { feed, askedAt }] of this.#feeds) {
      if (performance.now() - askedAt < IDLE_FEED_MS) continue;
      feed.close();
      this.#feeds.delete(group);
    }
  }

  #logHealth(): void {
    const { problem } = this.status();
    if (problem === this.#lastProblem || this.#isClosed) return;
    this.#lastProblem = problem;
    if (problem === null) this.#log.info({}, "etcd serves again");
    else this.#log.error({ problem }, "etcd cannot be used");
  }

  /** Handles an error of background work that is retried anyway. */
  #onError(error: unknown): void {
    const problem = String(error);
    if (problem === this.#lastError) return;
    this.#lastError = problem;
    this.#log[error instanceof EtcdError ? "debug" : "error"](
      { problem },
      "expiry or a watch in etcd has failed",
    );
  }
}

// SCAN, DBSIZE and RANDOMKEY, by ranges of etcd's keys.

const PAGE_KEYS = 1000;

async function countKeys({ client, paths }: EtcdStore, keyspace: string): Promise<Reply> {
  const { ranges } = await client.read([{ ...within(paths.folder(keyspace, "keys")), count_only: true }]);
  return Number(ranges[0]!.count ?? 0);
}

async function scan(store: EtcdStore, keyspace: string, [from, count, pattern, type]: Args): Promise<Reply> {
  const wanted = parseStep(count!, pattern!);
  if (wanted instanceof Failure) return wanted;
  const limit = Math.min(wanted, PAGE_KEYS);
  const keys = await keysFrom(store, keyspace, binaryString(from!), limit + 1);
  const [next] = keys.splice(limit);
  const found = await living(store, keys.filter(matcher(pattern!)), binaryString(type!).toLowerCase());
  return [next === undefined ? null : binaryBytes(next), found];
}

/** Picks a key from the first page, because etcd cannot skip keys. */
async function randomKey(store: EtcdStore, keyspace: string): Promise<Reply> {
  for (;;) {
    const keys = await keysFrom(store, keyspace, "", PAGE_KEYS);
    if (keys.length === 0) return null;
    const [key] = await living(store, [keys[Math.floor(Math.random() * keys.length)]!], "");
    if (key !== undefined) return key;
  }
}

async function keysFrom(
  { client, paths }: EtcdStore,
  keyspace: string,
  from: string,
  limit: number,
): Promise<string[]> {
  const first = `${keyspace}:`;
  if (from > first && !from.startsWith(first)) return [];
  const folder = paths.folder(keyspace, "keys");
  const range = within(folder, from > first ? from.slice(first.length) : "");
  const { ranges } = await client.read([{ ...range, limit, keys_only: true }]);
  return (ranges[0]!.kvs ?? []).map(({ key }) => first + atob(key).slice(folder.length));
}

/** Type and expiry are stored with the values, which may be large, so read only a few at a time. */
async function living(store: EtcdStore, keys: readonly string[], type: string): Promise<Uint8Array[]> {
  const result: Uint8Array[] = [];
  for (const some of chunks(keys, MAX_ROWS))
    for (const { name, row } of (await store.load(some.map(rowOfKey))).found)
      if (row !== null && (type === "" || typeName(row.head) === type))
        result.push(binaryBytes(keyOfRow(name)));
  return result;
}
