/** How a keyspace takes part in transactions. */
import type { Operation } from "../calls/operation.ts";
import { isPlain } from "../schema/canonical-json.ts";

/** One run of a transaction's function. */
export interface TransactionScope {
  /** Sees the writes before it. The transaction commits only if the key has not changed since. */
  read<R>(operation: Operation<R>): Promise<R>;
  /** Done at the commit, with all others or not at all. */
  write(operation: Operation<unknown>): void;
}

export const WITHIN: unique symbol = Symbol("within a transaction");

/** `View` is what a transaction's function gets under the keyspace's name. */
export interface Transactional<View> {
  [WITHIN](scope: TransactionScope): View;
}

/**
 * A keyspace's operations inside a transaction. Writes have no result, since they are deferred to the commit.
 */
export type Scoped<Ops, Reads extends keyof Ops, Writes extends keyof Ops> = {
  readonly [Name in Reads | Writes]: Ops[Name] extends (...args: infer Args) => Operation<infer Result>
    ? (...args: Args) => Name extends Reads ? Promise<Result> : void
    : never;
};

export function scoped<Ops, Reads extends keyof Ops, Writes extends keyof Ops>(
  operations: Ops,
  scope: TransactionScope,
  reads: readonly Reads[],
  writes: readonly Writes[],
): Scoped<Ops, Reads, Writes> {
  const make = (name: keyof Ops, args: unknown[]): Operation<unknown> => {
    const method = operations[name] as (...args: unknown[]) => Operation<unknown>;
    const operation = method.apply(operations, args);
    // Outside a transaction the method takes trailing options. They must not be silently ignored here.
    const last = args.length > method.length ? args.at(-1) : undefined;
    if (typeof last === "object" && last !== null && isPlain(last)) operation.options ??= last;
    return operation;
  };
  const view: Partial<Record<keyof Ops, unknown>> = {};
  for (const name of reads) view[name] = async (...args: unknown[]) => scope.read(make(name, args));
  for (const name of writes) view[name] = (...args: unknown[]) => scope.write(make(name, args));
  return view as Scoped<Ops, Reads, Writes>;
}

/**
 * Buffers `write`, which has no effect if its target `exists`, and resolves to whether it will have one. The
 * write is buffered synchronously, so like other writes it need not be awaited.
 */
export function addWithin(
  scope: TransactionScope,
  exists: Operation<boolean>,
  write: Operation<unknown>,
): Promise<boolean> {
  const isNew = scope.read(exists).then((isThere) => !isThere);
  // A caller that ignores the result ignores its failure too; a conflict is kept for the commit.
  isNew.catch(() => undefined);
  scope.write(write);
  return isNew;
}
