/** The tables of a loaded object as a series of revisions, each of which can be read while later ones commit (TB1). */
import { bytesOfText, textOf } from "../../../api/objects/messages.ts";
import {
  fieldRange,
  keyIn,
  type Span,
  spanOf,
  type StoredTable,
  type StoredTables,
  tableField,
} from "../../../api/objects/tables.ts";
import type { Call } from "../../../api/types/call.ts";
import * as hashCalls from "../../../api/types/hash/calls.ts";
import type { Fields } from "../base/fields.ts";
import { allEntriesOf, bytesOfRow, copyOf, idsInUse, type Text, tooLarge } from "./catalog.ts";
import { Counts } from "./counts.ts";
import { compare, contains, successor } from "./order.ts";
import { RowCache } from "./row-cache.ts";
import { readConfirmed, SupersededError, type TableOwner, type TablesActivation } from "./stored-fields.ts";

/** The fields of one request. With rows of the largest size, its answer still fits into a reply. */
export const MAX_FIELDS_PER_READ = 100;
export const MAX_PREFETCHED_PER_CALL = 8;
/** What one read fetches for waiting calls, judged by the table's average row. */
const MAX_PREFETCHED_BYTES = 1024 * 1024;
/** Beyond so many unread old rows, or bytes of new ones, in uncommitted revisions, calls wait for the reads (TB11). */
const MAX_UNREAD_ROWS = 256;
const MAX_UNCOMMITTED_BYTES = 2 * 1024 * 1024;
/** Only the rows that a call replaces are asked for in such numbers. They are in memory until it has committed. */
const MAX_REPLACED_BYTES = 32 * 1024 * 1024;
export const MAX_FIELDS_PER_PAGE = 1_000;
/**
 * So many revisions read the rows that they replace at once, so that they keep up with a generator that never yields.
 */
const MAX_READING_REVISIONS = 256;
const BYTES_PER_STEP = 1024;
const BYTES_PER_CHANGE = 128;

export interface RowWrite {
  readonly table: StoredTable;
  readonly key: string;
  readonly after: Text;
  /** Undefined if it has to be read. */
  before: Text | undefined;
  /** Readers find the same value before and after. */
  readonly isUpkeep?: true;
  /** The id under which the old row is kept for the trigger, unless an older one is there. */
  marks?: number | undefined;
  /** The same id, if the trigger gets this change, and so needs the old row no longer. */
  unmarks?: number | undefined;
}

interface Step {
  readonly writes: readonly RowWrite[];
  /** The rows that it writes, and their new entries. */
  readonly touched: readonly string[];
  /** Filled when its revision is ready. */
  readonly changes: Map<string, readonly [before: Text, after: Text]>;
  readonly revision: Revision;
  /** The number of old rows that had to be read for it. */
  unread: number;
  /** The size of its new rows and entries, if it had to wait for a read. */
  bytes: number;
}

/** The tasks in the object's queue. */
export interface WaitingCalls {
  isEmpty(): boolean;
  /** The keys that they will probably read, given that the running call reads these. */
  predictKeys(keys: readonly string[]): Iterable<string>;
}

type Values = readonly (Uint8Array | null)[];

/** Only earlier revisions refer to later ones, so old rows are kept just as long as a reader needs them. */
export interface Revision {
  /** Its numbers of rows and bytes are right once it is ready. */
  readonly stored: StoredTables;
  /** Null if the rows that it replaces are known. */
  ready: Promise<void> | null;
  next: Step | null;
  /** The reads under way, which the views of many visitors share. */
  readonly reading: Map<string, Promise<Page>>;
}

export interface Page {
  readonly texts: ReadonlyMap<string, string>;
  /** The part of the span of which these are all fields. */
  readonly covered: Span;
  /** The other part. */
  readonly rest: Span | null;
}

export function* stepsSince(revision: Revision): Generator<Step> {
  for (let step = revision.next; step !== null; step = step.revision.next) yield step;
}

export class Revisions {
  /** That of the calls that have ended. */
  latest: Revision;
  /** Told for each new revision about how many bytes it adds to what an earlier one keeps in memory. */
  readonly onGrowth = new Set<(revision: Revision, bytes: number) => void>();
  /** The runs that keep an earlier revision. */
  readonly readers = new Set<{ readonly revision: Revision }>();
  readonly #owner: TableOwner;
  readonly #activation: TablesActivation;
  readonly #counts = new Counts();
  readonly #waiting: WaitingCalls;
  readonly #cache = new RowCache();
  /** The request for replaced rows that leaves at the end of this turn. */
  #batch: { readonly fields: string[]; readonly values: Promise<Values> } | null = null;
  #uncommitted: Step[] = [];
  /** The writes of rows with a trigger, since the last commit. Reading them again would keep the next one open. */
  readonly #lastWrites = new Map<string, RowWrite>();
  /** The first revision whose tables are all still stored, or can be restored from the steps. */
  #firstReadable = 0;
  #lastDrop = 0;

