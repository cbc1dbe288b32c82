/** The strings that a command computes with, from its own shard or from several. */
import { binaryString } from "../../../core/bytes.ts";
import type { RecordReader } from "../../../core/records.ts";
import type { Failure } from "../../../core/reply.ts";
import type { Args, Acts, Plan } from "../../engine/contract.ts";
import { WRONG_TYPE } from "../../engine/failures.ts";
import { isString, stringValue } from "../../engine/records/header.ts";
import { findKey } from "../../engine/keys/keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";

/** A reply of GET. */
export type Operand = Uint8Array | null | Failure;

export function findString(records: RecordReader, context: ShardContext, key: Uint8Array): Operand {
  const header = findKey(records, context, binaryString(key));
  if (header === undefined) return null;
  return isString(header) ? stringValue(header) : WRONG_TYPE;
}

/** One at a time, so that they need not all be in memory. */
export function* findStrings(records: RecordReader, context: ShardContext, keys: Args): Iterable<Operand> {
  for (const key of keys) yield findString(records, context, key);
}

export const withStrings = (keys: Args, acts: (operands: readonly Operand[]) => Acts): Plan => ({
  asks: keys.map((key) => ["get", key]),
  acts: (answers) => acts(answers as readonly Operand[]),
});
