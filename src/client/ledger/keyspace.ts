/**
 * A keyspace with a ledger for each key. The client keeps one trusted head per ledger, advances it only with
 * a consistency proof, and returns only entries with an inclusion proof. The first head is trusted on first
 * use.
 */
import { MAX_ENTRIES } from "../../api/types/ledger/limits.ts";
import type { Inclusion } from "../../api/types/ledger/replies.ts";
import {
  LedgerAudit,
  type EntryFacts,
  findMisfit,
  headText,
  isHead,
  type LedgerHead,
  type RawEntry,
  sameHead,
  verifyConsistency,
} from "../../api/types/ledger/verify.ts";
import { sameBytes } from "../../core/bytes.ts";
import { damagedEntryOf, reasonOfRefusal } from "../../core/reasons.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Caller } from "../calls/caller.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";
import { type Args, checkedCount, type Operation } from "../calls/operation.ts";
import { type Bounds, BOUNDS, type ConditionalWriteOptions } from "../calls/options.ts";
import { encodedAll } from "../keyspaces/encoded.ts";
import { Keyspace, notAString } from "../keyspaces/keyspace.ts";
import type { Names } from "../schema/names.ts";
import type { Values } from "../schema/values.ts";
import { type Scoped, scoped, type TransactionScope, WITHIN } from "../transactions/scope.ts";
import { waitFor } from "../watch/waiting.ts";
import type { Watch, WatchOptions } from "../watch/watch.ts";
import { currentRerun } from "../calls/rerun.ts";
import { type LedgerCondition, LedgerOperations } from "./operations.ts";
import { jsonEntry, type Receipt } from "./receipts.ts";
import { TamperedError } from "./tampered-error.ts";
import type { TrustedHeads } from "./trusted-heads.ts";

export interface LedgerEntry<T> extends EntryFacts {
  /**
   * Decoded on access: throws `InvalidValueError` if another client wrote an undecodable value, so that such
   * an entry does not block the others.
   */
  readonly value: T;
}

export interface LedgerRange extends Bounds {
  /** The first index. Default 0. */
  readonly from?: number;
  readonly limit?: number;
}

export interface ConsistencyProof {
  readonly head: LedgerHead;
  readonly proof: readonly string[];
}

const RANGE: OptionNames<LedgerRange> = { ...BOUNDS, from: "start offset", limit: "count" };

const EMPTY: LedgerHead = {
  size: 0,
  root: "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
};

const misfit = (key: string, index: number, problem: string): TamperedError =>
  new TamperedError(`Entry ${index} of "${key}" does not fit: ${problem}.`, index);

const rewritten = (key: string, trusted: LedgerHead, shown: LedgerHead): TamperedError =>
  new TamperedError(
    `"${key}" has the head ${headText(shown)}, which does not extend ${headText(trusted)}.`,
    null,
  );

/**
 * The client trusts the first head that it sees; to start from a known one, call `proveConsistency` first.
 * Reads are always linearizable, because a lagging replica would look like a truncated ledger.
 */
export class LedgerKeyspace<In, Out = In, Choices = unknown> extends Keyspace<
  LedgerOperations<In, Out>,
  Choices
