/** Descriptors of commands on one list: the arguments are parsed, then the key is opened. */
import { Failure, type Reply } from "../../core/reply.ts";
import { failureOrNull } from "../arguments.ts";
import { because } from "../cannot-merge.ts";
import type { Args, CommandSpec } from "../contract.ts";
import { type CommandFacts, firstKey, readCommand, writeCommand } from "../define.ts";
import type { ShardContext } from "../shard-state.ts";
import { isWork, type Work } from "../work.ts";
import { type List, openList } from "./list.ts";

export const OF_LISTS = {
  peerVersion: 4,
  cannotMerge: because("positions in a list need one order for all changes"),
} as const;

interface Definition<Parsed> extends CommandFacts {
  readonly arity: number;
  readonly parse: (args: Args) => Parsed | Failure;
  readonly run: (list: List, parsed: Parsed, context: ShardContext) => Reply | Work;
}

export const afterKey = (args: Args): Args => args.slice(1);

export const listRead = <Parsed>({ parse, run, ...facts }: Definition<Parsed>): CommandSpec =>
  readCommand({
    ...facts,
    ...OF_LISTS,
    keys: firstKey,
    validate: (args) => failureOrNull(parse(args)),
    run(records, args, context) {
      const parsed = parse(args);
      if (parsed instanceof Failure) return parsed;
      const list = openList(records, context, args[0]!);
      return list instanceof Failure ? list : run(list, parsed, context);
    },
  });

export const listWrite = <Parsed>({ parse, run, ...facts }: Definition<Parsed>): CommandSpec =>
  writeCommand({
    ...facts,
    ...OF_LISTS,
    keys: firstKey,
    validate: (args) => failureOrNull(parse(args)),
    *run(records, args, context) {
      const parsed = parse(args);
      if (parsed instanceof Failure) return parsed;
      const list = openList(records, context, args[0]!);
      if (list instanceof Failure) return list;
      const result = run(list, parsed, context);
      const reply = isWork(result) ? yield* result : result;
      if (!(reply instanceof Failure)) yield* list.save(records, context);
      return reply;
    },
  });
