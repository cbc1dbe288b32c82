/**
 * Orders the entries of long strings (TB13). A stored entry has only their beginning, and a hash. Those with the same
 * beginning form a *tie*, which is read whole, and in which an *exact* entry has the string in the place of the hash.
 */
import { keyInEntry, sortable, tieOf } from "../../../api/objects/indexes.ts";
import { type Span, tableField, valueInRow } from "../../../api/objects/tables.ts";
import { decodeValue } from "../../classes/encoding.ts";
import { type Text, tooLarge } from "./catalog.ts";
import { MAX_BYTES, MAX_ROWS } from "./draft.ts";
import { compare, contains, indexedValues } from "./order.ts";
import { MAX_FIELDS_PER_PAGE, MAX_FIELDS_PER_READ, type Page } from "./revisions.ts";

/** One index in one revision. */
export interface StoredOrder {
  readonly id: number;
  readonly field: string;
  page(span: Span, limit: number, isReverse: boolean): Promise<Page>;
  rows(keys: readonly string[]): Promise<Text[]>;
}

/** The stored entries among which those of an exact span lie. */
export const widened = ({ from, to }: Span): Span => ({
  from: tieOf(from)?.from ?? from,
  to: tieOf(to)?.to ?? to,
});

const isEmpty = ({ from, to }: Span): boolean => compare(from, to) >= 0;

const common = (one: Span, other: Span): Span => ({
  from: compare(one.from, other.from) > 0 ? one.from : other.from,
  to: compare(one.to, other.to) < 0 ? one.to : other.to,
});

const tooManyTies = ({ field }: StoredOrder): Error =>
  tooLarge(
    `To sort strings that agree in their first 128 characters, Kvorum reads all their rows, and at most 10,000 and 8 MiB. Leave the common beginning out of ${field}.`,
  );

/** As a page of the stored entries, but its spans and entries are exact. */
export async function exactPage(
  index: StoredOrder,
  span: Span,
  limit: number,
  isReverse: boolean,
): Promise<Page> {
  if (isEmpty(span)) return { texts: new Map(), covered: span, rest: null };
  const page = await index.page(widened(span), limit, isReverse);
  const entries = [...page.texts.keys()];
  // Neither its bounds nor its entries lie in a tie, as in most indexes.
  if (![span.from, span.to, ...entries].some((entry) => tieOf(entry) !== undefined)) return page;
  const covered = widened(page.covered);
  const unread = isReverse
    ? { from: covered.from, to: page.covered.from }
    : { from: page.covered.to, to: covered.to };
  const exact = await exactEntries(index, entries.concat(await entriesIn(index, unread)));
  const rest = isReverse ? { from: span.from, to: covered.from } : { from: covered.to, to: span.to };
  return {
    texts: new Map(exact.filter((entry) => contains(span, entry)).map((entry) => [entry, ""])),
    covered: common(covered, span),
    rest: isEmpty(rest) ? null : rest,
  };
}

/** The ties that the bounds of the span divide. */
export function tiesAround({ from, to }: Span): Span[] {
  const [first, last] = [tieOf(from), tieOf(to)];
  return [first, last?.from === first?.from ? undefined : last].filter((tie) => tie !== undefined);
}

/** How many entries of `widened(span)` lie outside the span. */
export async function countOutside(index: StoredOrder, span: Span): Promise<number> {
  let count = 0;
  for (const tie of tiesAround(span))
    for (const entry of await exactEntries(index, await entriesIn(index, common(tie, widened(span)))))
      if (!contains(span, entry)) count++;
  return count;
}

async function entriesIn(index: StoredOrder, span: Span): Promise<string[]> {
  const entries: string[] = [];
  for (let left: Span | null = span; left !== null && !isEmpty(left);) {
    const { texts, rest }: Page = await index.page(left, MAX_FIELDS_PER_PAGE, false);
    if (entries.push(...texts.keys()) > MAX_ROWS) throw tooManyTies(index);
    left = rest;
  }
  return entries;
}

/** Reads one row for each long string. */
async function exactEntries(index: StoredOrder, entries: readonly string[]): Promise<string[]> {
  const valueIn = (entry: string): string => entry.slice(0, entry.indexOf("\0"));
  const tied = entries.filter((entry) => tieOf(entry) !== undefined);
  const keys = [...new Set(new Map(tied.map((entry) => [valueIn(entry), keyInEntry(entry)])).values())];
  const exact = new Map<string, string>();
  let bytes = 0;
  for (let from = 0; from < keys.length; from += MAX_FIELDS_PER_READ)
    for (const text of await index.rows(keys.slice(from, from + MAX_FIELDS_PER_READ))) {
      if ((bytes += text!.length) > MAX_BYTES) throw tooManyTies(index);
      for (const value of indexedValues(decodeValue(valueInRow(text!)), index.field))
        if (typeof value === "string")
          exact.set(tableField(index.id, sortable(value)!), tableField(index.id, sortable(value, true)!));
    }
  return entries.map((entry) => `${exact.get(valueIn(entry)) ?? valueIn(entry)}\0${keyInEntry(entry)}`);
}