> {
  readonly #heads: TrustedHeads;

  constructor(caller: Caller, names: Names, values: Values<In, Out>, heads: TrustedHeads) {
    super(caller, new LedgerOperations(names, values), "ledger");
    this.#heads = heads;
  }

  [WITHIN](scope: TransactionScope): Scoped<LedgerOperations<In, Out>, "exists" | "size", "append"> {
    return scoped(this.operations, scope, ["exists", "size"], ["append"]);
  }

  /**
   * Appends an entry and verifies its inclusion. Throws `unknown` if the append is acknowledged but its proof
   * cannot be fetched. Takes one write and two reads; in a transaction or a `batch` it is one write, and
   * fetches no proof.
   */
  append(
    key: string,
    value: In,
    options?: LedgerCondition & ConditionalWriteOptions & Choices,
  ): Promise<Receipt> {
    return this.appendMany(key, [value], options);
  }

  /**
   * Appends up to 1,000 entries atomically. Returns the receipt of the last, whose hash covers the others.
   */
  async appendMany(
    key: string,
    values: readonly In[],
    options?: LedgerCondition & ConditionalWriteOptions & Choices,
  ): Promise<Receipt> {
    // An older entry with the same data must not pass for this one, unless the call may be a repetition.
    const mayRepeat = options?.idempotencyKey !== undefined || currentRerun() !== undefined;
    const earliest = mayRepeat ? 0 : (this.trusted(key)?.size ?? 0);
    const data = encodedAll(values, this.operations.values.encode);
    const { length } = values;
    const { index } = await this.writing(
      (at) => at.appendEncoded(key, data, options),
      options,
      "conditional",
    );
    try {
      const from = index + 1 - length;
      if (!(from >= earliest) || from !== (options?.ifSize ?? from))
        throw misfit(key, from, "the append cannot have this index");
      const { timeout = this.caller.defaultTimeout, signal } = options ?? {};
      return await this.#confirm(key, from, await data, { timeout, ...(signal && { signal }) });
    } catch (error) {
      if (error instanceof TamperedError) throw new TamperedError(error.message, error.index, true);
      throw new KvorumError(
        "unknown",
        `Entry ${index} of "${key}" was acknowledged, but not verified: ${String(error)}`,
      );
    }
  }

  /** Fetches the current head, verifies that it extends the trusted one, and trusts it from then on. */
  head(key: string, options?: Bounds): Promise<LedgerHead> {
    return this.#advance(key, Infinity, options);
  }

  /** Reads and verifies one entry. */
  async get(key: string, index: number, options?: Bounds): Promise<LedgerEntry<Out> | undefined> {
    return (await this.range(key, { ...options, from: index, limit: 1 }))[0];
  }

  /** Reads a page of entries; `limit` is 100 by default. */
  async range(key: string, { limit = 100, ...options }: LedgerRange = {}): Promise<LedgerEntry<Out>[]> {
    const all: LedgerEntry<Out>[] = [];
    for await (const entry of this.entries(key, { ...options, limit })) all.push(entry);
    return all;
  }

  /** Iterates over the entries that exist at the start, fetched in pages. */
  async *entries(
    key: string,
    { from = 0, limit = Infinity, ...bounds }: LedgerRange = {},
  ): AsyncGenerator<LedgerEntry<Out>, void, undefined> {
    checkOptions(bounds, RANGE);
    const to = checkedCount(from) + (limit === Infinity ? limit : checkedCount(limit));
    const head = await this.#advance(key, to, bounds);
    const { decode } = this.operations.values;
    for await (const { data, ...facts } of this.#proven(key, from, Math.min(to, head.size), head, bounds))
      yield {
        ...facts,
        get value() {
          return decode(data);
        },
      };
  }

  /**
   * Yields every entry once and in order, then waits for more, across failovers. Throws `aborted` if the
   * signal aborts or the client closes.
   */
  async *follow(
    key: string,
    { from = 0, ...bounds }: Omit<LedgerRange, "limit"> = {},
  ): AsyncGenerator<LedgerEntry<Out>, void, undefined> {
    const waiting = { key: this.operations.names.inside(key), signal: bounds.signal };
    for (;;) {
      const query = { ...bounds, from };
      const entries = await waitFor<LedgerEntry<Out>[]>(
        this.caller.driver,
        { ...waiting, line: `from ${from}` },
        async () => {
          const value = await this.range(key, query);
          return value.length > 0 ? { value } : { retryAfter: null };
        },
      );
      from += entries!.length;
      yield* entries!;
    }
  }

  /** Returns the entry's receipt under the current head, or undefined if there is no such entry. */
  async prove(key: string, index: number, options?: Bounds): Promise<Receipt | undefined> {
    const head = await this.head(key, options);
    if (checkedCount(index) >= head.size) return undefined;
    return receiptOf(await this.#page(key, index, index + 1, head, options));
  }

  /**
   * Verifies that the current head extends `earlier`, such as a receipt's, another client's or a published
   * head.
   */
  async proveConsistency(key: string, earlier: LedgerHead, options?: Bounds): Promise<ConsistencyProof> {
    if (!isHead(earlier))
      throw new KvorumError("bad-request", "A head has a size, and a root of 64 hexadecimal digits.");
    // Do not adopt a first trusted head that fails this check.
    if (this.trusted(key) === undefined) {
      const { head } = await this.#extension(key, earlier, undefined, options);
      if (this.trusted(key) === undefined) this.#heads.set(key, head);
    }
    return this.#extension(key, earlier, await this.head(key, options), options);
  }

  /** Reads the whole ledger and recomputes its chain and its tree, with one page in memory. */
  async verify(key: string, options?: Bounds): Promise<LedgerHead> {
    const head = await this.head(key, options);
    const audit = new LedgerAudit();
    for await (const entry of this.#proven(key, 0, head.size, head, options)) {
      const problem = audit.add(entry);
      if (problem !== null) throw misfit(key, entry.index, problem);
    }
    return head;
  }

  /** Returns the last verified head, without contacting the cluster. */
  trusted(key: string): LedgerHead | undefined {
    return this.#heads.get(key);
  }

  /**
   * Forgets the trusted head of a ledger known to be dropped or restored. The next head is trusted
   * unverified.
   */
  forget(key: string): void {
    this.#heads.delete(key);
  }

  /**
   * Deletes the ledger if `head` is its current head, else throws a definite `conflict`. Returns whether it
   * existed.
   */
  async drop(key: string, head: LedgerHead, options?: ConditionalWriteOptions & Choices): Promise<boolean> {
    const dropped = await this.writing((at) => at.drop(key, head), options, "conditional");
    if (dropped) this.forget(key);
    return dropped;
  }

  /** Watches for keys whose ledgers grow or are dropped. */
  watch(options?: WatchOptions): Watch<never> {
    return this.watching(notAString, options);
  }

  /** Returns a trusted head of at least `size` entries, or else the current one. */
  async #advance(key: string, size: number, bounds?: Bounds): Promise<LedgerHead> {
    for (;;) {
      const known = this.trusted(key) ?? EMPTY;
      if (known.size >= size) return known;
      const { head } = await this.#extension(key, known, undefined, bounds);
      const now = this.trusted(key) ?? EMPTY;
      if (sameHead(now, known)) {
        if (head.size > known.size) this.#heads.set(key, head);
        return head;
      }
      // Another call has advanced the trusted head. Two heads that extend the same one need not extend each
      // other.
      size = Math.min(size, head.size);
    }
  }

  /** Up to `later`, or to the server's present head. */
  async #extension(
    key: string,
    earlier: LedgerHead,
    later: LedgerHead | undefined,
    bounds?: Bounds,
  ): Promise<ConsistencyProof> {
    const shown = await this.#ask(key, (at) => at.extension(key, earlier.size, later?.size), bounds);
    const head = later ?? shown.head;
    if (!verifyConsistency(earlier, head, shown.proof)) throw rewritten(key, earlier, head);
    return { head, proof: shown.proof! };
  }

  async *#proven(
    key: string,
    from: number,
    to: number,
    head: LedgerHead,
    bounds?: Bounds,
  ): AsyncGenerator<RawEntry, void, undefined> {
    while (from < to) {
      const { entries } = await this.#page(key, from, to, head, bounds);
      from += entries.length;
      yield* entries;
    }
  }

  /** Returns a page that has at least the entry `from`. */
  async #page(key: string, from: number, to: number, head: LedgerHead, bounds?: Bounds): Promise<Inclusion> {
    const count = Math.min(to - from, MAX_ENTRIES);
    const { entries, proof } = await this.#ask(
      key,
      (at) => at.inclusion(key, from, count, head.size),
      bounds,
    );
    if (entries.length > count) throw misfit(key, from + count, "it was not asked for");
    const found = findMisfit(from, entries, head, proof);
    if (found !== null) throw misfit(key, found.index, found.problem);
    return { head, proof, entries };
  }

  async #confirm(key: string, from: number, sent: Args, bounds?: Bounds): Promise<Receipt> {
    const last = from + sent.length - 1;
    const head = await this.#advance(key, last + 1, bounds);
    if (head.size <= last) throw misfit(key, last, "it was acknowledged, and is not there");
    const compare = ({ index, data }: RawEntry): void => {
      if (!sameBytes(data, sent[index - from]!)) throw misfit(key, index, "it is not what was appended");
    };
    for await (const entry of this.#proven(key, from, last, head, bounds)) compare(entry);
    const page = await this.#page(key, last, last + 1, head, bounds);
    compare(page.entries[0]!);
    return receiptOf(page);
  }

  /** Always linearizable: a lagging replica would look like a truncated ledger. */
  async #ask<R>(
    key: string,
    make: (at: LedgerOperations<In, Out>) => Operation<R>,
    bounds?: Bounds,
  ): Promise<R> {
    try {
      return await this.reading(make, { ...bounds, consistency: "linearizable" });
    } catch (error) {
      if (!(error instanceof KvorumError)) throw error;
      const { code, message } = error;
      if (code === "tampered") throw new TamperedError(message, damagedEntryOf(message));
      const isGone = code === "wrong-type" || reasonOfRefusal(error) === "short-ledger";
      if (!isGone || this.trusted(key) === undefined) throw error;
      throw new TamperedError(`"${key}" has lost entries that were verified: ${message}`, null);
    }
  }
}

const receiptOf = ({ entries, head, proof }: Inclusion): Receipt => ({
  ...jsonEntry(entries[0]!),
  head,
  proof,
});
