/**
 * Limits of scripts. They count work, not time, so every replica stops a script at the same point. That makes
 * them part of the log's semantics: changing a limit or a price needs a new cluster version.
 *
 * - A short `redis.call` takes about 50 steps. Storing an argument of 1 MB takes about 450,000.
 * - A metamethod cannot pause. In a long script, at the latest after 5,000,000 steps or 100,000 elements read, it
 *   cannot call a command that reads a range from disk, such as `SMEMBERS`, and its other commands
 *   cost up to 250 steps for each access.
 * - A write counts as two accesses, plus one for each 256 bytes. A command that computes, such as `LCS`, counts
 *   its steps instead if that number is higher.
 */
import { MAX_CHANNEL_BYTES } from "../commands/shard-channels.ts";
import type { Failure } from "../../core/reply.ts";
import { failureReply } from "../engine/failures.ts";

const MIB = 1024 * 1024;

export const MAX_SOURCE_BYTES = 128 * 1024;

export interface Limits {
  readonly steps: number;
  /** All that the Lua code allocates. */
  readonly memoryBytes: number;
  /** Records that its commands read or write, large ones several times; or their steps, if those are more. */
  readonly accesses: number;
  /** A script lets other requests run after this many accesses. */
  readonly accessesPerTurn: number;
}

export const LIMITS: Limits = {
  steps: 200_000_000,
  memoryBytes: 384 * MIB,
  accesses: 5_000_000,
  accessesPerTurn: 4000,
};

/**
 * What a script may hold at one time, from `SINCE.heldMemory` on: its values, the records that it has written, its
 * messages and its reply. With the copy that V8 makes of a string, twice as much must fit a heap of 256 MiB.
 */
export const MAX_HELD_BYTES = 96 * MIB;
/** The part of the heap that a written record, a message, or an element of the reply takes. Their bytes lie outside it. */
export const HELD_BYTES = { record: 256, message: 320, string: 112, other: 32 };

/** A script that takes more steps starts over in the form that can pause. */
export const MAX_DIRECT_STEPS = 500_000;
/** Only one call of a library function or a metamethod can make a piece longer than `steps`. */
export const PIECES = { steps: 100_000, maxSteps: 20_000_000 };
/** A script can start over until it has taken so many steps. Its replies are not kept beyond that. */
export const MAX_RECORDED_STEPS = 5_000_000;
/** Nor, from `SINCE.heldMemory` on, beyond this size of the replies that have elements, since no census counts them. */
export const MAX_RECORDED_BYTES = 4 * MIB;
/** From `SINCE.heldMemory` on, a script keeps at most so many loaded records for its later commands. */
export const MAX_KEPT_RECORDS = 50_000;
/** Step limit for all abandoned passes together. */
export const MAX_REPLAYED_STEPS = 50_000_000;
/** Limit on the writes that wait for the script's end. */
export const MAX_BUFFERED_BYTES = 256 * MIB;
/** A node runs one script at a time that has allocated and written more. This affects no result. */
export const LARGE_SCRIPT_BYTES = 8 * MIB;
export const BUFFERED_RECORD_BYTES = 128;
/** Limit on the reply and on all published messages. From `SINCE.sequencedChannels` on, one value always fits the latter. */
export const MAX_OUTPUT_BYTES = 16 * MIB;
export const MAX_REPLY_DEPTH = 100;

const excesses = ({ steps, memoryBytes, accesses }: Limits) => ({
  steps: `took more than ${steps} steps`,
  piece: `took more than ${PIECES.maxSteps} steps in one call of a library function or a metamethod`,
  memory: `allocated more than ${memoryBytes / MIB} MiB`,
  held: `held more than ${MAX_HELD_BYTES / MIB} MiB at one time, in values, writes and its reply`,
  depth: "nested its calls too deeply",
  replays: "had to wait too often, for the disk or for long commands",
  wait: "had to wait for the disk in a metamethod",
  accesses: `read or wrote more than ${accesses} records`,
  writes: `wrote more than ${MAX_BUFFERED_BYTES / MIB} MiB`,
  output: `returned or published more than ${MAX_OUTPUT_BYTES / MIB} MiB`,
  message: `published a message that is larger than a value may be, or to a channel whose name is over ${MAX_CHANNEL_BYTES / 1024} KiB`,
});

type Limit = keyof ReturnType<typeof excesses>;

/** Like the engine's `LuaLimit`, it passes through `pcall`. */
export class ScriptLimit extends Error {
  readonly limit: Limit;

  constructor(limit: Limit) {
    super(`the script exceeded the limit "${limit}"`);
    this.limit = limit;
  }
}

export const limitFailure = (limit: Limit, limits: Limits): Failure =>
  failureReply("script-limit", `The script ${excesses(limits)[limit]}.`);
