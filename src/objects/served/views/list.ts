/**
 * A paged view. The keys of its table are divided into pages, each of which is computed by itself and ends where the
 * next begins, so no row is missed or shown twice. All its readers share the pages, and differ in how many they have.
 */
import { getOrInsert } from "../../../core/algorithms/maps.ts";
import type { Span } from "../../../api/objects/tables.ts";
import { PAGER, type Pager, type TablePage } from "../../classes/page.ts";
import type { TableEntry } from "../../classes/table.ts";
import { recordOf } from "../../state/errors.ts";
import { Branch, isBranch, type Tree } from "../../views/tree.ts";
import { badRequest, compare } from "../tables/order.ts";
import type { Changes, Computation, Outcome, Snapshot } from "./snapshot.ts";
import type { Extent } from "../network/view-wire.ts";

const MAX_PAGES = 200;

/** What a reader gets for the first time. "more": the pages beyond `past`. */
export type Unseen = "all" | "more" | "nothing";

/** What visitors share of a query. */
export interface Result {
  /** Forgets what the changes touch, and returns whether there was any. */
  invalidate(changes: Changes): boolean;
  /**
   * Computes what it lacks, and what is `unseen` by the reader and stems from an earlier snapshot (NV7). Never
   * rejects.
   */
  outcomeAt(snapshot: Snapshot, extent: Extent, unseen: Unseen): Promise<Outcome>;
}

class Range {
  /** The last key of the page before it. */
  readonly near: string | undefined;
  /** Its own last key. Null: it reaches to the end of the table. Undefined until it is first read. */
  far: Extent["far"];
  next: Range | null;
  running: Promise<Computation> | null = null;
  computation: Computation | null = null;
  /** How many rows it had when it was last read, whether or not the view has returned them. */
  rows: number | undefined;
  /** The list up to this page, and the number of renewed pages that it includes. */
  joined: { readonly outcome: Outcome; readonly renewals: number } | null = null;

  constructor(near?: string, far?: Extent["far"], next: Range | null = null) {
    this.near = near;
    this.far = far;
    this.next = next;
  }
}

const REVERSED =
  "A paged view has to return its rows in the order in which it has read them. Reverse the list in the page.";

/**
 * Notices only rows that have their keys as `key` or `id`. One that stands in another row may be a key of another
 * table.
 */
function isReversed({ slots }: Branch, read: readonly TableEntry<string>[]): boolean {
  const keys = read.map(({ key }) => key);
  const [first, last] = [slots[0], slots.at(-1)].map((row) => {
    const members = isBranch(row) && row.kind === "object" ? row.slots : [];
    return keys.indexOf(
      members.find((_, at) => at % 2 === 1 && ["key", "id"].includes(members[at - 1] as string)) as string,
    );
  });
  const isReference = (at: number): boolean =>
    read.some(({ key, value }) => key !== keys[at] && value.includes(JSON.stringify(keys[at])));
  return last! >= 0 && first! > last! && !isReference(first!) && !isReference(last!);
}

type Compute = (snapshot: Snapshot, page: TablePage) => Promise<Computation>;

/** The pages in one direction: from an end of the table, or from the bound that the view names as `around`. */
class Side implements Result {
  /** Whether its pages go towards the first key. */
  isBackwards = false;
  /** The positions of the bound at which the other side begins, if there is one. */
  around: Span | undefined;
  readonly #isPrevious: boolean;
  readonly #compute: Compute;
  readonly #maxBytes: number;
  readonly #first = new Range();
  /** The number of rows that the view asks for. */
  #count = 0;
  #order: string | undefined;
  #renewals = 0;

  constructor(compute: Compute, maxBytes: number, isPrevious: boolean) {
    this.#isPrevious = isPrevious;
    this.#compute = compute;
    this.#maxBytes = maxBytes;
  }

