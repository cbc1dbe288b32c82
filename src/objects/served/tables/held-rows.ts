/** The objects that stand for rows in one run: those that it has read or stored, and may yet change in place (TB6). */
import { getOrInsert } from "../../../core/algorithms/maps.ts";
import { isObject } from "../../state/originals/relinking.ts";
import { partOf } from "../../state/parts/part.ts";
import { type Contents, contentsOf, hasChanged } from "../../state/originals/contents.ts";

/** What a generator keeps of each table, besides the rows of its largest read. Each of its commits compares them. */
const KEPT_ROWS = 1_000;
const KEPT_LENGTH = 16 * 1024 * 1024;

export interface HeldRow {
  readonly name: string;
  readonly key: string;
  readonly value: object;
  /** The value as it was last stored. */
  readonly text: string;
  readonly contents: Contents;
  /** Whether the program has got the value from this row, and so means the row when it changes it. */
  readonly isRead: boolean;
  /** Objects that also belong elsewhere, and of whose changes nothing tells whether they are meant for this row (TB7). */
  doubtful?: Contents | undefined;
}

interface HeldTable {
  /** By key, the last used one last. */
  readonly rows: Map<string, HeldRow>;
  length: number;
}

function isInFields(object: object): boolean {
  const part = partOf(object);
  return part !== undefined && !part.tracker.hasRemoved(part);
}

export class HeldRows {
  largestRead = 0;
  readonly #tables = new Map<string, HeldTable>();
  /** The rows that have each object. */
  readonly #homes = new Map<object, Set<HeldRow>>();

  get(name: string, key: string): HeldRow | undefined {
    return this.#tables.get(name)?.rows.get(key);
  }

  keys(name: string): string[] {
    return [...(this.#tables.get(name)?.rows.keys() ?? [])];
  }

  all(): HeldRow[] {
    return [...this.#tables.values()].flatMap(({ rows }) => [...rows.values()]);
  }

  has(object: object): boolean {
    return this.#homes.has(object);
  }

  hasIn(name: string, key: string, object: object): boolean {
    return this.#homes.get(object)?.has(this.get(name, key)!) === true;
  }

  hold(row: HeldRow): HeldRow {
    this.drop(row.name, row.key);
    for (const { object } of row.contents) getOrInsert(this.#homes, object, () => new Set()).add(row);
    const table = getOrInsert(this.#tables, row.name, () => ({ rows: new Map(), length: 0 }));
    table.rows.set(row.key, row);
    table.length += row.text.length;
    return row;
  }

  drop(name: string, key: string): void {
    const table = this.#tables.get(name);
    const row = table?.rows.get(key);
    if (table === undefined || row === undefined) return;
    for (const { object } of row.contents) {
      const homes = this.#homes.get(object);
      if (homes?.delete(row) === true && homes.size === 0) this.#homes.delete(object);
    }
    table.rows.delete(key);
    table.length -= row.text.length;
  }

  /** Holds a value that the program has stored. */
  store(name: string, key: string, value: unknown, text: string, isAdded: boolean): void {
    const old = this.get(name, key);
    this.drop(name, key);
    if (!isObject(value)) return;
    const contents = contentsOf(value);
    const doubtful: Contents[] = [];
    if (isAdded)
      contentsOf(value, (object) => {
        if (!this.has(object) && !isInFields(object)) return partOf(object) !== undefined;
        this.#noteRefill(name, object);
        doubtful.push(contentsOf(object));
        return true;
      });
    else this.#noteRefill(name, value);
    const isRead = old?.value === value && old.isRead;
    this.hold({
      name,
      key,
      value,
      text,
      contents,
      isRead,
      doubtful: doubtful.length > 0 ? doubtful.flat() : undefined,
    });
  }

  /** An object that has changed between two stores in one table may have been changed for the second row alone. */
  #noteRefill(name: string, object: object): void {
    const homes = this.#homes.get(object) ?? [];
    const [first] = homes;
    if (first?.name !== name || first.isRead || first.doubtful === first.contents) return;
    const inside = new Set(contentsOf(object).map((noted) => noted.object));
    if (hasChanged(first.contents.filter((noted) => inside.has(noted.object))))
      for (const home of homes) if (home.name === name && !home.isRead) home.doubtful = home.contents;
  }

  /** The rows that differ from what was last stored, of one table or of all. */
  changed(only?: string): HeldRow[] {
    const changed: HeldRow[] = [];
    for (const [name, { rows }] of this.#tables)
      if ((only ?? name) === name)
        for (const row of rows.values()) if (hasChanged(row.contents)) changed.push(row);
    return changed;
  }

  /** Drops the oldest unchanged rows beyond what a generator keeps, and returns them. */
  trim(): HeldRow[] {
    const dropped: HeldRow[] = [];
    for (const table of this.#tables.values())
      for (const row of table.rows.values()) {
        if (table.rows.size <= KEPT_ROWS + this.largestRead && table.length <= KEPT_LENGTH) break;
        if (hasChanged(row.contents)) continue;
        this.drop(row.name, row.key);
        dropped.push(row);
      }
    return dropped;
  }
}
