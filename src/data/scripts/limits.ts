/**
 * Limits of scripts. They count work, not time, so every replica stops a script at the same point. That makes
 * them part of the log's semantics: changing a limit or a price needs a new cluster version.
 */
import type { Failure } from "../../core/reply.ts";
import { failureReply } from "../engine/failures.ts";

const MIB = 1024 * 1024;

/** Scripts can call commands up to this peer protocol version, even if their replica knows newer ones. */
export const SCRIPTS_VERSION = 4;

export const MAX_SOURCE_BYTES = 128 * 1024;
/** Step limit for one pass through the Lua code, which cannot be interrupted. */
export const MAX_STEPS = 5_000_000;
export const MAX_MEMORY_BYTES = 64 * MIB;
/** Step limit for all passes together. */
export const MAX_REPLAYED_STEPS = 10 * MAX_STEPS;
/** Records that its commands read or write, large ones several times; or their steps, if those are more. */
export const MAX_ACCESSES = 1_000_000;
/** A script yields to other requests after this many accesses. */
export const ACCESSES_PER_TURN = 20_000;
/** Limit on the reply and on all published messages. */
export const MAX_OUTPUT_BYTES = 16 * MIB;
export const MAX_REPLY_DEPTH = 100;

const EXCESSES = {
  steps: `took more than ${MAX_STEPS} steps`,
  memory: `allocated more than ${MAX_MEMORY_BYTES / MIB} MiB`,
  depth: "nested its calls too deeply",
  replays: "had to wait too often, for the disk or for long commands",
  accesses: `read or wrote more than ${MAX_ACCESSES} records`,
  output: `returned or published more than ${MAX_OUTPUT_BYTES / MIB} MiB`,
} as const;

type Limit = keyof typeof EXCESSES;

/** Like the engine's `LuaLimit`, it passes through `pcall`. */
export class ScriptLimit extends Error {
  readonly limit: Limit;

  constructor(limit: Limit) {
    super(EXCESSES[limit]);
    this.limit = limit;
  }
}

export const limitFailure = (limit: Limit): Failure =>
  failureReply("script-limit", `The script ${EXCESSES[limit]}.`);
