/**
 * Receives a snapshot into a generation of its own, beside the state that is in use:
 *
 *     first piece --> new generation, progress noted --> ... --> last piece --> new generation is current
 *
 * Each arrow is one atomic write, so a crash anywhere leaves either the old state with most of the progress made, or
 * the new one. Emptying a group is the same with a generation that has nothing in it.
 */
import { CodecError, sameBytes } from "../../../core/bytes.ts";
import type { SnapshotChunk, SnapshotId } from "../../../core/replication/machine.ts";
import { DiskError } from "../../../core/world.ts";
import type { Clock, Done, Store, StoreOperation } from "../../../core/world.ts";
import { encodeApplied, encodeGenerations, encodeImport } from "./control.ts";
import type { ImportProgress } from "./control.ts";
import { EMPTY } from "./group-state.ts";
import type { GroupState } from "./group-state.ts";
import { appliedKey, generationsKey, importKey, oldGenerationKey, RecordKeys, recordPrefix } from "./keys.ts";
import type { RecordIndex } from "./record-index.ts";
import { readChunk } from "./snapshot-chunk.ts";
import type { SnapshotEntry, SnapshotHeader } from "./snapshot-chunk.ts";

const keys = new RecordKeys();

/**
 * Progress is noted once this share of the bytes so far, or so many, would otherwise come again after a restart. The
 * note's key sorts before all records. With one in each of its tables, LevelDB would have to merge them all.
 */
const UNNOTED = { share: 1 / 4, maxBytes: 1024 * 1024 * 1024 } as const;

/** The result of importing a chunk. */
export interface ImportResult {
  /** The cursor of the piece that is wanted now; null when none is. */
  readonly next: Uint8Array | null;
  /** It was the last piece, and the records are now the snapshot's. */
  readonly installed: boolean;
  /**
   * Why nothing was stored: another piece is wanted (`cursor`), the bytes were damaged on their way
   * (`checksum`), or the records are as new as the snapshot already (`stale`).
   */
  readonly refused: "cursor" | "checksum" | "stale" | null;
}

export interface ImportHost {
  readonly store: Store;
  readonly clock: Clock;
  readonly index: RecordIndex;
  /** The records are the snapshot's, and `old` is to be purged. */
  switched(state: GroupState, old: number): void;
  /** The snapshot was not installed, so pending flushes resume. */
  notSwitched(state: GroupState): void;
  /** Purges an unused generation, which is already on the store's purge list. */
  abandoned(state: GroupState, generation: number): void;
  fail(error: DiskError): void;
}

/** One change of the generations of a group. `finished` ends it, and then answers. */
interface Task {
  readonly replacesState: boolean;
  readonly start: (finished: (answer: () => void) => void) => void;
}

/** Receives one group's snapshots, one piece at a time, and empties the group. */
export class SnapshotImport {
  readonly #state: GroupState;
  readonly #host: ImportHost;
  readonly #queue: Task[] = [];
  #blocked = false;
  /** The number of pending resets. */
  #resets = 0;
  /** The numbers that the staged spaces have in the index of records. */
  #indexed: { readonly generation: number; readonly spaces: Map<string, number> } | null = null;
  /** The bytes of the pieces that this process has stored, in all and when it last noted its progress. */
  #bytes = { stored: 0, noted: 0 };

  constructor(state: GroupState, host: ImportHost) {
    this.#state = state;
    this.#host = host;
  }

  /** The cursor at which `snapshot` continues; empty at its start. */
  expected(snapshot: SnapshotId): Uint8Array {
    const progress = this.#state.import;
    return progress !== null && progress.id === snapshot.id ? progress.cursor : EMPTY;
  }

