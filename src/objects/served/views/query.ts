/** A view with its arguments. Visitors who agree in the fields that it reads share its results. */
import { KvorumError } from "../../../core/errors.ts";
import { mayOpen } from "../../classes/allow.ts";
import { decodeValue } from "../../classes/encoding.ts";
import type { VisitorIdentity } from "../../views/identity.ts";
import type { Instances } from "../../views/instances.ts";
import { Copier, sizeOf, tooLarge, type Tree } from "../../views/tree.ts";
import { PagedResult, type Result, type Unseen } from "./list.ts";
import type { Changes, Computation, Outcome, Snapshot } from "./snapshot.ts";
import type { Extent } from "../network/view-wire.ts";

export interface QueryTerms {
  readonly method: string;
  /** From `encodeValue`. */
  readonly args: string;
  /** `allow`: the method says whether the visitor may open the object, or the view that `args` names. */
  readonly kind: "single" | "list" | "allow";
  readonly maxBytes: number;
}

/** The result of a view that is no list. */
class Single implements Result {
  readonly #compute: (snapshot: Snapshot) => Promise<Computation>;
  #outcome: Promise<Outcome> | null = null;
  #computation: Computation | null = null;

  constructor(compute: (snapshot: Snapshot) => Promise<Computation>) {
    this.#compute = compute;
  }

  invalidate(changes: Changes): boolean {
    if (this.#computation?.isTouchedBy(changes) !== true) return false;
    this.#outcome = this.#computation = null;
    return true;
  }

  outcomeAt(snapshot: Snapshot, _extent: Extent, unseen: Unseen): Promise<Outcome> {
    if (unseen === "all" && snapshot.isAfter(this.#computation)) this.#outcome = this.#computation = null;
    return (this.#outcome ??= this.#compute(snapshot).then((done) => (this.#computation = done).outcome));
  }
}

interface Shared {
  /** The visitor for whom it is computed. */
  readonly identity: VisitorIdentity;
  readonly result: Result;
  readonly readers: Set<QueryReader>;
}

/** One visitor's use of a query. */
export class QueryReader {
  readonly query: Query;
  /** Null while it has to be computed. */
  outcome: Outcome | null = null;
  shared: Shared | null = null;

  constructor(query: Query) {
    this.query = query;
  }
}

export class Query {
  /** The tables that any run has read. */
  readonly tables = new Set<string>();
  readonly #terms: QueryTerms;
  readonly #copier: Copier;
  readonly #onUnused: () => void;
  /** The fields of the visitor that any run has read. */
  #fields: readonly string[] = [];
  /** By the values of those fields. */
  #shared = new Map<string, Shared>();
  readonly #renewed = new Set<Shared>();
  #readers = 0;

  constructor(terms: QueryTerms, instances: Instances, onUnused: () => void) {
    this.#terms = terms;
    this.#copier = new Copier(terms.maxBytes, instances);
    this.#onUnused = onUnused;
  }

  join(): QueryReader {
    this.#readers++;
    return new QueryReader(this);
  }

  /** Not while it is read. */
  leave(reader: QueryReader): void {
    this.#attach(reader, null);
    if (--this.#readers === 0) this.#onUnused();
  }

  /** Takes their outcomes from the readers whose results the changes touch. Not while it is read. */
  invalidate(changes: Changes): void {
    for (const [key, { result, readers }] of this.#shared)
      if (readers.size === 0) this.#shared.delete(key);
      else if (result.invalidate(changes)) for (const reader of readers) reader.outcome = null;
  }

  /**
   * Takes their outcomes from the readers of results that were computed again for one of them. Not while it is read.
   */
  invalidateRenewed(): void {
    for (const { readers } of this.#renewed) for (const reader of readers) reader.outcome = null;
    this.#renewed.clear();
  }

  /** Gives the reader its outcome. Never rejects. */
  async read(
    reader: QueryReader,
    identity: VisitorIdentity,
    snapshot: Snapshot,
    extent: Extent = { rows: 0 },
    unseen: Unseen = "nothing",
  ): Promise<void> {
    // A run may read a further field, in which the visitor for whom it ran may differ from this one.
    for (let fields; fields !== this.#fields;) {
      const key = identity.keyOf((fields = this.#fields));
      if (!this.#shared.has(key)) this.#shared.set(key, this.#newShared(identity));
      this.#attach(reader, this.#shared.get(key)!);
      if (unseen !== "nothing") this.#renewed.add(reader.shared!);
      reader.outcome = await reader.shared!.result.outcomeAt(snapshot, extent, unseen);
    }
  }

  #attach(reader: QueryReader, shared: Shared | null): void {
    reader.shared?.readers.delete(reader);
    (reader.shared = shared)?.readers.add(reader);
  }

  #newShared(identity: VisitorIdentity): Shared {
    const { method, args, kind, maxBytes } = this.#terms;
    const visitor = identity.withGetters((field) => this.#onField(field));
    const compute = async (snapshot: Snapshot, ...page: unknown[]): Promise<Computation> => {
      const computation = await snapshot.compute(
        method,
        visitor,
        (instance, definition) =>
          kind === "allow"
            ? mayOpen(definition, instance, method, visitor, decodeValue(args) as string | undefined)
            : definition
                .functionOf(method)
                .call(instance, visitor, ...page, decodeValue(args, definition.classes)),
        (result) => this.#copy(result),
      );
      for (const table of computation.rows?.tables ?? []) this.tables.add(table);
      return computation;
    };
    return {
      identity,
      result: kind === "list" ? new PagedResult(compute, maxBytes) : new Single(compute),
      readers: new Set(),
    };
  }

  #copy(result: unknown): Tree {
    const { method, kind, maxBytes } = this.#terms;
    if (kind === "list" && !Array.isArray(result))
      throw new KvorumError("bad-request", `${method}() is paged, so it has to return an array.`);
    const tree = this.#copier.copy(result);
    if (sizeOf(tree) > maxBytes) throw tooLarge(maxBytes);
    return tree;
  }

  #onField(field: string): void {
    if (this.#fields.includes(field)) return;
    const fields = (this.#fields = [...this.#fields, field]);
    this.#shared = new Map(Array.from(this.#shared.values(), (each) => [each.identity.keyOf(fields), each]));
  }
}
