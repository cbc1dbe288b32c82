/**
 * The cost model of commands (work, bytes written, reply size) and its limits. Every descriptor declares its
 * cost, `meter.ts` measures and enforces it, and `data/commands/cost.test.ts` checks every command against
 * it.
 *
 * These limits and the prices in `meter.ts` decide which writes are rejected, so they are part of the log's
 * semantics: they apply from `SINCE.costs` on, and changing one needs a new cluster version.
 */
import type { Binary } from "../../../core/bytes.ts";
import { MAX_VALUE_BYTES } from "../../../core/sizes.ts";

const MIB = 1024 * 1024;

export interface Cost {
  /**
   * - `constant`: a few records, or one path through a tree. It never pauses.
   * - `arguments`: as much for each argument, in pieces.
   * - `page`: a number of records that its family bounds, such as one step of a scan.
   * - `linear`: it grows with one value or collection, of any size, and is done in pieces.
   * - `operands`: it grows with all operands or their product; done in pieces, and refused beyond `MAX_WORK`.
   * - `script`: as `data/scripts/limits.ts` allows.
   */
  readonly work: "constant" | "arguments" | "page" | "linear" | "operands" | "script";
  /**
   * - `arguments`: about its arguments, and the pages that hold them.
   * - `value`: one value up to the keyspace's limit, however short the arguments are.
   * - `collection`: a whole collection, however short the arguments are.
   */
  readonly written: "nothing" | "arguments" | "value" | "collection";
  /**
   * - `small`: a few numbers or names, for the command or for each argument.
   * - `value`: one stored value.
   * - `values`: many stored values or elements; refused beyond `MAX_REPLY_BYTES`.
   */
  readonly reply: "small" | "value" | "values";
  /**
   * For commands that return a stored value only with an option: whether these arguments have it. If not, the
   * reply is small.
   */
  readonly asksForValue?: (args: readonly Binary[]) => boolean;
}

/**
 * Work limit of a command or transaction, in steps. A step is one record access, or about a microsecond of
 * CPU.
 */
export const MAX_WORK = 30_000_000;

/** Work limit for a node's computation on operands from several shards, which cannot pause. */
export const MAX_UNPAUSED_WORK = 4_000_000;

/** No command reads more elements than this at once. */
export const MAX_ELEMENTS = 1_000_000;

/**
 * The same for a command in the log, from `SINCE.heldMemory` on, so that it fits every heap. An element that it stores
 * counts twice. What its transaction has returned counts too, and for a write, what its entry has stored or removed.
 */
export const MAX_LOGGED_ELEMENTS = 500_000;
export const MAX_STORED_ELEMENTS = MAX_LOGGED_ELEMENTS / 2;

/** The same for a command in a script that returns them: its reply is alive beside the Lua copy and all that the script holds. */
export const MAX_SCRIPT_ELEMENTS = 100_000;

/** The same for a read outside the log, on which no other replica has to agree. A process with a small heap lowers it. */
export const ofProcess = { maxReadElements: MAX_ELEMENTS };

/** Size limit for the collections that one command loads in full. */
export const MAX_LOADED_BYTES = 256 * MIB;

/** Reply size limit of a command or transaction, counting `ELEMENT_BYTES` per element. */
export const MAX_REPLY_BYTES = 256 * MIB;
export const ELEMENT_BYTES = 32;

/**
 * Element limit for all replies of a transaction: short elements take far more memory than `ELEMENT_BYTES`.
 */
export const MAX_REPLY_ELEMENTS = 3_000_000;

/** Limit on what a transaction writes beyond its arguments, counting `RECORD_BYTES` per record. */
export const MAX_WRITTEN_BYTES = 256 * MIB;
export const RECORD_BYTES = 64;

/** Limit on the replies and such writes of one log entry, which a replica holds in memory all at once. */
export const MAX_ENTRY_BYTES = 512 * MIB;

/**
 * The first scripts of a log entry each write so much for free. So those that write less need no exact count, and
 * can run on open keys.
 */
export const SHORT_SCRIPT_BYTES = 256 * 1024;
export const SHORT_SCRIPTS_PER_ENTRY = 512;

/** Whether a short command may write much. */
export const amplifiesWrites = ({ written }: Cost): boolean =>
  written === "value" || written === "collection";

export const hasSmallReply = ({ reply, asksForValue }: Cost, args: readonly Binary[]): boolean =>
  reply === "small" || asksForValue?.(args) === false;

/** Upper bound on the bytes that a command adds to its shard, from the descriptor and arguments alone. */
export function maxBytesWritten(
  { written }: Cost,
  args: readonly Uint8Array[],
  maxValueBytes = MAX_VALUE_BYTES,
): number {
  if (written === "nothing") return 0;
  let bytes = written === "collection" ? MAX_WRITTEN_BYTES : written === "value" ? maxValueBytes : 0;
  for (const { length } of args) bytes += length + RECORD_BYTES;
  return bytes;
}
