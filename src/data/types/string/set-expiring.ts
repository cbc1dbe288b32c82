/** MSETEX: several strings with one condition and one expiry. */
import { binaryString } from "../../../core/bytes.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { countArg, failureOrNull, optionName } from "../../engine/arguments/arguments.ts";
import { positiveExpireMoment } from "../../engine/arguments/expiry-time.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { Args, CommandSpec, Plan, Words } from "../../engine/contract.ts";
import { writeCommand } from "../../engine/define.ts";
import { VALUE_TOO_LARGE } from "../../engine/failures.ts";
import { expireAt } from "../../engine/records/header.ts";
import { findKeyToReplace, findKeyToWrite, storeString } from "../../engine/keys/keys.ts";
import { answering } from "../../engine/plans.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { inPieces, mapped, type Work } from "../../engine/work.ts";
import { parseStringOptions, type StringOptions } from "./string-options.ts";
import { expiryMoment, unitOf } from "./strings.ts";

const BAD_COUNT = new Failure("ERR invalid numkeys value");
const TOO_FEW = new Failure("ERR wrong number of key-value pairs");

function keyPositions(args: Args): number[] | Failure {
  const count = countArg(args[0]!, BAD_COUNT);
  if (count instanceof Failure || count === 0 || count >= 2 ** 31) return BAD_COUNT;
  return 2 * count < args.length ? Array.from({ length: count }, (_, i) => 1 + 2 * i) : TOO_FEW;
}

function parse(args: Args): (StringOptions & { readonly keys: readonly number[] }) | Failure {
  const keys = keyPositions(args);
  if (keys instanceof Failure) return keys;
  const options = parseStringOptions(args, 1 + 2 * keys.length, "msetex");
  if (options instanceof Failure) return options;
  const { expiry } = options;
  // At time 0, only what fails at every time fails.
  const moment =
    expiry && typeof expiry === "object" && positiveExpireMoment(expiry.arg, expiry.unit, 0, "msetex");
  return moment instanceof Failure ? moment : { ...options, keys };
}

function* run(records: RecordWriter, args: Args, context: ShardContext): Work {
  const request = parse(args);
  if (request instanceof Failure) return request;
  const { keys, condition, expiry } = request;
  const moment = expiryMoment(expiry, context, "msetex");
  if (moment instanceof Failure) return moment;
  if (keys.some((at) => args[at + 1]!.length > context.maxValueBytes)) return VALUE_TOO_LARGE;
  if (condition !== null) {
    const exist = yield* mapped(
      keys,
      (at) => findKeyToWrite(records, context, binaryString(args[at]!)) !== undefined,
    );
    if (exist.includes(condition === "nx")) return 0;
  }
  yield* inPieces(keys, (at) => {
    const key = binaryString(args[at]!);
    const old = findKeyToReplace(records, context, key);
    const kept = expiry === "keep" && old !== undefined ? expireAt(old) : moment;
    storeString(records, context, key, old, args[at + 1]!, kept, unitOf(expiry));
  });
  return 1;
}

function apart(args: Args): Plan {
  const request = parse(args);
  if (request instanceof Failure) return { asks: [], acts: () => answering(request) };
  const { keys, condition } = request;
  const expiry = args.slice(1 + 2 * keys.length).filter((word) => optionName(word) !== condition);
  return {
    asks: condition === null ? [] : keys.map((at) => ["exists", args[at]!]),
    acts(found) {
      if (found.includes(condition === "nx" ? 1 : 0)) return answering(0);
      const sets = keys.map((at): Words => ["set", args[at]!, args[at + 1]!, ...expiry]);
      return { ...answering(1, sets), asWhole: true };
    },
  };
}

export const msetexCommand: CommandSpec = writeCommand({
  id: 859,
  name: "msetex",
  cost: { work: "arguments", written: "arguments", reply: "small" },
  syntax:
    "numkeys key value [key value ...] [NX|XX] [EX seconds|PX ms|EXAT unix-seconds|PXAT unix-ms|KEEPTTL]",
  doc: ["string", "8.4.0", "Writes several strings with a common expiry, all or none"],
  arity: -4,
  keys(args) {
    const keys = keyPositions(args);
    return keys instanceof Failure ? [] : keys;
  },
  keyFlags: ["OW update"],
  peerVersion: SINCE.redis8,
  event: ({ gone, expires }) => (gone ? ["g del"] : expires ? ["g expire", "$ set"] : ["$ set"]),
  cannotMerge: because("it decides about all of its keys at once", "use SET for each key"),
  validate: (args) => failureOrNull(parse(args)),
  apart,
  run,
});
