/** One run of a transaction's function: what it has read, at which versions, and what it wants to write. */
import { binaryString } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Reply } from "../../core/reply.ts";
import type { Caller } from "../calls/caller.ts";
import { commandsOf, type Operation, word } from "../calls/operation.ts";
import type { Bounds } from "../calls/options.ts";
import { accepted, arrayOf, numberOf } from "../calls/replies.ts";
import type { PlacedKey, Target } from "../machine/call.ts";
import type { ClientCommand } from "../transport.ts";
import { type Fence, fenceCheck } from "./fence.ts";
import type { TransactionScope } from "./scope.ts";
import type { Turns } from "./turns.ts";

/** Replies to reads, all of one moment, by `nameOf` their commands. */
export type Snapshot = ReadonlyMap<string, Reply>;

interface Touched extends PlacedKey {
  /** Null: it was not read. */
  version: number | null;
  /** Transactions were taking turns at it when it was read. */
  isContended: boolean;
  readonly writes: Operation<unknown>[];
}

/** Versions that are asked for at a time. */
const CHECKED_AT_ONCE = 1000;

export class Attempt {
  readonly #caller: Caller;
  readonly #bounds: () => Bounds;
  readonly #snapshot: Snapshot | null;
  readonly #keys = new Map<string, Touched>();
  readonly #reads: ClientCommand[] = [];
  readonly #writes: Operation<unknown>[] = [];
  /** Everything that was read came from the snapshot. */
  #isOfOneMoment = true;
  /** Kept, as the function may have caught it. */
  #conflict: KvorumError | null = null;
  /** The keys for whose sake it did not try to commit. */
  #yielded: readonly Touched[] = [];
  #ended = false;

  constructor(caller: Caller, bounds: () => Bounds, snapshot: Snapshot | null) {
    this.#caller = caller;
    this.#bounds = bounds;
    this.#snapshot = snapshot;
  }

  get writes(): boolean {
    return this.#writes.length > 0;
  }

  /** `keyspace`: where its keys have to lie; null: wherever they do. */
  scope(keyspace: string | null): TransactionScope {
    return {
      read: (operation) => this.#read(keyspace, operation),
      write: (operation) => {
        operation.checkAsPart();
        // What a schema has against the value is thrown by the commit.
        if (operation.rest instanceof Promise) operation.rest.catch(() => undefined);
        this.#touch(keyspace, operation.key).writes.push(operation);
        this.#writes.push(operation);
      },
    };
  }

  #touch(keyspace: string | null, key: Uint8Array): Touched {
    if (this.#ended)
      throw new KvorumError("bad-request", "The transaction has ended: is an await missing in its function?");
    const name = binaryString(key);
    const touched = this.#keys.get(name) ?? { keyspace, key, version: null, isContended: false, writes: [] };
    this.#keys.set(name, touched);
    return touched;
  }

  async #read<R>(keyspace: string | null, operation: Operation<R>): Promise<R> {
    operation.checkAsPart();
    const touched = this.#touch(keyspace, operation.key);
    const [version, reply, contended] = await (touched.writes.length === 0
      ? this.#readStored(touched, operation)
      : this.#readWritten(touched, operation));
    const now = numberOf(version!);
    touched.version ??= now;
    touched.isContended ||= contended !== undefined;
    if (hasChanged(touched, now)) {
      this.#conflict = changed(touched);
      throw this.#conflict;
    }
    return operation.decode(accepted(reply!));
  }

  async #readStored(touched: Touched, { name, key, rest }: Operation<unknown>): Promise<readonly Reply[]> {
    const read: ClientCommand = { name: ".versioned", args: [key, word(name), ...(await rest)] };
    this.#reads.push(read);
    const known = this.#snapshot?.get(nameOf(read));
    if (known !== undefined) return arrayOf(known);
    this.#isOfOneMoment = false;
    return arrayOf(await this.#ask(touched, read));
  }

  /** Only the shard knows what commands do: it tries the key's writes, reads, and keeps nothing. */
  async #readWritten(touched: Touched, operation: Operation<unknown>): Promise<readonly Reply[]> {
    this.#isOfOneMoment = false;
    const calls = [versionOf(touched), ...(await commandsOf([...touched.writes, operation]))];
    const rehearsal = { kind: "transaction", mode: "rehearsal", watched: [], calls } as const;
    const replies = arrayOf(await this.#caller.write(at([touched]), rehearsal, "harmless", this.#bounds()));
    return [replies[0]!, replies.at(-1)!];
  }

