/** The last head of each ledger that a client has verified. */
import { KvorumError } from "../../core/errors.ts";
import { headText, type LedgerHead, parseHead } from "../../api/types/ledger/verify.ts";
import { nameText } from "../calls/name-text.ts";

/** Storage like `localStorage`. It is synchronous, so that a head is compared and replaced atomically. */
export interface HeadStore {
  getItem(name: string): string | null | undefined;
  setItem(name: string, head: string): void;
  removeItem(name: string): void;
}

function inMemory(): HeadStore {
  const heads = new Map<string, string>();
  return {
    getItem: (name) => heads.get(name),
    setItem: (name, head) => void heads.set(name, head),
    removeItem: (name) => void heads.delete(name),
  };
}

export class TrustedHeads {
  readonly #prefix: string;
  readonly #store: HeadStore;

  constructor(keyspace: string, store = inMemory()) {
    this.#prefix = `kvorum-ledger:${keyspace}:`;
    this.#store = store;
  }

  get(key: string): LedgerHead | undefined {
    const text = this.#store.getItem(this.#prefix + nameText(key)) ?? null;
    if (text === null) return undefined;
    const head = parseHead(String(text));
    if (head !== null) return head;
    // Starting afresh would trust whatever the server says next.
    throw new KvorumError("bad-request", `What is stored as ${this.#prefix}${key} is not a head.`);
  }

  set(key: string, head: LedgerHead): void {
    this.#store.setItem(this.#prefix + nameText(key), headText(head));
  }

  delete(key: string): void {
    this.#store.removeItem(this.#prefix + nameText(key));
  }
}
