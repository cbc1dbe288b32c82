/** One object of a file. A first pass over its lines checks and counts them, and a second turns them into fields. */
import { bytesOfText } from "../../../../api/objects/messages.ts";
import type { Alarm } from "../../../../api/objects/served.ts";
import { rowText, type StoredTable, type StoredTables, tableField } from "../../../../api/objects/tables.ts";
import type { VisitRecord } from "../../../../api/objects/visitors.ts";
import { hash64 } from "../../../../core/encoding/hash64.ts";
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
import { plural } from "../../../shared/text/units.ts";
import { NameSet } from "../name-set.ts";
import { type Address, titleOf } from "./address.ts";
import type { BackloggedLine, Line, ObjectLine, RowLine, ServedLine } from "./lines.ts";
import { backloggedIds, unfinishedOf, withChannels } from "./served.ts";
import { comparable, exportedValue, snapshotOf, storedValue, valueOf } from "./values.ts";

export type Field = readonly [field: string, value: Uint8Array];

const EMPTY = new Uint8Array();
export const CHANGED = "the file has changed since it was checked";

/** A digest of texts in any order. */
class Sum {
  #high = 0;
  #low = 0;

  add(text: string): void {
    const { high, low } = hash64(Buffer.from(text));
    this.#high = (this.#high + high) >>> 0;
    this.#low = (this.#low + low) >>> 0;
  }

  toString(): string {
    return `${this.#high.toString(36)}.${this.#low.toString(36)}`;
  }
}

function takeBacklogged(line: BackloggedLine, sum: Sum): Field[] {
  sum.add(JSON.stringify(line));
  return [[tableField(line.backlogged, line.key), Buffer.from(line.text)]];
}

/** What the lines say of one table. */
interface Tally {
  readonly keys: NameSet;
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
    if (!this.#tallies.has(line.table))
      this.#tallies.set(line.table, { keys: new NameSet(), added: 0, next: 1, oldest: Infinity, newest: 0 });
    const { key, text, tally } = this.#takeRow(line, this.checked);
    const [bytes, limit] = [
      Buffer.from(rowText(line.version ?? this.head?.version ?? 1, text)),
      Math.min(MAX_ROW_BYTES, this.#maxBytes),
    ];
    check(bytes.length <= limit, `the row takes ${bytes.length} bytes, and the limit is ${limit}`);
    check(tally.keys.add(Buffer.from(key)), `the row ${JSON.stringify(key)} occurs twice`);
    this.data?.add(`${line.table}\0${key}\0${comparable(JSON.parse(exportedValue(text)))}`);
    this.rows++;
    tally.next = nextAfter(tally.next, key);
    tally.oldest = Math.min(tally.oldest, line.version ?? Infinity);
    tally.newest = Math.max(tally.newest, line.version ?? 0);
    return [[key, bytes]];
  }

  /** Between the passes. */
  plan(): void {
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
        `"rows" says ${given?.rows}, but the file has ${plural(rows, "row")} of ${name}`,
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
      const table: StoredTable = {
        name,
        id: given?.id ?? stored.nextId++,
        trigger: given?.onChange,
        rows,
        bytes: 0,
        next: Math.max(given?.next ?? 1, tally?.next ?? 1),
        version,
        oldest: Math.min(version, tally?.oldest ?? version),
        migratesTo: given?.migratesTo,
        indexes: [...new Set(given?.by)].map((field) => ({ field, id: stored.nextId++, isBuilt: true })),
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
    const fields = "type" in line ? this.#takeHead(line, this.written) : this.#fieldsOfRow(line);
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
    return [[tableField(table.id, key), Buffer.from(row)], ...entries.map((entry): Field => [entry, EMPTY])];
  }

  #takeRow(line: RowLine, sum: Sum) {
    const tally = this.#tallies.get(line.table);
    check(tally !== undefined, CHANGED);
    const [key, value] = [checkedKey(line.key ?? addedKey(++tally.added)), valueOf(line.value)];
    check(value !== undefined, "a row cannot be undefined");
    const text = storedValue(value);
    sum.add(`${line.table}\0${key}\0${line.version}\0${text}`);
    return { key, value, text, tally };
  }

  #takeHead(line: ObjectLine, sum: Sum, data?: Sum): Field[] {
    const { type, version } = line;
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
      const extras = JSON.stringify({ replies: line.receipts, legacyTime: null });
      // The first line lists the writers.
      return [...pieces(`[]\n${snapshot}`, ""), ...pieces(extras, EXTRAS)];
    }
    const { fields, alarm } = unfinishedOf(this.origins ? withChannels(line, this.origins) : line);
    for (const value of fields.values())
      check(value!.length <= this.#maxBytes, "a timer or a message is too large for the keyspace");
    this.head = {
      ...head,
      tables: line.tables,
      backlog: line.backlog,
      source: line.source,
      channels: line.channels,
      hasMessages: line.messages.length > 0,
      alarm,
      erased: line.erased,
      hasWork: alarm !== null || fields.size > 0,
    };
    return [...pieces(snapshot, SNAPSHOT_PREFIX), ...(fields as Map<string, Uint8Array>)];
  }
}
