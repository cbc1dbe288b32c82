/** Routes that list and show objects. No node has the classes. */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { textOf } from "../../../../api/objects/messages.ts";
import { logKey, REPLICATED_PREFIX, replicatedName } from "../../../../api/objects/replicated.ts";
import { SERVED_PREFIX, servedKey, servedName } from "../../../../api/objects/served.ts";
import {
  gatewaysChannel,
  inboxChannel,
  MAX_LISTED_VISITORS,
  type VisitorsQuestion,
} from "../../../../api/objects/visitors.ts";
import { binaryBytes, binaryString } from "../../../../core/bytes.ts";
import { Failure } from "../../../../core/reply.ts";
import type { ChannelListener } from "../../../../node/api.ts";
import { firstNames } from "../browsing/search.ts";
import { cursorAt } from "../browsing/walk.ts";
import { problemOf } from "../calls.ts";
import { COMMON, cursorOut, jsonOf, PAGING, READING, text } from "../inputs.ts";
import { fromCursor } from "../pages.ts";
import { answering, type Checked, type Incoming, route } from "../route.ts";
import { activity, activityOf } from "./activity.ts";
import { contents, contentsOf } from "./contents.ts";
import { deleteRoute } from "./delete.ts";
import { confirmingHolders } from "./holders.ts";
import { keysOf, noSuchObject, refuseWithoutLog } from "./keyspace.ts";
import { parsed } from "./owner.ts";
import { rowsRoute } from "./rows.ts";
import { schedule, scheduleOf } from "./schedule.ts";
import { type Summary, summary, summaryOf } from "./summaries.ts";
import { waitingRoutes } from "./waiting-routes.ts";

// Asks the gateways of a keyspace which pages have an object open.

const GATHER_MS = 250;

const visits = z.object({
  count: z.int().min(0).describe(`Of open pages, at the gateways that answered within ${GATHER_MS} ms.`),
  visitors: z
    .array(z.object({ id: z.string(), since: z.number() }))
    .describe(`One for each page, up to ${MAX_LISTED_VISITORS}.`),
});

type Visits = z.infer<typeof visits>;

async function succeed(start: (done: (outcome: unknown) => void) => void): Promise<void> {
  const outcome = await new Promise(start);
  if (outcome instanceof Failure) throw problemOf(outcome);
}

async function visitsOf({ node: { channels }, keyspace }: Incoming, object: string): Promise<Visits> {
  const question: VisitorsQuestion = { type: "visitors?", from: randomUUID(), object };
  const inbox = Buffer.from(inboxChannel(keyspace.name, question.from));
  const all: Visits = { count: 0, visitors: [] };
  const listener: ChannelListener = {
    onMessage(_channel, message) {
      const answer = parsed(textOf(message), visits);
      if (answer === undefined) return;
      all.count += answer.count;
      all.visitors.push(...answer.visitors.slice(0, MAX_LISTED_VISITORS - all.visitors.length));
    },
    // A lost answer counts as a late one.
    onInterrupted: () => undefined,
  };
  await succeed((done) => channels.join(inbox, done));
  channels.subscribe(inbox, listener);
  try {
    const gateways = Buffer.from(gatewaysChannel(keyspace.name));
    await succeed((done) => channels.publish(gateways, Buffer.from(JSON.stringify(question)), done));
    await sleep(GATHER_MS);
  } finally {
    channels.unsubscribe(inbox, listener);
  }
  all.visitors.sort((a, b) => a.since - b.since);
  return all;
}

const group = "Objects";

/** In the order of their keys, so that one cursor runs through both. */
const WAYS = [
  { way: "replicated", prefix: REPLICATED_PREFIX, type: "stream", keyOf: logKey, nameOf: replicatedName },
  { way: "served", prefix: SERVED_PREFIX, type: "hash", keyOf: servedKey, nameOf: servedName },
] as const;

const OBJECTS_AT_ONCE = 25;

const LISTING = {
  ...READING,
  ...PAGING,
  prefix: text.max(256).default("").describe("Only objects whose names begin with this."),
};

