/** Counts what happens to keys, for INFO and metrics. The replicas of a node share the counters. */
import { binaryString } from "../../../core/bytes.ts";
import type { Args, BinaryArgs, CommandSpec } from "../contract.ts";
import type { ShardContext, ShardState } from "../state/shard-state.ts";
import { bytesOf } from "../records/slab.ts";

/** As in Redis, asking about a key is no use of it. */
const ONLY_ASK: ReadonlySet<string> = new Set(
  "exists type ttl pttl expiretime pexpiretime object".split(" "),
);

/** With these, clients read a value or scan a collection. */
const INTERNAL_READS: ReadonlySet<string> = new Set([".entry", ".versioned", ".hscan", ".sscan", ".zscan"]);

/** Includes the writes that fetch a value. */
const isClientsRead = ({ access, name }: CommandSpec): boolean =>
  access === "write"
    ? name === "getex" || name === "getdel" || name === "getset"
    : name[0] !== "." || INTERNAL_READS.has(name);

/**
 * Records the hits, misses and uses of a command that has just run, if it is a client's read. A trial run names
 * the real shard, because its context has a copy.
 */
export function countRead(
  spec: CommandSpec,
  args: BinaryArgs,
  context: ShardContext,
  shard = context.shard,
): void {
  if (isClientsRead(spec)) countKeys(spec, args, context, shard);
}

function countKeys(spec: CommandSpec, args: BinaryArgs, context: ShardContext, shard: ShardState): void {
  const keys = spec.keys(args as Args);
  // A command may look a key up more than once.
  const misses = Math.min(context.misses, keys.length);
  shard.counts.misses += misses;
  shard.counts.hits += keys.length - misses;
  const isTracked = shard.bound?.tracksUses === true || spec.name === "touch";
  if (misses === keys.length || ONLY_ASK.has(spec.name)) return;
  if (isTracked) noteUses(keys, args, context, shard);
  else shard.uses.untrackedAt = context.clock;
}

function noteUses(keys: readonly number[], args: BinaryArgs, context: ShardContext, shard: ShardState): void {
  for (const at of keys) {
    // A copy, because the string of a script may be part of a much longer one.
    const key = binaryString(bytesOf(args[at]!));
    shard.noteUse(key, context.clock);
    if (context.meter.isOutsideLog && shard.bound?.size && shard.bound.tracksUses) shard.onServed?.(key);
  }
}
