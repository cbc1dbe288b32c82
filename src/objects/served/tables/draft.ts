/** The tables as one run sees them: its writes, which commit with its call, and the limits of a run. */
import type { StoredTable, StoredTables } from "../../../api/objects/tables.ts";
import type { TableDeclaration, TableEntry } from "../../classes/table.ts";
import type { Contents } from "../../state/originals/contents.ts";
import type { RowHome } from "../../state/originals/released.ts";
import type { Backend } from "../base/backend.ts";
import { TriggerDraft, type Triggers, type Writer } from "./triggers/draft.ts";
import {
  allEntriesOf,
  bytesOfRow,
  copyOf,
  encodeRow,
  named,
  nextAfter,
  type Text,
  tooLarge,
} from "./catalog.ts";
import { type OnIndexWait, type UnbuiltIndexError, waitOfCall } from "./unbuilt-index.ts";
import { badRequest } from "./order.ts";
import { TableReads } from "./reads.ts";
import type { Revision, Revisions, RowWrite } from "./revisions.ts";
import { RowObjects } from "./row-objects.ts";
import { reportUnlisted } from "./unlisted.ts";
import { Written } from "./written.ts";

export const MAX_ROWS = 10_000;
export const MAX_BYTES = 8 * 1024 * 1024;
/** What a field costs besides its name and value. */
const FIELD_BYTES = 64;
/** The later changes that are kept in memory, so that a read-only generator can take them back. */
const MAX_PINNED_BYTES = 64 * 1024 * 1024;

/** What counts towards one limit on reading. */
export interface ReadCount {
  rows: number;
  bytes: number;
}

export interface Tables {
  readonly backend: Backend;
  readonly declared: ReadonlyMap<string, TableDeclaration>;
  readonly revisions: Revisions;
  /** The rows of the running generators that may write. */
  readonly generators: Set<RowObjects>;
  /** Counts the revisions that calls have made, as opposed to upkeep. */
  readonly changes: number;
  /** Those of all runs that may write, and have not ended. */
  readonly holders: Set<RowObjects>;
  readonly holds: (object: object) => boolean;
  /** Has later changes of these objects refused, but for those that a run still holds (TB6). */
  letGo(home: RowHome, contents: Contents): void;
  readonly triggers: Triggers;
  readonly upkeep: {
    readonly isDue: boolean;
    migrate(at: Revision, table: StoredTable, rows: readonly TableEntry<string>[]): Map<string, string>;
  };
  readonly waits: { readonly reasons: ReadonlyMap<string, UnbuiltIndexError> };
}

/** The run, as its draft sees it. */
export interface Drafting extends Writer {
  /** The object's. */
  readonly name: string;
  readonly isReadOnly: boolean;
  readonly hasEnded: boolean;
  readonly erases: boolean;
  readonly isErasurePending: boolean;
  /** Throws unless it may write now. */
  check(what: string): void;
}

/** A generator that may write, as its draft sees it. */
export interface Stepping {
  /** Runs a read while no call does, and lets none begin until the generator awaits something else. */
  inTurn<R>(read: () => Promise<R>): Promise<R>;
  /** Commits what generators have written, and if `isThorough`, also what they have changed in place. */
  commitOpen(isThorough: boolean): void;
  /** Resolves when it has ended. Background work then begins again. */
  interrupt(why: string): Promise<void>;
}

export class TableDraft {
  readonly tables: Tables;
  readonly run: Drafting;
  /**
   * For a run that only reads: the revision of the state that it sees, and unless it streams, what it has read of
   * that.
   */
  pinned: { readonly revision: Revision; readonly reads: TableReads | null } | null = null;
  stepping: Stepping | null = null;
  /** The pinned revision can no longer be read, so the run has to begin again, even if it has caught the error. */
  isSuperseded = false;
  /** For background work: the draft of the method that awaits. It gets the same writes, so that the last one counts. */
  shared: TableDraft | null = null;
  onIndexWait: OnIndexWait = waitOfCall;
  readsUnderWay = 0;
  isReadOnlyStream = false;
  #objects: RowObjects | null = null;
  #triggers: TriggerDraft | null = null;
  #written = new Map<string, Written>();
  #writtenSoFar = { rows: 0, bytes: 0 };
  #readSoFar: ReadCount = { rows: 0, bytes: 0 };

  constructor(tables: Tables, run: Drafting) {
    this.tables = tables;
    this.run = run;
  }

  /** Has all reads see the calls that have ended by now, or an earlier revision, until `unpin`. */
  pin(revision: Revision = this.tables.revisions.latest): void {
    this.pinned = { revision, reads: new TableReads(revision) };
    this.tables.revisions.readers.add(this);
  }

