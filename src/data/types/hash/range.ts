/**
 * `.hrange key from to count reverse` reads the fields of a hash from `from` up to, but without, `to`, in the order of
 * their bytes. It answers whether there are more, and the fields and values. Served objects read their tables with it.
 */
import { binaryBytes } from "../../../core/bytes.ts";
import { Failure } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { keyArg } from "../../engine/arguments/arguments.ts";
import { because } from "../../engine/cannot-merge.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { readCommand } from "../../engine/define.ts";
import {
  type ElementRange,
  findCollection,
  loadedElements,
  loadElements,
  NOTHING_TO_LOAD,
} from "../../engine/keys/elements.ts";
import { hasDeadlines } from "../../engine/records/header.ts";
import { stepSize } from "../../engine/keys/scan-steps.ts";
import { HAS_DEADLINES } from "./commit.ts";
import { HASH } from "./hashes.ts";

/** The shard applies no write while a range is loaded. */
const MAX_BYTES = 1024 * 1024;

const rangeOf = (args: Args, limit: number): ElementRange => ({
  from: keyArg(args, 1),
  to: keyArg(args, 2),
  limit,
  reverse: keyArg(args, 4) === "1",
  bytes: MAX_BYTES,
});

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
    const limit = stepSize(args[3]!);
    if (header === undefined || header instanceof Failure || limit instanceof Failure) return NOTHING_TO_LOAD;
    return keyArg(args, 1) >= keyArg(args, 2) ? NOTHING_TO_LOAD : loadElements(header, rangeOf(args, limit));
  },
  run(records, args, context) {
    const header = findCollection(records, context, keyArg(args, 0), HASH);
    const limit = stepSize(args[3]!);
    if (header instanceof Failure) return header;
    if (limit instanceof Failure) return limit;
    if (header !== undefined && hasDeadlines(header)) return HAS_DEADLINES;
    const page = header && loadedElements(header, rangeOf(args, limit), context.loaded[0]);
    const { entries = [], more = false } = page ?? {};
    return [Number(more), entries.flatMap(({ id, value }) => [binaryBytes(id), value])];
  },
});
