/** Linearizable reads of single keys by one command. Those of one turn share a request for each shard. */
import { arrayOf } from "../../../api/types/replies.ts";
import type { Caller } from "../../../client/calls/caller.ts";
import { isClosedKey } from "../../../client/machine/outcome.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { Reply } from "../../../core/reply.ts";

/** A node reads up to a dozen records from its disk for each load. */
const MAX_BATCH_KEYS = { ".versions": 512, ".hload": 128 } as const;

interface Question {
  readonly key: Uint8Array;
  readonly done: (reply: Reply | Error) => void;
}

export class BatchedReads {
  readonly #caller: Caller;
  readonly #keyspace: string;
  readonly #name: keyof typeof MAX_BATCH_KEYS;
  #batches = new Map<GroupId | null, Question[]>();

  constructor(caller: Caller, keyspace: string, name: keyof typeof MAX_BATCH_KEYS) {
    this.#name = name;
    this.#caller = caller;
    this.#keyspace = keyspace;
  }

  /** The read begins after this call. */
  read(key: Uint8Array, done: Question["done"]): void {
    const { driver } = this.#caller;
    if (this.#batches.size === 0) driver.defer(() => this.#flush());
    const group = driver.groupOfKey(key);
    const batch = this.#batches.get(group);
    if (batch === undefined) this.#batches.set(group, [{ key, done }]);
    else batch.push({ key, done });
  }

  #flush(): void {
    const size = MAX_BATCH_KEYS[this.#name];
    for (const batch of this.#batches.values())
      for (let at = 0; at < batch.length; at += size) void this.#ask(batch.slice(at, at + size));
    // Not `clear`, after which the old table keeps its values alive (core/algorithms/pending-map.ts).
    this.#batches = new Map();
  }

  async #ask(batch: readonly Question[]): Promise<void> {
    const keys = batch.map(({ key }) => key);
    const name = keys.length === 1 && this.#name === ".versions" ? ".version" : this.#name;
    let replies: readonly Reply[];
    try {
      const reply = await this.#caller.read(
        { kind: "keys", keyspace: this.#keyspace, keys },
        { kind: "command", name, args: keys },
        { consistency: "linearizable", failsIfClosed: true },
      );
      replies = name === ".version" ? [reply] : arrayOf(reply);
    } catch (error) {
      // The keys may no longer share a shard, or a restore may have closed only some of them.
      if (keys.length > 1 && (!isTransient(error) || isClosedKey(error)))
        for (const question of batch) void this.#ask([question]);
      else for (const { done } of batch) done(error as Error);
      return;
    }
    batch.forEach(({ done }, at) => done(replies[at]!));
  }
}
