/** Where a browser keeps calls and views, and how its tabs know of each other. */
import { sha256 } from "../../../api/types/ledger/sha256.ts";
import type { ListState } from "../../protocol/messages.ts";
import type { Wire } from "../../protocol/values.ts";
import type { Address } from "../frames.ts";

export interface StoredCall {
  /** The URL of the gateway. */
  readonly url: string;
  /** With the visitor's id, these two identify the call at its object. */
  readonly session: string;
  readonly sequence: number;
  readonly visitor: string | undefined;
  /** While the visitor is unknown: the hash of the page's token. */
  readonly token: string | undefined;
  /** By the browser's clock. */
  readonly madeAt: number;
  /** For how long after that it is kept. Undefined for the default, and absent for any time. */
  readonly maxAge?: number | undefined;
  /** The release of the page that has made it. */
  readonly release?: string | undefined;
  readonly address: Address;
  readonly method: string;
  readonly args: readonly Wire[];
  readonly callback: boolean;
  readonly isPredicted: boolean;
  /** Stored before the call is first sent. */
  readonly stamp?: number;
  /** Another page than its own may have sent it. */
  readonly isShared?: boolean;
}

export interface StoredView {
  readonly address: Address;
  /** The session of the page that has stored it. */
  readonly session: string;
  readonly savedAt: number;
  /** As JSON: without that page's predictions, and with them if it had any. */
  readonly base: string;
  readonly shown: string | undefined;
  readonly list: ListState | undefined;
}

/** The last login at a gateway. `token` is a hash. */
export interface StoredLogin extends Pick<StoredCall, "url" | "token" | "release"> {
  readonly visitor: string;
  readonly views: readonly StoredView[];
}

export const idOf = ({ session, sequence }: Pick<StoredCall, "session" | "sequence">): string =>
  `${session} ${sequence}`;

export const hashOf = (token: string | null | undefined): string | undefined =>
  token && typeof token === "string" ? sha256(new TextEncoder().encode(token)).join() : undefined;

/** The next value, which is undefined to delete it. A function is not called for a key that is not stored. */
export type Change<Value = StoredCall> = Value | undefined | ((stored: Value) => Value);

export interface Records<Value> {
  read(): Promise<Value[]>;
  /** Makes all changes durably, or none. Resolves to what each key had before. */
  write(changes: readonly (readonly [key: string, change: Change<Value>])[]): Promise<(Value | undefined)[]>;
}

export interface CallStore extends Records<StoredCall> {
  /** Marks the session as alive until the returned function is called, or the tab ends. */
  hold(session: string): () => void;
  /** The sessions that are alive. Undefined where the browser cannot tell. */
  held(): Promise<readonly string[] | undefined>;
  /** What a page that could not write has noted about a call (`notes.ts`). Stores of 1.0.0 keep no notes. */
  noteOf?(id: string): string | undefined;
  /** Undefined deletes the note. The browser may refuse, so only `noteOf` tells what is noted. */
  setNote?(id: string, note: string | undefined): void;
}

interface Request<T> {
  readonly result: T;
  readonly error: Error | null;
  addEventListener(type: string, listener: () => void): void;
}

interface Table<Value> {
  get(key: string): Request<Value | undefined>;
  getAll(): Request<Value[]>;
  put(value: Value, key: string): void;
  delete(key: string): void;
}

interface Transaction extends Omit<Request<never>, "result"> {
  objectStore<Value>(name: string): Table<Value>;
  commit?(): void;
}

interface Database extends Pick<Request<never>, "addEventListener"> {
  createObjectStore(name: string): void;
  transaction(name: string, mode: string, options: object): Transaction;
  close(): void;
}

const browser = globalThis as {
  readonly indexedDB?: { open(name: string): Request<Database> };
  readonly localStorage?: Record<string, string>;
  readonly navigator?: {
    readonly locks?: {
      request(name: string, hold: () => Promise<void>): Promise<void>;
      query(): Promise<Record<"held" | "pending", { name: string }[]>>;
    };
  };
};

const NAME = "kvorum-calls";
const LOCK = `${NAME} `;
const OPEN_TIMEOUT_MS = 5000;

function recordsIn<Value extends object>(name: string): Records<Value> {
  let database: Database | undefined;

  const open = (): Promise<Database> =>
    new Promise((resolve, reject) => {
      const request = browser.indexedDB!.open(name);
      setTimeout(() => reject(new Error("IndexedDB does not answer.")), OPEN_TIMEOUT_MS);
      request.addEventListener("upgradeneeded", () => request.result.createObjectStore(name));
      request.addEventListener("error", () => reject(request.error));
      request.addEventListener("success", () => {
        // The site's data is being deleted.
        request.result.addEventListener("versionchange", () => request.result.close());
        resolve(request.result);
      });
    });

  // Without "strict", a power failure could take back the stamp of a call that has run.
  const begin = (mode: string): Transaction => database!.transaction(name, mode, { durability: "strict" });

  async function transact<T>(
    mode: string,
    run: (table: Table<Value>, commit: () => void) => () => T,
  ): Promise<T> {
    let transaction: Transaction;
    try {
      transaction = begin(mode);
    } catch {
      // There is no connection yet, or it has ended, which not every browser announces.
      database = await open();
      transaction = begin(mode);
    }
    const result = run(transaction.objectStore(name), () => transaction.commit?.());
    return new Promise((resolve, reject) => {
      transaction.addEventListener("complete", () => resolve(result()));
      transaction.addEventListener("abort", () => {
        // The connection may be the cause.
        database!.close();
        reject(transaction.error);
      });
    });
  }

  return {
    read: () =>
      transact("readonly", (table) => {
        const request = table.getAll();
        return () => request.result;
      }),
    write: (changes) =>
      transact("readwrite", (table, commit) => {
        const requests = changes.map(([key, change]) => {
          const request = table.get(key);
          if (typeof change === "function")
            request.addEventListener(
              "success",
              () => request.result && table.put(change(request.result), key),
            );
          else if (change) table.put(change, key);
          else table.delete(key);
          return request;
        });
        // It then completes even if the page is being left.
        if (changes.every(([, change]) => typeof change !== "function")) commit();
        return () => requests.map(({ result }) => result);
      }),
  };
}

/** A database of its own, since pages of 0.5.0 take all that they find for calls. Undefined outside a browser. */
export const browserViews = (): Records<StoredLogin> | undefined =>
  "indexedDB" in browser ? recordsIn("kvorum-views") : undefined;

/** IndexedDB, localStorage and Web Locks. Undefined outside a browser. */
export function browserStore(): CallStore | undefined {
  if (!("indexedDB" in browser)) return undefined;
  const locks = browser.navigator?.locks;
  return {
    ...recordsIn<StoredCall>(NAME),
    noteOf(id) {
      try {
        return browser.localStorage?.[`${NAME} ${id}`];
      } catch {
        // Where localStorage is forbidden, no page has made a note.
        return undefined;
      }
    },
    setNote(id, note) {
      try {
        if (note === undefined) delete browser.localStorage![`${NAME} ${id}`];
        else browser.localStorage![`${NAME} ${id}`] = note;
      } catch {
        // A call without its note is only asked about, and the failure of the store is reported already.
      }
    },
    hold(session) {
      let release: () => void;
      const released = new Promise<void>((resolve) => (release = resolve));
      // Where locks are refused, `held` says so.
      locks?.request(LOCK + session, () => released).catch(() => undefined);
      return () => release();
    },
    held: async () =>
      locks?.query().then(
        ({ held, pending }) => [...held, ...pending].map(({ name }) => name.replace(LOCK, "")),
        () => undefined,
      ),
  };
}
