/**
 * Makes keys of a merging shard equal to those of an ordered one, by ordinary commands. A key that changes
 * meanwhile has to be copied again.
 */
import { typeNamed } from "../../../api/types/table.ts";
import { binaryString } from "../../../core/bytes.ts";
import { Double, Failure, type Reply } from "../../../core/reply.ts";
import { doubleText } from "../../../core/text/double-text.ts";
import type { Args, CommandCall } from "../../../data/engine/contract.ts";
import { textOfKey } from "../../../data/engine/failures.ts";
import { EMPTY } from "../../../data/engine/keys/keys.ts";
import { type CallWord, internalCallOf } from "../../../data/shard/internal-call.ts";

export type Side = "source" | "target";

export interface Question {
  readonly side: Side;
  readonly call: CommandCall;
}

/** Yields a batch of commands, and is resumed with their replies. */
export type Job<T = void> = Generator<readonly Question[], T, readonly Reply[]>;

type Words = readonly CallWord[];
type Page = readonly [next: Uint8Array | null, items: Args];
type Entry =
  | readonly [type: Uint8Array, version: number, ttl: number, value: Uint8Array | null, ...fieldsExpire: 1[]]
  | null;

export const PAGE = 512;
/** The page size of a scan: smaller, since clients wait while a replica applies a page. */
const SCANNED_KEYS = 96;
/** What is written at one time should fit into a rumor. */
const BATCH_BYTES = 96 * 1024;
const BYTES_OF_WORD = 24;
/** A collection's pages begin with so many elements and grow by this factor, as their size is unknown. */
const GROWTH = 16;
/** The assumed size of a collection, for batching. */
const BYTES_OF_COLLECTION = 2048;
/** The reply of PEXPIRETIME for a missing key. */
const NO_SUCH_KEY = -2;

/** The message completes a sentence whose subject is the key. */
class Unmergeable extends Error {}

function* ask<T extends Reply>(side: Side, name: string, ...words: Words): Job<T> {
  const [reply] = yield [{ side, call: internalCallOf(name, words) }];
  if (side === "target" && reply instanceof Failure)
    throw new Unmergeable(`is refused (${reply.message})`, { cause: reply.code });
  return reply as T;
}

const bytesOf = (words: Args): number => words.reduce((sum, { length }) => sum + length + BYTES_OF_WORD, 0);

/** Runs jobs in lockstep, so that their writes share log entries. Jobs over the size limit wait a round. */
function* together<T>(jobs: readonly Job<T>[]): Job<T[]> {
  let steps = jobs.map((job) => job.next());
  while (steps.some(({ done }) => done !== true)) {
    let bytes = 0;
    const asked = steps.map((step) => {
      if (step.done === true || bytes >= BATCH_BYTES) return [];
      for (const { call } of step.value) if (call.spec.access === "write") bytes += bytesOf(call.args);
      return step.value;
    });
    const replies = yield asked.flat();
    let at = 0;
    steps = steps.map((step, i) => {
      const { length } = asked[i]!;
      return length === 0 ? step : jobs[i]!.next(replies.slice(at, (at += length)));
    });
  }
  return steps.map(({ value }) => value as T);
}

/** A source that was split refuses a plain scan. */
export function* scanKeys(side: Side, from: Uint8Array, wasSplit: boolean): Job<Page> {
  return yield* ask<Page>(
    side,
    side === "source" && wasSplit ? ".slot-scan" : ".scan",
    from,
    SCANNED_KEYS,
    "",
    "",
  );
}

export interface UncopiedKey {
  readonly key: string;
  /** Names the key, which it may shorten, and says why. */
  readonly sentence: string;
}

/** Returns the keys that cannot be copied. */
export function* copyKeys(keys: Args): Job<readonly UncopiedKey[]> {
  const sizes = yield* together(keys.map((key) => ask("source", "strlen", key)));
  const problems: UncopiedKey[] = [];
  for (let at = 0; at < keys.length;) {
    const batch: Job<UncopiedKey | null>[] = [];
    for (let bytes = 0; at < keys.length && bytes < BATCH_BYTES; at++) {
      const size = sizes[at];
      bytes += 2 * BYTES_OF_WORD + keys[at]!.length + (typeof size === "number" ? size : BYTES_OF_COLLECTION);
      batch.push(tryKey(keys[at]!));
    }
    problems.push(...(yield* together(batch)).filter((problem) => problem !== null));
  }
  return problems;
}

