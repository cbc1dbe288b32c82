/** Each node's part in a cut: pauses writes, and holds snapshots and journals for the coordinator. */
import { invariant } from "../../../core/assert.ts";
import { ByteWriter } from "../../../core/bytes.ts";
import { writeNumbers } from "../../../core/encoding/fields.ts";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { RecordReader } from "../../../core/records.ts";
import { EMPTY } from "../../../data/engine/keys/keys.ts";
import { stagedSpaces } from "../../../data/engine/state/ahead.ts";
import { encodeShardState, decodeShardState, ShardState } from "../../../data/engine/state/shard-state.ts";
import type { KvorumNode } from "../../../node/api.ts";
import type { ShardSnapshot } from "../../../node/cluster/backup/access.ts";
import { encodeChanges, META } from "../changes.ts";
import { Interruption } from "../errors.ts";
import { copyChunks } from "./copy-chunks.ts";
import { ChangeJournal, newBudget, type Stretch } from "./journal.ts";
import { PeerCalls } from "./peer-calls.ts";
import { changesToReopenOffers, withOffersReturned } from "./returned-offers.ts";
import { accessOf, stored } from "./shards.ts";
import {
  type Chunks,
  type Content,
  hiddenChunks,
  type Origin,
  type Ranges,
  snapshotChunks,
} from "./snapshot-chunks.ts";

/** A cut that is not read for this long is released. */
export const IDLE_MS = 300_000;

/** A copy that is slow to begin is not yet in the cursor of the next step. */
const UNLISTED_MS = 30_000;

const NOTICES = "backup-notice";

/**
 * How far the backup has stored a shard's changes, and whether all of its replicas are to keep journals. `id` names
 * them: the group, or the copy that they build on.
 */
export type StoredShard = readonly [group: GroupId, index: number, hasStandbys: boolean, id?: number];

export type Notice = { readonly cut: string } & (
  | { readonly type: "pause"; readonly groups: readonly GroupId[]; readonly limit: number }
  | { readonly type: "stored"; readonly shards: readonly StoredShard[] }
  | { readonly type: "resume" | "keep" | "release" }
);

export type Wanted =
  | Content
  | Origin
  | { readonly type: "changes"; readonly withMeta: boolean; readonly stretch: Stretch };

/**
 * `take` returns the snapshot's meta, and replaces the cut's earlier snapshot of the group; `serial`
 * distinguishes them. `follow` opens a journal, and returns the meta at its mark. `continue` marks it again, and
 * returns the index, the meta and the partners, or nothing unless `Journal.continues`.
 * `copy` takes the one snapshot of a copy.
 */
export type Order =
  | { readonly type: "take" | "follow" }
  | { readonly type: "copy"; readonly merges: boolean }
  | { readonly type: "continue"; readonly after: number; readonly isShared: boolean };

interface Name {
  readonly cut: string;
  readonly group: GroupId;
  /** Each copy has journals of its own, so that indexes of two histories are never confused. */
  readonly copy?: number;
  readonly serial: number;
}

export type Call =
  | (Name & (Order | { readonly type: "read"; readonly content: Wanted; readonly index: number }))
  | { readonly type: "read-copy"; readonly copy: number; readonly index: number };

/** Returns the chunk with this index; an empty one after the last. */
export type Reader = (index: number) => Promise<Uint8Array>;

/**
 * A generator that has thrown looks finished, so reads after a failure are rejected, as are reads out of
 * order.
 */
export function readerOf(chunks: Chunks): Reader {
  let expected: number | null = 0;
  return async (index) => {
    if (index !== expected) throw new Interruption("a chunk of the cut was lost");
    expected = null;
    const next = await chunks.next();
    expected = index + 1;
    return next.done === true ? EMPTY : next.value;
  };
}

interface Held {
  readonly serial: number;
  readonly since: number;
  readonly meta: Uint8Array;
  readonly source: ShardSnapshot | ChangeJournal;
  readonly readers: Partial<Record<Wanted["type"], Reader>>;
}

interface HeldCopy {
  readonly snapshot: ShardSnapshot;
  readonly read: Reader;
  readonly timer: NodeJS.Timeout;
  /** `finished`: the snapshot is released, and only the last request may be repeated. */
  state: "unread" | "reading" | "finished";
}

/** The replies that a shard keeps for its nodes may hold values whose keys are gone. */
function withoutReplies(meta: Uint8Array): Uint8Array {
  const state = stateOf(meta);
  state.nodeSessions.clear();
  return encodeShardState(state);
}

