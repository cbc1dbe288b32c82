/** Logs of entries, read alone or shared by the consumers of a group. */
import { z } from "zod";
import { keyedCall } from "../../../api/types/call.ts";
import type { RawEntry } from "../../../api/types/stream/replies.ts";
import { countOf } from "../../../api/types/replies.ts";
import {
  ask,
  block,
  malformed,
  operationKind,
  type OperationKind,
  operationRoutes,
  read,
  REMOVED,
} from "./calls.ts";
import { bytesOut, cursorOut, jsonOf, PAGING, READING, span, wait, WRITING } from "./inputs.ts";
import { bytes } from "../../schemas/fields.ts";
import { answering, type DataRoute, route } from "./route.ts";
import * as streamCalls from "../../../api/types/stream/calls.ts";

const group = "Streams";

const id = z.string().regex(/^\d{1,20}(-\d{1,20})?$/, "expected an id such as 1700000000000-0");
const excluded = id.meta({ description: "An id, which is excluded." });
const ids = z.array(id).min(1);
const start = z
  .union([id, z.literal("now")], 'expected an id such as 1700000000000-0, or "now"')
  .default("0")
  .meta({ description: "An id, which is excluded, or `now` for new entries only." });
const keep = z.int().min(0).meta({ description: "Only so many of the newest entries stay." });
const MEMBER = { group: bytes, consumer: bytes, limit: z.int().min(1).max(1000).default(100) };

const entries = z.array(
  z.strictObject({ id: z.string(), fields: z.array(z.strictObject({ field: bytesOut, value: bytesOut })) }),
);
const entriesOut = (found: readonly RawEntry[]): z.infer<typeof entries> =>
  found.map((entry) => ({
    id: entry.id,
    fields: entry.fields.map(([field, value]) => ({ field: jsonOf(field), value: jsonOf(value) })),
  }));
const ENTRIES = {
  200: { description: "None if there are none, and none came in time.", schema: z.strictObject({ entries }) },
};

export const streamOperations = {
  appendEntry: operationKind({
    takes: {
      fields: z.array(z.strictObject({ field: bytes, value: bytes })).min(1),
      id: id.optional(),
      keep: keep.optional(),
    },
    call: (given) =>
      streamCalls.append(
        given.fields.map(({ field, value }) => [field, value]),
        given,
      ),
    gives: z.strictObject({ id: z.string() }),
    result: (appended) => ({ id: appended }),
  }),
  removeEntries: operationKind({
    takes: { ids },
    call: (given) => streamCalls.remove(given.ids),
    ...REMOVED,
  }),
  trimEntries: operationKind({
    takes: { keep: keep.optional(), before: id.optional() },
    call(given) {
      if ((given.keep === undefined) === (given.before === undefined))
        throw malformed("the body", "expected either keep or before");
      return given.before === undefined
        ? streamCalls.keepNewest(given.keep!)
        : streamCalls.removeBefore(given.before);
    },
    ...REMOVED,
  }),
  ackEntries: operationKind({
    takes: { group: bytes, ids },
    call: (given) => streamCalls.ack(given.group, given.ids),
    gives: z.strictObject({ acknowledged: z.int() }),
    result: (acknowledged) => ({ acknowledged }),
  }),
} satisfies Record<string, OperationKind>;

const change = operationRoutes(group, "/streams", {
  ...streamOperations,
  createStreamGroup: operationKind({
    takes: { group: bytes, after: start },
    call: ({ group, after }) => streamCalls.createGroup(group, streamCalls.startOf(after)),
    gives: z.strictObject({ created: z.boolean() }),
    result: (created) => ({ created }),
  }),
  removeStreamGroup: operationKind({
    takes: { group: bytes },
    call: ({ group }, key) => keyedCall("xgroup", ["destroy", key, group], countOf),
    ...REMOVED,
  }),
  claimEntries: operationKind({
    takes: { ...MEMBER, idle: span, cursor: id.nullish() },
    call: (given) => streamCalls.claim(given, given.idle, given.cursor, given.limit),
    gives: z.strictObject({ entries, cursor: cursorOut }),
    result: (page) => ({ ...page, entries: entriesOut(page.entries) }),
  }),
});

