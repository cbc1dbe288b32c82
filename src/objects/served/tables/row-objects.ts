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
import { wantsAudits } from "../../state/originals/audit.ts";
import { isObject } from "../../state/originals/relinking.ts";
import type { Backend } from "../base/backend.ts";
import { decodeRow, encodeRow, type Text } from "./catalog.ts";
import { type Contents, contentsOf, freeze, hasChanged, isFrozen, restore } from "./contents.ts";
import { type HeldRow, HeldRows } from "./held-rows.ts";
import { DroppedObjects } from "./late-changes.ts";
import { rowClasses } from "./row-classes.ts";
import { warnOfRefill } from "./row-warnings.ts";
import type { Written } from "./written.ts";

/** Bounds the memory of a scan that never pauses. */
const MAX_RECENT_READS = 10_000;
const LIMIT = "A generator can change the last 1,000 rows that it has used of a table. Read the row again.";

interface Tables {
  readonly backend: Backend;
  readonly declared: ReadonlyMap<string, TableDeclaration>;
  readonly generators: Set<RowObjects>;
}

const hasWritten = ({ rows, isCleared }: Written, key: string): boolean => isCleared || rows.has(key);

export class RowObjects {
  /** A method that failed has taken back a row that this generator holds, and with it any change of the generator. */
  isUndone = false;
  readonly #tables: Tables;
  readonly #held = new HeldRows((first) => {
    if (wantsAudits()) warnOfRefill(this.#tables.backend.definition, first);
  });
  /** For a method: the rows of generators, as they were when it got them, and the holders that could still run. */
  readonly #borrowed = new Map<object, HeldRow & { readonly running: readonly RowObjects[] }>();
  /**
   * For a generator: by table, the keys that it has read since it last paused, and whether another run has replaced
   * them.
   */
  #recent: Map<string, Map<string, boolean>> | null = null;
  #isRunning = (): boolean => false;
  #dropped: DroppedObjects | null = null;
  /** For a generator: what it held of the rows that triggers have replaced. */
  #replaced: DroppedObjects | null = null;

  constructor(tables: Tables) {
    this.#tables = tables;
  }

  /** Makes it a generator's, whose rows other runs share until it leaves. `isRunning` is false at a `yield`. */
  join(isRunning: () => boolean): void {
    this.#isRunning = isRunning;
    this.#tables.generators.add(this);
    this.#recent = new Map();
  }

  leave(): void {
    this.#tables.generators.delete(this);
  }

  get hasChanges(): boolean {
    return this.#held.changed().length > 0;
  }

  /** The value of a row whose latest text this is. `written` has the run's own writes. Unless it `holds`, it adds no row. */
  lend(name: string, key: string, text: string, written: Written, holds: boolean): unknown {
    const theirs = this.#ofOthers(name, key);
    let row = this.#held.get(name, key) ?? (hasWritten(written, key) ? undefined : theirs);
    // What the program has frozen cannot take the reader's changes.
    if (row === undefined || (isFrozen(row.contents) && !hasChanged(row.contents))) {
      const value = this.#decode(name, text);
      if (!holds) return value;
      const contents = contentsOf(value);
      if (isObject(value))
        this.#held.hold({ name, key, value, text, contents, decoded: contents, copies: undefined });
      return value;
    }
    if (row.copies !== undefined) row = this.#withOwnCopies(row);
    if (this.#recent === null && theirs?.value === row.value && !this.#borrowed.has(row.value))
      this.#borrowed.set(row.value, {
        ...row,
        contents: contentsOf(row.value),
        running: this.#holdersOf(row).filter((other) => other.#isRunning()),
      });
    return this.#held.hold(row.decoded === null ? { ...row, decoded: [] } : row).value;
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
    const classes = rowClasses(this.#tables.backend.definition.classes);
    return decodeValue(encodeValue(value, classes), classes);
  }

  /** A reader must find what the row has stored, and not the objects that `add` has copied. */
  #withOwnCopies(row: HeldRow): HeldRow {
    const copies = row.copies!;
    // Throws if the row has got a cycle.
    const isStored = encodeRow(this.#tables.backend, row.name, row.value, copies) === row.text;
    restore(
      contentsOf(row.value, (object) => copies.has(object)),
      copies,
    );
    return { ...row, contents: isStored ? contentsOf(row.value) : row.contents, copies: undefined };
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
    if (text === null) return this.#held.drop(name, key);
    if ((this.#dropped ?? this.#replaced) !== null) this.#forget(contentsOf(value));
    if (this.#tables.declared.get(name)!.copy === true && this.#held.get(name, key)?.value !== value)
      return this.#held.drop(name, key);
    this.#held.store(name, key, value, text, isAdded ? (object) => this.copy(object) : undefined);
  }

  #forget(contents: Contents): void {
    this.#dropped?.forget(contents);
    this.#replaced?.forget(contents);
  }

  /** Nothing in a generator's code shows that its object no longer stands for the row, so changing it must fail. */
  onReplacedByTrigger(name: string, key: string): void {
    for (const holder of this.#tables.generators) {
      const row = holder.#held.get(name, key);
      if (row !== undefined)
        (holder.#replaced ??= new DroppedObjects()).add({ name, key, contents: contentsOf(row.value) });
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
      const { name, key, value, copies } = row;
      // Outside the running generator, for which reading a field's map or date would open a call.
      const text = within({ context: timelessContext(""), ended: true }, () =>
        encodeRow(this.#tables.backend, name, value, copies),
      );
      if (text !== row.text) write(name, key, text);
      for (const other of this.#tables.generators) other.#forget(row.contents);
      hasAny ||= text !== row.text;
      this.#held.hold({
        ...row,
        text,
        contents: contentsOf(value, copies && ((object) => copies.has(object))),
      });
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

  /** The rows of these tables that no run holds once this one has committed. */
  released(names: readonly string[]): HeldRow[] {
    if (this.#recent !== null) return [];
    return names
      .flatMap((name) => this.#held.keys(name).flatMap((key) => this.#held.get(name, key) ?? []))
      .filter((row) => this.#holdersOf(row).length === 0)
      .map((row) => {
        // The program's own objects may change for other ends.
        const decoded = new Set(row.decoded?.map(({ object }) => object));
        return { ...row, contents: row.contents.filter(({ object }) => decoded.has(object)) };
      });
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

  /** Freezes the rows that a generator lets go, so that a change throws instead of being lost. */
  #trim(): void {
    if (this.#recent === null) return;
    for (const row of this.#held.trim((each) => this.#canFreeze(each))) {
      if (row.decoded !== null && !this.#isShared(row)) freeze(row.decoded);
      (this.#dropped ??= new DroppedObjects()).add(row);
    }
  }

  #isShared({ name, key, value }: HeldRow): boolean {
    return this.#ofOthers(name, key)?.value === value;
  }

  /** The program's own objects may have other uses. */
  #canFreeze(row: HeldRow): boolean {
    if (row.decoded === null || this.#isShared(row)) return false;
    const decoded = new Set(row.decoded.map(({ object }) => object));
    return row.contents.every(({ object, kind }) => kind !== "bytes" && decoded.has(object));
  }

  /** Has the next commit store the changes of all rows that it holds. */
  compareAll(): void {
    this.#held.compareCold();
  }

  /** As a step ends. Throws if it finds a change of a row that was let go. */
  checkDropped(isLast: boolean): void {
    const replaced = this.#replaced?.findChanged(isLast);
    // It still holds the row if the trigger's call has failed.
    const isLost = replaced !== undefined && !this.#held.has(replaced.contents[0]!.object);
    const row = isLost ? replaced : this.#dropped?.findChanged(isLast);
    if (row === undefined) return;
    const problem = `A change of the row ${JSON.stringify(row.key)} of ${row.name} was not stored.`;
    if (isLost)
      throw refusal(new KvorumError("conflict", `${problem} A trigger has replaced it. Read the row again.`));
    throw refusal(new KvorumError("too-large", `${problem} ${LIMIT}`));
  }

  /** Adds the likely cause to the error of a write to a frozen object. */
  explain(thrown: unknown): void {
    if (
      this.#dropped !== null &&
      thrown instanceof TypeError &&
      /read.?only|not extensible|delete/.test(thrown.message)
    )
      thrown.message += `. ${LIMIT}`;
  }
}
