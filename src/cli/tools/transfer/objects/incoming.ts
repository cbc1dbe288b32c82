/** One object of a file. A first pass over its lines checks and counts them, and a second turns them into fields. */
import { bytesOfText } from "../../../../api/objects/messages.ts";
import type { ClassOutline } from "../../../../api/objects/published.ts";
import type { Alarm } from "../../../../api/objects/served.ts";
import { rowText, type StoredTable, type StoredTables, tableField } from "../../../../api/objects/tables.ts";
import type { VisitRecord } from "../../../../api/objects/visitors.ts";
import { plural } from "../../../../core/text/plural.ts";
import { check } from "../../../../data/commands/rdb/input.ts";
import {
  checkedName as checkReplicatedName,
  EXTRAS,
  piecesOf,
} from "../../../../objects/replicated/storage/store.ts";
import { checkedName as checkServedName } from "../../../../objects/served/options.ts";
import { SNAPSHOT_PREFIX } from "../../../../objects/served/storage/loaded-state.ts";
import {
  addedKey,
  bytesOfRow,
  copyOf,
  MAX_ROW_BYTES,
  nextAfter,
} from "../../../../objects/served/tables/catalog.ts";
import { checkedKey, entriesOf } from "../../../../objects/served/tables/order.ts";
import { beginPass } from "../../../../objects/served/tables/passes.ts";
import { binaryOf } from "../items.ts";
import { NameSet } from "../name-set.ts";
import { type Address, titleOf } from "./address.ts";
import { Sum } from "./digests.ts";
import type { BackloggedLine, Line, ObjectLine, RowLine, ServedLine } from "./lines.ts";
import { backloggedIds, unfinishedOf, withChannels } from "./served.ts";
import { comparable, exportedValue, snapshotOf, storedValue, valueOf } from "./values.ts";

export type Field = readonly [field: string, value: Uint8Array];

const EMPTY = new Uint8Array();
export const CHANGED = "the file has changed since it was checked";

function takeBacklogged(line: BackloggedLine, sum: Sum): Field[] {
  sum.add(JSON.stringify(line));
  return [[tableField(line.backlogged, line.key), Buffer.from(line.text)]];
}

const rowId = (table: string, key: string, json: unknown): string => `${table}\0${key}\0${comparable(json)}`;

/** What triggers have to get, since the lines differ from the object that they replace (`edits.ts`). */
interface Edit {
  /** That of the stored tables. */
  readonly revision: number;
  /** The old texts of changed and removed rows. */
  readonly marks: readonly Field[];
  /** By table: the id of its marks. A row with none of the stored keys gets an empty one. */
  readonly backlogs: ReadonlyMap<string, { readonly id: number; readonly storedKeys: NameSet }>;
}

/** What the lines say of one table. */
interface Tally {
  readonly keys: NameSet;
  /** The number of the first row without a key. */
  readonly first: number;
  /** Rows without a key so far, in this pass. */
  added: number;
  next: number;
  oldest: number;
  newest: number;
}

/** What is kept of the object's own line. */
interface Head {
  readonly type: Address["type"];
  readonly version: number;
  readonly size: number;
  readonly fieldNames: readonly string[];
  readonly tables: ServedLine["tables"];
  readonly backlog?: ServedLine["backlog"];
  readonly source?: string | undefined;
  readonly channels?: ServedLine["channels"];
  readonly hasMessages?: boolean;
  /** Its fields for messages, with the timers that report refused ones. */
  readonly messaging?: readonly string[];
  readonly alarm: Alarm | null;
  readonly erased: true | undefined;
  readonly hasWork: boolean;
  readonly visits: readonly string[];
}

export class IncomingObject {
  readonly prefix: string;
  readonly name: string;
  /** The number of its own line, or else of its first row. */
  line: number;
  head: Head | null = null;
  tables: StoredTables | undefined;
  rows = 0;
  /** Those that the second pass has yet to see. */
  linesLeft = 0;
  /** The count of the second pass. */
  fieldCount = 0;
  /** Whether it returns to the keyspace from which it was exported. */
  isAtSource = false;
  /** Whether it is the only object that the import writes. */
  isAlone = false;
  /** Whether its tables may have work for a server: indexes, a migration or a trigger. */
  needsUpkeep = false;
  edit: Edit | undefined;
  /** The origins of the channels to write, unless those are all. */
  origins: ReadonlySet<string> | undefined;
  /** The checksum of its version, fields and rows, if it is compared. */
  readonly data: Sum | undefined;
  /** The checksum of all that is stored, as each pass has found it. */
  readonly checked = new Sum();
  readonly written = new Sum();
  readonly #tallies = new Map<string, Tally>();
  /** The keys of the backlog, by id. */
  readonly #backlogged = new Map<number, NameSet>();
  readonly #maxBytes: number;
  /** The rows that may belong to an edit. */
  #rowIds: NameSet | undefined;

