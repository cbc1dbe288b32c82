/** An object's hash in the memory of its owner (../SPEC.md, "Keys"), with the changes yet to be committed. */
import { textOf } from "../../../api/objects/messages.ts";
import {
  type Claim,
  CLAIM_FIELD,
  claimOf,
  isDeleted,
  type Progress,
  PROGRESS_FIELD,
  progressOf,
  SERVED_FORMAT,
  TRIGGER_FORMAT,
} from "../../../api/objects/served.ts";
import type { StoredTables } from "../../../api/objects/tables.ts";
import { MAX_TIMEOUT_MS } from "../../../client/calls/caller.ts";
import { ByteWriter } from "../../../core/bytes.ts";
import { KvorumError } from "../../../core/errors.ts";
import { ObjectState } from "../../classes/object-state.ts";
import { Schedule } from "../schedule/schedule.ts";
import { SOCKET_FIELD, StoredSockets } from "./stored-sockets.ts";
import { migrated } from "../tables/migration.ts";
import { eraseTables } from "../tables/triggers/erased-state.ts";
import type { Backend } from "../base/backend.ts";
import { type Fields, pooledBytes, type StoredFields } from "../base/fields.ts";
import type { KeptReplies } from "./kept-replies.ts";
import { REPLY_PREFIX, ReplyTable } from "./replies.ts";

export const SNAPSHOT_PREFIX = "s";
const PATCH_PREFIX = "p";
/** A state up to this size is cheaper to write whole than a patch is to add and remove. */
const SMALL_STATE_BYTES = 512;
/** What a field costs besides its value. */
const FIELD_BYTES = 64;
/** A larger one is encoded in slices, between which the server does other work. */
const LARGE_STATE_BYTES = 64 * 1024;
/** A state that has shrunk to this share is written whole, which gives the room back to its keyspace. */
const SHRUNK = 0.75;
const MAX_PIECE_BYTES = 256 * 1024;

export const BLANK_LIFETIME_MS = 2 * MAX_TIMEOUT_MS;

/** Null for an object that does not exist. Throws for a hash that this release cannot read. */
export function storedClaim(stored: StoredFields): Claim | null {
  if (stored.size === 0) return null;
  if (stored.has(CLAIM_FIELD) && stored.has(PROGRESS_FIELD)) return claimOf(stored.get(CLAIM_FIELD)!);
  throw new KvorumError("invalid-value", "Its key holds a hash that is not a served object.");
}

/** A blank object has rows that its triggers have yet to see go, or with `createdBy` those of its lists. */
const hasRows = (stored: StoredTables | undefined): boolean =>
  stored !== undefined && (stored.backlog !== undefined || stored.tables.some(({ rows }) => rows > 0));

export class LoadedState {
  state: ObjectState;
  calls: number;
  schedule: Schedule | null;
  isBlank: boolean;
  /** Null for an object that has had none. */
  sockets: StoredSockets | null;
  /** Null until a call has an idempotency key. */
  kept: KeptReplies | null = null;
  /** Resolves when the snapshots and rows that were begun are in their `fields`. Null if they are. */
  saving: Promise<void> | null = null;
  /** The snapshots that `saving` waits for. */
  pendingSnapshots = 0;
  wasMigrated = false;
  /** As of the last call that ended. Undefined until it has written a row. */
  tables: StoredTables | undefined;
  /** Undefined for an object that is in no list. */
  sentRows: Progress["sentRows"];
  /** The rows that its migration has moved out of the state, until they are written. */
  imported: readonly Fields[] = [];
  /** That of its claim. */
  format: number;
  readonly #backend: Backend;
  #replies: ReplyTable | string;
  /** Outlasts a dropped schedule, so that a late copy of a message does not run (../schedule/SPEC.md, SM3). */
  #inboxHorizon = 0;
  #token = 0;
  /** As of the last call that ended. */
  #size: number;
  /** Since the last snapshot. */
  #largestSize: number;
  #pieces = 0;
  #patches = 0;
  #patchBytes = 0;