/** Repeats its last chunk, for a request whose reply was lost. */
function repeatable(read: Reader): Reader {
  let last: readonly [index: number, chunk: Promise<Uint8Array>] | undefined;
  return (index) => (last = last?.[0] === index ? last : [index, read(index)])[1];
}

const rangesOf =
  (snapshot: ShardSnapshot): Ranges =>
  (request) =>
    stored((done) => snapshot.range(request, done));

async function* chunksOfCopy(id: number, snapshot: ShardSnapshot, merges: boolean): Chunks {
  if (!merges) yield* encodeChanges(id, [[META, "", withoutReplies(snapshot.meta)]]);
  yield* copyChunks(rangesOf(snapshot), id, merges ? null : stateOf(snapshot.meta));
}

async function* chunksOf(group: number, { source, meta }: Held, wanted: Wanted): Chunks {
  if (wanted.type === "origin" || (wanted.type === "changes" && wanted.withMeta))
    yield* encodeChanges(group, [[META, "", withoutReplies(meta)]]);
  if (source instanceof ChangeJournal) {
    invariant(wanted.type === "changes", "a journal has only changes");
    return yield* encodeChanges(group, source.read(wanted.stretch));
  }
  invariant(wanted.type !== "changes", "changes are read from a journal");
  const ranges = rangesOf(source);
  if (wanted.type === "origin") {
    yield* hiddenChunks(ranges, group, wanted, stagedSpaces(stateOf(meta).ownership?.staging));
    yield* encodeChanges(group, await changesToReopenOffers(ranges, stateOf(meta)));
  } else if (wanted.type === "keys")
    yield* snapshotChunks(await withOffersReturned(ranges, stateOf(meta)), wanted);
  else yield* snapshotChunks(ranges, wanted);
}

export class Holder {
  readonly node: KvorumNode;
  readonly #peers: PeerCalls<Call>;
  readonly #budget = newBudget();
  readonly #cuts = new Map<string, { readonly held: Map<number, Held>; readonly timer: NodeJS.Timeout }>();
  readonly #copies = new Map<number, HeldCopy>();

