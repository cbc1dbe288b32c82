/** The methods of a table within one run. Its reads combine a revision with the run's own writes. */
import { keyInEntry } from "../../../api/objects/indexes.ts";
import {
  isUsable,
  keyIn,
  type Span,
  spanOf,
  type StoredTable,
  tableField,
} from "../../../api/objects/tables.ts";
import { PAGER, type Positions } from "../../classes/page.ts";
import type { Table, TableEntry, TableRange, TableRows } from "../../classes/table.ts";
import { currentScope } from "../../state/calls/scope.ts";
import { unwatched } from "../../state/determinism/watch.ts";
import { contentsOf } from "../../state/originals/contents.ts";
import { uncompared } from "../../state/originals/released.ts";
import { refusal } from "../../state/errors.ts";
import { reportErasedWrite } from "../../state/calls/warnings.ts";
import { addedKey, decodeRow, named, type Text } from "./catalog.ts";
import { MAX_ROWS, type ReadCount, type TableDraft } from "./draft.ts";
import { laterIndex } from "./later-index.ts";
import { UnbuiltIndexError } from "./unbuilt-index.ts";
import { badRequest, checkedKey, compare, fieldOfRow, narrowed, spanOfField, spanOfValue } from "./order.ts";
import { TableReads } from "./reads.ts";
import { MAX_FIELDS_PER_PAGE, type Page, type Revision, stepsSince } from "./revisions.ts";
import { checkListed, needsMigration } from "./row-migration.ts";
import { SupersededError } from "./stored-fields.ts";
import { countOutside, exactPage, type StoredOrder, tiesAround, widened } from "./ties.ts";
import { Written } from "./written.ts";

/** Rows are fetched and counted in such parts, so that a read past the limit is refused early. */
const ROWS_PER_FETCH = 100;
/**
 * The attempts of a generator's read that others keep overtaking. The last gives the keys that it has found, with
 * their latest rows.
 */
const MAX_TRIES = 4;

/** One run of a computed method. */
export interface Computation {
  /** Null unless its result, or that of a computed method around it, may be kept. */
  readonly reads: TableReads | null;
  /** Apart from its caller's, since a reused result reads nothing (../computed/SPEC.md, CM7). */
  readonly readSoFar: ReadCount;
}

/** What one read sees. `stored` is undefined if the table has only the run's own rows. */
interface Source {
  readonly revision: Revision;
  readonly stored: StoredTable | undefined;
  readonly written: Written;
  readonly reads: TableReads | null;
}

/** An order of the rows: by key, or by an indexed field. Its functions get the id of the table or the index. */
interface Order {
  readonly field: string | null;
  /** Whether it sorts by values, and so needs exact entries (ties.ts). */
  readonly isExact?: true;
  whole(id: number): Span;
  bound(id: number, bound: unknown): Span;
}

/** The page of a list that a read is confined to. A row's position is its field in the order, without the id. */
interface Paging {
  /** One side of the bound that the list lies around. */
  readonly side: TableRange<unknown>;
  readonly within: Positions;
  /** Gets those of the rows that were read. */
  readonly positions: string[];
}

const BY_KEY: Order = {
  field: null,
  whole: spanOf,
  bound: (id, key) => spanOfField(tableField(id, checkedKey(key))),
};

const spanOfEntry = (id: number, value: unknown, key: unknown, isExact = false): Span =>
  spanOfField(spanOfValue(id, value, isExact).from + checkedKey(key));

const idOf = (stored: StoredTable | undefined, field: string | null): number =>
  (field === null ? stored : stored?.indexes.find((index) => index.field === field))?.id ?? 0;

const isCount = (count: number): boolean => count >= 0 && (Number.isInteger(count) || count === Infinity);

export class OpenTable implements Table<unknown> {
  readonly #draft: TableDraft;
  readonly #name: string;
  /** The reads of a computed method whose result may be kept. It gets copies of rows, and none of the run's writes. */
  readonly #computed: TableReads | null;
  /** For every computed method. Without `#computed`, the copies are of the rows as the run has changed them. */
  readonly #givesCopies: boolean;
  /** Set if the rows do not count towards the run's limit. The run must then not keep them in memory. */
  readonly #ownCount: ReadCount | undefined;

  constructor(draft: TableDraft, name: string, computation: Computation | undefined) {
    this.#givesCopies = computation !== undefined;
    this.#computed = computation?.reads ?? null;
    this.#ownCount = draft.limitsEachRead ? undefined : computation?.readSoFar;
    this.#draft = draft;
    this.#name = name;
  }