  /** Rejects with what the constructor or the migration throws, or why the stored state cannot be read. */
  static async of(backend: Backend, name: string, stored: StoredFields): Promise<LoadedState> {
    const { definition, caller } = backend;
    definition.checkDependencies(name);
    if (stored.size === 0) return new LoadedState(backend, stored, ObjectState.create(definition, name));
    const pause = (): Promise<void> => caller.driver.sleep(1);
    const { snapshot: text, pieces, patches } = storedState(stored);
    const state = await ObjectState.restoreInSlices(definition, name, text, patches.map(textOf), pause);
    const { isCurrent } = state;
    const progress = progressOf(stored.get(PROGRESS_FIELD)!);
    const isAbsent = definition.createdBy !== null && isDeleted(progress);
    // The steps are for objects that were created. Only the backlog of an erased one has to follow them.
    const beginsAnew = isAbsent && !isCurrent && progress.tables?.backlog === undefined;
    const old = beginsAnew ? ObjectState.create(definition, name) : state;
    const current = await migrated(backend, name, old, progress.tables, isAbsent);
    const hasDropped = current.state.dropTransientFields();
    const loaded = new LoadedState(backend, stored, current.state);
    loaded.wasMigrated = !isCurrent || hasDropped;
    loaded.tables = current.tables;
    loaded.imported = current.imported;
    loaded.#largestSize = Math.max(loaded.#size, text.length);
    loaded.#pieces = pieces.length;
    loaded.#patches = patches.length;
    loaded.#patchBytes = patches.reduce((sum, { length }) => sum + FIELD_BYTES + length, 0);
    return loaded;
  }

  /** For an object whose state cannot be loaded. It must be erased, and loaded again before it is used. */
  static withoutState(backend: Backend, name: string, stored: StoredFields): LoadedState {
    const loaded = new LoadedState(backend, stored, ObjectState.empty(backend.definition, name));
    loaded.#pieces = numbered(stored, SNAPSHOT_PREFIX).length;
    loaded.#patches = numbered(stored, PATCH_PREFIX).length;
    if (loaded.tables !== undefined) eraseTables(backend, loaded.tables, null);
    return loaded;
  }

