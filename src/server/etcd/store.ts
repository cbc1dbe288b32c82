/** Rows in etcd: read at one revision, and written only if none of them has changed since. */
import { u64 } from "../../data/engine/records/header.ts";
import type { ChangeEvent } from "../../data/engine/state/history.ts";
import type { EtcdClient, Outcome } from "./client.ts";
import { MAX_READ_BYTES, tooMuchRead } from "./http.ts";
import {
  decodeRow,
  encodeChanges,
  encodeRow,
  FOLDERS,
  keyOfRow,
  type Paths,
  type Row,
  type RowName,
} from "./layout.ts";
import {
  type Compare,
  get,
  MAX_OPS,
  notWrittenAfter,
  only,
  type Op,
  put,
  type RangeResponse,
  remove,
  within,
  writtenAt,
} from "./messages.ts";

/** A row takes up to three of etcd's 128 operations, and the events of a keyspace one. */
export const MAX_ROWS = 40;

export interface Found {
  readonly name: RowName;
  readonly row: Row | null;
  /** The revision of the row's last change; 0 if there is no row. */
  readonly revision: number;
}

export interface Snapshot {
  readonly revision: number;
  /** This node's wall clock. */
  readonly time: number;
  readonly found: readonly Found[];
}

export interface Update {
  readonly writes: readonly (Found & { readonly next: Row | null })[];
  readonly events: readonly ChangeEvent[];
}

export class EtcdStore {
  readonly client: EtcdClient;
  readonly paths: Paths;
  /** Milliseconds since 1970, by which rows expire. */
  readonly #wall: () => number;

  constructor(client: EtcdClient, paths: Paths, wall: () => number) {
    this.#wall = wall;
    this.client = client;
    this.paths = paths;
  }

