/**
 * XREAD and XREADGROUP. They block by repeating `.xread` and `.xreadgroup`, which return the ids to resume
 * from when they find nothing. So the first attempt fixes `$`, and no entry is missed between attempts, even
 * across a leader change.
 */
import { binaryString } from "../../../core/bytes.ts";
import { Failure, NestedMap, NULL_ARRAY, type Reply } from "../../../core/reply.ts";
import { SINCE } from "../../../core/versions.ts";
import { groupOfBlocked } from "./old-data/blocked-consumers.ts";
import type { Args, Blocking, CommandSpec, Plan, Words } from "../../engine/contract.ts";
import { answering } from "../../engine/plans.ts";
import { orFailure, refuse } from "../../engine/refusal.ts";
import { inPieces, mapped, PIECE, type Work } from "../../engine/work.ts";
import { type Consumer, countReply, Group } from "./group.ts";
import { decodeId, type Id, idArg, idReply, isSign, LAST_ID } from "./ids.ts";
import { attemptArgs, parseRead, type ReadName, type ReadRequest } from "./read-request.ts";
import { noKeyOrGroup } from "./refusals.ts";
import { collect, type Definition, incremented, streamRead, type Streams, streamWrite } from "./stream.ts";

/** Entries become idle without a write, so a consumer that waits for them has to look again. */
const CLAIM_POLL_MS = { least: 20, most: 250 };

const NEEDS_GROUP =
  "The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.";
const needsNoGroup = (sign: string): never =>
  refuse(
    `The ${sign} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer ` +
      `by specifying a proper ID, or use the > ID to get new messages. The ${sign} ID would just return an ` +
      "empty result set.",
  );

/** What one stream has for the reader, or else the id to ask with next time. */
type Found = Reply[] | Uint8Array;

function* readAlone(streams: Streams, key: Uint8Array, id: Uint8Array, request: ReadRequest): Work<Found> {
  const stream = streams.find(key);
  if (stream instanceof Failure) return request.again ? id : refuse(stream);
  if (isSign(id, ">")) refuse(NEEDS_GROUP);
  if (isSign(id, "+") && streams.upgraded) {
    const last = yield* stream.range({ count: 1, reverse: true });
    return last.length > 0 ? last : idReply(stream.lastId);
  }
  const after = isSign(id, "$") ? stream.lastId : idArg(id);
  const entries = yield* stream.range({ start: after + 1n, count: request.count || Infinity });
  return entries.length > 0 ? entries : idReply(after);
}

function groupToRead(streams: Streams, key: Uint8Array, name: Uint8Array, again: boolean): Group {
  if (again && streams.context.clusterVersion < SINCE.blockedStreamErrors)
    return groupOfBlocked(streams, key, name);
  return (
    Group.find(streams.open(key), name) ?? refuse(noKeyOrGroup(key, name, " in XREADGROUP with GROUP option"))
  );
}

function* readInGroup(streams: Streams, key: Uint8Array, id: Uint8Array, request: ReadRequest): Work<Found> {
  const [groupName, name] = request.member!;
  const group = groupToRead(streams, key, groupName, request.again);
  const count = request.count || Infinity;
  if (isSign(id, "$")) needsNoGroup("$");
  if (isSign(id, "+") && streams.upgraded) needsNoGroup("+");
  const after = isSign(id, ">") ? LAST_ID : idArg(id);
  if (after !== LAST_ID) return yield* redeliver(group, group.see(name), after, count);
  const claimed = request.claim === null ? [] : yield* claimIdle(group, name, request.claim, count);
  const walk = { start: group.lastId + 1n, count: count - claimed.length };
  let consumer: Consumer | undefined;
  const entries = yield* collect(group.stream.entries, walk, (at) => {
    consumer ??= request.noAck ? group.see(name) : group.serve(name);
    group.advance(decodeId(at.key()));
    if (!request.noAck) group.deliver(group.lastId, consumer, streams.context.time, 1);
    const entry = group.stream.entryReply(group.lastId, at.value());
    return request.claim === null ? entry : [...entry, 0, 0];
  });
  if (entries.length > 0) group.store();
  // A waiting consumer was seen when it began to wait.
  else if (streams.upgraded && !request.again) group.see(name);
  if (claimed.length > 0) return claimed.concat(entries);
  return entries.length > 0 ? entries : id;
}

/** Released entries come first, in their order, and then those that have been idle for longest. */
function* claimIdle(group: Group, name: Uint8Array, minIdle: number, most: number): Work<Reply[]> {
  const { stream } = group;
  const now = stream.command.context.time;
  const idle = yield* group.idleDeliveries(minIdle === 0 ? Infinity : now - minIdle);
  const claimed: Reply[] = [];
  let consumer: Consumer | undefined;
  yield* inPieces(idle, ({ id, time, count }) => {
    const entry = claimed.length < most ? stream.entry(id) : undefined;
    if (entry === undefined) return;
    group.deliver(id, (consumer ??= group.serve(name)), now, incremented(count));
    claimed.push([...entry, Math.max(0, now - time), countReply(stream.command, count)]);
  });
  return claimed;
}

