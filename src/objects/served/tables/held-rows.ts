/** The objects that stand for rows in one run: those that it has read or stored, and may yet change in place (TB6). */
import { currentScope } from "../../state/calls/scope.ts";
import { isObject } from "../../state/originals/relinking.ts";
import { partOf } from "../../state/parts/part.ts";
import { type Contents, contentsOf, hasChanged } from "./contents.ts";

/** What a generator keeps of each table, besides the rows of its largest read. Each of its commits compares them. */
const KEPT_ROWS = 1_000;
const KEPT_LENGTH = 16 * 1024 * 1024;
/**
 * It keeps so many more that cannot be frozen, and as long. These are cold: most of its commits do not compare them.
 */
const COLD_ROWS = 10_000;

export interface HeldRow {
  readonly name: string;
  readonly key: string;
  readonly value: object;
  /** The value as it was last stored. */
  readonly text: string;
  readonly contents: Contents;
  /** The objects that were made by decoding it, and so are not the program's own. Null until the row is read. */
  readonly decoded: Contents | null;
  /** What the row has in the place of objects that belong elsewhere (TB7). */
  readonly copies: ReadonlyMap<unknown, unknown> | undefined;
  /** The method that has passed the value to `add` or `set`. Undefined for a value that was read from this row. */
  readonly storedBy?: string | undefined;
}

/** By key, the last used one last. */
class Tier {
  readonly rows = new Map<string, HeldRow>();
  #length = 0;

  add(row: HeldRow): void {
    this.rows.set(row.key, row);
    this.#length += row.text.length;
  }

  delete(row: HeldRow): void {
    if (this.rows.delete(row.key)) this.#length -= row.text.length;
  }

  /** The oldest rows, for as long as there are too many. */
  *beyond(count: number): Generator<HeldRow> {
    for (const row of this.rows.values()) {
      if (this.rows.size <= count && this.#length <= KEPT_LENGTH) return;
      yield row;
    }
  }
}

export class HeldRows {
  largestRead = 0;
  readonly #tables = new Map<string, { readonly hot: Tier; readonly cold: Tier }>();
  /** The row in which each object was first met. */
  readonly #homes = new Map<object, HeldRow>();
  /** The objects that the program fills anew for each row that it stores. */
  #reused: WeakSet<object> | null = null;
  readonly #onReuse: (first: HeldRow) => void;

  constructor(onReuse: (first: HeldRow) => void) {
    this.#onReuse = onReuse;
  }

  get(name: string, key: string): HeldRow | undefined {
    const row = this.#find(name, key);
    return row?.decoded === null && this.#reused?.has(row.value) ? undefined : row;
  }

  #find(name: string, key: string): HeldRow | undefined {
    const table = this.#tables.get(name);
    return table?.hot.rows.get(key) ?? table?.cold.rows.get(key);
  }

  keys(name: string): string[] {
    const table = this.#tables.get(name);
    return table === undefined ? [] : [...table.cold.rows.keys(), ...table.hot.rows.keys()];
  }

  hold(row: HeldRow): HeldRow {
    const { name, key } = row;
    if (!this.#tables.has(name)) this.#tables.set(name, { hot: new Tier(), cold: new Tier() });
    this.drop(name, key);
    for (const { object } of row.contents)
      if (this.#homeOf(object) === undefined) this.#homes.set(object, row);
    this.#tables.get(name)!.hot.add(row);
    return row;
  }

  drop(name: string, key: string): void {
    const table = this.#tables.get(name);
    const row = this.#find(name, key);
    if (table === undefined || row === undefined) return;
    for (const { object } of row.contents) if (this.#homes.get(object) === row) this.#homes.delete(object);
    table.hot.delete(row);
    table.cold.delete(row);
  }

  /** Holds a value that the program has stored. `copy` is given for `add`, which shares nothing with other places. */
  store(name: string, key: string, value: unknown, text: string, copy?: (object: object) => unknown): void {
    const old = this.get(name, key);
    this.drop(name, key);
    if (!isObject(value)) return;
    let copies: Map<unknown, unknown> | undefined;
    const contents = contentsOf(value, (object) => {
      const home = this.#homeOf(object);
      if (home?.name === name && (copy !== undefined || home.value === value)) this.#noteReuse(object, home);
      if (
        copy === undefined ||
        !(home !== undefined || partOf(object) !== undefined || this.#reused?.has(object))
      )
        return false;
      if (object !== value) (copies ??= new Map()).set(object, copy(object));
      return true;
    });
    const decoded = old?.value === value ? old.decoded : null;
    const storedBy = old?.value === value ? old.storedBy : (currentScope()?.method ?? "method");
    if (contents.length > 0) this.hold({ name, key, value, text, contents, decoded, copies, storedBy });
  }

  /** An object that has changed between two stores in one table was changed for the second, so the first row stays. */
  #noteReuse(object: object, home: HeldRow): void {
    if (home.decoded !== null || !hasChanged(home.contents)) return;
    const inside = new Set(contentsOf(object).map((noted) => noted.object));
    if (!hasChanged(home.contents.filter((noted) => inside.has(noted.object)))) return;
    (this.#reused ??= new WeakSet()).add(object).add(home.value);
    this.#onReuse(home);
  }

  has(object: object): boolean {
    return this.#homeOf(object) !== undefined;
  }

  #homeOf(object: object): HeldRow | undefined {
    const row = this.#homes.get(object);
    return row && this.get(row.name, row.key);
  }

  /** The hot rows that differ from what was last stored, of one table or of all. */
  changed(only?: string): HeldRow[] {
    const changed: HeldRow[] = [];
    for (const [name, { hot }] of this.#tables)
      if ((only ?? name) === name)
        for (const row of hot.rows.values()) if (this.#hasChanged(row)) changed.push(row);
    return changed;
  }

  #hasChanged(row: HeldRow): boolean {
    return hasChanged(row.contents) && this.get(row.name, row.key) === row;
  }

  /** Makes the cold rows hot that have changed. */
  compareCold(): void {
    for (const { cold } of this.#tables.values())
      for (const row of cold.rows.values()) if (this.#hasChanged(row)) this.hold(row);
  }

  /** Drops the unchanged rows beyond what a generator keeps, and returns those whose objects stood for them. */
  trim(canFreeze: (row: HeldRow) => boolean): HeldRow[] {
    const dropped: HeldRow[] = [];
    const drop = (row: HeldRow): void => {
      if (this.get(row.name, row.key) === row) dropped.push(row);
      this.drop(row.name, row.key);
    };
    for (const { hot, cold } of this.#tables.values()) {
      for (const row of hot.beyond(KEPT_ROWS + this.largestRead)) {
        if (this.#hasChanged(row)) continue;
        if (canFreeze(row)) drop(row);
        else {
          hot.delete(row);
          cold.add(row);
        }
      }
      for (const row of cold.beyond(COLD_ROWS)) {
        if (this.#hasChanged(row)) this.hold(row);
        else drop(row);
      }
    }
    return dropped;
  }
}