  /**
   * Loads rows, removing expired ones first, so that a node with a slower clock cannot see them later.
   * `known` was just read.
   */
  async load(names: readonly RowName[], known: Snapshot | null = null): Promise<Snapshot> {
    for (let snapshot = known ?? (await this.#read(names)); ; snapshot = await this.#read(names)) {
      const { time, found } = snapshot;
      const due = found.filter(({ row }) => row !== null && row.expires !== 0 && row.expires <= time);
      if (due.length === 0) return snapshot;
      for (const some of chunks(due, MAX_ROWS))
        await this.commit({ ...snapshot, found: some }, expiryOf(some));
    }
  }

  /**
   * For each absent key, the last revision that may have removed it. One that is later than the snapshot does no
   * harm, since it can only make a WATCH fail.
   */
  async removals({ found }: Snapshot): Promise<Map<string, number>> {
    const absent = found
      .filter(({ name, row }) => name.kind === "keys" && row === null)
      .map(({ name }) => name);
    const revisions = new Map<string, number>();
    for (const some of chunks([...new Set(absent.flatMap((name) => this.#markersOf(name)))], MAX_OPS)) {
      const { ranges } = await this.client.read(some.map(only));
      for (const [at, path] of some.entries())
        revisions.set(path, Number(ranges[at]!.kvs?.[0]?.mod_revision ?? 0));
    }
    return new Map(
      absent.map((name) => [
        keyOfRow(name),
        Math.max(...this.#markersOf(name).map((path) => revisions.get(path)!)),
      ]),
    );
  }

  /** Whatever removes the row writes one of these. */
  #markersOf(name: RowName): readonly string[] {
    return [this.paths.removed(name), this.paths.flushed(name.keyspace)];
  }

  /** Returns null on success. On conflict, writes nothing and returns the current rows. */
  async commit({ revision, found }: Snapshot, { writes, events }: Update): Promise<Snapshot | null> {
    const { paths } = this;
    // By path: etcd refuses a transaction that writes a key twice.
    const ops = new Map<string, Op>();
    const guards = new Map<string, Compare>();
    const write = (path: string, value?: Uint8Array): void => void ops.set(path, put(path, value));
    const erase = (path: string): void => void ops.set(path, remove(only(path)));
    for (const each of [...found, ...writes]) {
      const path = paths.row(each.name);
      guards.set(path, writtenAt(path, each.revision));
      // If the key was created and deleted since the snapshot, a WATCH must fail, and its version and fencing token
      // would regress.
      if (each.row === null)
        for (const marker of this.#markersOf(each.name))
          guards.set(marker, notWrittenAfter(marker, revision));
    }
    for (const { name, row, next } of writes) {
      if (next === null) {
        erase(paths.row(name));
        write(paths.removed(name));
      } else write(paths.row(name), encodeRow(next));
      const [before, after] = [row?.expires ?? 0, next?.expires ?? 0];
      if (before !== after && before !== 0) erase(paths.due(name, before));
      if (before !== after && after !== 0) write(paths.due(name, after));
    }
    for (const keyspace of new Set(writes.map(({ name }) => name.keyspace))) {
      const own = eventsUnder(`${keyspace}:`, events);
      if (own.length > 0) write(paths.changes(keyspace), encodeChanges(own));
    }
    const names = found.map(({ name }) => name);
    const outcome = await this.client.write({
      compare: [...guards.values()],
      success: [...ops.values()],
      // Reading on failure puts the loser of a race a round trip ahead of the winner, so nodes take turns.
      failure: names.map((name) => get(only(paths.row(name)))),
    });
    return outcome.succeeded ? null : snapshotOf(names, outcome, this.#wall());
  }

  /** Removes all keys. Sessions and idempotency keys remain, since their requests were applied. */
  async flush(keyspace: string): Promise<void> {
    const { paths } = this;
    await this.client.write({
      success: [
        remove(within(paths.folder(keyspace, "keys"))),
        put(paths.flushed(keyspace)),
        put(paths.changes(keyspace), encodeChanges([{ revision: 1, changes: [{ kind: "flush" }] }])),
      ],
    });
  }

  /** Names each folder, since the prefix of another cluster may begin with that of this keyspace. */
  async erase(keyspace: string): Promise<void> {
    const { paths } = this;
    const folders = FOLDERS.map((name) => within(paths.folder(keyspace, name)));
    await this.client.write({ success: [...folders, only(paths.changes(keyspace))].map(remove) });
  }

  /** Removes some rows that have expired. True: there are more. */
  async sweep(keyspace: string): Promise<boolean> {
    const folder = this.paths.folder(keyspace, "due");
    const range = { ...only(folder), range_end: btoa(folder + u64(this.#wall())), limit: MAX_ROWS };
    const { revision, ranges } = await this.client.read([range]);
    const { kvs = [], more = false } = ranges[0]!;
    if (kvs.length === 0) return false;
    const entries = kvs.map(({ key }) => atob(key));
    // A key that was flushed and set again has two entries.
    const names = new Map(
      entries.map((path) => this.paths.rowOfDue(keyspace, path)).map((name) => [this.paths.row(name), name]),
    );
    await this.load([...names.values()]);
    await this.client.write({
      compare: entries.map((path) => notWrittenAfter(path, revision)),
      success: entries.map((path) => remove(only(path))),
    });
    return more;
  }

  async #read(names: readonly RowName[]): Promise<Snapshot> {
    const ranges: RangeResponse[] = [];
    let revision = 0;
    let bytes = 0;
    // An empty transaction would not be linearizable.
    const paths = names.length === 0 ? [this.paths.changes("")] : names.map((name) => this.paths.row(name));
    for (const some of chunks(paths, MAX_OPS)) {
      const outcome = await this.client.read(some.map((path) => ({ ...only(path), revision })));
      revision ||= outcome.revision;
      ranges.push(...outcome.ranges);
      for (const { kvs } of outcome.ranges) bytes += Buffer.byteLength(kvs?.[0]?.value ?? "", "base64");
      if (bytes > MAX_READ_BYTES) throw tooMuchRead();
    }
    return snapshotOf(names, { revision, ranges }, this.#wall());
  }
}

function snapshotOf(
  names: readonly RowName[],
  { revision, ranges }: Omit<Outcome, "succeeded">,
  time: number,
): Snapshot {
  const found = names.map((name, at) => {
    const stored = ranges[at]!.kvs?.[0];
    return {
      name,
      row: stored === undefined ? null : decodeRow(stored),
      revision: Number(stored?.mod_revision ?? 0),
    };
  });
  return { revision, time, found };
}

function expiryOf(due: readonly Found[]): Update {
  const keys = due.filter(({ name }) => name.kind === "keys");
  return {
    writes: due.map((each) => ({ ...each, next: null })),
    events: [{ revision: 1, changes: keys.map(({ name }) => ({ kind: "expire", key: keyOfRow(name) })) }],
  };
}

export const eventsUnder = (prefix: string, events: readonly ChangeEvent[]): ChangeEvent[] =>
  events
    .map(({ revision, changes }) => ({
      revision,
      changes: changes.filter((change) => change.kind === "flush" || change.key.startsWith(prefix)),
    }))
    .filter(({ changes }) => changes.length > 0);

export const chunks = <T>(items: readonly T[], size: number): T[][] =>
  Array.from({ length: Math.ceil(items.length / size) }, (_, at) => items.slice(at * size, (at + 1) * size));
