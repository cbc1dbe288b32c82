/**
 * Batches the owner lookups of one event loop turn: a read for all keys, then a write for unassigned ones.
 */
import * as directoryCalls from "../../api/types/directory/calls.ts";
import { BATCH, MAX_KEY_BYTES } from "../../api/types/directory/limits.ts";
import type { Owner } from "../../api/types/directory/replies.ts";
import { PendingMap } from "../../core/algorithms/pending-map.ts";
import { KvorumError } from "../../core/errors.ts";
import { encodeText } from "../calls/utf8.ts";
import { isTransient } from "../watch/waiting.ts";
import type { Remote } from "./remote.ts";

/** More batches in flight would only delay lease renewals in the shard. */
const MAX_BATCHES_IN_FLIGHT = 2;

export interface Found {
  readonly owners: readonly Owner[];
  /** Without owners: the server that may own the key all the same. */
  readonly holder?: string | undefined;
  /** The directory's version when these owners were read. */
  readonly version: number;
}

interface Asked {
  readonly promise: Promise<Found>;
  readonly resolve: (found: Found) => void;
  readonly reject: (error: unknown) => void;
}

/** Checked here too, since one bad key would have its whole batch refused. */
export function checkKey(key: string): void {
  if (typeof key !== "string" || key === "" || encodeText(key).length > MAX_KEY_BYTES)
    throw new KvorumError("bad-request", `A key of a directory is a string of 1 to ${MAX_KEY_BYTES} bytes.`);
}

export class Lookups {
  readonly #remote: Remote;
  /** Keys not sent yet. A caller joins only these, so that its answer is read after its call. */
  readonly #waiting = new PendingMap<string, Asked>();
  readonly #assigns: boolean;
  #senders = 0;

  /** Without `assigns`, it only reads, and a key may have no owner. */
  constructor(remote: Remote, { assigns } = { assigns: true }) {
    this.#assigns = assigns;
    this.#remote = remote;
  }

  /** Resolves with at least one owner, which the directory assigns if needed. */
  ask(key: string): Promise<Found> {
    const known = this.#waiting.get(key);
    if (known !== undefined) return known.promise;
    checkKey(key);
    let settle!: Omit<Asked, "promise">;
    const promise = new Promise<Found>((resolve, reject) => (settle = { resolve, reject }));
    this.#waiting.set(key, { promise, ...settle });
    if (this.#senders < MAX_BATCHES_IN_FLIGHT) {
      this.#senders++;
      this.#remote.driver.defer(() => void this.#sendAll());
    }
    return promise;
  }

  async #sendAll(): Promise<void> {
    while (this.#waiting.size > 0) {
      const batch = new Map<string, Asked>();
      for (const [key, asked] of this.#waiting) {
        this.#waiting.delete(key);
        if (batch.set(key, asked).size === BATCH) break;
      }
      try {
        await this.#resolve(batch, "owners");
        if (batch.size > 0) await this.#resolve(batch, "lookup");
        if (batch.size > 0)
          throw new KvorumError(
            "no-server",
            `No server of the directory ${JSON.stringify(this.#remote.name)} is up.`,
          );
      } catch (error) {
        for (const { reject } of batch.values()) reject(error);
        if (!isTransient(error)) continue;
        // The cluster does not answer: the others should not wait for a timeout batch after batch.
        for (const { reject } of this.#waiting.values()) reject(error);
        this.#waiting.clear();
      }
    }
    this.#senders--;
  }

  /** Resolves the keys that have an owner, and leaves the others in the batch. */
  async #resolve(batch: Map<string, Asked>, how: "owners" | "lookup"): Promise<void> {
    const call = how === "lookup" ? directoryCalls.lookup : directoryCalls.owners;
    const { version, keys } = await this.#remote.ask(call([...batch.keys()]));
    for (const { key, owners, holder } of keys) {
      if (owners.length === 0 && this.#assigns) continue;
      batch.get(key)!.resolve({ owners, holder, version });
      batch.delete(key);
    }
  }
}
