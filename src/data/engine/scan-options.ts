/** Parses the options after the cursor of SCAN and its variants. */
import type { Failure } from "../../core/reply.ts";
import { optionName } from "./arguments.ts";
import type { Args } from "./contract.ts";
import { NOT_AN_INTEGER, SYNTAX_ERROR } from "./failures.ts";
import { parseInteger } from "./numbers.ts";

export interface ScanOptions {
  readonly count: number;
  readonly match: Uint8Array | null;
  /** Empty: any. */
  readonly type: Uint8Array;
}

const DEFAULT_COUNT = 10;
/** A shard looks at no more in one step anyway. */
const MAX_COUNT = 10_000;

export function parseScanOptions(args: Args, takesType: boolean): ScanOptions | Failure {
  let count = DEFAULT_COUNT;
  let match: Uint8Array | null = null;
  let type: Uint8Array = new Uint8Array(0);
  for (let at = 0; at < args.length; at += 2) {
    const value = args[at + 1];
    if (value === undefined) return SYNTAX_ERROR;
    const option = optionName(args[at]!);
    if (option === "count") {
      const wanted = parseInteger(value);
      if (wanted === undefined) return NOT_AN_INTEGER;
      if (wanted < 1) return SYNTAX_ERROR;
      count = Math.min(Number(wanted), MAX_COUNT);
    } else if (option === "match") match = value;
    else if (option === "type" && takesType) type = value;
    else return SYNTAX_ERROR;
  }
  return { count, match, type };
}
