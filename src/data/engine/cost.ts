/**
 * What a command may cost in work, bytes written and reply, and the limits on all three. Every descriptor states its
 * cost, `meter.ts` counts and enforces it, and `data/commands/cost.test.ts` holds every command to it.
 *
 * The limits and the prices in `meter.ts` decide which writes are refused, so they are part of the log's meaning: they
 * hold from `COSTS_VERSION` on, and changing one needs a new cluster version.
 */
import { MAX_VALUE_BYTES } from "../../core/sizes.ts";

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
  /** Where only an option asks for a stored value: whether these arguments have it. If not, the reply is small. */
  readonly asksForValue?: (args: readonly Uint8Array[]) => boolean;
}

/** The cluster version from which the limits hold for what is in the log. Reads outside the log are always bounded. */
export const COSTS_VERSION = 5;

/** Of a command or a transaction, in steps. A step is one access to a record, or about a microsecond of computing. */
export const MAX_WORK = 30_000_000;

/** Of what a node computes from operands in several shards, which it does in one piece. */
export const MAX_UNPAUSED_WORK = 4_000_000;

/** Of the collections that one command loads whole. */
export const MAX_LOADED_BYTES = 256 * MIB;

/** Of a command or a transaction, with `ELEMENT_BYTES` for each element. */
export const MAX_REPLY_BYTES = 256 * MIB;
export const ELEMENT_BYTES = 32;

/** Of the replies of a transaction together: short elements take far more memory than `ELEMENT_BYTES`. */
export const MAX_REPLY_ELEMENTS = 3_000_000;

/** What the commands of a transaction may write beyond their arguments, with `RECORD_BYTES` for each record. */
export const MAX_WRITTEN_BYTES = 256 * MIB;
export const RECORD_BYTES = 64;

/** Of replies and such writes in one log entry, all of which a replica holds in memory at once. */
export const MAX_ENTRY_BYTES = 512 * MIB;

/** Whether a short command may write much. */
export const amplifiesWrites = ({ written }: Cost): boolean =>
  written === "value" || written === "collection";

export const hasSmallReply = ({ reply, asksForValue }: Cost, args: readonly Uint8Array[]): boolean =>
  reply === "small" || asksForValue?.(args) === false;

/** An upper estimate, from the descriptor and the arguments alone, of the bytes that a command adds to its shard. */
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