  constructor(prefix: string, name: string, line: number, maxValueBytes: number, isCompared: boolean) {
    this.data = isCompared ? new Sum() : undefined;
    this.prefix = prefix;
    this.name = name;
    this.line = line;
    this.#maxBytes = maxValueBytes;
  }

  get type(): Address["type"] {
    return this.head?.type ?? "served";
  }

  /** The first pass. Returns about what will be stored, without indexes. */
  check(line: Line, number: number): readonly Field[] {
    this.linesLeft++;
    if ("backlogged" in line) {
      const keys = this.#backlogged.get(line.backlogged) ?? new NameSet();
      this.#backlogged.set(line.backlogged, keys);
      check(keys.add(Buffer.from(line.key)), `the row ${JSON.stringify(line.key)} occurs twice`);
      this.rows++;
      return takeBacklogged(line, this.checked);
    }
    if (!("table" in line)) {
      check(this.head === null, `the object ${titleOf(this)} occurs twice`);
      this.line = number;
      return this.#takeHead(line, this.checked, this.data);
    }
    const given = this.head?.tables.find(({ name }) => name === line.table);
    if (!this.#tallies.has(line.table)) {
      // Rows that are added to an export follow its own.
      const first = given?.digest === undefined ? 1 : given.next;
      this.#tallies.set(line.table, {
        keys: new NameSet(),
        first,
        added: 0,
        next: 1,
        oldest: Infinity,
        newest: 0,
      });
    }
    const { key, text, tally } = this.#takeRow(line, this.checked);
    const [bytes, limit] = [
      Buffer.from(rowText(line.version ?? this.head?.version ?? 1, text)),
      Math.min(MAX_ROW_BYTES, this.#maxBytes),
    ];
    check(bytes.length <= limit, `the row takes ${bytes.length} bytes, and the limit is ${limit}`);
    check(tally.keys.add(Buffer.from(key)), `the row ${JSON.stringify(key)} occurs twice`);
    const id = (): string => rowId(line.table, key, JSON.parse(exportedValue(text)));
    this.data?.add(id());
    if (this.head === null || given?.onChange) (this.#rowIds ??= new NameSet()).add(binaryOf(id()));
    this.rows++;
    tally.next = nextAfter(tally.next, key);
    tally.oldest = Math.min(tally.oldest, line.version ?? Infinity);
    tally.newest = Math.max(tally.newest, line.version ?? 0);
    return [[key, bytes]];
  }

  /** For a table with a trigger, after the first pass. */
  hasRow(table: string, key: string, json: unknown): boolean {
    return this.#rowIds?.has(binaryOf(rowId(table, key, json))) === true;
  }

  /** Between the passes. The indexes of the served class are written with the rows, so that no read waits for them. */
  plan(outline: ClassOutline | undefined): void {
    const own = JSON.stringify({ keyspace: this.prefix.slice(0, -1) || undefined, object: this.name });
    check(this.head !== null, `${titleOf(this)} has rows, but no line of its own, such as ${own}`);
    const { version, tables, backlog = [] } = this.head;
    const names = [...new Set([...tables.map(({ name }) => name), ...this.#tallies.keys()])].sort();
    if (names.length + backlog.length + this.#backlogged.size === 0) return;
    check(this.type === "served", "only a served object has tables");
    const stored = (this.tables = copyOf({ backlog: backlog.length > 0 ? backlog : undefined }));
    const ids = tables.flatMap(({ id }) => id ?? []);
    check(new Set(ids).size === ids.length, "two tables have the same id");
    check(
      backlog.every(({ rows, isDropped }) => isDropped ?? ids.includes(rows)),
      "the table of a backlog is missing",
    );
    stored.nextId = 1 + Math.max(0, ...ids, ...backloggedIds(stored));
    for (const name of names) {
      const [given, tally] = [tables.find((table) => table.name === name), this.#tallies.get(name)];
      const rows = tally?.keys.size ?? 0;
      check(
        rows === (given?.rows ?? rows),
        `"rows" says ${given?.rows}, but the file has ${plural(rows, "row")} of ${name}; ` +
          `if that is intended, write "rows":${rows}`,
      );
      check(
        (tally?.newest ?? 0) <= version,
        `${name} has a row of version ${tally?.newest}, in an object of ${version}`,
      );
      // In an export, a field may hide the table of an earlier deploy.
      check(
        given?.rows !== undefined || !this.head.fieldNames.includes(name),
        `${name} is both a field and a table`,
      );
      const declared = outline?.members?.tables.find((table) => table.name === name);
      const oldest = Math.min(version, tally?.oldest ?? version);
      const isCurrent = declared !== undefined && (!declared.migrates || oldest === outline!.version);
      const by = new Set([...(given?.by ?? []), ...(isCurrent ? declared.by : [])]);
      this.needsUpkeep ||=
        !isCurrent || declared.onChange !== given?.onChange || given?.migratesTo !== undefined;
      const table: StoredTable = {
        name,
        id: given?.id ?? stored.nextId++,
        trigger: given?.onChange,
        rows,
        bytes: 0,
        next: Math.max(given?.next ?? 1, tally?.next ?? 1),
        version,
        oldest,
        migratesTo: given?.migratesTo,
        indexes: [...by].map((field) => ({ field, id: stored.nextId++, isBuilt: true })),
      };
      if (table.migratesTo !== undefined) beginPass(table, "", 0);
      if (tally !== undefined) tally.added = 0;
      stored.tables.push(table);
    }
    for (const id of this.#backlogged.keys())
      check(backloggedIds(stored).includes(id), `no backlog has the id ${id}`);
  }

  /** The second pass. */
  fieldsOf(line: Line): readonly Field[] {
    check(this.linesLeft-- > 0, CHANGED);
    const fields =
      "type" in line
        ? [...this.#takeHead(line, this.written), ...(this.edit?.marks ?? [])]
        : this.#fieldsOfRow(line);
    check(this.linesLeft > 0 || String(this.written) === String(this.checked), CHANGED);
    this.fieldCount += fields.length;
    return fields;
  }

  #fieldsOfRow(line: RowLine | BackloggedLine): Field[] {
    if ("backlogged" in line) return takeBacklogged(line, this.written);
    const { key, value, text } = this.#takeRow(line, this.written);
    const table = this.tables!.tables.find(({ name }) => name === line.table)!;
    const row = rowText(line.version ?? table.version, text);
    table.bytes += bytesOfRow(key, row);
    const entries = table.indexes.flatMap((index) => entriesOf(index, key, value));
    const backlog = this.edit?.backlogs.get(table.name);
    if (backlog?.storedKeys.has(binaryOf(key)) === false) entries.push(tableField(backlog.id, key));
    return [[tableField(table.id, key), Buffer.from(row)], ...entries.map((entry): Field => [entry, EMPTY])];
  }

  #takeRow(line: RowLine, sum: Sum) {
    const tally = this.#tallies.get(line.table);
    check(tally !== undefined, CHANGED);
    const [key, value] = [checkedKey(line.key ?? addedKey(tally.first + tally.added++)), valueOf(line.value)];
    check(value !== undefined, "a row cannot be undefined");
    const text = storedValue(value);
    sum.add(`${line.table}\0${key}\0${line.version}\0${text}`);
    return { key, value, text, tally };
  }

  #takeHead(line: ObjectLine, sum: Sum, data?: Sum): Field[] {
    const { type, version = 1 } = line;
    (type === "served" ? checkServedName : checkReplicatedName)(this.name);
    const snapshot = snapshotOf(line.fields, line.deletedFields, version);
    sum.add(JSON.stringify(line));
    data?.add(comparable([version, line.fields, line.deletedFields.toSorted()], line.fields));
    const pieces = (text: string, prefix: string): Field[] =>
      piecesOf(bytesOfText(text), prefix, Math.min(MAX_ROW_BYTES, this.#maxBytes));
    const visits = line.visits.map(({ id, visitor, stamp }) =>
      JSON.stringify([id, this.name, storedValue(valueOf(visitor)), stamp] satisfies VisitRecord),
    );
    const head = {
      type,
      version,
      size: Buffer.byteLength(snapshot),
      fieldNames: Object.keys(line.fields),
      visits,
    };
    if (line.type === "replicated") {
      this.head = { ...head, tables: [], alarm: null, erased: undefined, hasWork: false };
      const extras = JSON.stringify({ replies: line.receipts });
      // The first line lists the writers.
      return [...pieces(`[]\n${snapshot}`, ""), ...pieces(extras, EXTRAS)];
    }
    const { fields, alarm, messaging } = unfinishedOf(this.origins ? withChannels(line, this.origins) : line);
    for (const value of fields.values())
      check(value!.length <= this.#maxBytes, "a timer or a message is too large for the keyspace");
    this.head = {
      ...head,
      tables: line.tables,
      backlog: line.backlog,
      source: line.source,
      channels: line.channels,
      messaging,
      hasMessages: line.messages.length > 0,
      alarm,
      erased: line.erased,
      hasWork: alarm !== null || fields.size > 0,
    };
    return [...pieces(snapshot, SNAPSHOT_PREFIX), ...(fields as Map<string, Uint8Array>)];
  }
}
