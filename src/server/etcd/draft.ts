/**
 * Runs the commands of ordered keyspaces on a set of rows, as if they were a whole shard, and reports the
 * changes.
 *
 * Commands are numbered from the snapshot's revision times `STEPS`. The next writer of a row has read a later
 * revision, so key versions and lock tokens only increase.
 */
import { invariant } from "../../core/assert.ts";
import { ByteReader } from "../../core/bytes.ts";
import { readU64 } from "../../core/encoding/big-endian.ts";
import type { LoadedRange, RangeRequest, RecordWriter } from "../../core/records.ts";
import type { Reply } from "../../core/reply.ts";
import { OperationContext } from "../../data/commands/operation-context.ts";
import { elementSpace, expireAt, isCollection, withCollectionId } from "../../data/engine/records/header.ts";
import { KEYS } from "../../data/engine/sessions/remembered.ts";
import { SESSIONS } from "../../data/engine/sessions/session.ts";
import type { Operation } from "../../data/engine/log/batch.ts";
import { ShardState } from "../../data/engine/state/shard-state.ts";
import { BatchRun } from "../../data/shard/apply.ts";
import { encodeRow, endOf, keyOfRow, type Row, type RowName, STEPS } from "./layout.ts";
import type { Found, Snapshot, Update } from "./store.ts";

/** Nodes of earlier releases may share the rows, so these keep the formats of this cluster version. */
const ROW_VERSION = 6;

class Records implements RecordWriter {
  readonly #spaces = new Map<string, Map<string, Uint8Array>>();

  space(name: string): Map<string, Uint8Array> {
    if (!this.#spaces.has(name)) this.#spaces.set(name, new Map());
    return this.#spaces.get(name)!;
  }

  get(space: string, id: string): Uint8Array | undefined {
    return this.space(space).get(id);
  }

  firstByte(space: string, id: string): number {
    const record = this.get(space, id);
    return record === undefined ? -1 : (record[0] ?? 0);
  }

  put(space: string, id: string, value: Uint8Array): void {
    this.space(space).set(id, value);
  }

  delete(space: string, id: string): void {
    this.space(space).delete(id);
  }

  /** For MEMORY USAGE of a lock. */
  load({ space, from, to, reverse, limit }: RangeRequest): LoadedRange {
    const ids = [...this.space(space).keys()]
      .filter((id) => id >= from && (to === undefined || id < to))
      .sort();
    if (reverse === true) ids.reverse();
    return {
      entries: ids.slice(0, limit).map((id) => ({ id, value: this.get(space, id)! })),
      more: ids.length > limit,
    };
  }

  drop(space: string): void {
    this.#spaces.delete(space);
  }
}

/** Knows removals by key, so that an absent key's version does not depend on the other keys of its round. */
class RowState extends ShardState {
  readonly removedAt = new Map<string, number>();

  override lastRemoval(key: string): number {
    return this.removedAt.get(key) ?? 0;
  }

  override noteRemoval(key: string): void {
    this.removedAt.set(key, this.version);
  }
}

const ignore = (): void => undefined;
const NO_ELEMENTS: Row["elements"] = new Map();

export class RowDraft {
  readonly #keyspace: string;
  readonly #snapshot: Snapshot;
  readonly #records = new Records();
  readonly #state = new RowState({ bytes: Infinity, changes: Infinity });
  readonly #context = new OperationContext(this.#state, ignore);

  /** `keyspace`: whose sessions these are. `removals`: see `EtcdStore.removals`. */
  constructor(keyspace: string, snapshot: Snapshot, removals: Iterable<readonly [string, number]>) {
    this.#keyspace = keyspace;
    this.#snapshot = snapshot;
    this.#state.logTime = snapshot.time;
    this.#state.version = snapshot.revision * STEPS;
    for (const [key, revision] of removals) if (revision > 0) this.#state.removedAt.set(key, endOf(revision));
    for (const [at, { name, row }] of snapshot.found.entries()) if (row !== null) this.#add(name, row, at);
  }

  run(operation: Operation, maxValueBytes: number): Reply {
    const state = this.#state;
    const batch = {
      time: state.logTime,
      seed: 0,
      maxValueBytes,
      clusterVersion: ROW_VERSION,
      operations: [operation],
    };
    const run = new BatchRun(this.#records, state, this.#context, batch, undefined, ignore);
    let step = run.next();
    while (step.type !== "done")
      step = run.next(
        step.type === "load" ? step.requests.map((range) => this.#records.load(range)) : undefined,
      );
    return step.replies[0]!;
  }

  update(): Update {
    const { found, revision } = this.#snapshot;
    const base = revision * STEPS;
    invariant(this.#state.version < base + STEPS, "too many commands for one revision");
    const { events } = this.#state.history.after(base, "", Infinity);
    // A key that was created and deleted again is written too, because it has consumed versions.
    const touched = new Set(
      events.flatMap(({ changes }) => changes.map((change) => "key" in change && change.key)),
    );
    const writes = [...found, ...this.#openedSessions()]
      .map((each) => ({ ...each, next: this.#rowOf(each.name) }))
      .filter(
        ({ name, row, next }) => (name.kind === "keys" && touched.has(keyOfRow(name))) || !isSame(row, next),
      );
    return { writes, events: events.map((event) => ({ ...event, revision: event.revision - base })) };
  }

  #openedSessions(): Found[] {
    return [...this.#records.space(SESSIONS).keys()]
      .filter((id) => !this.#snapshot.found.some(({ name }) => name.kind === "sessions" && name.id === id))
      .map((id) => ({ name: { keyspace: this.#keyspace, kind: "sessions", id }, row: null, revision: 0 }));
  }

  #placeOf(name: RowName): readonly [space: string, id: string] {
    if (name.kind === "keys") return [this.#state.keySpace, keyOfRow(name)];
    return [name.kind === "sessions" ? SESSIONS : KEYS, name.id];
  }

  /**
   * Locks created by different nodes at one revision have the same collection id, so assign each its own
   * here.
   */
  #add(name: RowName, { head, elements }: Row, collectionId: number): void {
    const isLock = name.kind === "keys" && isCollection(head);
    const record = isLock ? withCollectionId(head, collectionId) : head;
    this.#records.put(...this.#placeOf(name), record);
    const space = isLock ? elementSpace(record) : repliesOf(name);
    for (const [id, value] of elements) this.#records.put(space, id, value);
  }

  #rowOf(name: RowName): Row | null {
    const records = this.#records;
    const head = records.get(...this.#placeOf(name));
    if (head === undefined) return null;
    if (name.kind === "requests") return { expires: readU64(head, 0), head, elements: NO_ELEMENTS };
    if (name.kind === "sessions")
      return { expires: new ByteReader(head).varint(), head, elements: records.space(repliesOf(name)) };
    const expires = Math.min(expireAt(head), Number.MAX_SAFE_INTEGER);
    return isCollection(head)
      ? { expires, head: withCollectionId(head, 0), elements: records.space(elementSpace(head)) }
      : { expires, head, elements: NO_ELEMENTS };
  }
}

/** The space that holds a session's replies. */
const repliesOf = ({ id }: RowName): string => `r${id}`;

const isSame = (a: Row | null, b: Row | null): boolean =>
  a === null || b === null ? a === b : Buffer.compare(encodeRow(a), encodeRow(b)) === 0;