  private constructor(backend: Backend, stored: StoredFields, state: ObjectState) {
    this.#backend = backend;
    const progress = stored.size === 0 ? null : progressOf(stored.get(PROGRESS_FIELD)!);
    this.calls = progress?.calls ?? 0;
    this.tables = progress?.tables;
    this.sentRows = progress?.sentRows;
    this.schedule = Schedule.of(stored, progress);
    this.isBlank = progress?.isKept ?? progress?.isBlank ?? true;
    this.sockets = stored.has(SOCKET_FIELD) ? new StoredSockets(stored) : null;
    this.#replies = new ReplyTable(
      progress?.horizon ?? Math.max(0, backend.time() - MAX_TIMEOUT_MS),
      [...stored].filter(([field]) => field.startsWith(REPLY_PREFIX)),
    );
    this.format = storedClaim(stored)?.format ?? 1;
    this.state = state;
    state.graph.writesAppends = this.format > 1;
    this.#size = this.#largestSize = state.size;
  }

  /** The bytes of its state, as stored. */
  get size(): number {
    return this.#size;
  }

  get replies(): ReplyTable {
    if (typeof this.#replies === "string") this.#replies = ReplyTable.unpack(this.#replies);
    return this.#replies;
  }

  /** Only while the object has no open call. */
  compact(): void {
    this.kept = null;
    if (typeof this.#replies !== "string" && this.#replies.isSmall) this.#replies = this.#replies.pack();
  }

  /** An empty schedule takes as much memory as the rest of a small object. */
  dropEmptySchedule(): void {
    if (this.schedule?.isEmpty !== true) return;
    this.#inboxHorizon = this.schedule.inbox.horizon;
    this.schedule = null;
  }

  needSchedule(): Schedule {
    if (this.schedule === null) {
      this.schedule = new Schedule();
      this.schedule.inbox.horizon = this.#inboxHorizon;
    }
    return this.schedule;
  }

  get progress(): Progress {
    const { calls, schedule } = this;
    const hasVisitors = Boolean(this.sockets?.size) || this.replies.openVisits > 0;
    const isKept = (this.isBlank && (schedule?.isKept || hasVisitors || hasRows(this.tables))) || undefined;
    return {
      calls,
      size: this.#size,
      horizon: this.replies.horizon,
      alarm: schedule?.timers.alarm ?? null,
      isBlank: this.isBlank && !isKept,
      isKept,
      wake: schedule?.wake ?? undefined,
      timers: schedule?.timers.fewIds,
      waiting: schedule?.waiting.entry,
      running: schedule?.running,
      tables: this.tables,
      sentRows: this.sentRows,
    };
  }

  /** The write by which an owner claims the object. It is complete after `saving`. */
  claim(token: number): Fields {
    const fields: Fields = new Map();
    if (this.wasMigrated || this.#pieces === 0) this.#writeSnapshot(fields);
    this.#token = token;
    if (this.#hasTriggers) this.raiseFormat(fields);
    return this.#writeClaim(fields);
  }

  /** From the commit of `fields` on, the object has format 2, or with triggers 3. It keeps that when it is erased. */
  raiseFormat(fields: Fields): void {
    const format = this.#hasTriggers ? TRIGGER_FORMAT : SERVED_FORMAT;
    if (this.format >= format) return;
    this.format = format;
    this.state.graph.writesAppends = true;
    this.#writeClaim(fields);
  }

  get #hasTriggers(): boolean {
    return this.tables?.tables.some(({ trigger }) => trigger !== undefined) === true;
  }

  #writeClaim(fields: Fields): Fields {
    const { definition, server } = this.#backend;
    const claim: Claim = { format: this.format, version: definition.version, token: this.#token, server };
    return fields.set(CLAIM_FIELD, pooledBytes(JSON.stringify(claim)));
  }

  /** Notes in `fields` what a call has just changed. */
  change(patch: string, fields: Fields): void {
    this.isBlank = false;
    this.#size = this.state.size;
    this.#largestSize = Math.max(this.#largestSize, this.#size);
    if (this.#size <= Math.max(SMALL_STATE_BYTES, SHRUNK * this.#largestSize))
      return this.#writeSnapshot(fields);
    const bytes = pooledBytes(patch);
    this.#patchBytes += FIELD_BYTES + bytes.length;
    if (bytes.length > this.#pieceBytes || this.#patchBytes > this.#size) this.#writeSnapshot(fields);
    else fields.set(PATCH_PREFIX + this.#patches++, bytes);
  }

  /** Starts over with a new state, and keeps the replies and the messages. */
  erase(blank: ObjectState, fields: Fields): void {
    this.state = blank;
    blank.graph.writesAppends = this.format > 1;
    this.isBlank = true;
    this.schedule?.timers.erase();
    this.schedule?.work.erase();
    this.schedule?.waiting.erase();
    this.replies.eraseVisits(fields);
    this.#writeSnapshot(fields);
  }

  get #pieceBytes(): number {
    return Math.min(MAX_PIECE_BYTES, this.#backend.directory.maxValueBytes);
  }

  #writeSnapshot(fields: Fields): void {
    for (let at = 0; at < this.#patches; at++) fields.set(PATCH_PREFIX + at, null);
    this.#size = this.#largestSize = this.state.size;
    this.#patches = 0;
    this.#patchBytes = 0;
    if (this.#size <= LARGE_STATE_BYTES && this.pendingSnapshots === 0)
      return this.#writePieces(this.state.snapshot(), fields);
    const snapshot = this.state.snapshotInSlices(() => this.#backend.caller.driver.sleep(1));
    this.pendingSnapshots++;
    this.saveAfter(
      Promise.all([snapshot, this.saving]).then(([text]) => {
        this.pendingSnapshots--;
        return this.#writePieces(text, fields);
      }),
    );
  }

  /** Holds back the commits from now on, until `work` has completed the fields of one. If it rejects, they fail. */
  saveAfter(work: Promise<void>): void {
    const saving: Promise<void> = Promise.all([work, this.saving]).then(() => {
      if (this.saving === saving) this.saving = null;
      return undefined;
    });
    this.saving = saving;
  }

  #writePieces(snapshot: string, fields: Fields): void {
    const bytes = pooledBytes(snapshot);
    const size = this.#pieceBytes;
    const pieces = Math.ceil(bytes.length / size);
    for (let at = 0; at < pieces; at++)
      fields.set(SNAPSHOT_PREFIX + at, pieces === 1 ? bytes : bytes.subarray(at * size, (at + 1) * size));
    for (let at = pieces; at < this.#pieces; at++) fields.set(SNAPSHOT_PREFIX + at, null);
    this.#pieces = pieces;
  }
}

export const withProgress = (fields: Fields, progress: Progress): Fields =>
  fields.set(PROGRESS_FIELD, pooledBytes(JSON.stringify(progress)));

export function storedState(stored: StoredFields) {
  const [pieces, patches] = [numbered(stored, SNAPSHOT_PREFIX), numbered(stored, PATCH_PREFIX)];
  const snapshot = new ByteWriter();
  for (const piece of pieces) snapshot.raw(piece);
  return { snapshot: textOf(snapshot.finish()), pieces, patches };
}

/** The values of the fields with this prefix, which are numbered from 0. */
function numbered(stored: StoredFields, prefix: string): Uint8Array[] {
  const fields = [...stored.keys()].filter((field) => field.startsWith(prefix));
  return fields.map((_, at) => {
    const value = stored.get(prefix + at);
    if (value !== undefined) return value;
    throw new KvorumError("invalid-value", `Its hash lacks the field ${prefix}${at}.`);
  });
}
