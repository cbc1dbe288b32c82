/** The size of a served object, from a few reads for each table. */
import { entriesInJson } from "../../../../api/objects/indexes.ts";
import { textOf } from "../../../../api/objects/messages.ts";
import type { ServedSummary } from "../../../../api/objects/served.ts";
import { fieldRange, keyIn, spanOf, type StoredTable, valueInRow } from "../../../../api/objects/tables.ts";
import * as hashCalls from "../../../../api/types/hash/calls.ts";
import type { Ask } from "../browsing/shown.ts";

const ROWS_AT_EACH_END = 5;
/** The size of a number under a key that `add` has made. It stands in if no sampled row has an entry. */
const USUAL_ENTRY_BYTES = 33;

const sum = <Field extends string>(all: readonly Record<Field, number>[], field: Field): number =>
  all.reduce((total, each) => total + each[field], 0);

/** The index entries of a table, if all of its rows are like the first and the last. */
async function sampleOf(ask: Ask, { id, rows, indexes }: StoredTable) {
  const ends = [false, true].map((isReverse) => ask(fieldRange(spanOf(id), ROWS_AT_EACH_END, isReverse)));
  const sample = new Map((await Promise.all(ends)).flatMap(({ fields }) => fields));
  const entries = [...sample].flatMap(([field, stored]) => {
    const row: unknown = JSON.parse(valueInRow(textOf(stored)));
    return indexes.flatMap((index) => entriesInJson(index, keyIn(field), row));
  });
  const scale = rows / Math.max(1, sample.size);
  return {
    count: scale * entries.length,
    bytes: scale * Buffer.byteLength(entries.join("")),
    isWhole: scale <= 1,
  };
}

/**
 * Commits count the bytes of the state and the rows, but not of the indexes. Their entries are nearly all of the hash's
 * other fields, so only the mean length of an entry is taken from a sample.
 */
export async function sizeOf(ask: Ask, { size, tables }: ServedSummary): Promise<number> {
  const indexed = tables.filter(({ indexes }) => indexes.length > 0);
  const samples = await Promise.all(indexed.map((table) => sampleOf(ask, table)));
  let indexBytes = sum(samples, "bytes");
  if (!samples.every(({ isWhole }) => isWhole)) {
    const entries = Math.max(0, (await ask(hashCalls.size())) - sum(tables, "rows"));
    indexBytes = entries * (indexBytes === 0 ? USUAL_ENTRY_BYTES : indexBytes / sum(samples, "count"));
  }
  return size + sum(tables, "bytes") + Math.round(indexBytes);
}
