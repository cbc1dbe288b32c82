/** Finds changes of rows that their run no longer holds, and that nothing stores. */
import { KvorumError } from "../../../core/errors.ts";
import { partOf } from "../../state/parts/part.ts";
import type { Backend } from "../base/backend.ts";
import { type Contents, hasChanged } from "./contents.ts";
import type { HeldRow } from "./held-rows.ts";

/** Each commit compares them. */
const MAX_WATCHED = 100;

type Watched = Pick<HeldRow, "name" | "key" | "contents">;

export function reportIfChanged(backend: Backend, object: string, rows: readonly Watched[]): boolean {
  const row = rows.find(({ contents }) => hasChanged(contents));
  if (row === undefined) return false;
  const problem = `The row ${JSON.stringify(row.key)} of ${row.name} was changed after its call had ended, which is not stored.`;
  backend.report(
    new KvorumError(
      "bad-request",
      problem,
      "Await what the method starts, and read a row in the call that changes it.",
    ),
    object,
  );
  return true;
}

/** In development, the last rows that the methods of an object have read, which a cache or a timer may still have. */
export class ReleasedRows {
  #rows: Watched[] = [];

  /** A call commits, and lets `released` go. It may have stored a changed row again. */
  onCommit(
    backend: Backend,
    object: string,
    released: readonly Watched[],
    isWritten: (row: Watched) => boolean,
  ): void {
    const rows = this.#rows.filter((row) => !isWritten(row));
    this.#rows = (reportIfChanged(backend, object, rows) ? [] : rows).concat(released).slice(-MAX_WATCHED);
  }
}

/** So many dropped objects are compared for each step, on average. */
const COMPARED_PER_STEP = 1_000;

/**
 * What a generator has dropped and could not freeze. Held weakly, so an import or a scan of any length fits in
 * memory.
 */
export class DroppedObjects {
  readonly #watched = new WeakMap<object, Watched>();
  #refs: WeakRef<Watched>[] = [];
  /** Held strongly, since the program may have no further use for them. */
  #changed: Watched[] = [];
  /** Grows with steps and objects, and pays for the next comparison. */
  #credit = 0;

  add({ name, key, contents }: Watched): void {
    for (const noted of contents) {
      const { object, kind } = noted;
      if (partOf(object) !== undefined || (kind !== "bytes" && Object.isFrozen(object))) continue;
      const watched = { name, key, contents: [noted] };
      this.#watched.set(object, watched);
      this.#refs.push(new WeakRef(watched));
      this.#compare(2);
    }
  }

  /** The program has stored them again. */
  forget(contents: Contents): void {
    for (const { object } of contents) this.#watched.delete(object);
  }

  /** A row whose change is lost, as a step ends. */
  findChanged(isLast: boolean): Watched | undefined {
    this.#compare(isLast ? Infinity : COMPARED_PER_STEP);
    return this.#changed.find((row) => this.#isWatched(row));
  }

  #isWatched(row: Watched | undefined): boolean {
    return row !== undefined && this.#watched.get(row.contents[0]!.object) === row;
  }

  #compare(credit: number): void {
    if ((this.#credit += credit) < this.#refs.length) return;
    this.#credit = 0;
    this.#refs = this.#refs.filter((ref) => this.#isWatched(ref.deref()));
    this.#changed = this.#refs.map((ref) => ref.deref()!).filter(({ contents }) => hasChanged(contents));
  }
}
