/** Implements `redis.call`: finds the command, checks it against the script's scope, and starts it. */
import { binaryString } from "../../core/bytes.ts";
import { databaseOfKeyspace } from "../../core/keys/databases.ts";
import type { RecordWriter } from "../../core/records.ts";
import { Failure, flattened, type Reply } from "../../core/reply.ts";
import { SINCE } from "../../core/versions.ts";
import { coversChannel } from "../commands/channel-grants.ts";
import { copyWithin } from "../commands/copy.ts";
import { OTHER_DATABASE } from "../commands/databases.ts";
import { MAX_CHANNEL_BYTES } from "../commands/shard-channels.ts";
import { listOwnKeys } from "./old-data/own-keys.ts";
import { OLD_LIMITS, refuseBlock } from "./old-data/rules.ts";
import { admitsArguments, optionName } from "../engine/arguments/arguments.ts";
import type { Args, BinaryArgs, CommandSpec, FindCommand } from "../engine/contract.ts";
import { VALUE_TOO_LARGE, WRONG_ARITY_IN_SCRIPT as WRONG_ARITY } from "../engine/failures.ts";
import { bytesOf } from "../engine/records/slab.ts";
import { mayGrow, OUT_OF_MEMORY } from "../engine/limits/bound.ts";
import type { BatchHeader } from "../engine/log/batch.ts";
import { NOT_HERE } from "../engine/state/ownership.ts";
import { refuseKey, type Scope } from "../engine/state/scope.ts";
import { isTask, type Task } from "../engine/work.ts";
import { allocatedBytes, formatNumber, type Value } from "../lua/index.ts";
import type { Protocol } from "./conversions.ts";
import { type Limits, MAX_OUTPUT_BYTES, ScriptLimit } from "./limits.ts";
import { refuseListing } from "./listings.ts";
import { info, Listeners, NO_LISTENERS } from "./outside.ts";
import {
  NEWER_SERVER_COMMANDS,
  NOT_ALLOWED,
  NOT_FOR_SCRIPTS,
  type Server,
  SERVER_COMMANDS,
  type ServerCommand,
} from "./server-commands.ts";
import { byCommandName } from "./words.ts";

/** Where the commands of a script run. */
export interface Runner {
  readonly records: RecordWriter;
  readonly conditions: BatchHeader;
  readonly limits: Limits;
  readonly isShardFull: boolean;
  /** What its writes hold in memory. */
  readonly bufferedBytes: number;
  /** What its writes count towards `MAX_HELD_BYTES`. */
  readonly heldBytes: number;
  count(accesses: number): void;
  perform(spec: CommandSpec, args: Args): Reply | Task<Reply>;
}

interface Call {
  readonly command: CommandSpec | ServerCommand;
  readonly args: Args;
  /** The arguments as the script has them. */
  readonly given: readonly string[];
}

const NO_WORDS = new Failure("ERR Please specify at least one argument for this redis lib call");
const BAD_WORD = new Failure("ERR Lua redis lib command arguments must be strings or integers");
const UNKNOWN = new Failure("ERR Unknown Redis command called from script");
const READ_ONLY = new Failure("ERR Write commands are not allowed from read-only scripts.");
const NO_PUBSUB = new Failure("ERR The user executing the script can't run this command or subcommand");
const NO_CHANNEL = new Failure(
  "ERR The user executing the script can't publish to the channel mentioned in the command",
);

/**
 * Blocking commands that Redis 7.0 rejects in scripts. Other blocking commands reply at once, as within
 * MULTI.
 */
const BLOCKING_POPS: ReadonlySet<string> = new Set([
  "blpop",
  "brpop",
  "brpoplpush",
  "blmove",
  "bzpopmin",
  "bzpopmax",
]);

/** A message is as much work for the node that sends it. */
const ACCESSES_PER_MESSAGE = 50;

/**
 * In V8, a part of a string keeps the whole alive, and a key stays in memory until it is flushed. So the words of a
 * script that has allocated more than this are copied.
 */
const MAX_SHARED_BYTES = 32 * 1024;

/** What follows from a command's name alone. */
interface Named {
  readonly name: string;
  readonly ofServer: ServerCommand | undefined;
  readonly spec: CommandSpec | undefined;
  readonly takesStrings: boolean;
  readonly isInternal: boolean;
  readonly isForScripts: boolean;
  readonly isBlockingPop: boolean;
}

export type CommandNames = (word: string) => Named;

export const commandNames = (find: FindCommand): CommandNames =>
  byCommandName((name) => ({
    name: find(name)?.name ?? name,
    ofServer: SERVER_COMMANDS.get(name),
    spec: find(name),
    takesStrings: find(name)?.takesStrings === true && !SERVER_COMMANDS.has(name),
    isInternal: name.startsWith("."),
    isForScripts: !NOT_FOR_SCRIPTS.has(name),
    isBlockingPop: BLOCKING_POPS.has(name),
  }));

