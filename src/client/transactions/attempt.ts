/** One run of a transaction's function: its read set with versions, and its buffered writes. */
import { binaryString } from "../../core/bytes.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Reply } from "../../core/reply.ts";
import type { Caller } from "../calls/caller.ts";
import { commandsOf, type Operation, word } from "../calls/operation.ts";
import type { Bounds, Fence } from "../calls/options.ts";
import { accepted, numberOf } from "../calls/replies.ts";
import { arrayOf } from "../../api/types/replies.ts";
import type { PlacedKey, Target } from "../machine/call.ts";
import type { WatchedKey } from "../../api/operation.ts";
import type { ClientCommand } from "../../api/transport.ts";
import type { AttemptLimits } from "./attempt-limits.ts";
import { fenceCheck } from "../calls/fence.ts";
import type { TransactionScope } from "./scope.ts";
import type { Turns } from "./turns.ts";

/** Replies to reads at a single point in time, keyed by `nameOf` their commands. */
export type Snapshot = ReadonlyMap<string, Reply>;

interface Touched extends PlacedKey {
  /** Null if the key was not read. */
  version: number | null;
  /** Whether transactions were queueing at the key when it was read. */
  isContended: boolean;
  readonly writes: Operation<unknown>[];
}

/** The request that commits an attempt. */
export interface Commit {
  /** All keys that it names, and those of them that it writes. */
  readonly keys: readonly PlacedKey[];
  readonly written: readonly PlacedKey[];
  readonly decider: Uint8Array | null;
  readonly watched: readonly WatchedKey[];
  readonly calls: readonly ClientCommand[];
  readonly bounds: Bounds;
}

export type CommitSender = (caller: Caller, commit: Commit) => Promise<unknown>;

export const sendCommit: CommitSender = (caller, { keys, written, decider, watched, calls, bounds }) =>
  caller.write(
    { kind: "shards", keys, decider },
    { kind: "transaction", mode: "atomic", watched, calls },
    written.length > 0 ? "conditional" : "harmless",
    { ...bounds, delivery: "exactly-once" },
  );

/** The number of versions fetched per request. */
const CHECKED_AT_ONCE = 1000;

export class Attempt {
  readonly #caller: Caller;
  readonly #limits: AttemptLimits;
  readonly #snapshot: Snapshot | null;
  readonly #keys = new Map<string, Touched>();
  readonly #reads: ClientCommand[] = [];
  readonly #writes: Operation<unknown>[] = [];
  /** Everything that was read came from the snapshot. */
  #isOfOneMoment = true;
  /** Kept, as the function may have caught it. */
  #conflict: KvorumError | null = null;
  /** The contended keys that made this attempt yield instead of committing. */
  #yielded: readonly Touched[] = [];
  #ended = false;

  constructor(caller: Caller, limits: AttemptLimits, snapshot: Snapshot | null) {
    this.#caller = caller;
    this.#limits = limits;
    this.#snapshot = snapshot;
  }

  get writes(): boolean {
    return this.#writes.length > 0;
  }

  /** `keyspace`: the keyspace that its keys must belong to; null: any. */
  scope(keyspace: string | null): TransactionScope {
    return {
      read: (operation) => this.#read(keyspace, operation),
      write: (operation) => {
        operation.checkAsPart();
        // A schema's rejection of the value is thrown by the commit.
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

  /**
   * Read-your-writes. Only the shard can execute commands, so it applies the key's writes, reads, and rolls
   * back.
   */
  async #readWritten(touched: Touched, operation: Operation<unknown>): Promise<readonly Reply[]> {
    this.#isOfOneMoment = false;
    const calls = [versionOf(touched), ...(await commandsOf([...touched.writes, operation]))];
    const rehearsal = { kind: "transaction", mode: "rehearsal", watched: [], calls } as const;
    const reply = this.#caller.write(at([touched]), rehearsal, "harmless", this.#limits.bounds());
    const replies = arrayOf(await this.#limits.read(reply));
    return [replies[0]!, replies.at(-1)!];
  }

  #ask(key: PlacedKey, read: ClientCommand): Promise<Reply> {
    const options = { ...this.#limits.bounds(), consistency: "linearizable" } as const;
    return this.#limits.read(this.#caller.read(at([key]), { kind: "command", ...read }, options));
  }

  /**
   * Throws `conflict` if a key that was read has changed. With `yields`, also throws it instead of writing a
   * key at which others are queued, since a client that commits in a loop would starve them.
   */
  async commit(fence: Fence | undefined, turns: Turns, yields: boolean, send = sendCommit): Promise<void> {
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
    // A queue's single key is hot, so let its shard decide: the deciding shard's keys are not locked.
    const decider = this.#writes.find(({ name }) => name.startsWith("queue."))?.key ?? null;
    await send(this.#caller, { keys, written, decider, watched, calls, bounds: this.#limits.bounds() });
    turns.onCommitted(written);
  }

  /**
   * After a conflict, returns the keys that others want too. Of a very large read set, checks only the first
   * keys.
   */
  async contendedKeys(): Promise<readonly PlacedKey[]> {
    if (this.#yielded.length > 0) return this.#yielded;
    const read = this.#keysRead.slice(0, CHECKED_AT_ONCE);
    const versions = await Promise.all(read.map((key) => this.#ask(key, versionOf(key))));
    return read.filter((key, i) => hasChanged(key, numberOf(versions[i]!)));
  }

  /**
   * Throws `conflict` unless all reads were consistent at one point in time. Keys whose versions are
   * unchanged on a second read had them between the two rounds, so this needs no log entry.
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

  /** Ends the attempt, and returns the keys that were read. */
  #end(): readonly Touched[] {
    this.#ended = true;
    if (this.#conflict !== null) throw this.#conflict;
    return this.#keysRead;
  }

  get #keysRead(): readonly Touched[] {
    return [...this.#keys.values()].filter(({ version }) => version !== null);
  }

  /** Repeats all reads in one atomic step, which writers cannot disturb. */
  async snapshot(): Promise<Snapshot> {
    const calls = [...this.#reads];
    const reply = await this.#caller.write(
      at(calls.map(({ args }) => this.#keys.get(binaryString(args[0]!))!)),
      { kind: "transaction", mode: "atomic", watched: [], calls },
      "harmless",
      this.#limits.bounds(),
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