const list = route("GET /streams/{key}", {
  id: "listEntries",
  group,
  summary: "Read the entries after an id, or wait for some",
  query: {
    ...READING,
    after: start,
    before: excluded.optional(),
    order: z
      .enum(["asc", "desc"])
      .default("asc")
      .meta({ description: "`desc` begins with the newest entry." }),
    limit: PAGING.limit,
    wait: wait.optional(),
  },
  answers: ENTRIES,
  async run(request) {
    const { key, query } = request;
    const { after, before, order, limit } = query;
    if (query.wait !== undefined) {
      if (before !== undefined || order === "desc")
        throw malformed("wait", "it goes with neither before nor order=desc");
      const call = streamCalls.follow(key, streamCalls.startOf(after), limit, query.wait);
      return { body: { entries: entriesOut(await ask(block, request, call)) } };
    }
    if (after === "now") throw malformed("after", "now needs wait");
    const call = streamCalls.range(streamCalls.idBounds(query), limit, order === "desc");
    return { body: { entries: entriesOut(await ask(read, request, call)) } };
  },
});

const count = route("GET /streams/{key}/count", {
  id: "countEntries",
  group,
  summary: "Count entries",
  query: READING,
  answers: answering("0 if the key does not exist.", { count: z.int() }),
  run: async (request) => ({ body: { count: await ask(read, request, streamCalls.size()) } }),
});

const groupOut = z.strictObject({
  name: bytesOut,
  consumers: z.int(),
  pending: z.int(),
  lastDelivered: z.string(),
  lag: z.int().nullable(),
});

const groups = route("GET /streams/{key}/groups", {
  id: "listStreamGroups",
  group,
  summary: "List the groups, and how far they have read",
  query: READING,
  answers: answering("`lag` counts what is still to be delivered; null if unknown.", {
    groups: z.array(groupOut),
  }),
  run: async (request) => ({
    body: { groups: await ask(read, request, streamCalls.groups(request.key, jsonOf)) },
  }),
});

const pendingOut = z.strictObject({ id: z.string(), consumer: bytesOut, idle: z.int(), deliveries: z.int() });

const pending = route("GET /streams/{key}/groups/{group}/pending", {
  id: "listPendingEntries",
  group,
  summary: "List what a group has not acknowledged",
  query: { ...READING, after: excluded.default("0"), limit: PAGING.limit },
  answers: answering("`idle` is in milliseconds.", { pending: z.array(pendingOut) }),
  async run(request) {
    const { after, limit } = request.query;
    const call = streamCalls.pending(
      request.element("group"),
      streamCalls.idBounds({ after }),
      limit,
      jsonOf,
    );
    return { body: { pending: await ask(read, request, call) } };
  },
});

const take = route("POST /streams/{key}/take", {
  id: "takeEntries",
  group,
  summary: "Deliver new entries to a consumer of a group",
  query: { ...WRITING, wait: wait.optional() },
  headers: ["idempotency-key"],
  body: z.strictObject(MEMBER),
  answers: ENTRIES,
  async run(request) {
    const call = streamCalls.take(request.key, request.body, request.body.limit, request.query.wait);
    return { body: { entries: entriesOut(await ask(block, request, call)) } };
  },
});

export const streamRoutes: readonly DataRoute[] = [
  list,
  count,
  groups,
  pending,
  change("append", "appendEntry", "Append an entry", "Its id."),
  change("remove", "removeEntries", "Remove entries by their ids", "How many existed."),
  change("trim", "trimEntries", "Remove the oldest entries", "How many were removed."),
  change(
    "create-group",
    "createStreamGroup",
    "Create a group, and the stream if need be",
    "False if the group exists.",
  ),
  change("remove-group", "removeStreamGroup", "Remove a group", "1 if it existed."),
  take,
  change("ack", "ackEntries", "Acknowledge entries", "How many were pending."),
  change(
    "claim",
    "claimEntries",
    "Take over entries that have been pending for long",
    "Go on while there is a cursor.",
  ),
];