  invalidate(changes: Changes): boolean {
    let isTouched = false;
    let count = 0;
    for (let page: Range | null = this.#first; page !== null; page = page.next) {
      let isStale = page.computation?.isTouchedBy(changes) === true;
      // Pages whose rows are gone must not count towards the limit.
      for (; page.next?.rows === 0; isStale = true) [page.far, page.next] = [page.next.far, page.next.next];
      if (++count === MAX_PAGES && page.next !== null) page.next = new Range(page.far!);
      if (isStale) page.running = page.computation = null;
      if ((isTouched ||= isStale)) page.joined = null;
    }
    return isTouched;
  }

  /** The first page tells the direction and the bound. */
  #begin(snapshot: Snapshot): Promise<Computation> {
    return (this.#first.running ??= this.#run(this.#first, snapshot));
  }

  /** Whether the list now begins outside of the rows that a reader has, since the view names another bound or order. */
  async hasLeft(snapshot: Snapshot, { far, order, previous }: Extent): Promise<boolean> {
    if (far === undefined) return false;
    await this.#begin(snapshot);
    if (order !== undefined && order !== (this.#order ?? order)) return true;
    if (this.around === undefined) return typeof previous?.far === "string";
    const [low, high] = this.isBackwards ? [far, previous?.far] : [previous?.far, far];
    return (
      (typeof low === "string" && compare(this.around.to, low) <= 0) ||
      (typeof high === "string" && compare(this.around.from, high) > 0)
    );
  }

  async outcomeAt(snapshot: Snapshot, { rows, far, past }: Extent, unseen: Unseen): Promise<Outcome> {
    await this.#begin(snapshot);
    // The reader asked for those rows before the list began anew elsewhere.
    if (typeof far === "string" && !this.#reaches(far, past)) past = undefined;
    const pages: Branch[] = [];
    const renewals = this.#renewals;
    const joined = (page: Range, limit?: string): Outcome => {
      if (page.joined?.renewals !== renewals || renewals !== this.#renewals)
        page.joined = { outcome: this.#join(pages, page, limit), renewals };
      return page.joined.outcome;
    };
    let [length, read, size, isPast] = [0, 0, 0, past === undefined];
    for (let page = this.#first, last = page; ; last = page, page = page.next!) {
      const isBeyond = page.near !== undefined && this.#reaches(page.near, past);
      if ((unseen === "all" || (unseen === "more" && isBeyond)) && snapshot.isAfter(page.computation)) {
        page.running = page.computation = null;
        this.#renewals++;
      }
      const { outcome } = page.computation ?? (await (page.running ??= this.#run(page, snapshot)));
      if ("error" in outcome) return outcome;
      const tree = outcome.tree as Branch;
      size += tree.size;
      // Two sides share the limit, but each has its first page.
      if (pages.length > 0 && size > this.#maxBytes / (this.around ? 2 : 1))
        return this.#join(pages, last, `limits.viewBytes (${this.#maxBytes})`);
      pages.push(tree);
      length += tree.slots.length;
      read += page.rows ?? 0;
      isPast ||= tree.slots.length > 0 && isBeyond;
      if (page.next === null) return joined(page);
      const isFull = pages.length === MAX_PAGES;
      // The first page may have lost rows while others were reading it, which a new reader must not notice.
      const isFar = far === undefined ? read >= this.#count : this.#reaches(page.far!, far);
      if (isFull || (length >= rows && isPast && isFar))
        return joined(page, isFull ? `${MAX_PAGES} pages` : undefined);
    }
  }

  #reaches(key: string, far: Extent["far"]): boolean {
    if (far === undefined || far === null) return far === undefined;
    return this.isBackwards ? compare(key, far) <= 0 : compare(key, far) >= 0;
  }

  #join(pages: Branch[], { far, next }: Range, limit?: string): Outcome {
    const slots: Tree[] = (this.isBackwards ? pages.toReversed() : pages).flatMap((page) => page.slots);
    const size = pages.reduce((sum, page) => sum + page.size - 3, 3);
    return {
      tree: new Branch("array", slots, size),
      end: { far, order: this.#order, hasMore: next !== null, limit },
    };
  }

  /**
   * A page that has been read keeps its keys until it has twice its rows. It then passes the further ones to a new
   * page.
   */
  async #run(page: Range, snapshot: Snapshot): Promise<Computation> {
    let [isRead, hasEnded] = [false, false];
    let bound: Span | undefined;
    let entries: readonly TableEntry<string>[] = [];
    const pager: Pager = async (count, isLast, readOwn, around, order) => {
      const [read, isBackwards] = this.#isPrevious ? [around?.read, !isLast] : [readOwn, isLast];
      bound = around && { from: around.from, to: around.to };
      if (read === undefined) return [];
      if (isRead || !(count >= 1))
        throw badRequest("A paged view passes its page to one read of at least one row.");
      // In another order, the bounds would make the pages overlap, or span the whole table.
      if (order !== this.#order) [page.far, page.next] = [undefined, null];
      [isRead, this.isBackwards, this.#count, this.#order] = [true, isBackwards, count, order];
      const [near, far] = [page.near, page.far ?? undefined];
      const limit = page.far === undefined ? count : 2 * count;
      const rows = await read(
        limit + 1,
        isBackwards ? { before: near, from: far } : { after: near, to: far },
      );
      // The view has timed out, or has not awaited its read.
      if (hasEnded) return [];
      entries = rows;
      page.rows = rows.length > limit ? count : rows.length;
      page.far ??= rows.length > limit ? undefined : null;
      if (rows.length <= limit) return rows;
      const kept = isBackwards ? rows.slice(-count) : rows.slice(0, count);
      const { position: key } = kept.at(isBackwards ? 0 : -1)!;
      [page.far, page.next] = [key, new Range(key, limit === count ? undefined : (far ?? null), page.next)];
      return kept;
    };
    const computation = await this.#compute(snapshot, { [PAGER]: pager });
    hasEnded = true;
    if (page === this.#first) this.around = bound;
    // A view that has returned without reading would return the same for each page.
    if ((!isRead || page.far === undefined) && "tree" in computation.outcome)
      [page.far, page.next] = [undefined, null];
    if ("tree" in computation.outcome && isReversed(computation.outcome.tree as Branch, entries))
      computation.outcome = { error: recordOf(badRequest(REVERSED)) };
    return (page.computation = computation);
  }
}

export class PagedResult implements Result {
  readonly #main: Side;
  readonly #previous: Side;
  /** Readers with the same pages get the same outcome, and so share its differences. */
  readonly #joined = new WeakMap<Outcome, WeakMap<Outcome, Outcome>>();

  constructor(compute: Compute, maxBytes: number) {
    this.#main = new Side(compute, maxBytes, false);
    this.#previous = new Side(compute, maxBytes, true);
  }

  invalidate(changes: Changes): boolean {
    return [this.#main.invalidate(changes), this.#previous.invalidate(changes)].includes(true);
  }

  async outcomeAt(snapshot: Snapshot, extent: Extent, unseen: Unseen): Promise<Outcome> {
    const read = (side: Side, wanted: Extent): Promise<Outcome> =>
      side.outcomeAt(snapshot, wanted, unseen === "more" && wanted.past === undefined ? "nothing" : unseen);
    // To keep its rows, the reader would have to get all that lie between.
    if (await this.#main.hasLeft(snapshot, extent))
      [extent, unseen] = [{ rows: extent.rows, previous: { rows: extent.previous!.rows } }, "all"];
    const main = await read(this.#main, extent);
    if ("error" in main || this.#main.around === undefined) return main;
    const previous = await read(this.#previous, extent.previous!);
    if ("error" in previous) return previous;
    const joined = getOrInsert(this.#joined, main, () => new WeakMap());
    if (!joined.has(previous)) {
      const [own, other] = [main.tree as Branch, previous.tree as Branch];
      const size = own.size + other.size - 3;
      const slots = (this.#main.isBackwards ? [own, other] : [other, own]).flatMap((side) => side.slots);
      const end = { ...main.end!, previous: { ...previous.end!, rows: other.slots.length } };
      joined.set(previous, { tree: new Branch("array", slots, size), end });
    }
    return joined.get(previous)!;
  }
}
