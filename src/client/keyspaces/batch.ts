/** The conditions and results of an atomic batch. */
import { KvorumError } from "../../core/errors.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { WatchedKey } from "../../api/operation.ts";
import type { Caller } from "../calls/caller.ts";
import type { Operation } from "../calls/operation.ts";
import { definedOf, type WriteOptions } from "../calls/options.ts";
import { numberOf } from "../calls/replies.ts";
import { BatchError } from "../errors.ts";
import { refusalError } from "../machine/outcome.ts";
import type { Names } from "../schema/names.ts";

export interface BatchOptions {
  /**
   * The version that each key must still have; null: the key must be absent. An absence check can rarely fail
   * spuriously, when other keys have just been deleted: retry then.
   */
  readonly ifVersions: Readonly<Record<string, number | null>>;
}

/** The result of each operation, in order. */
export type BatchResults<Batch extends readonly Operation<unknown>[]> = {
  -readonly [I in keyof Batch]: Batch[I] extends Operation<infer R> ? R : never;
};

/**
 * Throws `BatchError` if some operations were refused, or the first error if all were (nothing was applied
 * then).
 */
export function batchResults<const Batch extends readonly Operation<unknown>[]>(
  operations: Batch,
  replies: readonly Reply[],
): BatchResults<Batch> {
  const results = operations.map(({ decode }, i) => {
    const reply = replies[i]!;
    if (reply instanceof Failure) return refusalError(reply);
    try {
      return decode(reply);
    } catch (error) {
      // A failure to decode one result must not hide that the other operations were applied.
      if (error instanceof KvorumError) return error;
      throw error;
    }
  });
  const errors = results.filter((result) => result instanceof KvorumError);
  const done = errors.some(({ definite }) => !definite) || errors.length < results.length;
  if (errors.length > 0) throw done && results.length > 1 ? new BatchError(results) : errors[0];
  return results as BatchResults<Batch>;
}

/**
 * Returns the keys and versions to watch. A key that must be absent is watched at the current version of its
 * absence; returns null if such a key exists.
 */
export async function watchedBy(
  caller: Caller,
  names: Names,
  versions: BatchOptions["ifVersions"],
  { timeout, signal, idempotencyKey }: WriteOptions,
): Promise<readonly WatchedKey[] | null> {
  if (idempotencyKey !== undefined && Object.values(versions).includes(null)) {
    // The effect of an earlier call with this idempotency key would be mistaken for another writer's.
    throw new KvorumError(
      "contradiction",
      "A batch with an idempotency key cannot ask for a key to be absent.",
    );
  }
  const watched = await Promise.all(
    Object.entries(versions).map(async ([name, version]) => {
      const key = names.inside(name);
      if (version !== null) return { key, version: checkedVersion(version) };
      const target = { kind: "keys", keyspace: names.keyspace, keys: [key] } as const;
      const reply = await caller.read(
        target,
        { kind: "command", name: ".version", args: [key] },
        { ...definedOf({ timeout, signal }), consistency: "linearizable" },
      );
      return { key, version: numberOf(reply) };
    }),
  );
  // A key's version is even while the key exists.
  return watched.some(({ version }, i) => isPresent(version) && Object.values(versions)[i] === null)
    ? null
    : watched;
}

/** Throws a definite `bad-request`. */
export function checkedVersion(version: number): number {
  if (Number.isSafeInteger(version) && version >= 0) return version;
  throw new KvorumError(
    "bad-request",
    `${version} is not a version: use that of an entry, or null for "absent".`,
  );
}

/** Interprets a reply of `.version`. */
const isPresent = (version: number): boolean => version % 2 === 0;