  receive(snapshot: SnapshotId, chunk: SnapshotChunk, done: Done<ImportResult>): void {
    this.#add({
      replacesState: chunk.next === null,
      start: (finished) =>
        this.#store(snapshot, chunk, (error, result) => finished(() => done(error, result))),
    });
  }

  /**
   * Empties the group: index 0, no records, no partial snapshot. Tasks queued before it fail as `missing`.
   */
  reset(done: Done): void {
    this.#resets++;
    this.#add({
      replacesState: false,
      start: (finished) => this.#empty((error) => finished(() => done(error))),
    });
    this.#unblock();
  }

  /** Resumes tasks that waited for the current entry, which is now fully applied or abandoned. */
  entryDone(): void {
    this.#unblock();
  }

  #add(task: Task): void {
    this.#queue.push(task);
    if (this.#queue.length === 1) this.#host.clock.defer(() => this.#start());
  }

  #unblock(): void {
    if (this.#blocked) this.#start();
  }

  #start(): void {
    const task = this.#queue[0];
    if (task === undefined) return;
    const { midEntry, destroyed } = this.#state;
    // Half an entry must not be replaced: the other half would be applied to the snapshot's state.
    this.#blocked = task.replacesState && midEntry && !destroyed && this.#resets === 0;
    if (this.#blocked) return;
    let returned = false;
    task.start((answer) => {
      const end = (): void => {
        this.#queue.shift();
        if (this.#queue.length > 0) this.#host.clock.defer(() => this.#start());
        answer();
      };
      if (returned) end();
      else this.#host.clock.defer(end);
    });
    returned = true;
  }

  #store(snapshot: SnapshotId, chunk: SnapshotChunk, done: Done<ImportResult>): void {
    const state = this.#state;
    const refuse = (refused: ImportResult["refused"], next: Uint8Array | null): void =>
      done(null, { next, installed: false, refused });

    if (state.destroyed || this.#resets > 0) {
      done(new DiskError("missing", "state", "the group has been deleted here"));
      return;
    }
    const expected = this.expected(snapshot);
    if (!sameBytes(chunk.cursor, expected)) {
      refuse("cursor", expected);
      return;
    }
    let content: ReturnType<typeof readChunk>;
    try {
      content = readChunk(chunk.data);
      if (content !== null) checkHeader(content.header, snapshot, expected);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      done(new DiskError("corrupt", "state", `snapshot ${snapshot.id}: ${error.message}`));
      return;
    }
    if (content === null) {
      refuse("checksum", expected);
      return;
    }

    const operations: StoreOperation[] = [];
    const before = state.import;
    let progress: ImportProgress;
    if (content.header === null && before !== null) {
      progress = before;
    } else {
      progress = this.#begin(snapshot, content.header!, operations);
    }
    // The staging generation of another snapshot, of which no further piece will come.
    const replaced = before !== null && before !== progress ? before.generation : null;

    if (chunk.next === null && state.appliedIndex >= snapshot.index) {
      this.#giveUp(snapshot, before, refuse, done);
      return;
    }
    const prefix = recordPrefix(state.group, progress.generation);
    if (progress !== before) this.#indexed = { generation: progress.generation, spaces: new Map() };
    for (const { space, id, value } of content.entries)
      operations.push({ type: "put", key: keys.make(prefix, space, id), value });
    this.#index(progress, content.entries);
    if (chunk.next !== null) {
      const advanced: ImportProgress = { ...progress, cursor: chunk.next };
      const { stored: earlier, noted } = progress === before ? this.#bytes : { stored: 0, noted: 0 };
      const stored = earlier + chunk.data.length;
      const notes = stored - noted >= Math.min(UNNOTED.share * stored, UNNOTED.maxBytes);
      if (notes) operations.push({ type: "put", key: importKey(state.group), value: encodeImport(advanced) });
      this.#write(operations, done, () => {
        this.#bytes = { stored, noted: notes ? stored : noted };
        state.import = advanced;
        if (replaced !== null) this.#host.abandoned(state, replaced);
        done(null, { next: chunk.next, installed: false, refused: null });
      });
      return;
    }
    this.#install(progress, operations, replaced, done);
  }

  /** Saves the look-ups and the scan that would fill the index later. A piece that fails comes again. */
  #index(progress: ImportProgress, entries: readonly SnapshotEntry[]): void {
    const { index } = this.#host;
    const spaces = this.#indexedSpaces(progress);
    if (spaces === null) return;
    for (const { space, id, value } of entries) {
      if (!index.covers(space)) continue;
      if (!spaces.has(space)) spaces.set(space, index.newSpace());
      index.note(spaces.get(space)!, id, value);
    }
  }

  /** Null if the index has missed the first pieces, as after a restart. */
  #indexedSpaces({ generation }: ImportProgress): Map<string, number> | null {
    return this.#indexed?.generation === generation ? this.#indexed.spaces : null;
  }

  /** A new staging generation. Its number is used up even if the write fails. */
  #begin(snapshot: SnapshotId, header: SnapshotHeader, operations: StoreOperation[]): ImportProgress {
    const state = this.#state;
    const generation = state.nextGeneration++;
    operations.push(putGenerations(state, state.generation));
    if (state.import !== null) operations.push(listForPurge(state, state.import.generation));
    return { id: snapshot.id, index: snapshot.index, meta: header.meta, generation, cursor: EMPTY };
  }

  /** Discards a snapshot that the group's own log has overtaken. */
  #giveUp(
    snapshot: SnapshotId,
    before: ImportProgress | null,
    refuse: (refused: ImportResult["refused"], next: Uint8Array | null) => void,
    done: Done<ImportResult>,
  ): void {
    const state = this.#state;
    if (before === null || before.id !== snapshot.id) {
      refuse("stale", null);
      return;
    }
    const operations: StoreOperation[] = [
      { type: "delete", key: importKey(state.group) },
      listForPurge(state, before.generation),
    ];
    this.#write(operations, done, () => {
      state.import = null;
      this.#host.abandoned(state, before.generation);
      refuse("stale", null);
    });
  }

  #install(
    progress: ImportProgress,
    operations: StoreOperation[],
    replaced: number | null,
    done: Done<ImportResult>,
  ): void {
    const state = this.#state;
    const { group } = state;
    const old = state.generation;
    const { generation, index, meta } = progress;
    operations.push(
      putGenerations(state, generation),
      { type: "put", key: appliedKey(group), value: encodeApplied({ index, meta }) },
      { type: "delete", key: importKey(group) },
      listForPurge(state, old),
    );
    state.switching = true;
    this.#write(
      operations,
      (error, result) => {
        state.switching = false;
        this.#host.notSwitched(state);
        done(error, result);
      },
      () => {
        state.adopt(generation, index, meta, false);
        for (const [space, number] of this.#indexedSpaces(progress) ?? []) state.adoptIndexed(space, number);
        this.#host.switched(state, old);
        if (replaced !== null) this.#host.abandoned(state, replaced);
        done(null, { next: null, installed: true, refused: null });
      },
    );
  }

  #empty(done: Done): void {
    const state = this.#state;
    const { group } = state;
    const old = state.generation;
    const staged = state.import?.generation ?? null;
    const generation = state.nextGeneration++;
    const operations: StoreOperation[] = [
      putGenerations(state, generation),
      { type: "delete", key: appliedKey(group) },
      { type: "delete", key: importKey(group) },
      listForPurge(state, old),
    ];
    if (staged !== null) operations.push(listForPurge(state, staged));
    state.switching = true;
    this.#host.store.write(operations, (error) => {
      this.#resets--;
      if (error === null) {
        state.midEntry = false;
        state.adopt(generation, 0, EMPTY, true);
        this.#host.switched(state, old);
        if (staged !== null) this.#host.abandoned(state, staged);
      } else {
        state.switching = false;
        this.#host.notSwitched(state);
        if (error.kind !== "full") this.#host.fail(error);
      }
      done(error);
    });
  }

  /** On a full disk the sender retries; any other failure is fatal. */
  #write(operations: readonly StoreOperation[], done: Done<ImportResult>, then: () => void): void {
    this.#host.store.write(operations, (error) => {
      if (error === null) {
        then();
        return;
      }
      if (error.kind !== "full") this.#host.fail(error);
      done(error);
    });
  }
}

/** Only the first chunk has a header that identifies the snapshot. */
function checkHeader(header: SnapshotHeader | null, snapshot: SnapshotId, cursor: Uint8Array): void {
  if ((cursor.length === 0) !== (header !== null))
    throw new CodecError("the header is not in the first piece");
  if (header !== null && header.index !== snapshot.index) {
    throw new CodecError(`announced for index ${snapshot.index}, but taken at ${header.index}`);
  }
}

const putGenerations = ({ group, nextGeneration: next }: GroupState, current: number): StoreOperation => ({
  type: "put",
  key: generationsKey(group),
  value: encodeGenerations({ current, next }),
});

const listForPurge = ({ group }: GroupState, generation: number): StoreOperation => ({
  type: "put",
  key: oldGenerationKey(group, generation),
  value: EMPTY,
});
