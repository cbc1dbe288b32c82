/** Descriptors of commands on one sorted set: the arguments are parsed, then the key is opened. */
import type { RecordWriter } from "../../core/records.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { countArg, failureOrNull } from "../arguments.ts";
import type { Args, ReadCommand, WriteCommand } from "../contract.ts";
import { type CommandFacts, firstKey, readCommand, writeCommand } from "../define.ts";
import type { ShardContext } from "../shard-state.ts";
import type { Work } from "../work.ts";
import { openSortedSet, type SortedSet } from "./sorted-set.ts";

interface Definition<Parsed, Result> extends CommandFacts {
  readonly arity: number;
  readonly parse: (args: Args) => Parsed | Failure;
  readonly run: (set: SortedSet, parsed: Parsed, context: ShardContext) => Result;
}

export const afterKey = (args: Args): Args => args.slice(1);

export function sortedSetRead<Parsed>({
  parse,
  run,
  ...facts
}: Definition<Parsed, Reply | Work>): ReadCommand {
  return readCommand({
    ...facts,
    keys: firstKey,
    peerVersion: 4,
    validate: (args) => failureOrNull(parse(args)),
    run(records, args, context) {
      const parsed = parse(args);
      if (parsed instanceof Failure) return parsed;
      const set = openSortedSet(records, context, args[0]!);
      return set instanceof Failure ? set : run(set, parsed, context);
    },
  });
}

export function sortedSetWrite<Parsed>(definition: Definition<Parsed, Work>): WriteCommand {
  return writeCommand({
    ...definition,
    keys: firstKey,
    peerVersion: 4,
    validate: (args) => failureOrNull(definition.parse(args)),
    run: (records, args, context) => change(definition, records, args, context),
  });
}

function* change<Parsed>(
  { parse, run }: Definition<Parsed, Work>,
  records: RecordWriter,
  args: Args,
  context: ShardContext,
): Work {
  const parsed = parse(args);
  if (parsed instanceof Failure) return parsed;
  const set = openSortedSet(records, context, args[0]!);
  if (set instanceof Failure) return set;
  const reply = yield* run(set, parsed, context);
  if (!(reply instanceof Failure)) yield* set.save(records, context, args[0]!);
  return reply;
}

/** The positions of the keys whose number stands at `at`. */
export function countedKeys(args: Args, at: number): number[] {
  const count = countArg(args[at]!);
  if (count instanceof Failure || at + count >= args.length) return [];
  return Array.from({ length: count }, (_, i) => at + 1 + i);
}
