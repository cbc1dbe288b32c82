/** A position in a tree, as the path from the root. Valid until the tree changes. */
import { sameBytes } from "../../../core/bytes.ts";
import { MissingRecord } from "../keys/damage.ts";
import type { Page } from "./page.ts";
import type { Pages } from "./pages.ts";

export class Cursor {
  readonly #pages: Pages;
  page: Page;
  index: number;
  /** The place of `page` in its parent. */
  readonly above: Cursor | null;

  constructor(pages: Pages, page: Page, index: number, above: Cursor | null) {
    this.#pages = pages;
    this.page = page;
    this.index = index;
    this.above = above;
  }

  /** False beyond either end. */
  get valid(): boolean {
    return this.index >= 0 && this.index < this.page.size;
  }

  get rank(): number {
    return this.page.countBefore(this.index) + (this.above?.rank ?? 0);
  }

  /**
   * The key without its first `skip` bytes. Keys and values stay valid when the tree changes, and must not be
   * modified.
   */
  key(skip = 0): Uint8Array {
    try {
      return this.#pages.key(this.page, this.index, skip);
    } catch (error) {
      throw this.#explained(error);
    }
  }

  value(): Uint8Array {
    try {
      return this.#pages.value(this.page, this.index);
    } catch (error) {
      throw this.#explained(error);
    }
  }

  /** A header may count an entry that the tree lacks. */
  #explained(error: unknown): unknown {
    return error instanceof RangeError && !this.valid ? new MissingRecord("a tree lacks an entry") : error;
  }

  /** Negative if the entry's key is before `key`, 0 if it is the same. */
  compare(key: Uint8Array): number {
    return this.#pages.compare(this.page, this.index, key);
  }

  hasValue(value: Uint8Array): boolean {
    return this.page.countUnlike(value, this.index, 1, 1) === 0 && sameBytes(this.value(), value);
  }

  /**
   * Passes at most `most` entries that do not have this value, and answers how many. It stays within the page,
   * and reads no record.
   */
  skipUnlike(value: Uint8Array, step: 1 | -1, most: number): number {
    const { page, index } = this;
    const count = Math.min(most, step === 1 ? page.size - 1 - index : index);
    const skipped = page.countUnlike(value, index, step, count);
    this.index += step * skipped;
    return skipped;
  }

  /** Goes to the next entry or the previous one, and answers `valid`. */
  move(step: 1 | -1): boolean {
    this.index += step;
    if (this.valid) return true;
    const { above } = this;
    if (above === null || above.isOutermost(step)) {
      this.index = step === 1 ? this.page.size : -1;
      return false;
    }
    above.move(step);
    this.page = this.#pages.child(above.page, above.index);
    this.index = step === 1 ? 0 : this.page.size - 1;
    return true;
  }

  /** Nothing follows in this direction. */
  isOutermost(step: 1 | -1): boolean {
    return this.index === (step === 1 ? this.page.size - 1 : 0) && (this.above?.isOutermost(step) ?? true);
  }
}
