/**
 * The interface between data types and the rest of Kvorum. A type is a set of commands, each a deterministic
 * function of the shard's records, its arguments and a context fixed before the command was ordered. Every
 * replica runs the same commands in the same order, and so gets the same records and replies.
 */
import type { Binary } from "../../core/bytes.ts";
import type { Databases } from "../../core/keys/databases.ts";
import type { NotYet } from "../../core/keys/key-waits.ts";
import type { LoadedRange, RangeRequest, RecordReader, RecordWriter } from "../../core/records.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Failure, Reply } from "../../core/reply.ts";
import type { EventRule, KeyEventName } from "./key-events.ts";
import type { Cost } from "./limits/cost.ts";
import type { Task, Work } from "./work.ts";

/** Arguments of a command without its name. Views: a command that stores one copies it. */
export type Args = readonly Uint8Array[];

/** The arguments of a command that `takesStrings`. */
export type BinaryArgs = readonly Binary[];

/** Inputs fixed by the proposer or by the position in the log. No other input may influence a command. */
export interface CommandContext {
  /**
   * The shard's log time: whole wall-clock milliseconds, equal on all replicas. Only `.rewind` sets it back.
   */
  readonly time: number;
  /** Uniform in [0, 1), from a seed in the log. */
  random(): number;
  /**
   * The shard's command number. It becomes the key's new version, and the id of a collection that the command
   * creates.
   */
  readonly version: number;
  /** A value that grows beyond this many bytes is refused. */
  readonly maxValueBytes: number;
  /** The ranges that `ranges` requested, in that order. */
  readonly loaded: readonly LoadedRange[];
  /** Tells the host that a key expires at this time (milliseconds). */
  noteExpiry(at: number): void;
}

/** Metadata of a subcommand, such as CLIENT LIST. */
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

/** How the first argument of EVAL, EVALSHA and FCALL names the script. */
export type ScriptNaming = "script" | "sha1" | "function";

/** Returns the script's reply followed by its other effects, or the reason why it did not start. */
type ScriptTask = (
  records: RecordWriter,
  args: Args,
  context: CommandContext,
  /** The `OpenKeys`, if it may try a short run. */
  open?: RecordWriter,
) => Task<readonly Reply[] | Failure>;

/** Optional parts of a command descriptor; `define.ts` has the defaults. */
export interface CommandTraits {
  /** The arguments, such as `key [NX|XX] [EX seconds] member [member ...]`. Every public command has it. */
  readonly syntax: string;
  /** `since`: the version of Redis that introduced it; null for Kvorum's own. Every public command has it. */
  readonly doc: readonly [group: string, since: string | null, summary: string] | undefined;
  /**
   * Flags for each key; the last entry also applies to further keys. Default: `RO access`, or `RW access
   * update` for a write.
   */
  readonly keyFlags: readonly KeyFlags[];
  /** How replies are merged when the keys lie in several shards and each shard does its part alone. */
  readonly acrossShards: "sum" | "array" | undefined;
  /**
   * Plans the command as a transaction when its keys are in several shards. Every multi-key command has a
   * plan, or else `acrossShards`.
   */
  readonly apart: ((args: Args, databases: Databases) => Plan<Planned>) | undefined;
  /** The keyspace notification for a changed key. A removed key gets `del`, unless a rule overrides that. */
  readonly event: KeyEventName | EventRule | undefined;
  /**
   * Why merging keyspaces reject the command or some of its arguments. They also reject any command that
   * `merging/` does not implement.
   */
  readonly cannotMerge: string | ((args: Args) => string | null) | undefined;
  /**
   * Runs at the Redis endpoint, before validation, and adds to the arguments whatever replicas must not look
   * up individually.
   */
  readonly resolve: ((args: Args, now: number) => Args) | undefined;
  readonly subcommands: ReadonlyMap<string, SubcommandFacts> | undefined;
  /** May answer an array of pairs, which RESP2 shows flat. Its other replies hold no arrays in arrays. */
  readonly pairs: boolean;
  /** The command frees space, or is needed to free it, so it is accepted on a nearly full disk. */
  readonly frees: boolean;
  /**
   * The command issues something that must never be issued twice, so a primary may not acknowledge it alone.
   */
  readonly lasting: boolean;
  /** If the command fails, the enclosing transaction is aborted. */
  readonly guard: boolean;
  /**
   * Describes how the command blocks, if these arguments ask for it. Only their count has been checked.
   * `newWaiter` returns a unique name.
   */
  readonly blocking: ((args: Args, newWaiter: () => string) => Blocking | null) | undefined;
  /** Set if the command calls a script; the node proposes `.script` instead. */
  readonly script: ScriptNaming | undefined;
  /**
   * Whether the command reads keys that these arguments do not name. If so, it is also proposed as `.script`,
   * which claims the whole shard.
   */
  readonly undeclaredKeys: ((args: Args) => boolean) | undefined;
  /**
   * Replaces `run` for `.script`, which may touch any key of its shard and takes a command number for each
   * command that it calls.
   */
  readonly task: ScriptTask | undefined;
  /** The typed client may send it. Default: true for public commands. */
  readonly forClients: boolean;
  /** The command changes no user data, so the report of lost writes omits it. */
  readonly housekeeping: boolean;
  /** A read that shows no keys to clients, and so does not wait for prepared transactions. They may wait for it. */
  readonly ignoresHolds: boolean;
  /**
   * The cluster version that a new command waits for; 1 for those up to release 0.2. Scripts in entries of an
   * earlier version do not know the command, so this never changes.
   */
  readonly peerVersion: number;
}

