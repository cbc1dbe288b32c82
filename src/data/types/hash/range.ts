/**
 * `.hrange key from to count reverse` reads the fields of a hash from `from` up to, but without, `to`, in the order of
 * their bytes. It answers whether there are more, and the fields and values. Served objects read their tables with it.
 */
import { binaryBytes } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { CommandSpec } from "../../engine/contract.ts";
import { readCommand } from "../../engine/define.ts";
import { findCollection, NOTHING_TO_LOAD } from "../../engine/keys/elements.ts";
import { elementSpace, hasDeadlines } from "../../engine/records/header.ts";
import { stepSize } from "../../engine/keys/scan-steps.ts";
import { HAS_DEADLINES } from "./commit.ts";
import { HASH } from "./hashes.ts";

/** The shard applies no write while a range is loaded. */
const MAX_BYTES = 1024 * 1024;

export const rangeCommand: CommandSpec = readCommand({
  id: 836,
  name: ".hrange",
  cost: { work: "page", written: "nothing", reply: "values" },
  arity: 6,
  cannotMerge: because("only served objects use it, and they need a log"),
  forClients: true,
  peerVersion: SINCE.tables,
  ranges(records, args, context) {
    const header = findCollection(records, context, keyArg(args, 0), HASH);
    const [from, to, limit] = [keyArg(args, 1), keyArg(args, 2), stepSize(args[3]!)];
    if (header === undefined || header instanceof Failure || limit instanceof Failure || from >= to)
      return NOTHING_TO_LOAD;
    const reverse = keyArg(args, 4) === "1";
    return [{ space: elementSpace(header), from, to, limit, reverse, bytes: MAX_BYTES }];
  },
  run(records, args, context) {
    const header = findCollection(records, context, keyArg(args, 0), HASH);
    const limit = stepSize(args[3]!);
    if (header instanceof Failure) return header;
    if (limit instanceof Failure) return limit;
    if (header !== undefined && hasDeadlines(header)) return HAS_DEADLINES;
    const { entries = [], more = false } = context.loaded[0] ?? {};
    return [Number(more), entries.flatMap(({ id, value }) => [binaryBytes(id), value])];
  },
});