function* tryKey(key: Uint8Array): Job<UncopiedKey | null> {
  try {
    yield* copyKey(key);
    return null;
  } catch (error) {
    if (!(error instanceof Unmergeable)) throw error;
    const name = binaryString(key);
    return { key: name, sentence: `${textOfKey(name)} ${error.message}` };
  }
}

function* copyKey(key: Uint8Array): Job<unknown> {
  const entry = yield* ask<Entry>("source", ".entry", key);
  if (entry === null) return yield* replace("del", key);
  const [, , ttl, value, fieldsExpire] = entry;
  if (value !== null) {
    const expiry = ttl < 0 ? 0 : Number(yield* ask("source", "pexpiretime", key));
    // It has expired between the two questions, and must not be written as a key without an expiry.
    if (expiry === NO_SUCH_KEY) return yield* replace("del", key);
    return yield* replace("set", key, value, ...(expiry > 0 ? ["pxat", expiry] : []));
  }
  const type = binaryString(entry[0]);
  if (typeNamed(type)?.merging === undefined) throw new Unmergeable(`is a ${type}`);
  if (ttl >= 0) throw new Unmergeable(`is a ${type} that expires`);
  if (fieldsExpire === 1) throw new Unmergeable("is a hash whose fields expire");
  const present = yield* ask<Entry>("target", ".entry", key);
  if (present === null || binaryString(present[0]) !== type) yield* replace("del", key);
  else yield* reconcile("target", key, type);
  return yield* reconcile("source", key, type);
}

/** A collection that is too large to go in one command is emptied first. */
function* replace(name: "del" | "set", key: Uint8Array, ...words: Words): Job<unknown> {
  try {
    return yield* ask("target", name, key, ...words);
  } catch (error) {
    if (!(error instanceof Unmergeable) || error.cause !== "too-large") throw error;
    const present = yield* ask<Entry>("target", ".entry", key);
    if (present?.[3] === null) yield* reconcile("target", key, binaryString(present[0]));
    return yield* ask("target", name, key, ...words);
  }
}

/**
 * Goes through the elements of one side: removes what only the target has, or writes what differs at the
 * source.
 */
function* reconcile(side: Side, key: Uint8Array, type: string): Job {
  const { scan, find, add, remove } = typeNamed(type)!.merging!;
  const width = typeNamed(type)!.valueless ? 1 : 2;
  let count = GROWTH;
  for (let from: Uint8Array | null = EMPTY; from !== null;) {
    const page: Page | Failure = yield* ask<Page | Failure>(side, scan, key, from, count, "");
    // The source has another type by now.
    if (page instanceof Failure) return;
    from = page[0];
    const names = page[1].filter((_, at) => at % width === 0);
    if (names.length === 0) continue;
    count = Math.min(PAGE, count * GROWTH, Math.ceil((names.length * BATCH_BYTES) / 4 / bytesOf(page[1])));
    const answer = yield* ask<readonly Reply[] | Failure>(
      side === "source" ? "target" : "source",
      find,
      key,
      ...names,
    );
    const found = answer instanceof Failure ? names.map(() => null) : answer;
    const words = names.flatMap((name, at) => {
      const isMissing = found[at] === null || (width === 1 && found[at] === 0);
      if (side === "target" || width === 1) return isMissing ? [name] : [];
      const value = page[1][2 * at + 1]!;
      if (!isMissing && textOf(found[at]!) === binaryString(value)) return [];
      return type === "zset" ? [value, name] : [name, value];
    });
    if (words.length > 0) yield* ask("target", side === "source" ? add : remove, key, ...words);
  }
}

const textOf = (reply: Reply): string =>
  reply instanceof Double ? doubleText(reply.value) : binaryString(reply as Uint8Array);