interface CommandBase extends CommandTraits {
  /** Lower case, as Redis names it, or `family.verb`; internal ones start with a dot. */
  readonly name: string;
  /**
   * Identifies the command in the log. Never changed or reused; `data/commands/command-ids.test.ts` lists the
   * ranges.
   */
  readonly id: number;
  /** As in Redis' COMMAND: counts the name; negative means "at least". */
  readonly arity: number;
  /** How its work, its writes and its reply grow. The engine meters it, and refuses it, accordingly. */
  readonly cost: Cost;
  /** `keys`, `ranges` and `run` accept `BinaryArgs`, so the strings of a script need not be converted. */
  readonly takesStrings: boolean;
  /** Positions in `args` that hold keys. */
  keys(args: Args): readonly number[];
  /** Refuses malformed arguments before the command is ordered. Arity has been checked. */
  validate?(args: Args): Failure | null;
  /** The ranges to load before `run`. Most commands need none and run synchronously. */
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

/**
 * Looks a command up by name; for commands that run others, and so cannot import the table that lists them.
 */
export type FindCommand = (name: string) => CommandSpec | undefined;

export interface CommandCall {
  readonly spec: CommandSpec;
  readonly args: Args;
}

// Blocking commands, such as LOCK.ACQUIRE … BLOCK. A shard never blocks: the node retries
// (`core/keys/key-waits.ts`).

/** A command by its name. */
export interface NamedCall {
  readonly name: string;
  readonly args: readonly Uint8Array[];
}

/**
 * Describes how a call blocks on its keys. Inside a transaction nothing blocks, and the command's `run`
 * replies.
 */
export interface Blocking {
  /** Infinity: for ever. */
  readonly timeout: Millis;
  /** The keys to watch for changes, in any shards. Default: all keys of the call. */
  readonly keys?: readonly Uint8Array[];
  /** The command sent on each attempt. Default: the call itself. */
  readonly attempt?: NamedCall;
  /** The name by which the shard calls a waiting pop when its turn has come. */
  readonly waiter?: string;
  /**
   * The attempt that lets the shard pop for the waiter, and the one that ends the
   * wait at its timeout, in place of `undo`.
   */
  readonly offered?: { readonly attempt: NamedCall; readonly last: NamedCall } | undefined;
  /** The same for all attempts but the first, whose outcome `undo` may reverse. */
  readonly undoable?: Blocking["offered"];
  /** Groups calls that wait for the same thing; null if the call waits alone. Default: the command's name. */
  readonly line?: string | null;
  /**
   * Whether an attempt with an unknown outcome may be retried. If not, it is a write that the node resends in
   * a session until the outcome is known.
   */
  readonly repeatable: boolean;
  /**
   * Returns null if this reply ends the wait. Neither this method nor those below are called with a failure.
   */
  notYet(reply: Reply): NotYet | null;
  /** The command for later attempts, after a reply that did not end the wait. Default: unchanged. */
  next?(reply: Reply): NamedCall;
  /** Converts the last reply for the caller, also on timeout. Default: that reply. */
  answer?(reply: Reply): Reply;
  /**
   * Releases what the last reply acquired: a wait-queue entry on timeout, or a grant whose caller has
   * disconnected.
   */
  undo?(reply: Reply): NamedCall | null;
}

export type Words = readonly [name: string, ...args: Args];

/** Plain words run in the database of the whole command's first key. */
export type Planned = Words | { readonly database: number; readonly words: Words };

export interface Plan<Command extends Planned = Words> {
  /** Reads that come first. The keys are held from then on. */
  readonly asks: readonly Command[];
  acts(answers: readonly Reply[]): Acts<Command>;
}

export interface Acts<Command extends Planned = Words> {
  /** If one of them is refused, the whole transaction is. */
  readonly commands: readonly Command[];
  /** Keyspace notifications name the whole command, as in Redis, instead of its parts. */
  readonly asWhole?: true;
  /** Takes the place of these acts, if more has to be read first. */
  readonly further?: Plan<Command>;
  reply(replies: readonly Reply[]): Reply;
}
