/**
 * What a data type is to the rest of Kvorum: a set of commands, each a deterministic function of the shard's records,
 * its arguments and a context that was fixed before the command was ordered. Every replica runs the same commands in the
 * same order and gets the same records and the same replies.
 */
import type { LoadedRange, RangeRequest, RecordReader, RecordWriter } from "../../core/records.ts";
import type { Failure, Reply } from "../../core/reply.ts";
import type { Blocking } from "./blocking.ts";
import type { Cost } from "./cost.ts";
import type { EventRule, KeyEventName } from "./key-events.ts";
import type { Task, Work } from "./work.ts";
import type { Plan } from "../shard/transactions/plans.ts";

/** Arguments of a command without its name. Views: a command that stores one copies it. */
export type Args = readonly Uint8Array[];

/** Fixed by the proposer before the command is ordered, or by the order itself. Nothing else may influence a command. */
export interface CommandContext {
  /** The shard's log time in wall-clock milliseconds, whole and the same on every replica. Only `.rewind` sets it back. */
  readonly time: number;
  /** Uniform in [0, 1), from a seed in the log. */
  random(): number;
  /** Grows with every command of the shard: the key's new version, and the identity of a collection created by it. */
  readonly version: number;
  /** A value that grows beyond this many bytes is refused. */
  readonly maxValueBytes: number;
  /** What `ranges` asked for, in that order. */
  readonly loaded: readonly LoadedRange[];
  /** Tells the host that a key expires at this time (milliseconds). */
  noteExpiry(at: number): void;
}

/** What a command is told of that names what to do by its first argument, such as CLIENT LIST. */
export interface SubcommandFacts {
  /** Counts the command's name and its own; negative means "at least". */
  readonly arity: number;
  readonly summary: string;
  /** Its first argument is a key. */
  readonly hasKey?: true;
  /** The arguments after the key. */
  readonly syntax?: string;
}

/** How a key is used, in the words of COMMAND GETKEYSANDFLAGS. */
export type KeyFlags =
  `${"RO" | "RW" | "OW" | "RM"}${"" | " access"}${"" | " update" | " insert" | " delete"}`;

/** What the first argument of EVAL, EVALSHA and FCALL is. */
export type ScriptNaming = "script" | "sha1" | "function";

/** Answers the script's own reply and then its other effects, or why it did not start. */
type ScriptTask = (
  records: RecordWriter,
  args: Args,
  context: CommandContext,
) => Task<readonly Reply[] | Failure>;

/** What most commands leave out of their descriptor; `define.ts` has the defaults. */
export interface CommandTraits {
  /** The arguments, such as `key [NX|XX] [EX seconds] member [member ...]`. Every public command has it. */
  readonly syntax: string;
  /** `since`: the version of Redis that introduced it; null for Kvorum's own. Every public command has it. */
  readonly doc: readonly [group: string, since: string | null, summary: string] | undefined;
  /** One for each key; the last holds for all further keys. Default: `RO access`, or `RW access update` for a write. */
  readonly keyFlags: readonly KeyFlags[];
  /** How replies are merged when the keys lie in several shards and each shard does its part alone. */
  readonly acrossShards: "sum" | "array" | undefined;
  /** How it is done as a transaction when its keys lie in several shards. Every command with several keys has it; `acrossShards` implies one. */
  readonly apart: ((args: Args) => Plan) | undefined;
  /** The keyspace notification for a key that it changes. One that it removes gets `del`, unless a rule says otherwise. */
  readonly event: KeyEventName | EventRule | undefined;
  /** Why keyspaces that merge refuse it, or some of its arguments. They also refuse whatever `merging/` does not implement. */
  readonly cannotMerge: string | ((args: Args) => string | null) | undefined;
  /** Adds to the arguments, at the Redis port, what replicas must not look up each for itself. They have not been validated. */
  readonly resolve: ((args: Args, now: number) => Args) | undefined;
  readonly subcommands: ReadonlyMap<string, SubcommandFacts> | undefined;
  /** May answer an array of pairs, which RESP2 shows flat. Its other replies hold no arrays in arrays. */
  readonly pairs: boolean;
  /** Makes room, or is needed in order to: taken on a nearly full disk. */
  readonly frees: boolean;
  /** Hands out something that must never be handed out twice: not acknowledged by a primary alone. */
  readonly lasting: boolean;
  /** If it fails, nothing of the transaction that contains it happens. */
  readonly guard: boolean;
  /** How it waits, if these arguments ask for that. Only their number has been checked. `newWaiter` makes a name that no other has. */
  readonly blocking: ((args: Args, newWaiter: () => string) => Blocking | null) | undefined;
  /** It calls a script: the node orders `.script` in its place. */
  readonly script: ScriptNaming | undefined;
  /** Whether it reads keys that these arguments do not name. Then it too is ordered as `.script`, which claims the whole shard. */
  readonly undeclaredKeys: ((args: Args) => boolean) | undefined;
  /** Of `.script`, in place of `run`. It may touch any key of its shard, and takes a command number for each command that it calls. */
  readonly task: ScriptTask | undefined;
  /** The typed client may send it. Default: true for public commands. */
  readonly forClients: boolean;
  /** Changes nothing that a user wrote: left out of the report of lost writes. */
  readonly housekeeping: boolean;
  /** The first version of the protocol between nodes that knows it: refused while a member runs an older one. */
  readonly peerVersion: number;
}

interface CommandBase extends CommandTraits {
  /** Lower case, as Redis names it, or `family.verb`; internal ones start with a dot. */
  readonly name: string;
  /** Stands for the name in the log. Never changed, never given to another command: `data/commands/command-ids.test.ts` has the ranges. */
  readonly id: number;
  /** As in Redis' COMMAND: counts the name; negative means "at least". */
  readonly arity: number;
  /** How its work, its writes and its reply grow. The engine meters it, and refuses it, accordingly. */
  readonly cost: Cost;
  /** Positions in `args` that hold keys. */
  keys(args: Args): readonly number[];
  /** Refuses malformed arguments before the command is ordered. Arity has been checked. */
  validate?(args: Args): Failure | null;
  /** What has to be loaded before `run`. Most commands need nothing and run without leaving their turn. */
  ranges?(records: RecordReader, args: Args, context: CommandContext): readonly RangeRequest[];
}

export interface ReadCommand extends CommandBase {
  readonly access: "read";
  run(records: RecordReader, args: Args, context: CommandContext): Reply | Work;
}

export interface WriteCommand extends CommandBase {
  readonly access: "write";
  run(records: RecordWriter, args: Args, context: CommandContext): Reply | Work;
}

export type CommandSpec = ReadCommand | WriteCommand;

export interface CommandCall {
  readonly spec: CommandSpec;
  readonly args: Args;
}

/** A key's version at the time it was watched; 0 when it did not exist. */
export interface WatchedKey {
  readonly key: Uint8Array;
  readonly version: number;
}
