/** What one run has written to one table. */
import { type Span, tableField, valueInRow } from "../../../api/objects/tables.ts";
import { decodeValue } from "../../classes/encoding.ts";
import type { Text } from "./catalog.ts";
import { compare, entriesOf, positionOf } from "./order.ts";

/** The table itself if `field` is null, and otherwise one of its indexes. */
interface Listing {
  readonly id: number;
  readonly field: string | null;
  readonly isExact?: boolean | undefined;
}

export class Written {
  /** The stored rows that the run has read, with the number of their revision. The commit need not read them again. */
  readonly seen = new Map<string, readonly [revision: number, Text]>();
  /** For each range, the part after the stored rows that the run has replaced. A loop that deletes reads those once. */
  readonly unreplaced = new Map<string, Span>();
  /** The keys that it has written, until `count` has looked whether they are stored. */
  readonly uncounted = new Set<string>();
  /** Its rows, less the stored ones that `count` has found it to replace. */
  growth = 0;
  /** The stored rows that it replaces in one revision, as far as the count of a range has needed them. */
  replaced: { readonly revision: number; readonly rows: Written } | undefined;
  readonly isCleared: boolean;
  /** For `add`. */
  next: number;
  readonly #rows = new Map<string, Text>();
  /** Kept sorted from the first read on, so that a read costs what it finds and not what the run has written. */
  readonly #sorted = new Map<string, Listing & { readonly fields: string[] }>();

  constructor(next: number, isCleared = false) {
    this.next = next;
    this.isCleared = isCleared;
  }

  get rows(): ReadonlyMap<string, Text> {
    return this.#rows;
  }

  put(key: string, text: Text): void {
    if (!this.#rows.has(key)) this.uncounted.add(key);
    const old = this.#rows.get(key) ?? null;
    this.#rows.set(key, text);
    this.growth += Number(text !== null) - Number(old !== null);
    for (const listing of this.#sorted.values()) {
      const { fields } = listing;
      for (const field of fieldsOf(listing, key, old)) fields.splice(positionOf(fields, field), 1);
      for (const field of fieldsOf(listing, key, text)) fields.splice(positionOf(fields, field), 0, field);
    }
  }

  /** Up to `limit` fields that its rows will have at one end of the span. */
  fieldsIn(listing: Listing, span: Span, limit: number, isReverse: boolean): string[] {
    const name = JSON.stringify(listing);
    if (!this.#sorted.has(name)) {
      const fields = [...this.#rows].flatMap(([key, text]) => fieldsOf(listing, key, text));
      this.#sorted.set(name, { ...listing, fields: fields.sort(compare) });
    }
    const { fields } = this.#sorted.get(name)!;
    const [from, to] = [positionOf(fields, span.from), positionOf(fields, span.to)];
    return isReverse
      ? fields.slice(Math.max(from, to - limit), to)
      : fields.slice(from, Math.min(to, from + limit));
  }
}

function fieldsOf({ id, field, isExact }: Listing, key: string, text: Text): string[] {
  if (text === null) return [];
  return field === null
    ? [tableField(id, key)]
    : entriesOf({ id, field, isExact }, key, decodeValue(valueInRow(text)));
}