  #checkWrite(method: string): void {
    if (this.#givesCopies) throw badRequest(`A computed method cannot use ${this.#name}.${method}.`);
    this.#draft.checkNotList(this.#name);
    this.#draft.run.check(`${this.#name}.${method}`);
  }

  add(row: unknown): string {
    this.#checkWrite("add");
    const number = this.#draft.nextOf(this.#name);
    this.#store(addedKey(number), row, "add");
    this.#draft.writtenTo(this.#name).next = number + 1;
    return addedKey(number);
  }

  set(key: string, row: unknown): void {
    this.#checkWrite("set");
    this.#store(checkedKey(key), row, "set");
  }

  #store(key: string, row: unknown, how: "set" | "add"): void {
    if (this.#draft.run.erases && !this.#draft.isInTrigger)
      reportErasedWrite(this.#draft.tables.backend.definition, currentScope()?.method);
    this.#draft.put(this.#name, key, row, how);
  }

  delete(key: string): void {
    this.#checkWrite("delete");
    this.#draft.put(this.#name, checkedKey(key), undefined, "delete");
  }

  clear(): void {
    this.#checkWrite("clear");
    this.#draft.clear(this.#name);
  }

  get(key: string): Promise<unknown> {
    return this.#read(
      null,
      (source) => this.#fetch(source, [checkedKey(key)]).then((rows) => this.#migrated(source, rows, null)),
      ([found], source) => this.#values(source, [{ key, value: found?.value ?? null }])[0]!.value,
    );
  }

  count(range?: TableRange, max?: number): Promise<number> {
    return this.#rowsIn(BY_KEY).count(range, max);
  }

  first(count: number, range?: TableRange): Promise<TableEntry<unknown>[]> {
    return this.#rowsIn(BY_KEY).first(count, range);
  }

  last(count: number, range?: TableRange): Promise<TableEntry<unknown>[]> {
    return this.#rowsIn(BY_KEY).last(count, range);
  }