  constructor(activation: TablesActivation, waiting: WaitingCalls) {
    this.#waiting = waiting;
    this.#owner = activation.object;
    this.#activation = activation;
    const stored = copyOf(activation.loaded.tables);
    this.latest = { stored, ready: null, next: null, reading: new Map() };
  }

  /** Makes `stored`, a changed copy of the latest, the next revision. Its changes go into `fields`. */
  append(
    stored: StoredTables,
    writes: readonly RowWrite[],
    fields: Fields,
    garbage?: Page["texts"],
    added?: Page["texts"],
  ): void {
    const previous = this.latest;
    const entries = writes.map(({ table, key, after }) => allEntriesOf(table.indexes, key, after));
    const touched = writes.flatMap(({ table, key, before, after }, at) =>
      before === after ? [] : [tableField(table.id, key), ...entries[at]!.flat()],
    );
    const unbuilt = new Set(
      previous.stored.tables.flatMap(({ indexes }) =>
        indexes.flatMap(({ id, isBuilt }) => (isBuilt ? [] : id)),
      ),
    );
    const revision: Revision = { stored, ready: null, next: null, reading: new Map() };
    const step: Step = { writes, touched, changes: new Map(), revision, unread: 0, bytes: 0 };
    for (const [field, text] of garbage ?? []) step.changes.set(field, [text, null]);
    for (const [field, text] of added ?? []) step.changes.set(field, [null, text]);
    for (const { unmarks, key } of writes)
      if (unmarks !== undefined) step.changes.set(tableField(unmarks, key), [null, null]);
    const complete = (): void => {
      for (const table of stored.tables) {
        const { rows = 0, bytes = 0 } = previous.stored.tables.find(({ id }) => id === table.id) ?? {};
        Object.assign(table, { rows, bytes });
      }
      writes.forEach((write, at) => noteChanges(write, entries[at]!, unbuilt, step.changes));
      writes.forEach(resize);
      let bytes = BYTES_PER_STEP;
      for (const [field, [before, after]] of step.changes) {
        fields.set(field, after === null ? null : bytesOfText(after));
        bytes += BYTES_PER_CHANGE + field.length + (before?.length ?? 0) + (after?.length ?? 0);
      }
      for (const listener of this.onGrowth) listener(revision, bytes);
      this.#counts.follow(step.changes);
      revision.ready = null;
    };
    for (const write of writes) {
      const field = tableField(write.table.id, write.key);
      if (write.before === undefined) write.before = this.#cache.get(field);
      this.#cache.onWrite(field, write.after);
      if (write.table.trigger === undefined) continue;
      if (write.before === undefined) write.before = this.#lastWrites.get(field)?.after;
      this.#lastWrites.set(field, write);
    }
    const unread = writes.filter(({ before }) => before === undefined);
    const marked = writes.filter(({ marks }) => marks !== undefined);
    if (unread.length === 0 && marked.length === 0 && previous.ready === null) complete();
    else {
      step.unread = unread.length + marked.length;
      for (const { length } of touched) step.bytes += length;
      for (const write of writes) {
        step.bytes += write.after?.length ?? 0;
        // The next call may clear a table with a trigger, which goes by the table's size.
        if (write.before !== undefined) resize(write);
      }
      // Not confirmed, which would wait for this very commit. If another owner has written, the commit fails.
      const fieldsToRead = unread.map(({ table, key }) => tableField(table.id, key));
      const marks = marked.map((write) => tableField(write.marks!, write.key));
      revision.ready = this.texts(previous, [...fieldsToRead, ...marks], false).then((texts) => {
        unread.forEach((write, at) => (write.before = texts[at]!));
        for (const [at, field] of marks.entries())
          if (texts[unread.length + at] === null) step.changes.set(field, [null, marked[at]!.before ?? ""]);
        return complete();
      });
      this.#activation.loaded.saveAfter(revision.ready);
    }
    stored.revision = previous.stored.revision + 1;
    if (stored.garbage.some((id) => idsInUse(previous.stored).includes(id))) this.#lastDrop = stored.revision;
    previous.next = step;
    this.#uncommitted.push(step);
    this.latest = revision;
    this.#activation.loaded.tables = stored;
  }

