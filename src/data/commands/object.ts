/**
 * OBJECT. It reports the encodings that Redis would most likely use. Nothing here is encoded that way, but
 * clients and people look at them.
 */
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import { isByFrequency } from "../../core/keys/eviction.ts";
import type { RangeRequest, RecordReader } from "../../core/records.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { SINCE } from "../../core/versions.ts";
import { keyArg, optionName } from "../engine/arguments/arguments.ts";
import type { Args, CommandSpec, SubcommandFacts } from "../engine/contract.ts";
import { readCommand, secondKey } from "../engine/define.ts";
import { loadedElements, NOTHING_TO_LOAD, wholeCollection } from "../engine/keys/elements.ts";
import {
  elementCount,
  elementSpace,
  type Header,
  headerType,
  headerVersion,
  isCollection,
  typeName,
} from "../engine/records/header.ts";
import { type KeyUse, unusedFrequency } from "../engine/state/key-uses.ts";
import { findKey } from "../engine/keys/keys.ts";
import type { ShardContext } from "../engine/state/shard-state.ts";
import { HELP, helpReply, refuseSubcommand } from "../engine/subcommands.ts";
import { SMALL_COLLECTION } from "../types/descriptor.ts";
import { dataTypeOf } from "../types/table.ts";

const NO_FREQUENCY = new Failure(
  "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between " +
    "policies at runtime LRU and LFU data will take some time to adjust.",
);

const NO_IDLE_TIME = new Failure(
  "ERR An LFU maxmemory policy is selected, idle time not tracked. Please note that when switching between " +
    "policies at runtime LRU and LFU data will take some time to adjust.",
);

export const READS_NOT_TRACKED = new Failure(
  "ERR An LRU maxmemory policy is not selected, so reads are not tracked and the idle time is not known. " +
    "Select one with CONFIG SET maxmemory-policy, or let unused keys expire.",
);

const IDLE_TIME_IN_LOG = new Failure(
  "ERR Replicas see different reads, so OBJECT IDLETIME cannot run in a script or together with writes.",
);

const SUBCOMMAND_FACTS = new Map<string, SubcommandFacts>([
  ["encoding", { arity: 3, summary: "Names the encoding that Redis would choose", hasKey: true }],
  ["freq", { arity: 3, summary: "Tells how often the key is used, under an LFU policy", hasKey: true }],
  ["idletime", { arity: 3, summary: "Tells the seconds since the key was used", hasKey: true }],
  ["refcount", { arity: 3, summary: "Answers 1: values are never shared", hasKey: true }],
  ["help", HELP],
]);

const countsUses = ({ shard: { bound } }: ShardContext): boolean =>
  bound !== null && isByFrequency(bound.policy);

/** Replicas see different reads, so a command in the log knows of none. */
const lastUse = ({ shard, meter, clock }: ShardContext, key: string): KeyUse | null =>
  meter.isOutsideLog ? shard.uses.of(key, clock) : null;

const writtenAt = (header: Header, { shard }: ShardContext): number =>
  shard.timeline.timeOf(headerVersion(header));

const SUBCOMMANDS: Readonly<Record<string, (header: Header, context: ShardContext, key: string) => Reply>> = {
  encoding: (header, context) => binaryBytes(encodingOf(header, context)),
  freq(header, context, key) {
    if (!countsUses(context)) return NO_FREQUENCY;
    const idle = context.meter.isOutsideLog ? context.clock - writtenAt(header, context) : 0;
    return lastUse(context, key)?.frequency ?? unusedFrequency(idle);
  },
  idletime(header, context, key) {
    if (countsUses(context)) return NO_IDLE_TIME;
    const { shard, meter, clusterVersion } = context;
    if (!meter.isOutsideLog && clusterVersion >= SINCE.wholeAnswers) return IDLE_TIME_IN_LOG;
    const usedAt = Math.max(writtenAt(header, context), lastUse(context, key)?.time ?? 0);
    // Tracking slows every read down. Without it, the time is known only if nothing was read since, to the second.
    const mayBeRead = shard.bound?.tracksUses !== true && shard.uses.untrackedAt >= usedAt + 1000;
    if (meter.isOutsideLog && mayBeRead) return READS_NOT_TRACKED;
    return Math.max(0, Math.floor((context.clock - usedAt) / 1000));
  },
  refcount: () => 1,
};

const validate = (args: Args): Failure | null => refuseSubcommand("object", SUBCOMMAND_FACTS, args);

function run(records: RecordReader, args: Args, context: ShardContext): Reply {
  const refused = validate(args);
  if (refused !== null) return refused;
  const name = optionName(args[0]!);
  if (name === "help") return helpReply("object", SUBCOMMAND_FACTS);
  const key = binaryString(args[1]!);
  const header = findKey(records, context, key);
  return header === undefined ? null : SUBCOMMANDS[name]!(header, context, key);
}

function ranges(records: RecordReader, args: Args, context: ShardContext): readonly RangeRequest[] {
  if (optionName(args[0]!) !== "encoding" || args.length !== 2) return NOTHING_TO_LOAD;
  const header = findKey(records, context, binaryString(args[1]!));
  if (header === undefined || !isCollection(header) || elementCount(header) > SMALL_COLLECTION)
    return NOTHING_TO_LOAD;
  return [wholeCollection(header)];
}

function encodingOf(header: Header, context: ShardContext): string {
  const elements =
    loadedElements(header, { from: "", limit: SMALL_COLLECTION }, context.loaded[0])?.entries ?? [];
  return dataTypeOf(headerType(header)).encoding?.(header, elements) ?? typeName(header);
}

/** For MEMORY USAGE of any collection: how many records it has, and their bytes as its first ones suggest. */
const weight = readCommand({
  id: 416,
  name: ".weight",
  cost: { work: "page", written: "nothing", reply: "small" },
  arity: 2,
  ranges(records, args, context) {
    const header = findKey(records, context, keyArg(args, 0));
    if (header === undefined || !isCollection(header)) return NOTHING_TO_LOAD;
    return [{ space: elementSpace(header), from: "", limit: SMALL_COLLECTION }];
  },
  run(records, args, context) {
    const header = findKey(records, context, keyArg(args, 0));
    const sample = context.loaded[0]?.entries ?? [];
    if (header === undefined || sample.length === 0) return [0, 0];
    const bytes = sample.reduce((sum, { id, value }) => sum + id.length + value.length, 0);
    return [elementCount(header), Math.round((bytes * elementCount(header)) / sample.length)];
  },
});

export const objectCommands: readonly CommandSpec[] = [
  weight,
  readCommand({
    id: 97,
    name: "object",
    cost: { work: "page", written: "nothing", reply: "small" },
    syntax: "subcommand [key]",
    doc: ["generic", "2.2.3", "Describes how a value is stored"],
    arity: -2,
    keys: secondKey,
    keyFlags: ["RO"],
    subcommands: SUBCOMMAND_FACTS,
    validate,
    ranges,
    run,
  }),
];