  /** A run may be kept for long by what its method has started, and must not keep all later changes. */
  unpin(): TableReads {
    const { reads } = this.pinned!;
    this.tables.revisions.readers.delete(this);
    this.pinned = null;
    return reads!;
  }

  /** As `pin`, for a read-only generator, which may run for any time. Returns the function that ends it. */
  pinStream(): () => void {
    const { revisions, changes } = this.tables;
    let kept = 0;
    const unpin = (): void => {
      revisions.onGrowth.delete(onGrowth);
      revisions.readers.delete(this);
      this.pinned = null;
    };
    const onGrowth = (revision: Revision, bytes: number): void => {
      // One that was still reading the rows that it replaces when the generator began.
      if (revision.stored.revision < this.revision.stored.revision) return;
      // Upkeep changes no value, so the generator follows it until a call writes.
      if (this.tables.changes === changes) this.pinned = { revision, reads: null };
      else if ((kept += bytes) > MAX_PINNED_BYTES) unpin();
    };
    revisions.onGrowth.add(onGrowth);
    revisions.readers.add(this);
    this.isReadOnlyStream = true;
    // It holds up nobody, so it outwaits a migration, up to its `streamTimeout`.
    this.onIndexWait = (error, waited) => {
      if (error.isNew || this.pinned === null) waitOfCall(error, waited);
    };
    this.pinned = { revision: revisions.latest, reads: null };
    return unpin;
  }

