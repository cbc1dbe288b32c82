/** A Yjs document in the memory of its owner. Nobody sees a change before Kvorum has it. */
import type { Fence } from "kvorum/client";
import * as Y from "yjs";
import { MAX_BYTES } from "./protocol.ts";
import type { Store } from "./store.ts";

/** Beyond so many, the stored updates are replaced by one snapshot. */
const MAX_UPDATES = 100;

export class TooLargeError extends Error {}

export class StoredDocument {
  readonly #doc = new Y.Doc();
  readonly #store: Store;
  readonly #name: string;
  readonly #fence: Fence;
  #stored = { updates: 0, bytes: 0 };
  /** Once a save has failed, memory and store may differ: this stays rejected, and the document has to be loaded anew. */
  #saving: Promise<void> = Promise.resolve();

  constructor(store: Store, name: string, fence: Fence) {
    this.#store = store;
    this.#name = name;
    this.#fence = fence;
  }

  async load(): Promise<void> {
    for (const update of await this.#store.load(this.#name)) this.#apply(update);
  }

  /** What a tab with this state vector lacks. */
  since(stateVector: Uint8Array): Promise<Uint8Array> {
    return this.#saving.then(() => Y.encodeStateAsUpdate(this.#doc, stateVector));
  }

  /** One at a time. The fence keeps a former owner from appending unseen, or from overwriting its successor's work with a snapshot. */
  save(update: Uint8Array): Promise<void> {
    this.#saving = this.#saving.then(() => this.#write(update));
    return this.#saving;
  }

  async #write(update: Uint8Array): Promise<void> {
    // First, so that an update that Yjs cannot apply is never stored.
    this.#apply(update);
    if (this.#stored.updates > MAX_UPDATES || this.#stored.bytes > MAX_BYTES) await this.#compact();
    else await this.#store.append(this.#name, update, this.#fence);
  }

  async #compact(): Promise<void> {
    const snapshot = Y.encodeStateAsUpdate(this.#doc);
    if (snapshot.length > MAX_BYTES)
      throw new TooLargeError(`A document would have ${snapshot.length} bytes.`);
    await this.#store.replace(this.#name, snapshot, this.#fence);
    this.#stored = { updates: 1, bytes: snapshot.length };
  }

  #apply(update: Uint8Array): void {
    Y.applyUpdate(this.#doc, update);
    this.#stored.updates++;
    this.#stored.bytes += update.length;
  }
}
