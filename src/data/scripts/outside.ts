/**
 * What a script learns from outside its shard: `INFO`, and who listens to channels. Every replica must give
 * the same answers, so the node that received the call puts these facts into the log entry. It does so only
 * for scripts whose source asks for them (`node/requests/script-facts.ts`).
 *
 * - The answers describe the moment before the script ran, and may miss a subscription that has just been made at
 *   another node. `INFO` omits the sections `keyspace`, `commandstats` and `latencystats`, and its `used_memory`
 *   is always that of the node.
 * - If the names of all subscribed channels, or of all patterns, exceed about 8 KiB, a script learns only of the
 *   channels among its first 32 keys and arguments. `PUBLISH` returns 0 for any other channel, but still delivers
 *   the message. `PUBSUB` then answers only `NUMSUB` and `SHARDNUMSUB`, for those channels.
 * - When a library is replaced by one that starts to ask for these answers, an `FCALL` of another connection may
 *   at first run after the commands that were pipelined behind it.
 */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { needsFacts } from "../../core/reasons.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import {
  compileChannelPattern,
  isShardChannel,
  shardChannel,
  shardChannelName,
} from "../commands/shard-channels.ts";
import { optionName } from "../engine/arguments/arguments.ts";
import { compileGlob, refuseGlobs } from "../engine/arguments/glob.ts";
import type { Args } from "../engine/contract.ts";
import type { ListenerCounts, OutsideFacts } from "../engine/state/scope.ts";

/** A script's *needs* are a sum of these. */
export const NEEDS_INFO = 1;
export const NEEDS_LISTENERS = 2;

/** As the first argument of a call, or as in `pcall(redis.call, 'INFO')`. */
const COMMAND_NAME = /(?:\(|\.p?call\s*,)\s*["'](info|pubsub|s?publish)["']/gi;
/** Matches the text before the parenthesis of a call whose result is used. */
const USES_RESULT =
  /(?:[-=,({[+*/%<>]|\.\.|\b(?:return|and|or|not|if|elseif|while|until))\s*\b[a-z_][\w.:]*\s*$/i;
const COMMENT = /--.*\n/g;
const LOOK_BEHIND = 100;

/**
 * Many scripts publish and ignore the count, and those need nothing. A needless fact only costs space.
 * Replicas refuse a call by this result, so changing it for any source needs a new cluster version.
 */
export function needsOf(source: string): number {
  let needs = 0;
  for (const { 1: name, index } of source.matchAll(COMMAND_NAME)) {
    const command = name!.toLowerCase();
    const before = source.slice(Math.max(0, index - LOOK_BEHIND), index).replace(COMMENT, " ");
    if (command === "info") needs |= NEEDS_INFO;
    else if (command === "pubsub" || USES_RESULT.test(before)) needs |= NEEDS_LISTENERS;
  }
  return needs;
}

/** The reply to a call that lacks facts, upon which the node proposes it again. Null if it lacks none. */
export function refuseWithoutFacts(needs: number, facts: OutsideFacts | undefined): Failure | null {
  return (needs & ~(facts?.needs ?? 0)) === 0 ? null : needsFacts(needs);
}

const notSupplied = (command: string): Failure =>
  new Failure(`ERR A script must name ${command} in its source, as in redis.call('${command}', ...)`);

export const NO_LISTENERS = notSupplied("PUBSUB");
const TOO_MANY_CHANNELS = new Failure(
  "ERR There are too many subscriptions to tell a script of all. Pass the channel as a key or an argument",
);

export function info(facts: OutsideFacts | undefined, args: Args): Reply {
  if (facts?.info === undefined) return notSupplied("INFO");
  const wanted = new Set(args.map(optionName));
  const isAll = wanted.size === 0 || ["default", "all", "everything"].some((name) => wanted.has(name));
  const sections = facts.info.filter(([name]) => isAll || wanted.has(name));
  return binaryBytes(sections.map(([, text]) => text).join("\r\n"));
}

/** Answers from the counts of one log entry. */
export class Listeners {
  readonly #channels: ReadonlyMap<string, number>;
  readonly #patterns: readonly (readonly [matches: (channel: string) => boolean, count: number])[];
  /** In place of the patterns, if the counts are not complete. */
  readonly #receivers: ReadonlyMap<string, number>;
  readonly #isComplete: boolean;

  constructor({ channels, patterns, isComplete }: ListenerCounts) {
    this.#channels = new Map(channels.map(([name, byName]) => [name, byName]));
    this.#receivers = new Map(isComplete ? [] : channels.map(([name, , all]) => [name, all!]));
    this.#patterns = patterns.map(([pattern, count]) => [compileChannelPattern(pattern), count]);
    this.#isComplete = isComplete;
  }

  /** The number of names that one command may have to go through. */
  get size(): number {
    return this.#channels.size + this.#patterns.length;
  }

  receivers(channel: string): number {
    if (!this.#isComplete) return this.#receivers.get(channel) ?? 0;
    const byName = this.#channels.get(channel) ?? 0;
    return this.#patterns.reduce((sum, [matches, count]) => sum + (matches(channel) ? count : 0), byName);
  }

  pubsub([subcommand, ...args]: Args): Reply {
    const name = optionName(subcommand!);
    const isSharded = name.startsWith("shard");
    if (name === "numsub" || name === "shardnumsub") return this.#numsub(args, isSharded);
    if (name !== "numpat" && name !== "channels" && name !== "shardchannels")
      return new Failure("ERR Unknown Redis command called from script");
    if (args.length > (name === "numpat" ? 0 : 1))
      return new Failure("ERR Wrong number of args calling Redis command from script");
    if (!this.#isComplete) return TOO_MANY_CHANNELS;
    return name === "numpat" ? this.#patterns.length : (refuseGlobs(args) ?? this.#active(args, isSharded));
  }

  #numsub(channels: Args, isSharded: boolean): Reply {
    const counts: Reply[] = [];
    for (const channel of channels) {
      const count = this.#channels.get(binaryString(isSharded ? shardChannel(channel) : channel));
      if (count === undefined && !this.#isComplete) return TOO_MANY_CHANNELS;
      counts.push(channel, count ?? 0);
    }
    return counts;
  }

  #active([pattern]: Args, isSharded: boolean): Reply {
    const matches = compileGlob(pattern === undefined ? "*" : binaryString(pattern));
    return [...this.#channels.keys()]
      .filter((channel) => isShardChannel(channel) === isSharded)
      .map((channel) => (isSharded ? shardChannelName(binaryBytes(channel)) : binaryBytes(channel)))
      .filter((name) => matches(binaryString(name)));
  }
}
