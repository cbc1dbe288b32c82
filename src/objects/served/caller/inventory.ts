/** Tells from their hashes which objects are stored. It needs no server, and wakes no object. */
import {
  SERVED_PREFIX,
  servedKey,
  servedName,
  type ServedSummary,
  servedSummary,
} from "../../../api/objects/served.ts";
import type { Call } from "../../../api/types/call.ts";
import type { Caller } from "../../../client/calls/caller.ts";
import { KeyOperations, Keyspace } from "../../../client/keyspaces/keyspace.ts";
import type { Names } from "../../../client/schema/names.ts";

const CONCURRENT_READS = 128;

class Hashes extends Keyspace<KeyOperations> {}

export class Inventory {
  readonly #caller: Caller;
  readonly #names: Names;

  constructor(caller: Caller, names: Names) {
    this.#caller = caller;
    this.#names = names;
  }

  /** Null without a hash. */
  find(object: string): Promise<ServedSummary | null> {
    return this.read(object, servedSummary());
  }

  async read<R>(object: string, { name, rest, decode }: Call<R>): Promise<R> {
    const key = this.#names.inside(servedKey(object));
    return decode(
      await this.#caller.read(
        { kind: "keys", keyspace: this.#names.keyspace, keys: [key] },
        { kind: "command", name, args: [key, ...rest] },
        { consistency: "linearizable" },
      ),
    );
  }

  async exists(object: string): Promise<boolean> {
    return (await this.find(object))?.exists ?? false;
  }

  /** The names that have a hash. */
  async *stored(prefix: string): AsyncGenerator<string, void, undefined> {
    const hashes = new Hashes(this.#caller, new KeyOperations(this.#names), "hash");
    for await (const key of hashes.keys({ prefix: SERVED_PREFIX + prefix, consistency: "linearizable" })) {
      const name = servedName(key);
      if (name?.startsWith(prefix) === true) yield name;
    }
  }

  async *existing(prefix: string): AsyncGenerator<string, void, undefined> {
    const batch: string[] = [];
    for await (const name of this.stored(prefix))
      if (batch.push(name) === CONCURRENT_READS) yield* await this.#thatExist(batch.splice(0));
    yield* await this.#thatExist(batch);
  }

  async #thatExist(names: readonly string[]): Promise<string[]> {
    const found = await Promise.all(names.map((name) => this.exists(name)));
    return names.filter((_, at) => found[at]);
  }
}
