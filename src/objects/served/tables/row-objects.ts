/**
 * Gives a run that may write one object for each row, which is the same for all runs that hold the row at a time
 * (TB6).
 */
import { versionOfRow } from "../../../api/objects/tables.ts";
import { KvorumError } from "../../../core/errors.ts";
import { decodeValue, encodeValue } from "../../classes/encoding.ts";
import type { TableDeclaration } from "../../classes/table.ts";
import { timelessContext } from "../../state/calls/call-context.ts";
import { within } from "../../state/calls/scope.ts";
import { refusal } from "../../state/errors.ts";
import { isObject } from "../../state/originals/relinking.ts";
import { partOf } from "../../state/parts/part.ts";
import type { Backend } from "../base/backend.ts";
import { decodeRow, encodeRow, type Text } from "./catalog.ts";
import { type Contents, contentsOf, hasChanged, restore } from "../../state/originals/contents.ts";
import type { RowHome } from "../../state/originals/released.ts";
import { type HeldRow, HeldRows } from "./held-rows.ts";
import { badRequest } from "./order.ts";
import type { Written } from "./written.ts";

/** Bounds the memory of a scan that never pauses. */
const MAX_RECENT_READS = 10_000;

interface Tables {
  readonly backend: Backend;
  readonly declared: ReadonlyMap<string, TableDeclaration>;
  readonly generators: Set<RowObjects>;
  readonly holders: Set<RowObjects>;
  holds(object: object): boolean;
  letGo(home: RowHome, contents: Contents): void;
}

const hasWritten = ({ rows, isCleared }: Written, key: string): boolean => isCleared || rows.has(key);

export class RowObjects {
  /** A method that failed has taken back a row that this generator holds, and with it any change of the generator. */
  isUndone = false;
  readonly #tables: Tables;
  readonly #held = new HeldRows();
  /** For a method: the rows of generators, as they were when it got them, and the holders that could still run. */
  readonly #borrowed = new Map<object, HeldRow & { readonly running: readonly RowObjects[] }>();
  /**
   * For a generator: by table, the keys that it has read since it last paused, and whether another run has replaced
   * them.
   */
  #recent: Map<string, Map<string, boolean>> | null = null;
  #isRunning = (): boolean => false;
  /** What triggers have got or replaced. It stands for no row, although nothing in the program's code shows that. */
  #detached: [RowHome, Contents][] = [];

  constructor(tables: Tables) {
    this.#tables = tables;
    tables.holders.add(this);
  }

  /** Makes it a generator's, whose rows other runs share until it leaves. `isRunning` is false at a `yield`. */
  join(isRunning: () => boolean): void {
    this.#isRunning = isRunning;
    this.#tables.generators.add(this);
    this.#recent = new Map();
  }

