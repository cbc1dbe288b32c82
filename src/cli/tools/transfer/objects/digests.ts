/**
 * The digests by which an import tells what a class has stored from what a person or a program has written. The former
 * is taken as it is, since a field may hold more kinds than its initial value shows.
 */
import { addToShape } from "../../../../api/objects/shape.ts";
import { hash64 } from "../../../../core/encoding/hash64.ts";
import { digestOf } from "../../../../objects/state/patches/format.ts";
import { isObject } from "../json-values.ts";

function sortedText(json: unknown): string {
  if (Array.isArray(json)) return `[${json.map(sortedText).join()}]`;
  if (!isObject(json)) return JSON.stringify(json);
  const names = Object.keys(json).sort();
  return `{${names.map((name) => JSON.stringify(name) + sortedText(json[name])).join()}}`;
}

/** A digest of texts in any order. */
export class Sum {
  #high = 0;
  #low = 0;

  add(text: string): void {
    const { high, low } = hash64(Buffer.from(text));
    this.#high = (this.#high + high) >>> 0;
    this.#low = (this.#low + low) >>> 0;
  }

  /** The order of a row's members makes no difference, since `jq -S` and PostgreSQL's `jsonb` change it. */
  addRow(key: string, json: unknown): void {
    this.add(`${key}\0${sortedText(json)}`);
  }

  toString(): string {
    return `${this.#high.toString(36)}.${this.#low.toString(36)}`;
  }
}

/** Changes with the field's name and kinds, but not with its values. */
export const digestOfField = (name: string, json: unknown): string =>
  digestOf(JSON.stringify([name, addToShape(json)])).slice(0, 6);

export const digestOfFields = (fields: object): string =>
  Object.entries(fields)
    .map(([name, json]) => digestOfField(name, json))
    .join(".");
