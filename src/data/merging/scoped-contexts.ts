/**
 * Scoped causal contexts: other replicas' contexts that hold for only part of the shard. They have been
 * applied to this replica's items but not joined into its own context.
 *
 * A scoped delta carries the sender's whole context, but the receiver may keep only the dots that arrived,
 * since the context says nothing outside the scope. *Within* the scope, a dot that the sender knows and did
 * not send was removed. If its event arrives later (a delayed rumor), it must not become visible until the
 * next adoption. So scope and context are kept here until the replica's own context covers them.
 *
 * The list is bounded. When the oldest entry is dropped, a late event can be visible until the next
 * comparison. The list is part of the meta, because merges depend on it.
 */
import { countWhile } from "../../core/algorithms/search.ts";
import { type ByteReader, type ByteWriter, CodecError } from "../../core/bytes.ts";
import { decodeScopes, encodeScopes, type Scope } from "./delta.ts";
import { indexId } from "./items.ts";
import {
  type CausalContext,
  causalContexts,
  cloudSize,
  counts,
  type Dot,
  knows,
  withoutCloud,
} from "./lattices/index.ts";

interface ScopedContext {
  /** Sorted and disjoint. */
  readonly scopes: readonly Scope[];
  readonly context: CausalContext;
}

export const MAX_CONTEXTS = 32;
/** Limit on the scopes of all entries together. */
export const MAX_SCOPES = 512;
/** A sender that is still catching up has a large dot cloud; then only its version vector is kept. */
const MAX_CLOUD = 64;

export class ScopedContexts {
  /** The oldest first. */
  #entries: ScopedContext[] = [];

  get size(): number {
    return this.#entries.length;
  }

  get scopes(): number {
    return this.#entries.reduce((sum, { scopes }) => sum + scopes.length, 0);
  }

  /**
   * Whether a context whose scope covers the address has the dot. If the own context lacks it, the sender had
   * removed it.
   */
  knows(address: string, dot: Dot): boolean {
    return this.#entries.some(({ scopes, context }) => knows(context, dot) && covers(scopes, address));
  }

  /**
   * Records the sender's context after joining everything it had in `scopes` and at the addresses `points`.
   */
  remember(scopes: readonly Scope[], points: Iterable<string>, sender: CausalContext): void {
    const context = cloudSize(sender) > MAX_CLOUD ? withoutCloud(sender) : sender;
    const ranges = united([...scopes]);
    const about = [...ranges];
    for (const address of points)
      if (!covers(ranges, address)) about.push({ space: "items", from: address, to: `${address}\0` });
    if (about.length === 0) return;
    const again = this.#entries.find((entries) => equal(entries.context, context));
    const entries = { scopes: united([...(again?.scopes ?? []), ...about]), context };
    this.#entries = [...this.#entries.filter((one) => one !== again && !replaces(entries, one)), entries];
    while (this.size > MAX_CONTEXTS || this.scopes > MAX_SCOPES) this.#entries.shift();
  }

  /** Drops the entries that the replica's own context now covers. */
  settle(own: CausalContext): void {
    if (this.size > 0)
      this.#entries = this.#entries.filter(({ context }) => !causalContexts.leq(context, own));
  }

  encode(writer: ByteWriter): void {
    writer.varint(this.size);
    for (const { scopes, context } of this.#entries) {
      encodeScopes(writer, scopes);
      causalContexts.encode(writer, context);
    }
  }

  /** Throws `CodecError` for anything that `encode` does not make. */
  decode(reader: ByteReader): void {
    for (let left = counts.decode(reader); left > 0; left--) {
      const scopes = decodeScopes(reader);
      this.#entries.push({ scopes, context: causalContexts.decode(reader) });
    }
    if (this.size > MAX_CONTEXTS || this.scopes > MAX_SCOPES)
      throw new CodecError("a scoped context beyond its bound");
  }
}

/** `scopes`: as `united` gives them. */
function covers(scopes: readonly Scope[], address: string): boolean {
  return holds(scopes, "items", address) || (hasIndexed(scopes) && holds(scopes, "index", indexId(address)));
}

const hasIndexed = (scopes: readonly Scope[]): boolean => scopes.at(-1)?.space === "index";

function holds(scopes: readonly Scope[], space: Scope["space"], at: string): boolean {
  const place: Scope = { space, from: at, to: null };
  const scope = scopes[countWhile(scopes, (each) => compareScopes(each, place) <= 0) - 1];
  return scope?.space === space && (scope.to === null || at < scope.to);
}

const equal = (a: CausalContext, b: CausalContext): boolean =>
  causalContexts.leq(a, b) && causalContexts.leq(b, a);

/** Whether the newer entry subsumes the older one. */
const replaces = (newer: ScopedContext, older: ScopedContext): boolean =>
  causalContexts.leq(older.context, newer.context) &&
  older.scopes.every((old) => newer.scopes.some((scope) => encloses(scope, old)));

const encloses = (outer: Scope, inner: Scope): boolean =>
  outer.space === inner.space &&
  outer.from <= inner.from &&
  (outer.to === null || (inner.to !== null && inner.to <= outer.to));

/** Coalesces scopes into as few as possible. */
function united(scopes: Scope[]): Scope[] {
  const result: Scope[] = [];
  for (const scope of scopes.sort(compareScopes)) {
    const last = result.at(-1);
    const touches = last?.space === scope.space && (last.to === null || scope.from <= last.to);
    if (last === undefined || !touches) result.push(scope);
    else if (last.to !== null && (scope.to === null || scope.to > last.to))
      result[result.length - 1] = { ...last, to: scope.to };
  }
  return result;
}

function compareScopes(a: Scope, b: Scope): number {
  if (a.space !== b.space) return a.space === "items" ? -1 : 1;
  return a.from < b.from ? -1 : a.from === b.from ? 0 : 1;
}