  constructor(node: KvorumNode) {
    this.node = node;
    this.#peers = new PeerCalls(node, (call) => this.#perform(call));
    node.inquiries.serve<Notice>(NOTICES, (notice) => this.#hear(notice));
  }

  /** Calls the holder on node `at`, or the local one if `at` is null. */
  call(at: NodeId | null, call: Call): Promise<Uint8Array> {
    return at === null ? this.#perform(call) : this.#peers.call(at, call);
  }

  /** A notice that is lost costs time or an attempt, never correctness. */
  tellAll(notice: Notice): void {
    for (const { id } of this.node.nodes()) this.node.inquiries.ask(id, NOTICES, notice, () => undefined);
  }

  close(): void {
    for (const cut of this.#cuts.keys()) this.#release(cut);
    for (const id of this.#copies.keys()) this.#releaseCopy(id);
  }

  #hear(notice: Notice): void {
    const { cut } = notice;
    if (notice.type === "pause") this.node.backup?.pause.begin(cut, notice.groups, notice.limit);
    else if (notice.type === "resume") this.node.backup?.pause.end(cut);
    else if (notice.type === "keep") this.#cuts.get(cut)?.timer.refresh();
    else if (notice.type === "stored") this.#onStored(cut, notice.shards);
    else this.#release(cut);
  }

  /** What the backup does not list is dropped, replaced, or left from a failed attempt. */
  #onStored(cut: string, shards: readonly StoredShard[]): void {
    const listed = new Set(shards.map(([group, , , id = group]) => id));
    const held = this.#cuts.get(cut)?.held;
    for (const [id, { source, since }] of held ?? []) {
      if (listed.has(id) || performance.now() - since < UNLISTED_MS) continue;
      source.release();
      held!.delete(id);
      if (this.#copies.get(id)?.state === "unread") this.#releaseCopy(id);
    }
    for (const shard of shards) this.#trim(cut, shard);
  }

  /** Trims the shard's journal, or opens one so that this replica can stand in for another. */
  #trim(cut: string, [group, index, hasStandbys, id = group]: StoredShard): void {
    this.#cuts.get(cut)?.timer.refresh();
    // A copy may wait long for its turn behind those of other shards.
    if (this.#copies.get(id)?.state === "unread") this.#copies.get(id)!.timer.refresh();
    const records = () => this.node.backup?.records(group) ?? null;
    const source = this.#cuts.get(cut)?.held.get(id)?.source;
    let journal = source instanceof ChangeJournal && source.isWorking ? source : null;
    if (journal === null) {
      if (!hasStandbys || records() === null) return;
      journal = new ChangeJournal(records, this.#budget, true);
      this.#hold({ cut, group, copy: id, serial: 0 }, journal, EMPTY);
    }
    journal.trim(index);
    // The journal keeps its failure, and the next notice replaces it.
    journal.mark().catch(() => undefined);
  }

  async #continue(
    call: Extract<Call, { type: "continue" }>,
    journal: Held["source"] | undefined,
  ): Promise<Uint8Array> {
    if (!(journal instanceof ChangeJournal) || !journal.continues(call.after, call.isShared)) return EMPTY;
    const { index, meta } = await journal.mark();
    const writer = new ByteWriter(meta.length + 16);
    writer.varint(index);
    writer.bytes(this.#hold(call, journal, meta));
    const partners = accessOf(this.node).partners(call.group);
    if (partners !== null) {
      writeNumbers(writer, [...partners.groups]);
      writer.u8(Number(partners.isComplete));
    }
    return writer.finish();
  }

  #release(id: string): void {
    const cut = this.#cuts.get(id);
    this.#cuts.delete(id);
    clearTimeout(cut?.timer);
    for (const [each, { source }] of cut?.held ?? []) {
      source.release();
      this.#releaseCopy(each);
    }
  }

  #releaseCopy(id: number): void {
    const copy = this.#copies.get(id);
    this.#copies.delete(id);
    clearTimeout(copy?.timer);
    if (copy?.state !== "finished") copy?.snapshot.release();
  }

  /** An order that arrives twice must not replace the snapshot with one that is later than the first moment. */
  #holdCopy(id: number, snapshot: ShardSnapshot, merges: boolean): void {
    if (this.#copies.has(id)) return snapshot.release();
    const read = repeatable(readerOf(chunksOfCopy(id, snapshot, merges)));
    const timer = setTimeout(() => this.#releaseCopy(id), IDLE_MS).unref();
    this.#copies.set(id, { snapshot, read, timer, state: "unread" });
  }

  async #readCopy(id: number, index: number): Promise<Uint8Array> {
    const copy = this.#copies.get(id);
    if (copy === undefined) throw new Interruption("the copy is gone");
    copy.timer.refresh();
    if (copy.state === "unread") copy.state = "reading";
    const chunk = await copy.read(index);
    if (chunk.length === 0 && copy.state === "reading" && this.#copies.has(id)) {
      copy.state = "finished";
      copy.snapshot.release();
    }
    return chunk;
  }

  async #perform(call: Call): Promise<Uint8Array> {
    if (call.type === "read-copy") return this.#readCopy(call.copy, call.index);
    const { cut, group, copy: id = group, serial } = call;
    const held = this.#cuts.get(cut)?.held.get(id);
    if (call.type === "read") {
      if (held?.serial !== serial) throw new Interruption("the snapshot is gone");
      return (held.readers[call.content.type] ??= readerOf(chunksOf(id, held, call.content)))(call.index);
    }
    if (call.type === "continue") return this.#continue(call, held?.source);
    if (call.type === "take" || call.type === "copy") {
      const snapshot = await stored<ShardSnapshot>((done) => accessOf(this.node).snapshot(group, done));
      if (call.type !== "copy") return this.#hold(call, snapshot, snapshot.meta);
      this.#holdCopy(id, snapshot, call.merges);
      return EMPTY;
    }
    const records = () => this.node.backup?.records(group) ?? null;
    // Never open a second journal: it would lack the changes in the first.
    const journal = held?.source ?? new ChangeJournal(records, this.#budget);
    if (!(journal instanceof ChangeJournal)) throw new Interruption("the changes are gone");
    this.#hold(call, journal, EMPTY);
    return this.#hold(call, journal, (await journal.mark()).meta);
  }

  #hold(
    { cut, group, copy: id = group, serial }: Name,
    source: Held["source"],
    meta: Uint8Array,
  ): Uint8Array {
    if (!this.#cuts.has(cut))
      this.#cuts.set(cut, { held: new Map(), timer: setTimeout(() => this.#release(cut), IDLE_MS).unref() });
    const { held, timer } = this.#cuts.get(cut)!;
    timer.refresh();
    const earlier = held.get(id)?.source;
    if (earlier !== source) earlier?.release();
    held.set(id, { serial, since: performance.now(), meta, source, readers: {} });
    return meta;
  }
}

/** A meta lists the records of open transactions, whose content is of no interest here. */
const BLANK_RECORDS: RecordReader = { get: () => new Uint8Array(16), firstByte: () => 0 };

export const stateOf = (meta: Uint8Array): ShardState =>
  meta.length === 0 ? new ShardState() : decodeShardState(meta, BLANK_RECORDS);
