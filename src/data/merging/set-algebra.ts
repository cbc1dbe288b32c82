/** Unions, intersections and differences of sets as this replica sees them. */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import type { RangeRequest } from "../../core/records.ts";
import { Failure, SetReply } from "../../core/reply.ts";
import type { Args } from "../engine/contract.ts";
import { filteredByAll, mapped, sorted, type Work } from "../engine/work.ts";
import { parseSintercard } from "../types/set/set-algebra.ts";
import { MAX_ELEMENTS, type MergingCommand, type MergingReader, TOO_LARGE } from "./access.ts";
import { membersOf } from "./sets.ts";

interface Operation {
  /** Those of the keys whose sets have to be loaded. */
  needs(sizes: ReadonlyMap<string, number>, keys: readonly string[]): readonly string[];
  combine(
    reader: MergingReader,
    keys: readonly string[],
    loaded: readonly (readonly string[])[],
  ): Work<readonly string[]>;
}

const union: Operation = {
  needs: (sizes) => [...sizes.keys()],
  combine: (_look, _keys, loaded) => sorted([...new Set(loaded.flat())], (a, b) => (a < b ? -1 : 1)),
};

const intersection: Operation = {
  needs: (sizes) => [[...sizes].reduce((least, one) => (one[1] < least[1] ? one : least))[0]],
  combine: (reader, keys, [candidates = []]) =>
    filteredByAll(candidates, [...new Set(keys)], (member, key) => reader.hasMember(key, member)),
};

const difference: Operation = {
  needs: (_sizes, [first]) => [first!],
  combine: (reader, keys, [candidates = []]) =>
    filteredByAll(candidates, [...new Set(keys.slice(1))], (member, key) => !reader.hasMember(key, member)),
};

/** The keys whose sets have to be loaded, or a failure. All kinds are checked first. */
function plan(
  operation: Operation,
  reader: MergingReader,
  keys: readonly string[],
): readonly string[] | Failure {
  const sizes = new Map<string, number>();
  for (const key of keys) {
    const size = reader.size(key, reader.memberKind);
    if (size instanceof Failure) return size;
    sizes.set(key, size);
  }
  const needed = operation.needs(sizes, keys);
  const total = needed.reduce((sum, key) => sum + sizes.get(key)!, 0);
  return total > MAX_ELEMENTS ? TOO_LARGE : needed;
}

function rangesOf(
  operation: Operation,
  reader: MergingReader,
  keys: readonly string[],
): readonly RangeRequest[] {
  const needed = plan(operation, reader, keys);
  return needed instanceof Failure ? [] : needed.flatMap((key) => reader.whole(key, reader.memberKind));
}

function* evaluate(
  operation: Operation,
  reader: MergingReader,
  keys: readonly string[],
): Work<readonly string[] | Failure> {
  const needed = plan(operation, reader, keys);
  if (needed instanceof Failure) return needed;
  const loaded: (readonly string[])[] = [];
  let at = 0;
  for (const key of needed) {
    const entries = reader.wholeEntries(key, reader.memberKind, at);
    if (entries instanceof Failure) return entries;
    if (entries.length > 0) at++;
    loaded.push(membersOf(entries));
  }
  return yield* operation.combine(reader, keys, loaded);
}

const keysOf = (args: Args): string[] => args.map(binaryString);

function command(operation: Operation): MergingCommand {
  return {
    access: "read",
    ranges: (reader, args) => rangesOf(operation, reader, keysOf(args)),
    *run(reader, args) {
      const members = yield* evaluate(operation, reader, keysOf(args));
      return members instanceof Failure ? members : new SetReply(yield* mapped(members, binaryBytes));
    },
  };
}

export const setAlgebraCommands: Readonly<Record<string, MergingCommand>> = {
  sunion: command(union),
  sinter: command(intersection),
  sdiff: command(difference),
  sintercard: {
    access: "read",
    ranges(reader, args) {
      const query = parseSintercard(args);
      return query instanceof Failure ? [] : rangesOf(intersection, reader, keysOf(query.keys));
    },
    *run(reader, args) {
      const query = parseSintercard(args);
      if (query instanceof Failure) return query;
      const members = yield* evaluate(intersection, reader, keysOf(query.keys));
      if (members instanceof Failure) return members;
      return query.limit === 0 ? members.length : Math.min(members.length, query.limit);
    },
  },
};
