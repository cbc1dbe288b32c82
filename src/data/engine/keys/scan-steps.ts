/**
 * What all scans share, and the commands with which a type scans its elements or lists its keys. A cursor is
 * the key or element to resume from (inclusive), so a scan is stateless, survives failover, and returns
 * everything that exists throughout it.
 */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { LoadedRange } from "../../../core/records.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { countArg, failureOrNull, keyArg } from "../arguments/arguments.ts";
import { compileGlob, refuseGlobs } from "../arguments/glob.ts";
import type { CommandSpec } from "../contract.ts";
import { type CommandFacts, noKeys, readCommand } from "../define.ts";
import type { ShardContext } from "../state/shard-state.ts";
import { isPieceFull, type Work } from "../work.ts";
import {
  findCollection,
  type LiveFilter,
  loadedElements,
  loadElements,
  NOTHING_TO_LOAD,
} from "./elements.ts";
import {
  type CollectionType,
  hasDeadlines,
  type IndexedType,
  indexSpaceOf,
  RESERVED_IDS,
  typeFacts,
} from "../records/header.ts";
import { findKey } from "./keys.ts";

/** One step looks at no more records than this, whatever COUNT says. */
const MAX_RECORDS_PER_STEP = 10_000;

type Entry = LoadedRange["entries"][number];

export function stepSize(arg: Uint8Array): number | Failure {
  const count = countArg(arg);
  return count instanceof Failure ? count : Math.min(Math.max(count, 1), MAX_RECORDS_PER_STEP);
}

/** Builds the reply: [next cursor, or null at the end; the items found]. */
export function stepReply(loaded: LoadedRange | undefined, items: readonly Reply[]): Reply {
  const last = loaded?.entries.at(-1);
  return [loaded?.more === true && last !== undefined ? binaryBytes(`${last.id}\0`) : null, items];
}

/** Filters the entries of a step, pausing according to the cost of pattern matching. */
export function* matching(entries: readonly Entry[], isWanted: (entry: Entry) => boolean): Work<Entry[]> {
  const found: Entry[] = [];
  for (const entry of entries) {
    if (isPieceFull()) yield;
    if (isWanted(entry)) found.push(entry);
  }
  return found;
}

/**
 * Returns the step size, or a failure for a bad size or pattern. Log entries that predate the limits may have
 * any pattern.
 */
export function parseStep(count: Uint8Array, pattern: Uint8Array, areLimitsInForce = true): number | Failure {
  return (areLimitsInForce ? refuseGlobs([pattern]) : null) ?? stepSize(count);
}

/** Whether the key is a stale copy of one that a new keyspace has taken over. */
export const isLeftOver = ({ shard }: ShardContext, key: string): boolean =>
  shard.prefixes?.stateOfId(key) === "purging";

/** An empty pattern matches everything. */
export function matcher(pattern: Uint8Array): (text: string) => boolean {
  return pattern.length === 0 ? () => true : compileGlob(binaryString(pattern));
}

/**
 * `.hscan key from count pattern` and `.sscan key from count pattern`. A hash yields fields and values in
 * turn.
 */
export function elementScan(type: CollectionType, facts: CommandFacts, live?: LiveFilter): CommandSpec {
  return readCommand({
    ...facts,
    cost: { work: "page", written: "nothing", reply: "values" },
    arity: 5,
    forClients: true,
    validate: (args) => failureOrNull(stepSize(args[2]!)),
    ranges(records, args, context) {
      const header = findCollection(records, context, keyArg(args, 0), type);
      const limit = stepSize(args[2]!);
      if (header === undefined || header instanceof Failure || limit instanceof Failure)
        return NOTHING_TO_LOAD;
      return loadElements(header, { from: keyArg(args, 1), limit });
    },
    *run(records, args, context) {
      const header = findCollection(records, context, keyArg(args, 0), type);
      const limit = parseStep(args[2]!, args[3]!, context.meter.inForce);
      if (header instanceof Failure) return header;
      if (limit instanceof Failure) return limit;
      const matches = matcher(args[3]!);
      const page = header && loadedElements(header, { from: keyArg(args, 1), limit }, context.loaded[0]);
      const entries = page?.entries ?? [];
      const existing = header && live ? yield* live(records, context, header, entries) : entries;
      const found = yield* matching(existing, ({ id }) => matches(id));
      const isPastFields =
        header !== undefined && hasDeadlines(header) && (entries.at(-1)?.id ?? "") >= RESERVED_IDS;
      const valueless = header !== undefined && typeFacts(header)?.valueless === true;
      return stepReply(
        isPastFields ? undefined : page,
        found.flatMap(({ id, value }) => (valueless ? [binaryBytes(id)] : [binaryBytes(id), value])),
      );
    },
  });
}

/** `.queues from count` and the like: the keys of one type, at a cost that other keys do not add to. */
export const indexScan = (type: Pick<IndexedType, "index">, id: number): CommandSpec =>
  readCommand({
    id,
    name: type.index.list,
    cost: { work: "page", written: "nothing", reply: "values" },
    arity: 3,
    keys: noKeys,
    validate: (args) => failureOrNull(stepSize(args[1]!)),
    ranges(_records, args, { shard }) {
      const limit = stepSize(args[1]!);
      if (limit instanceof Failure || shard.collections === 0) return NOTHING_TO_LOAD;
      return [{ space: indexSpaceOf(type, shard.epoch), from: keyArg(args, 0), limit }];
    },
    run: (records, args, context) =>
      failureOrNull(stepSize(args[1]!)) ??
      stepReply(
        context.loaded[0],
        (context.loaded[0]?.entries ?? [])
          .filter(({ id }) => findKey(records, context, id) !== undefined && !isLeftOver(context, id))
          .map(({ id }) => binaryBytes(id)),
      ),
  });
