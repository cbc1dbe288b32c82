/** Rows of the latest revision that an object keeps while calls wait in its queue (TB12). */
import type { Text } from "./catalog.ts";

const MAX_BYTES = 4 * 1024 * 1024;
const BYTES_PER_ROW = 64;

const sizeOf = (field: string, text: Text | undefined): number =>
  text === undefined ? 0 : BYTES_PER_ROW + field.length + (text?.length ?? 0);

export class RowCache {
  readonly #texts = new Map<string, Text>();
  #bytes = 0;

  /** Null for a row that is known to be absent. */
  get(field: string): Text | undefined {
    return this.#texts.get(field);
  }

  /** A full cache begins anew, since most of its rows were read for calls that have ended. */
  set(field: string, text: Text): void {
    if (this.#bytes > MAX_BYTES) this.clear();
    this.#bytes += sizeOf(field, text) - sizeOf(field, this.#texts.get(field));
    this.#texts.set(field, text);
  }

  onWrite(field: string, text: Text): void {
    if (this.#texts.has(field)) this.set(field, text);
  }

  clear(): void {
    this.#texts.clear();
    this.#bytes = 0;
  }
}