  /** Its run has ended. */
  leave(): void {
    this.#tables.generators.delete(this);
    if (this.#tables.holders.delete(this)) this.#letGo(this.#held.all());
  }

  /** A method has ended, or a generator has committed. */
  onCallEnded(): void {
    if (this.#recent === null) this.leave();
    for (const [home, contents] of this.#detached.splice(0)) this.#tables.letGo(home, contents);
  }

  holds(object: object): boolean {
    return this.#held.has(object);
  }

  holdsIn(name: string, key: string, object: object): boolean {
    return this.#held.hasIn(name, key, object);
  }

  detach(name: string, key: string, contents: Contents): void {
    this.#detached.push([{ name, key, isOwn: false }, contents]);
  }

  /** With `goesOn`, their generator may still mean to change them. */
  #letGo(rows: readonly HeldRow[], goesOn = false): void {
    // Another holder of a row may not yet have noted all that is in it.
    for (const { name, key, value, contents, isRead } of rows)
      if (!this.#tables.holds(value)) this.#tables.letGo({ name, key, isOwn: isRead || goesOn }, contents);
  }

  get hasChanges(): boolean {
    return this.#held.changed().length > 0;
  }

  /** The value of a row whose latest text this is. `written` has the run's own writes. Unless it `holds`, it adds no row. */
  lend(name: string, key: string, text: string, written: Written, holds: boolean): unknown {
    const theirs = this.#ofOthers(name, key);
    const row = this.#held.get(name, key) ?? (hasWritten(written, key) ? undefined : theirs);
    // A frozen object cannot take the reader's changes.
    if (
      row === undefined ||
      (!Object.isExtensible(row.value) && partOf(row.value) === undefined && !hasChanged(row.contents))
    ) {
      const value = this.#decode(name, text);
      if (!holds || !isObject(value)) return value;
      this.#held.hold({ name, key, value, text, contents: contentsOf(value), isRead: true });
      if (row !== undefined) this.#letGo([row]);
      return value;
    }
    if (this.#recent === null && theirs?.value === row.value && !this.#borrowed.has(row.value))
      this.#borrowed.set(row.value, {
        ...row,
        contents: contentsOf(row.value),
        running: this.#holdersOf(row).filter((other) => other.#isRunning()),
      });
    return this.#held.hold(row.isRead ? row : { ...row, isRead: true }).value;
  }

  /** Copies what a step returns, which may have parts that it gives to every row, such as a default. */
  #decode(name: string, text: string): unknown {
    const [{ backend }, declaration] = [this.#tables, this.#tables.declared.get(name)!];
    const value = decodeRow(backend, declaration, text);
    const isMigrated =
      declaration.migrations !== undefined && versionOfRow(text) < backend.definition.version;
    return isMigrated ? this.copy(value) : value;
  }

  copy(value: unknown): unknown {
    const { classes } = this.#tables.backend.definition;
    return decodeValue(encodeValue(value, classes), classes);
  }

  #holdersOf({ name, key, value }: HeldRow): RowObjects[] {
    return [...this.#tables.generators].filter((other) => other.#held.get(name, key)?.value === value);
  }

  #ofOthers(name: string, key: string): HeldRow | undefined {
    for (const other of this.#tables.generators) {
      const row = other === this ? undefined : other.#held.get(name, key);
      if (row !== undefined) return row;
    }
    return undefined;
  }

  store(name: string, key: string, value: unknown, text: Text, isAdded: boolean): void {
    if (text === null) this.#held.drop(name, key);
    else this.#held.store(name, key, value, text, isAdded);
  }

  onReplacedByTrigger(name: string, key: string): void {
    for (const holder of this.#tables.holders) {
      const row = holder.#held.get(name, key);
      if (row !== undefined) this.detach(name, key, contentsOf(row.value));
    }
  }

  /** Holds what the other run has stored under the key. */
  follow(other: RowObjects, name: string, key: string): void {
    const row = other.#held.get(name, key);
    if (row === undefined) this.#held.drop(name, key);
    else this.#held.hold(row);
  }

  clear(name: string): void {
    for (const key of this.#held.keys(name)) this.#held.drop(name, key);
  }

  /** Passes the rows that were changed in place to `write`. Returns whether there were any. */
  catchUp(only: string | undefined, write: (name: string, key: string, text: string) => void): boolean {
    let hasAny = false;
    for (const row of this.#held.changed(only)) {
      const { name, key, value } = row;
      // Outside the running generator, for which reading a field's map or date would open a call.
      const text = within({ context: timelessContext(""), ended: true }, () =>
        encodeRow(this.#tables.backend, name, value),
      );
      const contents = contentsOf(value);
      const kept = row.doubtful && new Set(contents.map(({ object }) => object));
      const doubtful = row.doubtful?.filter(({ object }) => kept!.has(object));
      if (text !== row.text && doubtful !== undefined && hasChanged(doubtful))
        throw badRequest(
          `The row ${JSON.stringify(key)} of ${name} shares an object with a field or another row, and it is unclear whether a change ` +
            "of that object is meant for it. To keep the row as it was, store plainCopy(row). To change it too, set it again afterwards.",
        );
      if (text !== row.text) write(name, key, text);
      hasAny ||= text !== row.text;
      this.#held.hold({ ...row, text, contents, doubtful });
    }
    return hasAny;
  }

  /** Holds the rows that background work has changed while this method awaits. */
  joinChanged(name: string, written: Written): void {
    for (const other of this.#tables.generators)
      for (const row of other.#held.changed(name))
        if (this.#held.get(name, row.key) === undefined && !hasWritten(written, row.key))
          this.#held.hold(row);
  }

  /**
   * Tells the generators of this run's writes. As in a map, an object that was replaced no longer stands for its row.
   */
  onCommit(name: string, { rows, isCleared }: Written): void {
    for (const other of this.#tables.generators) {
      if (other === this || !(isCleared || rows.size > 0)) continue;
      const [held, recent] = [other.#held, other.#recent!.get(name)];
      const removed = new Set<unknown>();
      for (const key of isCleared ? new Set([...held.keys(name), ...(recent?.keys() ?? [])]) : rows.keys()) {
        const old = held.get(name, key)?.value;
        if (recent?.has(key) === true && (old === undefined || old !== this.#held.get(name, key)?.value))
          recent.set(key, true);
        if (old !== undefined) removed.add(old);
        held.drop(name, key);
      }
      if (removed.size > 0)
        for (const key of rows.keys())
          if (removed.has(this.#held.get(name, key)?.value)) other.follow(this, name, key);
    }
    this.#trim();
  }

  /** Takes back what a failed method has changed in the rows of generators. */
  rollBack(): void {
    for (const row of [...this.#borrowed.values()].filter(({ contents }) => hasChanged(contents)).reverse()) {
      for (const other of row.running) other.isUndone = true;
      try {
        restore(row.contents);
      } catch {
        // The method has also frozen the object. It keeps the changes, and so no longer stands for the row.
        for (const other of this.#holdersOf(row)) other.#held.drop(row.name, row.key);
      }
    }
    this.#borrowed.clear();
  }

  // What only generators need (TB8)

  beforeRead(rows: number): void {
    this.#held.largestRead = Math.max(this.#held.largestRead, rows);
    this.#trim();
  }

  onRead(name: string, key: string, isOvertaken: boolean): void {
    if (this.#recent === null) return;
    if ((this.#recent.get(name)?.size ?? Infinity) > MAX_RECENT_READS) this.#recent.set(name, new Map());
    this.#recent.get(name)!.set(key, isOvertaken);
  }

  onPause(): void {
    this.#recent!.clear();
  }

  get isOvertaken(): boolean {
    return [...this.#recent!.values()].some((keys) => [...keys.values()].includes(true));
  }

  /** With a map, no other run could have come between the read and this write. */
  checkNotOvertaken(name: string, key: string): void {
    if (this.#recent?.get(name)?.get(key) !== true) return;
    const problem = `Another call has replaced the row ${JSON.stringify(key)} of ${name} while this generator was reading others.`;
    throw refusal(new KvorumError("conflict", problem, "Read a row right before you write it."));
  }

  #trim(): void {
    if (this.#recent !== null) this.#letGo(this.#held.trim(), true);
  }
}
