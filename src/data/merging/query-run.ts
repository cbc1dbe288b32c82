/** Builds state queries for other replicas, and answers theirs from the current state. */
import { ByteWriter } from "../../core/bytes.ts";
import { hash64, type Hash64 } from "../../core/hash64.ts";
import type { StateAnswer, StateQuery } from "../../core/merging.ts";
import type { LoadedRange } from "../../core/records.ts";
import { atOnce, inPieces, mapped, PIECE } from "../engine/work.ts";
import { splitAddress } from "./address.ts";
import type { Description, LoadStep, QueryRun } from "./contract.ts";
import { byAddress, encodeDelta, type Item, type Scope } from "./delta.ts";
import { type Items, spanOfLeaves } from "./items.ts";
import type { Meta } from "./meta.ts";
import { decodeReading, encodeReading, type Reading, type Trace } from "./reading.ts";
import { SteppedRun, type Steps } from "./steps.ts";
import { Walk } from "./walk.ts";

/** The addresses of all that is within the scopes now, and the points; ascending. */
function* addressesOf({ points, scopes }: Reading): Steps<readonly string[]> {
  if (scopes.length === 0) return points;
  const walk = new Walk(scopes);
  while (!walk.done) walk.take((yield walk.requests()) ?? []);
  return [...new Set([...points, ...walk.found.map(({ address }) => address)])].sort();
}

/** The input of a digest: equal if and only if the items are equal. */
function* contentOf(
  addresses: readonly string[],
  recordAt: (address: string) => Uint8Array | undefined,
): Generator<void, Uint8Array, unknown> {
  // Read all records first: a disk error must leave nothing in the shared writer, which others also use
  // during a pause.
  const records = yield* mapped(addresses, (address) => recordAt(address) ?? NOTHING);
  const writer = addresses.length > PIECE ? new ByteWriter() : common;
  yield* inPieces(addresses, (address, at) => {
    writer.binary(address);
    writer.bytes(records[at]!);
  });
  return writer.finish();
}

const common = new ByteWriter(1024, { slabs: true });
const NOTHING = new Uint8Array(0);

export function* describing(trace: Trace, items: Items): Steps<Description> {
  const seen = new Map<string, Uint8Array>();
  yield* inPieces(trace.points, (address, at) => seen.set(address, trace.records[at]!));
  const reading = { points: [...seen.keys()].sort(), scopes: trace.scopes };
  const addresses = yield* addressesOf(reading);
  const content = yield* contentOf(addresses, (address) => seen.get(address) ?? items.bytes(address));
  return { type: "done", what: encodeReading(reading), digest: hash64(content), bytes: content.length };
}

export function answering(query: StateQuery, items: Items, meta: Meta): QueryRun {
  switch (query.type) {
    case "leaves": {
      const runs = runsOf(query.leaves, items);
      return new ScopeAnswer(
        runs.map((run): Scope => ({ space: "index", ...spanOfLeaves(run[0]!, run.at(-1)!) })),
        query.maxBytes,
        items,
        meta,
        (delta, walked) => ({ type: "leaves", leaves: runs.slice(0, walked).flat(), delta }),
        true,
      );
    }
    case "page":
      return new ScopeAnswer(
        [{ space: "index", from: query.from, to: null }],
        query.maxBytes,
        items,
        meta,
        (delta, _walked, next) => ({ type: "page", delta, next }),
        false,
      );
    case "reading":
      return new SteppedRun(readingSteps(decodeReading(query.reading), query.digest, items, meta));
  }
}

/** Leaves that are walked as one. */
const MAX_RUN_LEAVES = 64;

/**
 * Merges leaves with nothing between them into one index range: reading many ranges costs more than reading
 * their contents.
 */
function runsOf(leaves: readonly number[], items: Items): readonly (readonly number[])[] {
  const runs: number[][] = [];
  for (const leaf of leaves.toSorted((a, b) => a - b)) {
    const run = runs.at(-1);
    const isNext =
      run !== undefined && run.length < MAX_RUN_LEAVES && items.areEmpty(run.at(-1)! + 1, leaf - 1);
    if (isNext) run.push(leaf);
    else runs.push([leaf]);
  }
  return runs;
}