  #ask(key: PlacedKey, read: ClientCommand): Promise<Reply> {
    const options = { ...this.#bounds(), consistency: "linearizable" } as const;
    return this.#caller.read(at([key]), { kind: "command", ...read }, options);
  }

  /**
   * Throws `conflict` where something that was read has changed. `yields`: also instead of writing a key at which
   * others wait for their turn, whom a client that commits in a loop would otherwise beat every time.
   */
  async commit(fence: Fence | undefined, turns: Turns, yields: boolean): Promise<void> {
    if (!this.writes && fence === undefined) return this.confirmReads();
    const watched = this.#end().map(({ key, version }) => ({ key, version: version! }));
    const written = [...this.#keys.values()].filter(({ writes }) => writes.length > 0);
    if (yields) this.#yielded = written.filter((key) => key.isContended && !turns.has(key));
    if (this.#yielded.length > 0) throw conflictAt(this.#yielded[0]!, "is wanted by other transactions");
    const keys: PlacedKey[] = [...this.#keys.values()];
    const calls = [...(await commandsOf(this.#writes)), ...turns.endsAt(written)];
    if (fence !== undefined) {
      calls.unshift(fenceCheck(fence));
      keys.push({ keyspace: null, key: calls[0]!.args[0]! });
    }
    // Everybody wants a queue's one key, and keys of the shard that decides are not held.
    const decider = this.#writes.find(({ name }) => name.startsWith("queue."))?.key ?? null;
    await this.#caller.write(
      { kind: "shards", keys, decider },
      { kind: "transaction", mode: "atomic", watched, calls },
      this.writes ? "conditional" : "harmless",
      { ...this.#bounds(), delivery: "exactly-once" },
    );
    turns.onCommitted(written);
  }

  /** After a conflict: keys that others want too. Of very many that were read, the first are looked at. */
  async contendedKeys(): Promise<readonly PlacedKey[]> {
    if (this.#yielded.length > 0) return this.#yielded;
    const read = this.#keysRead.slice(0, CHECKED_AT_ONCE);
    const versions = await Promise.all(read.map((key) => this.#ask(key, versionOf(key))));
    return read.filter((key, i) => hasChanged(key, numberOf(versions[i]!)));
  }

  /**
   * Throws `conflict` unless all that was read was so at one moment. Keys that have the same versions when they are asked for again had
   * them between the two rounds; so this takes no log entry.
   */
  async confirmReads(): Promise<void> {
    const read = this.#end();
    if (this.#isOfOneMoment || read.length < 2) return;
    const confirm = async (key: Touched): Promise<void> => {
      if ((await this.#ask(key, versionOf(key))) !== key.version) throw changed(key);
    };
    for (let from = 0; from < read.length; from += CHECKED_AT_ONCE)
      await Promise.all(read.slice(from, from + CHECKED_AT_ONCE).map(confirm));
  }

  /** Answers the keys that were read. */
  #end(): readonly Touched[] {
    this.#ended = true;
    if (this.#conflict !== null) throw this.#conflict;
    return this.#keysRead;
  }

  get #keysRead(): readonly Touched[] {
    return [...this.#keys.values()].filter(({ version }) => version !== null);
  }

  /** The same reads again, all in one step, which writers cannot disturb. */
  async snapshot(): Promise<Snapshot> {
    const calls = [...this.#reads];
    const reply = await this.#caller.write(
      at(calls.map(({ args }) => this.#keys.get(binaryString(args[0]!))!)),
      { kind: "transaction", mode: "atomic", watched: [], calls },
      "harmless",
      this.#bounds(),
    );
    return new Map(arrayOf(reply).map((each, i) => [nameOf(calls[i]!), each]));
  }
}

const at = (keys: readonly PlacedKey[]): Target => ({ kind: "shards", keys, decider: null });

const versionOf = ({ key }: PlacedKey): ClientCommand => ({ name: ".version", args: [key] });

const isAbsent = (version: number): boolean => version % 2 === 1;

const hasChanged = ({ version }: Touched, now: number): boolean =>
  version !== now && !(isAbsent(version!) && isAbsent(now));

const nameOf = ({ args }: ClientCommand): string => JSON.stringify(args.map(binaryString));

const changed = (key: PlacedKey): KvorumError => conflictAt(key, "has changed since the transaction read it");

function conflictAt({ key }: PlacedKey, why: string): KvorumError {
  const name = JSON.stringify(new TextDecoder().decode(key));
  return new KvorumError("conflict", `The key ${name} ${why}.`);
}