  by(field: string, value: unknown): TableRows<unknown, unknown> {
    return this.#rowsIn({
      field,
      whole: (id) => spanOfValue(id, value),
      bound: (id, key) => spanOfEntry(id, value, key),
    });
  }

  sortedBy(field: string): TableRows<unknown, unknown> {
    return this.#rowsIn({
      field,
      isExact: true,
      whole: spanOf,
      bound: (id, bound) =>
        fieldOfRow(bound, "key") === undefined
          ? spanOfValue(id, bound, true)
          : spanOfEntry(id, fieldOfRow(fieldOfRow(bound, "value"), field), fieldOfRow(bound, "key"), true),
    });
  }

  #rowsIn(order: Order): TableRows<unknown, unknown> {
    const { field } = order;
    if (field !== null && !this.#draft.tables.declared.get(this.#name)!.by.includes(field))
      throw badRequest(
        `${this.#name} has no index of ${field}. Declare it with table({ by: ["${field}"] }).`,
      );
    const read = (isReverse: boolean) => (count: number, range?: TableRange<unknown>) =>
      this.#read(
        field,
        async (source) => {
          const pager = range?.[PAGER];
          if (pager === undefined) return this.#range(source, order, count, range, isReverse);
          const { around, ...bounds } = range!;
          const reader =
            (isBackwards: boolean, side: TableRange<unknown>) => async (limit: number, within: Positions) => {
              const paging = { side, within, positions: [] };
              const entries = await this.#range(source, order, limit, bounds, isBackwards, paging);
              return entries.map((entry, at) => ({ ...entry, position: paging.positions[at]! }));
            };
          const [own, other] = isReverse
            ? [{ to: around }, { after: around }]
            : [{ from: around }, { before: around }];
          const bound = around === undefined ? undefined : order.bound(0, around);
          return pager(
            count,
            isReverse,
            reader(isReverse, own),
            bound && { from: keyIn(bound.from), to: keyIn(bound.to), read: reader(!isReverse, other) },
            JSON.stringify([this.#name, field, order.whole(0).from, isReverse]),
          );
        },
        (found, source) => this.#values(source, found),
      );
    const count = (range?: TableRange<unknown>, max = Infinity) =>
      this.#read(
        field,
        (source) => this.#count(source, order, range, max),
        (found) => Math.min(found, max),
      );
    return { first: read(false), last: read(true), count };
  }

  async #count(
    source: Source,
    order: Order,
    range: TableRange<unknown> | undefined,
    max: number,
  ): Promise<number> {
    if (!isCount(max))
      throw badRequest(`A count stops at a whole number, as in ${this.#name}.count({ after }, 100).`);
    const { revision, stored, written, reads } = source;
    const { field, isExact } = order;
    const id = idOf(stored, field);
    if (field !== null && stored?.failed !== undefined)
      throw badRequest(
        `${this.#name} cannot count by ${field} until upgrade() has migrated the row ${stored.failed.first}: ${stored.failed.problem}`,
      );
    const whole = order.whole(id);
    const span = narrowed(whole, range, (bound) => order.bound(id, bound));
    const [wide, ties] = isExact ? [widened(span), tiesAround(span)] : [span, []];
    if (stored !== undefined) reads?.counted.push(wide, ...ties);
    reads?.spans.push(...ties);
    if (field === null && span.from === whole.from && span.to === whole.to) return this.#size(source);
    const countIn = (rows: Written): number =>
      rows.fieldsIn({ id, field, isExact }, span, Infinity, false).length;
    if (stored === undefined) return countIn(written);
    const replaced = await this.#replaced(source);
    const outside = ties.length === 0 ? 0 : await countOutside(this.#storedOrder(source, field!), span);
    const growth = countIn(written) - countIn(replaced) - outside;
    return growth + (await this.#draft.tables.revisions.count(revision, wide, max - growth));
  }

  #storedOrder({ revision, stored }: Source, field: string): StoredOrder {
    const { revisions } = this.#draft.tables;
    return {
      id: idOf(stored, field),
      field,
      page: (span, limit, isReverse) => revisions.page(revision, span, limit, isReverse),
      rows: (keys) =>
        revisions.texts(
          revision,
          keys.map((key) => tableField(stored!.id, key)),
        ),
    };
  }

  /** The number of all rows, which the catalog has. */
  async #size({ revision, stored, written }: Source): Promise<number> {
    if (stored === undefined) return written.growth;
    await revision.ready;
    do {
      const keys = [...written.uncounted];
      for (const [at, text] of (await this.#texts(revision, stored, keys)).entries())
        if (written.uncounted.delete(keys[at]!) && text !== null) written.growth--;
    } while (written.uncounted.size > 0);
    return stored.rows + written.growth;
  }

  /** The stored rows under the keys that the run has written. */
  async #replaced({ revision, stored, written }: Source): Promise<Written> {
    if (written.replaced?.revision !== revision.stored.revision)
      written.replaced = { revision: revision.stored.revision, rows: new Written(1) };
    const replaced = written.replaced.rows;
    while (replaced.rows.size < written.rows.size) {
      const keys = [...written.rows.keys()].slice(replaced.rows.size);
      for (const [at, text] of (await this.#texts(revision, stored, keys)).entries())
        replaced.put(keys[at]!, text);
    }
    return replaced;
  }

  async #texts(
    revision: Revision,
    stored: StoredTable | undefined,
    keys: readonly string[],
  ): Promise<Text[]> {
    const { run, stepping, tables } = this.#draft;
    if (stored === undefined) return [];
    if (!run.isReadOnly && stepping === null) return tables.revisions.rowsForCall(revision, stored, keys);
    const fields = keys.map((key) => tableField(stored.id, key));
    return tables.revisions.texts(revision, fields);
  }

  /** `finish` runs at once when `read` has ended. The clocks of requests are not the reader's. */
  #read<Found, R>(
    index: string | null,
    read: (source: Source) => Promise<Found>,
    finish: (found: Found, source: Source) => R,
  ): Promise<R> {
    return unwatched(() => uncompared(() => this.#readUnwatched(index, read, finish)));
  }

  async #readUnwatched<Found, R>(
    index: string | null,
    read: (source: Source) => Promise<Found>,
    finish: (found: Found, source: Source) => R,
  ): Promise<R> {
    const draft = this.#draft;
    if (draft.isInTrigger) throw badRequest(`A trigger cannot read ${this.#name}, since it cannot await.`);
    if (draft.run.hasEnded)
      throw badRequest(`${this.#name} was read after its call had ended. Await what the method starts.`);
    const tracked = this.#computed ?? draft.pinned?.reads ?? null;
    tracked?.tables.add(this.#name);
    draft.readsUnderWay++;
    try {
      const waits = index !== null && !isUsable(named(draft.revision.stored, this.#name), index);
      if (waits) await this.#waitFor(index);
      const { stepping } = draft;
      if (stepping === null) {
        if (index !== null) draft.catchUpIndexes(this.#name);
        let source = this.#source(tracked);
        if (waits && draft.isReadOnlyStream && !isUsable(source.stored, index))
          source = { ...source, ...(await laterIndex(draft.tables, source.revision, source.stored!, index)) };
        return finish(await read(source), source);
      }
      // No call runs meanwhile, but other generators may be resumed by what they await.
      return await stepping.inTurn(async () => {
        if (waits && draft.objects.isOvertaken)
          await stepping.interrupt("a row that it had read was replaced while it waited for an index");
        for (let tries = 1; ; tries++) {
          stepping.commitOpen(index !== null);
          const reads = new TableReads(draft.revision);
          reads.tables.add(this.#name);
          const source = this.#source(reads);
          const { readers } = draft.tables.revisions;
          readers.add(source);
          const found = await read(source).finally(() => readers.delete(source));
          stepping.commitOpen(index !== null);
          if (tries === MAX_TRIES || !reads.isStale()) return finish(found, source);
        }
      });
    } catch (error) {
      if (this.#computed !== null) this.#computed.hasFailed = true;
      draft.isSuperseded ||= error instanceof SupersededError;
      throw error;
    } finally {
      draft.readsUnderWay--;
    }
  }

  #source(reads: TableReads | null): Source {
    this.#draft.beginRead();
    const { revision } = this.#draft;
    const written = this.#computed === null ? this.#draft.writtenTo(this.#name) : new Written(1);
    return {
      revision,
      stored: written.isCleared ? undefined : named(revision.stored, this.#name),
      written,
      reads,
    };
  }

  /** Turns texts into what the method gets. A row that was removed during the read is no longer connected. */
  #values(source: Source, found: readonly TableEntry<Text>[]): TableEntry<unknown>[] {
    const [draft, name] = [this.#draft, this.#name];
    const { backend, declared } = draft.tables;
    const copy = (text: Text): unknown =>
      text === null ? undefined : decodeRow(backend, declared.get(name)!, text);
    const released = (key: string, row: unknown): unknown => {
      draft.tables.letGo({ name, key, isOwn: true }, contentsOf(row));
      return row;
    };
    if (draft.run.isReadOnly || this.#computed !== null || draft.run.hasEnded)
      return found.map(({ key, value }) => ({ key, value: released(key, copy(value)) }));
    const [{ objects }, written, since] = [draft, draft.writtenTo(name), this.#writtenSince(source)];
    objects.beforeRead(found.length);
    return found.map(({ key, value }) => {
      const text = since.rows.has(key) ? since.rows.get(key)! : since.isCleared ? null : value;
      objects.onRead(name, key, text === null && value !== null);
      if (text === null) return { key, value: copy(value) };
      const row = objects.lend(name, key, text, written, this.#ownCount === undefined);
      return { key, value: this.#givesCopies ? released(key, objects.copy(row)) : row };
    });
  }

  /** Includes all that was written to the table since the read began. */
  #writtenSince({ revision, stored, written }: Source): Pick<Written, "rows" | "isCleared"> {
    const own = this.#draft.writtenTo(this.#name);
    if (this.#draft.stepping === null) return { rows: own.rows, isCleared: own !== written };
    const id = named(this.#draft.revision.stored, this.#name)?.id;
    const writes = [...stepsSince(revision)].flatMap((step) =>
      step.writes.filter(({ table }) => table.id === id),
    );
    return { rows: new Map(writes.map(({ key, after }) => [key, after])), isCleared: id !== stored?.id };
  }

  async #waitFor(field: string): Promise<void> {
    const { backend, revisions } = this.#draft.tables;
    const { driver } = backend.caller;
    const since = driver.clock.now();
    for (let pause = 1; ; pause = Math.min(2 * pause, 50)) {
      await driver.sleep(pause);
      if (!revisions.isLoaded || driver.closed) throw new SupersededError();
      const table = named(revisions.latest.stored, this.#name);
      if (isUsable(table, field)) break;
      this.#draft.onIndexWait(refusal(new UnbuiltIndexError(table!, field)), driver.clock.now() - since);
    }
    if (this.#draft.run.isReadOnly && !this.#draft.isReadOnlyStream)
      throw new SupersededError("its index has only now been built");
  }

  async #range(
    source: Source,
    order: Order,
    count: number,
    range: TableRange<unknown> | undefined,
    isReverse: boolean,
    paging?: Paging,
  ): Promise<TableEntry<string>[]> {
    if (!isCount(count))
      throw badRequest(`The number of rows to read is a whole number, as in ${this.#name}.last(50).`);
    const { revision, stored, written } = source;
    const { field, isExact } = order;
    const id = idOf(stored, field);
    const keyOf = field === null ? keyIn : keyInEntry;
    const spanOfBound = (bound: unknown): Span => order.bound(id, bound);
    const asked = narrowed(narrowed(order.whole(id), range, spanOfBound), paging?.side, spanOfBound);
    const span = narrowed(asked, paging?.within, (position) =>
      spanOfField(tableField(id, position as string)),
    );
    const limit = Math.min(count, MAX_ROWS + 1);
    const entries: TableEntry<string>[] = [];
    const rangeId = JSON.stringify([revision.stored.revision, span, isReverse]);
    let [unlisted, isAllReplaced] = [span, written.rows.size > 0];
    let [rest, last, found]: [Span | null, string, number] = [written.unreplaced.get(rangeId) ?? span, "", 0];
    for (let size = limit; rest !== null && found < limit; size *= 2) {
      const pageSize = Math.min(size, MAX_FIELDS_PER_PAGE);
      const page: Page =
        stored === undefined
          ? { texts: new Map(), covered: rest, rest: null }
          : isExact
            ? await exactPage(this.#storedOrder(source, field!), rest, pageSize, isReverse)
            : await this.#draft.tables.revisions.page(revision, rest, pageSize, isReverse);
      const kept = [...page.texts.keys()].filter((each) => !written.rows.has(keyOf(each)));
      const listed = isReverse
        ? { ...page.covered, to: unlisted.to }
        : { ...page.covered, from: unlisted.from };
      unlisted = page.rest ?? unlisted;
      if ((isAllReplaced &&= kept.length === 0) && page.rest !== null)
        written.unreplaced.set(rangeId, page.rest);
      const fields = kept
        .concat(written.fieldsIn({ id, field, isExact }, listed, limit - found, isReverse))
        .sort(isReverse ? (one, other) => compare(other, one) : compare)
        .slice(0, limit - found);
      const texts = field === null ? fields.map((each) => page.texts.get(each) ?? null) : undefined;
      entries.push(...(await this.#fetch(source, fields.map(keyOf), texts)));
      paging?.positions.push(...fields.map(keyIn));
      [rest, last, found] = [page.rest, fields.at(-1) ?? last, found + fields.length];
    }
    const end = spanOfField(last);
    const read = found < limit ? span : isReverse ? { ...span, from: end.from } : { ...span, to: end.to };
    if (limit > 0) source.reads?.spans.push(isExact ? widened(read) : read);
    if (isReverse) paging?.positions.reverse();
    return this.#migrated(source, isReverse ? entries.reverse() : entries, field);
  }

  /** Brings rows that the pass has not reached to the present version. `field`: the index that has listed them. */
  async #migrated(
    { revision, stored }: Source,
    rows: TableEntry<string>[],
    field: string | null,
  ): Promise<TableEntry<string>[]> {
    const { backend, declared, upkeep, revisions } = this.#draft.tables;
    const declaration = declared.get(this.#name)!;
    const old = rows.filter(({ value }) => stored && needsMigration(stored, declaration, value));
    if (old.length === 0) return rows;
    const texts = upkeep.migrate(revision, stored!, old);
    // The commit of any other run follows that of the rows.
    if (texts.size > 0 && this.#draft.run.isReadOnly) await revisions.committed();
    if (field !== null)
      for (const { key, value } of old)
        checkListed(stored!, field, { key, value }, decodeRow(backend, declaration, texts.get(key) ?? value));
    return rows.map(({ key, value }) => ({ key, value: texts.get(key) ?? value }));
  }

  /** The rows of these keys that exist. `known` has their stored texts, if a range has brought them. */
  async #fetch(
    { revision, stored, written, reads }: Source,
    keys: readonly string[],
    known?: readonly Text[],
  ): Promise<TableEntry<string>[]> {
    const draft = this.#draft;
    const entries: TableEntry<string>[] = [];
    for (let from = 0; from < keys.length; from += ROWS_PER_FETCH) {
      const some = keys.slice(from, from + ROWS_PER_FETCH);
      const unread = stored === undefined ? [] : some.filter((key) => !written.rows.has(key));
      if (known === undefined) for (const key of unread) reads?.fields.add(tableField(stored!.id, key));
      const fetched = known === undefined ? await this.#texts(revision, stored, unread) : [];
      const texts = new Map(
        known === undefined
          ? unread.map((key, at) => [key, fetched[at]!])
          : some.map((key, at) => [key, known[from + at]!]),
      );
      for (const key of some) {
        const text = (written.rows.has(key) ? written.rows : texts).get(key) ?? null;
        if (!written.rows.has(key) && !draft.run.isReadOnly && this.#ownCount === undefined)
          written.seen.set(key, [revision.stored.revision, text]);
        draft.countRead(key, text, this.#ownCount);
        if (text !== null) entries.push({ key, value: text });
      }
    }
    return entries;
  }
}
