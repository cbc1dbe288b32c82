/** Internal commands that hand a key prefix over to another keyspace (SPEC.md). */
import { ALL_TYPES } from "../../../api/types/table.ts";
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { includes, restOf, spanOfKeyspace } from "../../../core/placement/spans.ts";
import type { LoadedRecord, RangeRequest, RecordReader, RecordWriter } from "../../../core/records.ts";
import { type Failure, OK, type Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { WaitQueue, linesWithin } from "../../commands/pops/line.ts";
import { Offers } from "../../commands/pops/offers.ts";
import { admitsArguments, keyArg } from "../../engine/arguments/arguments.ts";
import type { Args, CommandSpec, ReadCommand, FindCommand } from "../../engine/contract.ts";
import { everyOtherKey, noKeys, readCommand, writeCommand } from "../../engine/define.ts";
import { SYNTAX_ERROR } from "../../engine/failures.ts";
import { NOTHING_TO_LOAD } from "../../engine/keys/elements.ts";
import {
  elementSpace,
  expireAt,
  type Header,
  headerVersion,
  isCollection,
  splitExpiryId,
  withExpiry,
} from "../../engine/records/header.ts";
import { expiryInEffect, findKey, removeKeyQuietly } from "../../engine/keys/keys.ts";
import { LAST_IDEMPOTENCY_KEY, rememberedReply } from "../../engine/sessions/remembered.ts";
import { NOT_HERE } from "../../engine/state/ownership.ts";
import { BEING_HANDED_OVER, Prefixes } from "../../engine/state/prefixes.ts";
import { PREFIX_STATES, type PrefixState } from "../../engine/state/scope.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { WHOLE_SHARD } from "../../engine/transactions/holds.ts";
import { inPieces, PIECE, type Work } from "../../engine/work.ts";
import { restorePieces } from "../backup/commands.ts";
import { numberArg } from "../ranges/define.ts";

/** Size limit of a page. A page has at least one record, however large. */
export const PAGE_BYTES = 1024 * 1024;
const PAGE_RECORDS = 8 * PIECE;

const READ = {
  keys: noKeys,
  peerVersion: SINCE.prefixes,
  cost: { work: "page", written: "nothing", reply: "values" },
} as const;

/** `frees`: a prefix that is closed has to open again, also on a nearly full disk. */
const STEP = {
  ...READ,
  cost: { work: "page", written: "arguments", reply: "small" },
  lasting: true,
  housekeeping: true,
  frees: true,
} as const;

/** A shard's status for one prefix, returned when it accepts an assignment. Flags are 0 or 1. */
export type Standing = readonly [
  /** A prepared transaction holds a key with the prefix, and may still write it. */
  isHeld: number,
  /** Keys, due ones included, lines of waiters, or offers to them. */
  hasRecords: number,
  /** The shard has removed keys before, so versions and fencing tokens of this prefix may be in use. */
  hasRemoved: number,
  version: number,
  time: number,
  /** When its last idempotency key expires; 0: it has none. */
  remembersUntil: number,
];

/**
 * `version subject [name state ...] [floor]` replaces all states by those of a newer catalog. The floor is above
 * the command numbers of the keyspaces whose prefixes return.
 */
function assign(records: RecordWriter, args: Args, context: ShardContext): Standing | Failure {
  const { shard, loaded } = context;
  const states = new Map<string, PrefixState>();
  for (let at = 2; at + 1 < args.length; at += 2) {
    const state = PREFIX_STATES.find((each) => each === keyArg(args, at + 1));
    if (state === undefined) return SYNTAX_ERROR;
    states.set(keyArg(args, at), state);
  }
  const version = numberArg(args, 0);
  if (version > (shard.prefixes?.version ?? 0)) shard.prefixes = new Prefixes(version, states);
  const floor = args.length % 2 === 1 ? numberArg(args, args.length - 1) : 0;
  if (floor > shard.version) shard.leapTo(floor);

  const span = spanOfKeyspace(keyArg(args, 1));
  const isHeld = [...shard.transactions.prepared.values()].some(
    ({ claim }) =>
      claim === WHOLE_SHARD || [...claim.reads, ...claim.writes].some((key) => includes(span, key)),
  );
  const [remembered, ...firsts] = loaded.map(({ entries }) => entries[0]);
  // Offered elements return to their keys right after this command.
  const isOffered = new Offers(records).all().some(({ key }) => includes(span, binaryString(key)));
  return [
    Number(isHeld),
    Number(isOffered || firsts.some((first) => first !== undefined)),
    Number(shard.removals.some((number) => number > 0)),
    context.version,
    context.time,
    remembered === undefined ? 0 : splitExpiryId(remembered.id).expiry,
  ];
}

/** The ranges of the headers with this prefix, then of the wait queues of its keys. */
function recordsOf(name: string, { shard }: ShardContext, limit: number): readonly RangeRequest[] {
  const span = spanOfKeyspace(name);
  return [{ space: shard.keySpace, ...span }, ...linesWithin(span)].map((range) => ({ ...range, limit }));
}

/** The first entries that fit into `room`, which they reduce. */
function fitting(entries: readonly LoadedRecord[], room: { bytes: number }): readonly LoadedRecord[] {
  const end = entries.findIndex(({ id, value }) => {
    const isFirst = room.bytes === PAGE_BYTES;
    room.bytes -= id.length + value.length + 1;
    return room.bytes < 0 && !isFirst;
  });
  return end < 0 ? entries : entries.slice(0, end);
}

const flat = (entries: readonly LoadedRecord[]): Args =>
  entries.flatMap(({ id, value }) => [binaryBytes(id), value]);

/** Ids and values in turn, and the id to go on from; null at the end. */
export type RecordPage = readonly [next: Uint8Array | null, records: Args];

/** `name from count` answers the headers of keys with the prefix. */
const headers = readCommand({
  ...READ,
  id: 743,
  name: ".prefix-headers",
  arity: 4,
  ranges: (_records, args, { shard }) => [
    {
      space: shard.keySpace,
      ...restOf(spanOfKeyspace(keyArg(args, 0)), keyArg(args, 1), false),
      limit: Math.max(1, Math.min(numberArg(args, 2), PAGE_RECORDS)),
      bytes: PAGE_BYTES,
    },
  ],
  run(records, _args, context): RecordPage {
    const { entries, more } = context.loaded[0]!;
    const taken = fitting(entries, { bytes: PAGE_BYTES });
    const next = more || taken.length < entries.length ? binaryBytes(`${taken.at(-1)!.id}\0`) : null;
    const live = taken.flatMap(({ id, value }) => {
      // The target knows nothing of the times at which this shard's log time was set back.
      const expiry = expiryInEffect(records, context, id, value);
      if (context.isDue(expiry)) return [];
      return {
        id,
        value: expiry === expireAt(value) ? value : withExpiry(value, headerVersion(value), expiry),
      };
    });
    return [next, flat(live)];
  },
});

/** For each `key from` of the arguments; undefined where there is no collection. */
const collectionsOf = (records: RecordReader, args: Args, context: ShardContext): (Header | undefined)[] =>
  Array.from({ length: Math.min(Math.floor(args.length / 2), PIECE) }, (_, i) => {
    const header = findKey(records, context, keyArg(args, 2 * i));
    return header !== undefined && isCollection(header) ? header : undefined;
  });

/**
 * `key from [key from ...]` returns a page for as many collections as fit; null for one that no longer
 * exists.
 */
const elements = readCommand({
  ...READ,
  id: 744,
  name: ".prefix-elements",
  arity: -3,
  ranges(records, args, context) {
    const found = collectionsOf(records, args, context);
    return found.map((header, i) => ({
      // One range for each key keeps the positions, also if a collection expires while they are loaded.
      ...(header === undefined
        ? { space: context.shard.keySpace, from: "", to: "" }
        : { space: elementSpace(header), from: keyArg(args, 2 * i + 1) }),
      limit: Math.ceil(PAGE_RECORDS / found.length),
      bytes: Math.ceil(PAGE_BYTES / found.length),
    }));
  },
  run(records, args, context): readonly (RecordPage | null)[] {
    const room = { bytes: PAGE_BYTES };
    const pages: (RecordPage | null)[] = [];
    for (const [i, header] of collectionsOf(records, args, context).entries()) {
      const { entries, more } = context.loaded[i]!;
      const taken = fitting(entries, room);
      if (taken.length === 0 && entries.length > 0) break;
      const isLeft = more || taken.length < entries.length;
      pages.push(
        header === undefined ? null : [isLeft ? binaryBytes(`${taken.at(-1)!.id}\0`) : null, flat(taken)],
      );
    }
    return pages;
  },
});

/** What copying a key into a keyspace that merges has to read. */
const PEEKED: ReadonlySet<string> = new Set([
  ".entry",
  "strlen",
  "pexpiretime",
  ...ALL_TYPES.flatMap(({ merging }) => (merging === undefined ? [] : [merging.scan, merging.find])),
]);

/** `command argument ...` reads a key that the shard does not serve. */
function peek(find: FindCommand): CommandSpec {
  const readOf = (args: Args): ReadCommand | null => {
    const spec = PEEKED.has(keyArg(args, 0)) ? find(keyArg(args, 0)) : undefined;
    if (spec?.access !== "read") return null;
    const fits = admitsArguments(spec.arity, args.length - 1);
    return fits && (spec.validate?.(args.slice(1)) ?? null) === null ? spec : null;
  };
  return readCommand({
    ...READ,
    id: 745,
    name: ".prefix-peek",
    cost: { work: "linear", written: "nothing", reply: "values" },
    arity: -3,
    ranges: (records, args, context) =>
      readOf(args)?.ranges?.(records, args.slice(1), context) ?? NOTHING_TO_LOAD,
    run(records, args, context) {
      const spec = readOf(args);
      return spec === null ? SYNTAX_ERROR : spec.run(records, args.slice(1), context);
    },
  });
}

/** `name` answers 1 while something is left. */
function* purge(records: RecordWriter, _args: Args, context: ShardContext): Work {
  const [keys, ...lines] = context.loaded;
  if (keys === undefined) return 0;
  yield* inPieces(keys.entries, ({ id, value }) => removeKeyQuietly(records, context, id, value));
  for (const { id } of lines.flatMap(({ entries }) => entries))
    yield* WaitQueue.named(records, id).replace(records, []);
  return Number(context.loaded.some(({ more }) => more));
}

/** `key [key ...]` deletes hidden keys that have been taken over. */
function* remove(records: RecordWriter, args: Args, context: ShardContext): Work {
  yield* inPieces(args.map(binaryString), (key) => {
    const isTaken = context.shard.prefixes?.stateOfId(key) === "taking";
    const header = isTaken ? records.get(context.shard.keySpace, key) : undefined;
    if (header !== undefined) removeKeyQuietly(records, context, key, header);
  });
  return OK;
}

/**
 * `step floor [key piece ...]` acts as `.restore` until the step is adopted, and then returns null. Without a
 * floor, keys keep their versions.
 */
function importKeys(records: RecordWriter, args: Args, context: ShardContext): Reply | Work {
  const [step, floor] = [numberArg(args, 0), numberArg(args, 1)];
  if (step <= (context.shard.prefixes?.version ?? 0)) return null;
  if (floor > context.shard.version) context.shard.leapTo(floor);
  return restorePieces(records, args, context, { token: `handover ${step}`, keepsVersions: floor === 0 });
}

/**
 * `step version time` ends the imports up to this step, and advances past the source's command number and log
 * time.
 */
function adopt(_records: RecordWriter, args: Args, { shard }: ShardContext): Reply {
  const step = numberArg(args, 0);
  if (step <= (shard.prefixes?.version ?? 0)) return OK;
  shard.prefixes = new Prefixes(step, new Map());
  if (numberArg(args, 1) >= shard.version) shard.leapTo(numberArg(args, 1) + 1);
  shard.logTime = Math.max(shard.logTime, numberArg(args, 2));
  return OK;
}

export const prefixCommands = (find: FindCommand): readonly CommandSpec[] => [
  writeCommand({
    ...STEP,
    id: 740,
    name: ".prefix-assign",
    arity: -3,
    ranges: (_records, args, context) => [LAST_IDEMPOTENCY_KEY, ...recordsOf(keyArg(args, 1), context, 1)],
    run: assign,
  }),
  /** Answers names and states in turn; null if the shard has never been given any. */
  readCommand({
    ...READ,
    id: 741,
    name: ".prefix-states",
    arity: 1,
    run: (_records, _args, { shard: { prefixes } }) =>
      prefixes && [...prefixes.states].flat().map((word) => binaryBytes(word)),
  }),
  /** `idempotency-key digest [digest ...]` answers which digest is remembered and its reply, or null. */
  readCommand({
    ...READ,
    id: 742,
    name: ".prefix-recall",
    arity: -3,
    run(records, args, context) {
      const found = rememberedReply(records, context.clock, keyArg(args, 0));
      const at = args.slice(1).findIndex((digest) => binaryString(digest) === found?.digest);
      return at < 0 ? null : [at, found!.reply];
    },
  }),
  headers,
  elements,
  peek(find),
  writeCommand({
    ...STEP,
    id: 746,
    name: ".prefix-import",
    arity: -3,
    keys: (args) => everyOtherKey(args).slice(1),
    event: "g restore",
    frees: false,
    run: importKeys,
  }),
  writeCommand({ ...STEP, id: 747, name: ".prefix-adopt", arity: 4, run: adopt }),
  writeCommand({
    ...STEP,
    id: 748,
    name: ".prefix-purge",
    arity: 2,
    ranges: (_records, args, context) =>
      context.shard.prefixes?.states.get(keyArg(args, 0)) === "purging"
        ? recordsOf(keyArg(args, 0), context, PAGE_RECORDS)
        : NOTHING_TO_LOAD,
    run: purge,
  }),
  writeCommand({ ...STEP, id: 749, name: ".prefix-remove", arity: -2, run: remove }),
  /** As `.restore` without a floor, for keys of `default` that another keyspace hides. */
  writeCommand({
    ...STEP,
    id: 750,
    name: ".restore-hidden",
    arity: -3,
    housekeeping: false,
    frees: false,
    run(records, args, context) {
      const { ownership, prefixes } = context.shard;
      const keys = everyOtherKey(args).slice(1);
      if (keys.some((at) => ownership?.takesWrites(keyArg(args, at)) === false)) return NOT_HERE;
      return [...(prefixes?.states.values() ?? [])].every((state) => state === "closed")
        ? restorePieces(records, args, context, { token: keyArg(args, 1) })
        : BEING_HANDED_OVER;
    },
  }),
];
