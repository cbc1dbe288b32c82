/** Conditions on a string's value or digest, and the commands that delete by them. SET uses them too. */
import { binaryBytes, binaryString, sameBytes } from "../../../core/bytes.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { keyArg, optionName } from "../../engine/arguments/arguments.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { readCommand, writeCommand } from "../../engine/define.ts";
import { WRONG_TYPE, wrongArity } from "../../engine/failures.ts";
import { type Header, headerType, isString, stringValue } from "../../engine/records/header.ts";
import { findKeyToWrite, removeKey } from "../../engine/keys/keys.ts";
import { CHECKS_ITSELF } from "../../engine/keys/protected-keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { charge } from "../../engine/work.ts";
import { findString } from "./string-operands.ts";
import { xxh3 } from "./xxh3.ts";

export type Comparison = "ifeq" | "ifne" | "ifdeq" | "ifdne";

export const isComparison = (name: string): name is Comparison =>
  name === "ifeq" || name === "ifne" || name === "ifdeq" || name === "ifdne";

export const CANNOT_COMPARE = because("replicas may compare with different values");

const DIGEST_CHARACTERS = 16;
const BAD_DIGEST = new Failure(`ERR must be exactly ${DIGEST_CHARACTERS} hexadecimal characters`);
const BAD_CONDITION = new Failure("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");
const NO_STRING = new Failure("ERR Key should be of string type if conditions are specified");

function digestOf(value: Uint8Array): string {
  charge(value.length >>> 8);
  return xxh3(value).toString(16).padStart(DIGEST_CHARACTERS, "0");
}

/** A missing key equals nothing. */
export function holds(
  comparison: Comparison,
  operand: Uint8Array,
  header: Header | undefined,
): boolean | Failure {
  const wantsEqual = comparison === "ifeq" || comparison === "ifdeq";
  if (header === undefined) return !wantsEqual;
  if (!isString(header)) return WRONG_TYPE;
  if (comparison === "ifeq" || comparison === "ifne")
    return sameBytes(stringValue(header), operand) === wantsEqual;
  if (operand.length !== DIGEST_CHARACTERS) return BAD_DIGEST;
  return (digestOf(stringValue(header)) === binaryString(operand).toLowerCase()) === wantsEqual;
}

function deleteIf(
  records: RecordWriter,
  key: string,
  context: ShardContext,
  condition: (old: Header) => boolean | Failure,
): Reply {
  const old = findKeyToWrite(records, context, key);
  if (old === undefined) return 0;
  const verdict = condition(old);
  if (verdict !== true) return verdict || 0;
  removeKey(records, context, key, old);
  return 1;
}

const validateDelex = ({ length }: Args): Failure | null =>
  length === 1 || length === 3 ? null : wrongArity("delex");

function delex(records: RecordWriter, args: Args, context: ShardContext): Reply {
  const key = keyArg(args, 0);
  return (
    validateDelex(args) ??
    deleteIf(records, key, context, (old) => {
      if (args.length === 1) return context.whyKeyStays(records, key, headerType(old)) ?? true;
      if (!isString(old)) return NO_STRING;
      const comparison = optionName(args[1]!);
      return isComparison(comparison) ? holds(comparison, args[2]!, old) : BAD_CONDITION;
    })
  );
}

const DELETING = {
  cost: { work: "constant", written: "arguments", reply: "small" },
  peerVersion: SINCE.redis8,
  cannotMerge: CANNOT_COMPARE,
  frees: true,
  destroys: CHECKS_ITSELF,
} as const;

export const comparingCommands: readonly CommandSpec[] = [
  writeCommand({
    ...DELETING,
    id: 856,
    name: "delex",
    syntax: "key [IFEQ value|IFNE value|IFDEQ digest|IFDNE digest]",
    doc: ["string", "8.4.0", "Removes a key, or a string if its value or digest meets a condition"],
    arity: -2,
    keyFlags: ["RW delete"],
    validate: validateDelex,
    run: delex,
  }),
  writeCommand({
    ...DELETING,
    id: 857,
    name: "delifeq",
    syntax: "key value",
    doc: ["string", "9.0.0", "Removes a string if it has this value, as in Valkey"],
    arity: 3,
    keyFlags: ["RM delete"],
    run: (records, args, context) =>
      deleteIf(records, keyArg(args, 0), context, (old) => holds("ifeq", args[1]!, old)),
  }),
  readCommand({
    id: 858,
    name: "digest",
    cost: { work: "linear", written: "nothing", reply: "small" },
    syntax: "key",
    doc: ["string", "8.4.0", "Computes the XXH3 hash of a string, for IFDEQ and IFDNE"],
    arity: 2,
    peerVersion: SINCE.redis8,
    cannotMerge: CANNOT_COMPARE,
    run(records, [key], context) {
      const value = findString(records, context, key!);
      return value instanceof Uint8Array ? binaryBytes(digestOf(value)) : value;
    },
  }),
];