async function pageOf(
  request: Checked<z.infer<z.ZodObject<typeof LISTING>>, unknown>,
): Promise<{ readonly objects: readonly Summary[]; readonly cursor: string | null }> {
  const { query } = request;
  const keys = keysOf(request);
  const from = binaryString(fromCursor(query.cursor));
  const confirm = confirmingHolders(request.incoming);
  const objects: Summary[] = [];
  for (const { way, prefix, type, keyOf, nameOf } of WAYS) {
    if (from > prefix && !from.startsWith(prefix)) continue;
    const limit = query.limit - objects.length;
    if (limit === 0) return { objects, cursor: cursorAt(prefix) };
    const match = keyOf(`${query.prefix.replace(/[*?[\\]/g, "\\$&")}*`);
    const search = { ...query, keyEncoding: "utf8", match, type, limit } as const;
    const page = await firstNames({ ...request, query: search }, { folds: false });
    const names = page.names.flatMap((binary) => {
      const key = jsonOf(binaryBytes(binary));
      return (typeof key === "string" ? nameOf(key) : null) ?? [];
    });
    while (names.length > 0) {
      const some = names.splice(0, OBJECTS_AT_ONCE).map((name) => summaryOf(keys, way, name, confirm));
      for (const object of await Promise.all(some))
        if (object !== null && (object.exists || object.crashing.length > 0)) objects.push(object);
    }
    if (page.cursor !== null) return { objects, cursor: page.cursor };
  }
  return { objects, cursor: null };
}

export const objectRoutes = [
  route("GET /objects", {
    id: "listObjects",
    group,
    summary: "List replicated and served objects",
    description: "Replicated ones come first. Pages can be short or empty: only a null cursor marks the end.",
    query: LISTING,
    answers: answering("A page of objects.", { objects: z.array(summary), cursor: cursorOut }),
    run: async (request) => ({ body: await pageOf(request) }),
  }),
  route("GET /objects/{name}", {
    id: "getObject",
    group,
    summary: "Get an object with its stored state and its recent log",
    query: READING,
    answers: {
      200: { description: "The object.", schema: summary.extend(contents.shape) },
      404: { description: "There is no such object.", schema: null },
    },
    async run(request) {
      const keys = keysOf(request);
      const name = Buffer.from(request.element("name")).toString();
      for (const { way } of WAYS) {
        const found = await summaryOf(keys, way, name, confirmingHolders(request.incoming));
        if (found !== null) return { body: { ...found, ...(await contentsOf(keys, found)) } };
      }
      throw noSuchObject(request.incoming, "object", name);
    },
  }),
  route("GET /objects/{name}/activity", {
    id: "getObjectActivity",
    group,
    summary: "Get the timers, background work and recent calls of a served object",
    query: COMMON,
    answers: {
      200: { description: "Its activity.", schema: activity },
      404: { description: "There is no such served object.", schema: null },
    },
    async run(request) {
      const keys = keysOf(request);
      const name = Buffer.from(request.element("name")).toString();
      const found = await summaryOf(keys, "served", name, confirmingHolders(request.incoming));
      if (found === null) throw noSuchObject(request.incoming, "served object", name);
      return { body: await activityOf(request.incoming, keys, found) };
    },
  }),
  route("GET /objects/{name}/schedule", {
    id: "getObjectSchedule",
    group,
    summary: "Get the stored timers, messages and background work of a served object",
    query: READING,
    answers: {
      200: { description: "Its timers, messages and background work.", schema: schedule },
      404: { description: "There is no such served object.", schema: null },
    },
    async run(request) {
      const keys = keysOf(request);
      const name = Buffer.from(request.element("name")).toString();
      if ((await summaryOf(keys, "served", name)) === null)
        throw noSuchObject(request.incoming, "served object", name);
      return { body: await scheduleOf(keys, name) };
    },
  }),
  route("GET /objects/{name}/visitors", {
    id: "getObjectVisitors",
    group,
    summary: "List the visitors who have an object open through a gateway",
    query: COMMON,
    answers: { 200: { description: "Its visitors.", schema: visits } },
    async run({ incoming, element }) {
      refuseWithoutLog(incoming.keyspace);
      return { body: await visitsOf(incoming, Buffer.from(element("name")).toString()) };
    },
  }),
  rowsRoute,
  deleteRoute,
  ...waitingRoutes,
];
