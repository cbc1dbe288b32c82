/** The options of SET, MSETEX and GETEX. */
import type { Binary } from "../../../core/bytes.ts";
import type { Failure } from "../../../core/reply.ts";
import { optionName } from "../../engine/arguments/arguments.ts";
import { EXPIRY_UNITS, type ExpiryUnit } from "../../engine/arguments/expiry-time.ts";
import type { BinaryArgs } from "../../engine/contract.ts";
import { SYNTAX_ERROR } from "../../engine/failures.ts";
import { bytesOf } from "../../engine/records/slab.ts";
import { type Comparison, isComparison } from "./comparing.ts";

export interface StringOptions {
  condition: "nx" | "xx" | Comparison | null;
  /** What a comparison compares with. */
  operand: Uint8Array | null;
  get: boolean;
  /** What becomes of the expiry; null: SET drops it, GETEX leaves it. */
  expiry:
    | { readonly arg: Binary; readonly unit: ExpiryUnit; readonly name: string }
    | "keep"
    | "persist"
    | null;
}

/** In any order; of options that exclude each other the second one is a syntax error, as in Redis. */
export function parseStringOptions(
  args: BinaryArgs,
  from: number,
  command: "set" | "msetex" | "getex",
): StringOptions | Failure {
  const options: StringOptions = { condition: null, operand: null, get: false, expiry: null };
  for (let i = from; i < args.length; i++) {
    const name = optionName(args[i]!);
    if (name === "get" && command !== "set") return SYNTAX_ERROR;
    if (
      command === "getex" ? name === "persist" && takeExpiryWord(options, name) : takeSetOption(options, name)
    )
      continue;
    const arg = args[++i];
    if (command === "set" && arg !== undefined && isComparison(name) && takeCondition(options, name)) {
      options.operand = bytesOf(arg);
      continue;
    }
    if (!isExpiryUnit(name) || arg === undefined || !admitsExpiry(options, name)) return SYNTAX_ERROR;
    options.expiry = { arg, unit: EXPIRY_UNITS[name], name };
  }
  return options;
}

function takeCondition(options: StringOptions, name: StringOptions["condition"]): boolean {
  if (options.condition !== null && options.condition !== name) return false;
  options.condition = name;
  return true;
}

function takeSetOption(options: StringOptions, name: string): boolean {
  if (name === "nx" || name === "xx") return takeCondition(options, name);
  if (name === "get") return (options.get = true);
  return name === "keepttl" && takeExpiryWord(options, "keep");
}

function takeExpiryWord(options: StringOptions, word: "keep" | "persist"): boolean {
  if (options.expiry !== null && options.expiry !== word) return false;
  options.expiry = word;
  return true;
}

function isExpiryUnit(name: string): name is keyof typeof EXPIRY_UNITS {
  return name === "ex" || name === "px" || name === "exat" || name === "pxat";
}

/** The same unit may be given again; the last one counts. */
function admitsExpiry(options: StringOptions, name: string): boolean {
  const { expiry } = options;
  return expiry === null || (typeof expiry === "object" && expiry.name === name);
}