function* redeliver(group: Group, consumer: Consumer, after: Id, most: number): Work<Reply[]> {
  const { stream } = group;
  const deliveries = yield* group.deliveries({ start: after + 1n, count: most }, consumer);
  return yield* mapped(deliveries, ({ id, count }) => {
    const entry = stream.entry(id);
    if (entry !== undefined) group.deliver(id, consumer, stream.command.context.time, incremented(count));
    return entry ?? [idReply(id), NULL_ARRAY];
  });
}

function* read(streams: Streams, name: ReadName, args: Args): Work {
  const request = parseRead(name, args, streams.upgraded);
  const readOne = request.member === null ? readAlone : readInGroup;
  const parts: Reply[] = [];
  let unpaused = 0;
  for (const [at, key] of request.keys.entries()) {
    const found = yield* readOne(streams, key, request.ids[at]!, request);
    parts.push(found instanceof Uint8Array ? [found] : new NestedMap([[key, found]]));
    unpaused += 1 + found.length;
    if (unpaused >= PIECE) yield;
    unpaused %= PIECE;
  }
  return joined(name, parts);
}

/** `parts`: what an attempt answers for each stream alone. */
function joined(name: ReadName, parts: readonly Reply[]): Reply {
  const pairs = parts.flatMap((part) => (part instanceof NestedMap ? part.pairs : []));
  if (pairs.length > 0) return new NestedMap(pairs);
  return name.startsWith(".") ? (parts as readonly Args[]).flat() : NULL_ARRAY;
}

/** For a group `.xread` is a dry run, which shows where there is something to deliver. */
function readApart(name: ReadName, args: Args): Plan {
  const request = parseRead(name, args);
  const each = (command: ReadName, count: number): Words[] =>
    request.keys.map((key, at) => [
      command,
      ...attemptArgs({ ...request, count, keys: [key], ids: [request.ids[at]!] }),
    ]);
  return {
    asks: each(".xread", request.member === null ? request.count : 1),
    acts(answers) {
      const reply = answers.find((answer) => answer instanceof Failure) ?? joined(name, answers);
      if (request.member === null || reply instanceof Failure) return answering(reply);
      // The first attempt shows the consumer to every group.
      const concerns = (at: number): boolean => !request.again || answers[at] instanceof NestedMap;
      if (request.again && !(reply instanceof NestedMap)) return answering(reply);
      return {
        commands: each(".xreadgroup", request.count).filter((_, at) => concerns(at)),
        reply: (parts) => joined(name, parts),
      };
    },
  };
}

function waitForEntries(command: "xread" | "xreadgroup", args: Args): Blocking | null {
  const request = orFailure(() => parseRead(command, args));
  if (request instanceof Failure || request.timeout === null) return null;
  const name = `.${command}`;
  const { claim } = request;
  const retryAfter =
    claim === null ? null : Math.min(Math.max(claim / 4, CLAIM_POLL_MS.least), CLAIM_POLL_MS.most);
  return {
    timeout: request.timeout,
    attempt: { name, args: attemptArgs(request) },
    line: request.member && `${command} ${claim ?? ""} ${binaryString(request.member[0])}`,
    // Repeated blindly, a delivery would leave entries pending that the consumer has not seen.
    repeatable: request.member === null,
    notYet: (reply) => (reply instanceof NestedMap ? null : { retryAfter }),
    next: (ids) => ({ name, args: attemptArgs({ ...request, ids: ids as Args, again: true }) }),
    answer: (reply) => (reply instanceof NestedMap ? reply : NULL_ARRAY),
  };
}

const reader = (id: number, name: ReadName, arity: number): Omit<Definition, "cost"> => ({
  id,
  name,
  arity,
  keys(args) {
    const request = orFailure(() => parseRead(name, args));
    return request instanceof Failure
      ? []
      : request.keys.map((_, at, { length }) => args.length - 2 * length + at);
  },
  check: (args) => parseRead(name, args),
  apart: (args) => readApart(name, args),
  run: (streams, args) => read(streams, name, args),
});

export const readingCommands: readonly CommandSpec[] = [
  streamRead({
    ...reader(376, "xread", -4),
    cost: { work: "linear", written: "nothing", reply: "values" },
    syntax: "[COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]",
    doc: ["stream", "5.0.0", "Reads the entries after an id in each stream, or waits for some"],
    blocking: (args) => waitForEntries("xread", args),
  }),
  streamWrite({
    ...reader(377, "xreadgroup", -7),
    cost: { work: "linear", written: "collection", reply: "values" },
    syntax:
      "GROUP group consumer [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time] [NOACK] STREAMS key [key ...] id [id ...]",
    doc: ["stream", "5.0.0", "Delivers new entries to a consumer of a group, or its pending ones again"],
    frees: true,
    blocking: (args) => waitForEntries("xreadgroup", args),
  }),
  streamRead({ ...reader(378, ".xread", -4), cost: { work: "linear", written: "nothing", reply: "values" } }),
  streamWrite({
    ...reader(379, ".xreadgroup", -7),
    cost: { work: "linear", written: "collection", reply: "values" },
    frees: true,
  }),
];
