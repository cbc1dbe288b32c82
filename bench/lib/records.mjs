import { Layer } from "../../dist/io/storage/state/layer.js";

/** What the overlay of a shard does, without the store below it. */
export class Records {
  #layer = new Layer();
  /** @type {(space: string, id: string) => Uint8Array | undefined} */
  get(space, id) {
    return this.#layer.get(space, id) ?? undefined;
  }
  /** @type {(space: string, id: string) => number} */
  firstByte(space, id) {
    return this.get(space, id)?.[0] ?? -1;
  }
  /** @type {(space: string, id: string, bytes: Uint8Array) => void} */
  put(space, id, bytes) {
    this.#layer.set(space, id, bytes);
  }
  /** @type {(space: string, id: string) => void} */
  delete(space, id) {
    this.#layer.set(space, id, null);
  }
  /** @param {string} space */
  drop(space) {
    this.#layer.drop(space);
  }
}
