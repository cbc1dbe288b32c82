/** The arguments and the reply of `.range-scan`, for shards, nodes and typed clients. */
import { binaryBytes, binaryString } from "../core/bytes.ts";
import type { Span } from "../core/placement/spans.ts";

export interface Scan extends Span {
  /** Keys to look at, not to find. */
  readonly limit: number;
  readonly reverse: boolean;
  /** With the values of strings. */
  readonly values: boolean;
  /** As TYPE names it; empty for all. */
  readonly type: string;
}

/**
 * `next` is where the next page begins (in reverse: ends); null at the end. Values are null for keys that are
 * not strings.
 */
export type ScanPage = readonly [
  next: Uint8Array | null,
  keys: readonly Uint8Array[],
  values: readonly (Uint8Array | null)[],
];

export const scanArgs = ({ from, to, limit, reverse, values, type }: Scan): readonly Uint8Array[] =>
  [from, to, String(limit), reverse ? "1" : "", values ? "1" : "", type].map((word) => binaryBytes(word));

export function scanOf(args: readonly Uint8Array[]): Scan {
  const [from = "", to = "", limit, reverse, values, type = ""] = args.map((arg) => binaryString(arg));
  return { from, to, limit: Number(limit), reverse: reverse === "1", values: values === "1", type };
}
