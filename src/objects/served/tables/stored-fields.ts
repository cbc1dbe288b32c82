/** Reads the fields of tables from the cluster, and makes sure that this owner wrote or loaded what it finds (TB2). */
import type { StoredTables } from "../../../api/objects/tables.ts";
import type { Call } from "../../../api/types/call.ts";
import { RETRY_MS } from "../../../client/directory/remote.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { KvorumError } from "../../../core/errors.ts";
import { refusal } from "../../state/errors.ts";
import type { Backend } from "../base/backend.ts";

/** The loaded state of an object, as its tables use it. */
interface LoadedTables {
  tables: StoredTables | undefined;
  saveAfter(ready: Promise<void>): void;
}

/** The object, as its tables see it. */
export interface TableOwner {
  readonly backend: Backend;
  readonly store: {
    readonly version: number;
    readonly tablesRevision: number;
    isWorthRewriting(garbage: readonly number[]): Promise<boolean>;
    read<R>(call: Call<R>): Promise<readonly [version: number, R]>;
  };
  paceRead<R>(read: Promise<R>): Promise<R>;
  committed(): Promise<boolean>;
}

/** One load of that object. */
export interface TablesActivation {
  readonly object: TableOwner;
  readonly loaded: LoadedTables;
  readonly isClosed: boolean;
  confirm(): Promise<boolean>;
}

/** What a run has seen no longer exists. One that only reads begins again. */
export class SupersededError extends KvorumError {
  constructor(why = "its object has to be loaded again") {
    super("aborted", `A table could not be read, since ${why}.`);
    refusal(this);
  }
}

export async function readConfirmed<R>(activation: TablesActivation, call: Call<R>): Promise<R> {
  const { object: owner } = activation;
  const { store, backend } = owner;
  while (!activation.isClosed) {
    const wasAbsent = store.version % 2 === 1;
    try {
      const [found, result] = await store.read(call);
      // Versions only grow, and no commit of this owner can follow another's.
      const isOwn = (): boolean =>
        !activation.isClosed && (found % 2 === 1 ? wasAbsent : found <= store.version);
      if (isOwn() || ((await owner.committed()) && isOwn())) return result;
      await activation.confirm();
    } catch (error) {
      if (!isTransient(error) || backend.caller.driver.closed) throw error;
      await backend.caller.driver.sleep(RETRY_MS);
    }
  }
  throw new SupersededError();
}