function itemAt(items: Items, address: string): Item {
  const { kind, key } = splitAddress(address);
  return { address, kind, key, store: items.store(address, kind) };
}

/** Returns the current items, unless they match the digest. */
function* readingSteps(
  reading: Reading,
  expected: Hash64 | null,
  items: Items,
  meta: Meta,
): Steps<{ readonly type: "done"; readonly answer: StateAnswer }> {
  const addresses = yield* addressesOf(reading);
  if (expected !== null) {
    const { high, low } = hash64(yield* contentOf(addresses, (address) => items.bytes(address)));
    if (high === expected.high && low === expected.low)
      return { type: "done", answer: { type: "reading", delta: null } };
  }
  const found = yield* mapped(addresses, (address) => itemAt(items, address));
  const delta = yield* encodeDelta({ context: meta.context, scopes: reading.scopes, items: found });
  return { type: "done", answer: { type: "reading", delta } };
}

/** Walks scopes until about `maxBytes` are found: whole scopes only, or as far as it comes. */
class ScopeAnswer implements QueryRun {
  readonly #walk: Walk;
  readonly #scopes: readonly Scope[];
  readonly #maxBytes: number;
  readonly #items: Items;
  readonly #meta: Meta;
  readonly #answer: (delta: Uint8Array, walked: number, next: string | null) => StateAnswer;
  readonly #whole: boolean;
  #weighed = 0;
  #bytes = 0;

  constructor(
    scopes: readonly Scope[],
    maxBytes: number,
    items: Items,
    meta: Meta,
    answer: (delta: Uint8Array, walked: number, next: string | null) => StateAnswer,
    whole: boolean,
  ) {
    this.#scopes = scopes;
    this.#maxBytes = maxBytes;
    this.#items = items;
    this.#meta = meta;
    this.#answer = answer;
    this.#whole = whole;
    this.#walk = new Walk(scopes, () => {
      this.#weigh();
      return this.#bytes < maxBytes || (whole && this.#walk.walked === 0);
    });
  }

  next(loaded?: readonly LoadedRange[]): LoadStep | { readonly type: "done"; readonly answer: StateAnswer } {
    if (loaded !== undefined) this.#walk.take(loaded);
    if (!this.#walk.done) return { type: "load", requests: this.#walk.requests() };
    return { type: "done", answer: this.#whole ? this.#wholeScopes() : this.#page() };
  }

  #weigh(): void {
    for (; this.#weighed < this.#walk.found.length; this.#weighed++)
      this.#bytes += this.#bytesOf(this.#weighed);
  }

  #bytesOf(at: number): number {
    const { address } = this.#walk.found[at]!;
    return address.length + this.#items.bytes(address)!.length;
  }

  #wholeScopes(): StateAnswer {
    const { walked, found } = this.#walk;
    const items = found
      .filter(({ scope }) => scope < walked)
      .map(({ address }) => itemAt(this.#items, address))
      .sort(byAddress);
    const delta = atOnce(
      encodeDelta({ context: this.#meta.context, scopes: this.#scopes.slice(0, walked), items }),
    );
    return this.#answer(delta, walked, null);
  }

  #page(): StateAnswer {
    const { walked, found } = this.#walk;
    let bytes = 0;
    let end = 0;
    for (; end < found.length && (end === 0 || bytes < this.#maxBytes); end++) bytes += this.#bytesOf(end);
    const rest = found[end]?.at ?? (walked > 0 || found.length === 0 ? null : `${found.at(-1)!.at}\0`);
    const items = found
      .slice(0, end)
      .map(({ address }) => itemAt(this.#items, address))
      .sort(byAddress);
    const scopes = [{ ...this.#scopes[0]!, to: rest }];
    return this.#answer(atOnce(encodeDelta({ context: this.#meta.context, scopes, items })), walked, rest);
  }
}
