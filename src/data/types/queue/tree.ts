/**
 * An ordered set of (rank, number), as a B+ tree whose pages are records. The store is ordered too, but
 * loading a range stalls the shard and, at the head of a queue, scans the tombstones of all taken jobs; a
 * tree needs only point look-ups. Pages are freed when empty and never merged, since entries mostly leave
 * from the front.
 */
import type { ByteReader, ByteWriter } from "../../../core/bytes.ts";
import { MissingRecord } from "../../engine/keys/damage.ts";
import type { Draft } from "../../engine/keys/draft.ts";
import { numberedId } from "../../engine/records/record-ids.ts";
import { JobPage, PAGE_ENTRIES } from "./page.ts";

export interface Entry {
  readonly rank: number;
  readonly number: number;
}

export const BEFORE_ALL: Entry = { rank: 0, number: 0 };

const ROOT = 0;
const UNKNOWN = -1;

export class JobTree {
  size = 0;
  #lastPage = ROOT;
  #least = Infinity;
  readonly #draft: Draft;
  readonly #letter: string;
  #pages: Map<number, JobPage> | undefined;

  /** `summary` is at what `summarize` wrote; without it the tree is empty. */
  constructor(draft: Draft, letter: string, summary?: ByteReader) {
    this.#draft = draft;
    this.#letter = letter;
    if (summary === undefined) return;
    this.size = summary.varint();
    if (this.size === 0) return;
    this.#lastPage = summary.varint();
    this.#least = summary.f64();
  }

  summarize(writer: ByteWriter): void {
    writer.varint(this.size);
    if (this.size === 0) return;
    writer.varint(this.#lastPage);
    writer.f64(this.least);
  }

  /** The lowest rank, or infinity. It is kept in the summary, so checking for due jobs reads no page. */
  get least(): number {
    if (this.#least === UNKNOWN) this.#least = this.size === 0 ? Infinity : this.#firstLeaf().rankAt(0);
    return this.#least;
  }

  /** The number of the first entry. The tree is not empty. */
  get first(): number {
    return this.#firstLeaf().numberAt(0);
  }

  insert(rank: number, number: number): void {
    if (rank < this.#least) this.#least = rank;
    const root = this.size++ === 0 ? this.#create(JobPage.empty(ROOT, true)) : this.#page(ROOT);
    const right = this.#insert(root, rank, number, true);
    if (right === null) return;
    const left = this.#create(root.split(0, ++this.#lastPage));
    const above = JobPage.empty(ROOT, false);
    above.insert(0, 0, 0, left.number);
    above.insert(1, right.rankAt(0), right.numberAt(0), right.number);
    this.#replaceRoot(above);
  }

  remove(rank: number, number: number): void {
    if (rank === this.#least) this.#least = UNKNOWN;
    this.size--;
    let root = this.#page(ROOT);
    this.#remove(root, rank, number);
    while (!root.isLeaf && root.size === 1) {
      const only = this.#page(root.childAt(0));
      this.#draft.delete(this.#id(only.number));
      root = only.split(0, ROOT);
      this.#replaceRoot(root);
    }
  }

  /** Up to `count` entries that follow this one, which need not be there. */
  after({ rank, number }: Entry, count: number): Entry[] {
    const found: Entry[] = [];
    const visit = (page: JobPage): void => {
      const from = page.after(rank, number) - (page.isLeaf ? 0 : 1);
      for (let at = from; at < page.size && found.length < count; at++) {
        if (page.isLeaf) found.push({ rank: page.rankAt(at), number: page.numberAt(at) });
        else visit(this.#page(page.childAt(at)));
      }
    };
    if (this.size > 0) visit(this.#page(ROOT));
    return found;
  }

  /** Returns the page's new right neighbour, if it had to be split. */
  #insert(page: JobPage, rank: number, number: number, isLast: boolean): JobPage | null {
    const at = page.after(rank, number);
    const appends = isLast && at === page.size;
    if (page.isLeaf) {
      page.insert(at, rank, number);
    } else {
      const right = this.#insert(this.#page(page.childAt(at - 1)), rank, number, appends);
      if (right === null) return null;
      page.insert(at, right.rankAt(0), right.numberAt(0), right.number);
    }
    this.#draft.update(this.#id(page.number), page);
    if (page.size <= PAGE_ENTRIES) return null;
    // Entries that come in order leave full pages behind.
    return this.#create(page.split(appends ? PAGE_ENTRIES : PAGE_ENTRIES / 2, ++this.#lastPage));
  }

  #remove(page: JobPage, rank: number, number: number): void {
    const at = page.after(rank, number) - 1;
    if (page.isLeaf) {
      if (at < 0 || page.numberAt(at) !== number) throw new MissingRecord("a queue lacks the entry of a job");
    } else {
      const child = this.#page(page.childAt(at));
      this.#remove(child, rank, number);
      if (child.size > 0) return;
    }
    page.remove(at);
    if (page.size === 0) this.#draft.delete(this.#id(page.number));
    else this.#draft.update(this.#id(page.number), page);
  }

  #firstLeaf(): JobPage {
    let page = this.#page(ROOT);
    while (!page.isLeaf) page = this.#page(page.childAt(0));
    return page;
  }

  #page(number: number): JobPage {
    return this.#pages?.get(number) ?? this.#hold(new JobPage(number, this.#draft.get(this.#id(number))));
  }

  #create(page: JobPage): JobPage {
    this.#draft.create(this.#id(page.number), page);
    return this.#hold(page);
  }

  #replaceRoot(page: JobPage): void {
    this.#draft.update(this.#id(ROOT), this.#hold(page));
  }

  #hold(page: JobPage): JobPage {
    (this.#pages ??= new Map()).set(page.number, page);
    return page;
  }

  #id(page: number): string {
    return numberedId(this.#letter, page);
  }
}