export class Dispatcher implements Server {
  readonly runner: Runner;
  readonly records: RecordWriter;
  readonly time: number;
  readonly messages: (readonly [channel: Uint8Array, message: Uint8Array])[] = [];
  readOnly = false;
  /** The shard is full. As in Redis, a script that has begun to write may finish all the same. */
  refusesGrowth: boolean;
  /** The script has needed keys of its group that are moving. It is to be undone, and repeated when they are back. */
  lacksKeys = false;
  readonly #scope: Scope;
  readonly #names: CommandNames;
  #cursors: Map<string, string> | undefined;
  #listeners: Listeners | undefined;
  #publishedBytes = 0;

  constructor(runner: Runner, scope: Scope, names: CommandNames) {
    this.runner = runner;
    this.records = runner.records;
    this.time = runner.conditions.time;
    this.refusesGrowth = runner.isShardFull;
    this.#scope = scope;
    this.#names = names;
  }

  get isUpgraded(): boolean {
    return this.#version >= SINCE.scriptNeeds;
  }

  get database(): number | null {
    return this.isUpgraded ? databaseOfKeyspace(this.#scope.keyspace) : null;
  }

  get cursors(): Map<string, string> {
    return (this.#cursors ??= new Map());
  }

  start(words: readonly Value[], protocol: Protocol): Reply | Task<Reply> {
    const call = this.#parse(words);
    if (call instanceof Failure) {
      if (call === VALUE_TOO_LARGE && this.#isSequenced && this.#publishes(words[0]!))
        throw new ScriptLimit("message");
      return call;
    }
    const refusal = this.#refuse(call);
    if (refusal === NOT_HERE) this.lacksKeys = true;
    if (refusal !== null) return refusal;
    const { command, args } = call;
    if ("answer" in command) return command.answer(this, args);
    if (command.name === "copy" && this.database !== null) {
      const copy = copyWithin(this.database, args);
      return copy instanceof Failure ? copy : this.runner.perform(copy.spec, copy.args);
    }
    if (this.refusesGrowth && mayGrow(command)) return OUT_OF_MEMORY;
    if (command.access === "write") this.refusesGrowth = false;
    const started = this.runner.perform(command, args);
    if (command.undeclaredKeys !== undefined && this.#scope.isKeyGroup === true)
      return this.#notingLack(started);
    if (!command.pairs || protocol === 3) return started;
    return isTask(started) ? inResp2(started) : flattened(started);
  }

  /** SORT finds out only as it runs which keys its patterns name. */
  *#notingLack(started: Reply | Task<Reply>): Task<Reply> {
    const reply = isTask(started) ? yield* started : started;
    if (reply === NOT_HERE) this.lacksKeys = true;
    return reply;
  }

  mayCall(words: readonly Value[]): boolean | Failure {
    const call = this.#parse(words);
    if (call === UNKNOWN) return new Failure("ERR Invalid command passed to redis.acl_check_cmd()");
    if (call === NOT_ALLOWED) return false;
    return call instanceof Failure ? call : this.#refuse(call) === null;
  }

  refuseListing(pattern: string): Failure | null {
    if (this.#version < SINCE.wholeAnswers) return null;
    this.runner.count(this.#scope.others.length >>> 3);
    const refusal = refuseListing(this.#scope, pattern);
    if (refusal === NOT_HERE) this.lacksKeys = true;
    return refusal;
  }

  get #version(): number {
    return this.runner.conditions.clusterVersion ?? 1;
  }

  get #isSequenced(): boolean {
    return this.#version >= SINCE.sequencedChannels;
  }

  #publishes(name: Value): boolean {
    return typeof name === "string" && this.#names(name).ofServer?.access === "publish";
  }

  *perform(name: string, args: Args): Task<Reply> {
    const perform = (...call: [string, Args]): Task<Reply> => this.#performOnShard(...call);
    if (this.#version >= SINCE.wholeAnswers || this.#names(name).spec?.keys(args).length !== 0)
      return yield* perform(name, args);
    const reply = yield* listOwnKeys(this.#scope, this.#version, this.lacksKeys, perform, name, args);
    if (reply === NOT_HERE) this.lacksKeys = true;
    return reply;
  }

  *#performOnShard(name: string, args: Args): Task<Reply> {
    const { spec } = this.#names(name);
    const started = spec === undefined ? UNKNOWN : this.runner.perform(spec, args);
    const reply = isTask(started) ? yield* started : started;
    const { slots } = this.#scope;
    // A shard's count ignores moves, so that the sum over all shards is right at any time.
    const hasMoved = name === ".dbsize" && typeof reply === "number" && slots !== undefined;
    return hasMoved ? reply + slots.imported - slots.purged : reply;
  }

  publish(channel: Uint8Array, message: Uint8Array): number {
    this.runner.count(ACCESSES_PER_MESSAGE);
    this.#publishedBytes += channel.length + message.length;
    if (this.#isSequenced && channel.length > MAX_CHANNEL_BYTES) throw new ScriptLimit("message");
    const most = this.#isSequenced
      ? Math.max(MAX_OUTPUT_BYTES, this.runner.conditions.maxValueBytes) + MAX_CHANNEL_BYTES
      : MAX_OUTPUT_BYTES;
    if (this.#publishedBytes > most) throw new ScriptLimit("output");
    this.messages.push([channel, message]);
    return this.#listenersFor(channel.length)?.receivers(binaryString(channel)) ?? 0;
  }

  info(args: Args): Reply {
    return info(this.#scope.facts, args);
  }

  pubsub(args: Args): Reply {
    if (!this.#scope.mayPublish) return NO_PUBSUB;
    return this.#listenersFor(args[1]?.length ?? 0)?.pubsub(args) ?? NO_LISTENERS;
  }

  /** Charges for matching a name or a pattern of this length with each subscription. */
  #listenersFor(length: number): Listeners | undefined {
    const counts = this.#scope.facts?.listeners;
    if (counts === undefined) return undefined;
    this.#listeners ??= new Listeners(counts);
    this.runner.count(this.#listeners.size * (1 + (length >>> 6)));
    return this.#listeners;
  }

  #parse(words: readonly Value[]): Call | Failure {
    if (words.length === 0) return NO_WORDS;
    let first = "";
    // An array that grows would take room for 17 words.
    const given = words.slice(1) as string[];
    for (let i = 0; i < words.length; i++) {
      const word = words[i];
      const text = typeof word === "number" ? formatNumber(word, 17) : word;
      if (typeof text !== "string") return BAD_WORD;
      if (i === 0) first = text;
      else if (text.length > this.runner.conditions.maxValueBytes) return VALUE_TOO_LARGE;
      else if (typeof word === "number") given[i - 1] = text;
    }
    const named = this.#names(first);
    const keepsStrings = named.takesStrings && allocatedBytes() < MAX_SHARED_BYTES;
    const args = (keepsStrings ? given : given.map(bytesOf)) as BinaryArgs as Args;
    const command = named.ofServer ?? this.#dataCommand(named, args);
    if (command instanceof Failure) return command;
    if (!admitsArguments(command.arity, args.length)) return WRONG_ARITY;
    if (named.isBlockingPop) return NOT_ALLOWED;
    if (this.#version >= SINCE.redis8) return { command, args, given };
    return refuseBlock(named.name, words[0] as string, args) ?? { command, args, given };
  }

  #dataCommand({ name, spec, isInternal, isForScripts }: Named, args: Args): Call["command"] | Failure {
    if (name === "move" && this.database !== null) return OTHER_DATABASE;
    if (!isForScripts)
      return this.runner.limits === OLD_LIMITS
        ? NOT_ALLOWED
        : (NEWER_SERVER_COMMANDS.get(name) ?? NOT_ALLOWED);
    const version = Math.max(SINCE.scripts, this.#version);
    if (spec === undefined || isInternal || spec.peerVersion > version) return UNKNOWN;
    // `lasting` and `resolve` commands need preparation before they enter the log, which a script cannot
    // provide.
    if (spec.script !== undefined || spec.lasting || spec.resolve !== undefined) return NOT_ALLOWED;
    if (spec.subcommands === undefined || args.length === 0) return spec;
    const subcommand = spec.subcommands.get(optionName(args[0]!));
    if (subcommand === undefined) return UNKNOWN;
    return admitsArguments(subcommand.arity, args.length) ? spec : WRONG_ARITY;
  }

  #mayPublish(channel: Uint8Array): boolean {
    const { mayPublish, publishesTo } = this.#scope;
    if (publishesTo === undefined) return mayPublish;
    this.runner.count(publishesTo.length * (1 + (channel.length >>> 6)));
    return coversChannel(publishesTo, "publish", binaryString(channel));
  }

  #refuse({ command, args, given }: Call): Failure | null {
    if (this.readOnly && command.access !== "read") return READ_ONLY;
    if (command.access === "publish" && !this.#mayPublish(args[0]!)) return NO_CHANNEL;
    for (const at of command.keys(args)) {
      const refusal = refuseKey(this.#scope, given[at]!);
      if (refusal !== null) return refusal;
    }
    return null;
  }
}

function* inResp2(task: Task<Reply>): Task<Reply> {
  return flattened(yield* task);
}