  get objects(): RowObjects {
    return (this.#objects ??= new RowObjects(this.tables));
  }

  get triggers(): TriggerDraft {
    return (this.#triggers ??= new TriggerDraft(this));
  }

  get isInTrigger(): boolean {
    return this.#triggers?.isRunning === true;
  }

  /** Whether the run may see rows that differ from its revision's. */
  get hasChanges(): boolean {
    return (
      [...this.#written.values()].some(({ rows, isCleared }) => isCleared || rows.size > 0) ||
      [this.#objects, ...this.tables.generators].some((objects) => objects?.hasChanges === true)
    );
  }

  get revision(): Revision {
    if (!this.run.isReadOnly) return this.tables.revisions.latest;
    if (this.pinned !== null) return this.pinned.revision;
    throw tooLarge(
      "A generator in readOnly sees the rows of its beginning, and over 64 MiB of them have changed since. " +
        "To see the latest rows, take it out of readOnly.",
    );
  }

  writtenTo(name: string): Written {
    if (!this.#written.has(name)) this.#written.set(name, new Written(1));
    return this.#written.get(name)!;
  }

  /** Whether the run has written the row, or holds the object as a part of it. */
  stores({ name, key }: RowHome, object: object): boolean {
    const written = this.#written.get(name);
    return (
      written?.isCleared === true ||
      written?.rows.has(key) === true ||
      this.#objects?.holdsIn(name, key, object) === true
    );
  }

  /** The number for the next key of `add`. */
  nextOf(name: string): number {
    const next = this.shared?.nextOf(name) ?? named(this.tables.revisions.latest.stored, name)?.next ?? 1;
    return Math.max(this.writtenTo(name).next, next);
  }

  put(name: string, key: string, row: unknown, how: "set" | "add" | "delete"): void {
    const text = how === "delete" ? null : encodeRow(this.tables.backend, name, row);
    const { objects, shared } = this;
    objects.checkNotOvertaken(name, key);
    if (shared !== null) shared.#write(name, key, text, this.run);
    this.#write(name, key, text);
    if (this.isInTrigger && text !== null) objects.onReplacedByTrigger(name, key);
    reportUnlisted(this.tables.backend.definition, name, this.tables.declared.get(name)!.by, row);
    objects.store(name, key, row, text, how === "add");
    shared?.objects.follow(objects, name, key);
  }

  #write(name: string, key: string, text: Text, writer = this.run): void {
    const written = this.writtenTo(name);
    const { rows } = written;
    const indexes = this.tables.declared.get(name)!.by.map((field) => ({ field, id: 0, isBuilt: true }));
    const sizeOf = (row: Text | undefined): number =>
      row === undefined
        ? 0
        : allEntriesOf(indexes, key, row)
            .flat()
            .reduce((sum, entry) => sum + FIELD_BYTES + entry.length, bytesOfRow(key, row));
    const count = this.#writtenSoFar.rows + Number(!rows.has(key));
    const bytes = this.#writtenSoFar.bytes + sizeOf(text) - sizeOf(rows.get(key));
    if (count > MAX_ROWS || bytes > MAX_BYTES)
      throw tooLarge(
        "One call can write 10,000 rows, and 8 MiB with their index entries. Go on in another call.",
      );
    this.triggers.onWrite(name, key, text, writer);
    this.#writtenSoFar = { rows: count, bytes };
    written.put(key, text);
    if (text !== null) written.next = nextAfter(this.nextOf(name), key);
  }

  clear(name: string, writer = this.run): void {
    this.triggers.onClear(name, writer);
    this.shared?.clear(name, writer);
    this.#objects?.clear(name);
    this.#written.set(name, new Written(this.nextOf(name), true));
  }

  /** A generator may run for long, so its limit is that of each read. */
  get limitsEachRead(): boolean {
    return this.stepping !== null || this.isReadOnlyStream;
  }

  beginRead(): void {
    if (!this.limitsEachRead) return;
    this.#readSoFar = { rows: 0, bytes: 0 };
    for (const { seen } of this.#written.values()) if (seen.size > MAX_ROWS) seen.clear();
  }

  countRead(key: string, text: Text, soFar: ReadCount = this.#readSoFar): void {
    soFar.bytes += bytesOfRow(key, text);
    if (++soFar.rows > MAX_ROWS || soFar.bytes > MAX_BYTES)
      throw tooLarge("One call or view can read 10,000 rows, and 8 MiB. Read a page at a time.");
  }

  /** Writes the rows that were changed in place, of one table or of all. Returns whether there were any. */
  catchUp(only?: string): boolean {
    const write = (name: string, key: string, text: string): void => {
      this.checkNotList(name);
      this.#write(name, key, text);
    };
    return this.#objects?.catchUp(only, write) === true;
  }

  /** For the writes of a method. */
  checkNotList(name: string): void {
    const of = this.tables.declared.get(name)?.of;
    if (of !== undefined)
      throw badRequest(
        `${name} is a list, whose rows only the objects of ${of} change. Change those, or a copy of a row.`,
      );
  }

  /** Brings the indexes of a table up to what this run and the generators have changed in place. */
  catchUpIndexes(name: string): void {
    if (this.run.isReadOnly || this.run.hasEnded) return;
    this.objects.joinChanged(name, this.writtenTo(name));
    this.catchUp(name);
  }

  /** Its call has ended. A run may be kept for long by what it has started, and must not keep its rows. */
  release(hasFailed: boolean): void {
    if (hasFailed) this.#objects?.rollBack();
    this.#objects?.onCallEnded();
    if (this.stepping === null) this.#objects = null;
  }

  reset(): void {
    // Not `clear`: a generator's read that is under way still needs its writes.
    this.#written = new Map();
    this.#triggers = null;
    this.#writtenSoFar = { rows: 0, bytes: 0 };
  }

  /** Hands over what the run has written, and begins anew. Null if that is nothing. */
  take(): {
    readonly stored: StoredTables;
    readonly writes: readonly RowWrite[];
    readonly hasWritten: boolean;
  } | null {
    const [{ revisions }, { triggers }] = [this.tables, this];
    // A generator has just done so, to find out whether it has anything to commit.
    if (this.stepping === null) this.catchUp();
    for (const [name, written] of this.#written) this.objects.onCommit(name, written);
    const changed = [...this.#written].filter(([name, { rows, isCleared, next, growth }]) =>
      // Removing rows of a table that never had any does not create it, or its object.
      named(revisions.latest.stored, name) === undefined
        ? growth > 0 || next > 1
        : isCleared || rows.size > 0,
    );
    this.reset();
    const stored = copyOf(triggers.stored ?? revisions.latest.stored);
    const writes = changed.flatMap(([name, { rows, seen, next, isCleared }]) => {
      const old = named(stored, name);
      const table = isCleared || old === undefined ? triggers.replace(stored, name) : old;
      const firstUnused = table.next;
      table.next = Math.max(table.next, next);
      return [...rows].map(([key, after]): RowWrite => {
        const [seenAt, text] = seen.get(key) ?? [];
        // A generator that writes the row again then need not read it.
        if (this.stepping !== null) this.writtenTo(name).seen.set(key, [stored.revision + 1, after]);
        const isNew = table !== old || nextAfter(firstUnused, key) > firstUnused;
        return { table, key, after, before: isNew ? null : seenAt === stored.revision ? text : undefined };
      });
    });
    triggers.complete(stored, writes);
    const hasWritten = changed.length > 0;
    return hasWritten || triggers.stored !== null ? { stored, writes, hasWritten } : null;
  }
}
