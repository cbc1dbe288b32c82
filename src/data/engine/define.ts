/**
 * Builds command descriptors, which hold all metadata next to the implementation. `contract.ts` explains the
 * fields.
 */
import type { RangeRequest, RecordReader, RecordWriter } from "../../core/records.ts";
import type { Failure, Reply } from "../../core/reply.ts";
import type { Args, BinaryArgs, CommandTraits, ReadCommand, WriteCommand } from "./contract.ts";
import { checkingProtectedKeys, isDestructive } from "./keys/protected-keys.ts";
import type { Cost } from "./limits/cost.ts";
import type { ShardContext } from "./state/shard-state.ts";
import type { Work } from "./work.ts";

/** The metadata that distinguishes commands which share an implementation. */
export interface CommandFacts extends Partial<CommandTraits> {
  readonly id: number;
  readonly name: string;
}

interface Definition<Given> extends CommandFacts {
  /** Counts the name; negative means "at least". */
  readonly arity: number;
  readonly cost: Cost;
  /** Default: the first argument. */
  readonly keys?: (args: Given) => readonly number[];
  readonly validate?: (args: Args) => Failure | null;
  readonly ranges?: (records: RecordReader, args: Given, context: ShardContext) => readonly RangeRequest[];
}

interface ReadDefinition<Given> extends Definition<Given> {
  readonly run: (records: RecordReader, args: Given, context: ShardContext) => Reply | Work;
}

interface WriteDefinition<Given> extends Definition<Given> {
  /**
   * Which keys are checked for protection before `run`, indexed like `keyFlags`. Default: those that the
   * command overwrites or removes.
   */
  readonly destroys?: readonly boolean[];
  readonly run: (records: RecordWriter, args: Given, context: ShardContext) => Reply | Work;
}

/** Only a definition that is written for `BinaryArgs` can say that it takes strings. */
export type Taking<ForBytes, ForBoth> =
  | (ForBytes & { readonly takesStrings?: undefined })
  | (ForBoth & { readonly takesStrings: true });

// The contract's methods take a plain CommandContext. Only `ShardMachine` runs commands, and its contexts are
// ShardContexts; TypeScript lets a method's parameter be narrowed in this way.

export function readCommand(
  definition: Taking<ReadDefinition<Args>, ReadDefinition<BinaryArgs>>,
): ReadCommand {
  return complete("read", definition) as ReadCommand;
}

export function writeCommand(
  definition: Taking<WriteDefinition<Args>, WriteDefinition<BinaryArgs>>,
): WriteCommand {
  const { run, keys = firstKey, keyFlags = [], destroys = keyFlags.map(isDestructive) } = definition;
  return complete("write", {
    ...definition,
    run: checkingProtectedKeys(run, keys, destroys),
  }) as WriteCommand;
}

/** Sets every field in a fixed order, so that the hot path sees objects of one shape. */
function complete(
  access: "read" | "write",
  given: WriteDefinition<Args> & { takesStrings?: true | undefined },
) {
  return {
    access,
    id: given.id,
    name: given.name,
    arity: given.arity,
    cost: given.cost,
    takesStrings: given.takesStrings ?? false,
    keys: given.keys ?? firstKey,
    validate: given.validate,
    ranges: given.ranges,
    run: given.run,
    acrossShards: given.acrossShards,
    apart: given.apart,
    doc: given.doc,
    event: given.event,
    cannotMerge: given.cannotMerge,
    blocking: given.blocking,
    resolve: given.resolve,
    script: given.script,
    undeclaredKeys: given.undeclaredKeys,
    task: given.task,
    subcommands: given.subcommands,
    syntax: given.syntax ?? "",
    keyFlags: given.keyFlags ?? [access === "read" ? "RO access" : "RW access update"],
    pairs: given.pairs ?? false,
    frees: given.frees ?? false,
    lasting: given.lasting ?? false,
    guard: given.guard ?? false,
    ignoresHolds: given.ignoresHolds ?? false,
    housekeeping: given.housekeeping ?? false,
    forClients: given.forClients ?? !given.name.startsWith("."),
    peerVersion: given.peerVersion ?? 1,
  } satisfies Record<keyof WriteCommand, unknown>;
}

const NONE: readonly number[] = [];
const FIRST: readonly number[] = [0];
const FIRST_TWO: readonly number[] = [0, 1];

export const noKeys = (): readonly number[] => NONE;
export const firstKey = (): readonly number[] => FIRST;
export const firstTwoKeys = (): readonly number[] => FIRST_TWO;
export const secondKey = (args: BinaryArgs): readonly number[] => (args.length > 1 ? [1] : NONE);
export const allKeys = (args: BinaryArgs): readonly number[] => (args.length === 1 ? FIRST : every(1, args));
/** Key, value, key, value, … */
export const everyOtherKey = (args: BinaryArgs): readonly number[] => every(2, args);

/** Key positions are requested several times per command, and a command may name 100,000 keys. */
function every(step: number, { length }: BinaryArgs): readonly number[] {
  const positions: number[] = [];
  for (let at = 0; at < length; at += step) positions.push(at);
  return positions;
}
