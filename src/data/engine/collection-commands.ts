/**
 * Descriptor helpers for commands on one collection. They parse the arguments, open the key and, for a
 * successful write, save it.
 */
import type { Binary } from "../../core/bytes.ts";
import type { RecordReader, RecordWriter } from "../../core/records.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { countArg, failureOrNull } from "./arguments/arguments.ts";
import type { Args, BinaryArgs, CommandTraits, ReadCommand, WriteCommand } from "./contract.ts";
import { type CommandFacts, readCommand, type Taking, writeCommand } from "./define.ts";
import type { Cost } from "./limits/cost.ts";
import type { ShardContext } from "./state/shard-state.ts";
import { isWork, type Work } from "./work.ts";

interface Savable {
  save(records: RecordWriter, context: ShardContext, key: Binary): Work<void>;
}

interface Definition<Collection, Parsed, Given> extends CommandFacts {
  readonly arity: number;
  readonly cost: Cost;
  readonly parse: (args: Given) => Parsed | Failure;
  readonly run: (collection: Collection, parsed: Parsed, context: ShardContext) => Reply | Work;
}

type Either<Collection, Parsed> = Taking<
  Definition<Collection, Parsed, Args>,
  Definition<Collection, Parsed, BinaryArgs>
>;

export interface Builders<Collection> {
  readonly read: <Parsed>(definition: Either<Collection, Parsed>) => ReadCommand;
  readonly write: <Parsed>(definition: Either<Collection, Parsed>) => WriteCommand;
}

export function commandsOn<Collection extends Savable>(
  open: (records: RecordReader, context: ShardContext, key: Binary) => Collection | Failure,
  traits: Partial<CommandTraits>,
): Builders<Collection> {
  const common = <Parsed>(definition: Either<Collection, Parsed>) => ({
    ...traits,
    ...(definition as Definition<Collection, Parsed, Args>),
    validate: (args: Args) => failureOrNull(definition.parse(args)),
  });

  function* change<Parsed>(
    { parse, run }: Either<Collection, Parsed>,
    records: RecordWriter,
    args: Args,
    context: ShardContext,
  ): Work {
    const parsed = parse(args);
    if (parsed instanceof Failure) return parsed;
    const collection = open(records, context, args[0]!);
    if (collection instanceof Failure) return collection;
    const result = run(collection, parsed, context);
    const reply = isWork(result) ? yield* result : result;
    if (!(reply instanceof Failure)) yield* collection.save(records, context, args[0]!);
    return reply;
  }

  return {
    read: (definition) =>
      readCommand({
        ...common(definition),
        run(records, args, context) {
          const parsed = definition.parse(args);
          if (parsed instanceof Failure) return parsed;
          const collection = open(records, context, args[0]!);
          return collection instanceof Failure ? collection : definition.run(collection, parsed, context);
        },
      }),
    write: (definition) =>
      writeCommand({
        ...common(definition),
        run: (records, args, context) => change(definition, records, args, context),
      }),
  };
}

export const afterKey = (args: BinaryArgs): BinaryArgs => args.slice(1);

/** The positions of the keys whose number stands at `at`. */
export function countedKeys(args: Args, at: number): number[] {
  const count = countArg(args[at]!);
  if (count instanceof Failure || at + count >= args.length) return [];
  return Array.from({ length: count }, (_, i) => at + 1 + i);
}