  /** Gives up the revisions that have dropped tables, unless a run still keeps one. Returns whether it has. */
  releaseGarbage(): boolean {
    if ([...this.readers].some(({ revision }) => revision.stored.revision < this.#lastDrop)) return false;
    this.#firstReadable = this.#lastDrop;
    return true;
  }

  /** Whether a further call may run although the latest revision is not ready. */
  get hasRoom(): boolean {
    let [rows, bytes] = [0, 0];
    for (const step of this.#uncommitted) {
      rows += step.unread;
      bytes += step.bytes;
    }
    return rows < MAX_UNREAD_ROWS && bytes < MAX_UNCOMMITTED_BYTES;
  }

  get isLoaded(): boolean {
    return !this.#activation.isClosed;
  }

  /** Resolves when the latest revision is committed. */
  async committed(): Promise<void> {
    if (!(await this.#owner.committed()) || !this.isLoaded) throw new SupersededError();
  }

  onCommitted(): void {
    this.#lastWrites.clear();
    if (this.#waiting.isEmpty()) this.#cache.clear();
    this.#uncommitted = this.#uncommitted.filter(({ revision }) => !this.#isCommitted(revision));
  }

  #isCommitted({ stored }: Revision): boolean {
    return stored.revision <= this.#owner.store.tablesRevision;
  }

  /** As `texts`, for the call that the queue waits for. It may resolve before `at` is ready. */
  async rowsForCall(at: Revision, table: StoredTable, keys: readonly string[]): Promise<Text[]> {
    const fields = keys.map((key) => tableField(table.id, key));
    const cached = fields.map((field) => this.#cache.get(field));
    if (at === this.latest && this.isLoaded && cached.every((text) => text !== undefined)) return cached;
    if (this.#waiting.isEmpty() || keys.length > MAX_PREFETCHED_PER_CALL) return this.texts(at, fields);
    const limit = Math.min(
      MAX_FIELDS_PER_READ,
      (MAX_PREFETCHED_BYTES * (table.rows + 1)) / (table.bytes + 1),
    );
    for (const key of this.#waiting.predictKeys(keys)) {
      if (fields.length >= limit) break;
      const field = tableField(table.id, key);
      if (this.#cache.get(field) === undefined && !fields.includes(field)) fields.push(field);
    }
    const texts = await this.texts(at, fields);
    fields.forEach((field, position) => this.#cache.set(field, texts[position]!));
    // Upkeep and background work go on while a call reads.
    for (const { writes } of stepsSince(at))
      for (const write of writes) this.#cache.onWrite(tableField(write.table.id, write.key), write.after);
    return texts.slice(0, keys.length);
  }

  async texts(at: Revision, fields: readonly string[], confirms = true): Promise<Text[]> {
    await (confirms ? at : this.#uncommitted.at(-MAX_READING_REVISIONS)?.revision)?.ready;
    const texts: Text[] = [];
    let bytes = 0;
    for (let from = 0; from < fields.length; from += MAX_FIELDS_PER_READ) {
      const some = fields.slice(from, from + MAX_FIELDS_PER_READ);
      const [values, pending, later] = await this.#read(at, confirms, () =>
        confirms ? this.#ask(hashCalls.getMany(some), true) : this.#askInBatch(some),
      );
      await at.ready;
      for (const [position, field] of some.entries()) {
        const [undone, written] = [
          later.find((each) => each.has(field)),
          pending.findLast((each) => each.has(field)),
        ];
        const value = values[position] ?? null;
        if ((bytes += value?.length ?? 0) > MAX_REPLACED_BYTES)
          throw tooLarge(
            "One call can replace or delete 32 MiB of rows. Go on in another call, or use clear().",
          );
        texts.push(
          undone ? undone.get(field)![0] : written ? written.get(field)![1] : value && textOf(value),
        );
      }
    }
    await at.ready;
    return texts;
  }

  /** The number of fields in a span. It may stop once it has found `max`. */
  async count(at: Revision, span: Span, max: number): Promise<number> {
    await at.ready;
    const page = (part: Span): Promise<Page> => this.page(at, part, Math.min(max, MAX_FIELDS_PER_PAGE));
    const later = (): Step["changes"][] =>
      [...stepsSince(at)].filter(({ revision }) => revision.ready === null).map(({ changes }) => changes);
    return this.#counts.count({ page, later }, span, max);
  }

  /** The fields at one end of a span: about `limit`, or fewer if they are large. */
  page(at: Revision, span: Span, limit: number, isReverse = false): Promise<Page> {
    const id = JSON.stringify([span.from, span.to, limit, isReverse]);
    if (!at.reading.has(id))
      at.reading.set(
        id,
        this.#page(at, span, limit, isReverse).finally(() => at.reading.delete(id)),
      );
    return at.reading.get(id)!;
  }

  /** All that is stored under an id, in the order of its keys. */
  async all(at: Revision, id: number, confirms = true): Promise<Map<string, string>> {
    const all = new Map<string, string>();
    for (let span: Span | null = spanOf(id); span !== null;) {
      const { texts, rest }: Page = await this.#page(at, span, MAX_FIELDS_PER_READ, false, confirms);
      for (const field of [...texts.keys()].sort(compare)) all.set(keyIn(field), texts.get(field)!);
      span = rest;
    }
    return all;
  }

  async #page(at: Revision, span: Span, limit: number, isReverse: boolean, confirms = true): Promise<Page> {
    await at.ready;
    if (compare(span.from, span.to) >= 0) return { texts: new Map(), covered: span, rest: null };
    const [{ fields, hasMore }, pending, later] = await this.#read(at, confirms, () =>
      this.#ask(fieldRange(span, limit, isReverse), confirms),
    );
    const edge = !hasMore ? null : isReverse ? fields.at(-1)![0] : successor(fields.at(-1)![0]);
    const halves =
      edge === null
        ? null
        : [
            { ...span, to: edge },
            { ...span, from: edge },
          ];
    const [covered, rest] = halves === null ? [span, null] : isReverse ? halves.toReversed() : halves;
    const texts = new Map(fields.map(([field, value]) => [field, textOf(value)]));
    const put = (field: string, text: Text): void => {
      if (text === null) texts.delete(field);
      else if (contains(covered!, field)) texts.set(field, text);
    };
    for (const changes of pending) for (const [field, [, after]] of changes) put(field, after);
    for (const changes of later.toReversed()) for (const [field, [before]] of changes) put(field, before);
    return { texts, covered: covered!, rest: rest! };
  }

  #ask<R>(call: Call<R>, confirms: boolean): Promise<R> {
    return this.#owner.paceRead(
      confirms
        ? readConfirmed(this.#activation, call)
        : this.#owner.store.read(call).then(([, result]) => result),
    );
  }

  /** The calls that end in one turn of the event loop share their requests for the rows that they replace. */
  async #askInBatch(some: readonly string[]): Promise<Values> {
    if (this.#batch === null || this.#batch.fields.length + some.length > MAX_FIELDS_PER_READ) {
      const fields: string[] = [];
      const values = new Promise<void>((resolve) => this.#owner.backend.caller.driver.defer(resolve)).then(
        () => {
          if (this.#batch?.fields === fields) this.#batch = null;
          return this.#ask(hashCalls.getMany(fields), false);
        },
      );
      this.#batch = { fields, values };
    }
    const end = this.#batch.fields.push(...some);
    return (await this.#batch.values).slice(end - some.length, end);
  }

  /** Also returns the changes up to `at` that the cluster may have lacked, and the later ones that it may have had. */
  async #read<R>(
    at: Revision,
    confirms: boolean,
    ask: () => Promise<R>,
  ): Promise<[R, pending: Step["changes"][], later: Step["changes"][]]> {
    const pending = this.#uncommitted.filter(
      ({ revision }) => revision.stored.revision <= at.stored.revision,
    );
    const result = await ask();
    // An unconfirmed read holds back all later commits.
    if (confirms && at.stored.revision < this.#firstReadable)
      throw new SupersededError("a table was cleared");
    const later = [...stepsSince(at)].filter(({ revision }) => this.#isCommitted(revision));
    return [result, pending.map(({ changes }) => changes), later.map(({ changes }) => changes)];
  }
}

function resize({ table, key, before = null, after }: RowWrite): void {
  table.rows += Number(after !== null) - Number(before !== null);
  table.bytes += bytesOfRow(key, after) - bytesOfRow(key, before);
}

/** `entries` are those of the new row. An index that is `unbuilt` may lack those of the old one. */
function noteChanges(
  { table, key, before = null, after }: RowWrite,
  entries: string[][],
  unbuilt: ReadonlySet<number>,
  changes: Step["changes"],
): void {
  if (before !== after) changes.set(tableField(table.id, key), [before, after]);
  for (const [at, list] of allEntriesOf(table.indexes, key, before).entries()) {
    const [old, kept] = [new Set(list), new Set(entries[at])];
    for (const entry of old) if (!kept.has(entry)) changes.set(entry, ["", null]);
    for (const entry of kept)
      if (!old.has(entry) || unbuilt.has(table.indexes[at]!.id))
        changes.set(entry, [old.has(entry) ? "" : null, ""]);
  }
}
