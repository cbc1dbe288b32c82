/**
 * XREAD and XREADGROUP. They block by repeating `.xread` and `.xreadgroup`, which return the ids to resume
 * from when they find nothing. So the first attempt fixes `$`, and no entry is missed between attempts, even
 * across a leader change.
 */
import { binaryString } from "../../../core/bytes.ts";
import { Failure, NestedMap, NULL_ARRAY, type Reply } from "../../../core/reply.ts";
import type { Blocking } from "../../engine/blocking.ts";
import type { Args, CommandSpec } from "../../engine/contract.ts";
import { answering, type Plan, type Words } from "../../engine/plans.ts";
import { orFailure, refuse } from "../../engine/refusal.ts";
import { mapped, PIECE, type Work } from "../../engine/work.ts";
import { type Definition, streamRead, streamWrite } from "./define.ts";
import { type Consumer, Group } from "./group.ts";
import { decodeId, type Id, idArg, idReply, isSign, LAST_ID } from "./ids.ts";
import { attemptArgs, parseRead, type ReadName, type ReadRequest } from "./read-request.ts";
import { noKeyOrGroup } from "./refusals.ts";
import { incremented, type Streams } from "./stream.ts";
import { collect } from "./walks.ts";

const NEEDS_GROUP =
  "The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.";
const NEEDS_NO_GROUP =
  "The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by " +
  "specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.";

/** What one stream has for the reader, or else the id to ask with next time. */
type Found = Reply[] | Uint8Array;

function* readAlone(streams: Streams, key: Uint8Array, id: Uint8Array, request: ReadRequest): Work<Found> {
  const stream = streams.find(key);
  if (stream instanceof Failure) return request.again ? id : refuse(stream);
  if (isSign(id, ">")) refuse(NEEDS_GROUP);
  const after = isSign(id, "$") ? stream.lastId : idArg(id);
  const entries = yield* stream.range({ start: after + 1n, count: request.count || Infinity });
  return entries.length > 0 ? entries : idReply(after);
}

function groupToRead(streams: Streams, key: Uint8Array, name: Uint8Array, again: boolean): Group {
  if (!again)
    return (
      Group.find(streams.open(key), name) ??
      refuse(noKeyOrGroup(key, name, " in XREADGROUP with GROUP option"))
    );
  const stream = streams.find(key);
  if (stream instanceof Failure || !stream.exists)
    refuse(new Failure("UNBLOCKED the stream key no longer exists"));
  return (
    Group.find(stream, name) ??
    refuse(new Failure("NOGROUP the consumer group this client was blocked on no longer exists"))
  );
}

function* readInGroup(streams: Streams, key: Uint8Array, id: Uint8Array, request: ReadRequest): Work<Found> {
  const [groupName, name] = request.member!;
  const group = groupToRead(streams, key, groupName, request.again);
  const count = request.count || Infinity;
  if (isSign(id, "$")) refuse(NEEDS_NO_GROUP);
  const after = isSign(id, ">") ? LAST_ID : idArg(id);
  if (after !== LAST_ID) return yield* redeliver(group, group.see(name), after, count);
  let consumer: Consumer | undefined;
  const entries = yield* collect(group.stream.entries, { start: group.lastId + 1n, count }, (at) => {
    consumer ??= group.see(name);
    group.advance(decodeId(at.key()));
    if (!request.noAck) group.deliver(group.lastId, consumer, streams.context.time, 1);
    return group.stream.entryReply(group.lastId, at.value());
  });
  if (entries.length === 0) return id;
  group.store();
  return entries;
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
  const request = parseRead(name, args);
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
      if (request.member === null || !(reply instanceof NestedMap)) return answering(reply);
      return {
        commands: each(".xreadgroup", request.count).filter((_, at) => answers[at] instanceof NestedMap),
        reply: (parts) => joined(name, parts),
      };
    },
  };
}

function waitForEntries(command: "xread" | "xreadgroup", args: Args): Blocking | null {
  const request = orFailure(() => parseRead(command, args));
  if (request instanceof Failure || request.timeout === null) return null;
  const name = `.${command}`;
  return {
    timeout: request.timeout,
    attempt: { name, args: attemptArgs(request) },
    line: request.member && `${command} ${binaryString(request.member[0])}`,
    // Repeated blindly, a delivery would leave entries pending that the consumer has not seen.
    repeatable: request.member === null,
    notYet: (reply) => (reply instanceof NestedMap ? null : { retryAfter: null }),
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
      "GROUP group consumer [COUNT count] [BLOCK milliseconds] [NOACK] STREAMS key [key ...] id [id ...]",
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
