/** Routes that list the waiting work of served objects, and have its owners retry or discard it. */
import { z } from "zod";
import { servedKey, servedSummary } from "../../../../api/objects/served.ts";
import type { Action } from "../../../../api/objects/waiting.ts";
import { bounded, COMMON, cursorOut, PAGING, READING, text } from "../inputs.ts";
import { answering, route } from "../route.ts";
import { keysOf, noSuchObject } from "./keyspace.ts";
import { OwnerRequests, resultOf } from "./owner.ts";
import { candidates, CURSOR } from "./waiting-index.ts";
import { waitingAmong, waitingObject } from "./waiting.ts";

const DEFAULT_TIMEOUT_MS = 10_000;
const MAX_IDS = 1000;
const MAX_RECEIVER_LENGTH = 2048;

const actionRoute = <A extends Action>(action: A, summary: string) =>
  route(`POST /waiting-work/${action}` as const, {
    id: `${action}WaitingWork`,
    group: "Objects",
    summary,
    description: "The object's server does it, so one has to be up.",
    query: COMMON,
    body: z.strictObject({
      object: text.min(1),
      ids: bounded(MAX_IDS, z.array(text.max(64)))
        .optional()
        .describe("Default: all of its waiting work."),
    }),
    answers: answering("It is committed.", {
      done: z.int().describe("Leaves out the work that no longer waits, or for which this cannot be done."),
    }),
    async run(request) {
      const { incoming, query, body } = request;
      const { object, ids = null } = body;
      if ((await keysOf(request)(servedKey(object))(servedSummary())) === null)
        throw noSuchObject(incoming, "served object", object);
      const [args, timeout] = [Buffer.from(JSON.stringify(ids)), query.timeout ?? DEFAULT_TIMEOUT_MS];
      const owner = new OwnerRequests(incoming, null);
      const outcome = await owner.ask({ kind: action, object, method: "", args, timeout });
      owner.close();
      return { body: { done: resultOf(outcome, z.int()) } };
    },
  });

export const waitingRoutes = [
  route("GET /waiting-work", {
    id: "listWaitingWork",
    group: "Objects",
    summary: "List the timers, messages, background work and triggers that do not get done",
    description:
      "A page has up to three times `limit` objects, and may be empty. An object can appear on two pages.",
    query: {
      ...READING,
      limit: PAGING.limit,
      cursor: z
        .string()
        .regex(CURSOR, "expected the cursor of the previous page")
        .optional()
        .describe("From the previous page."),
      object: text.min(1).optional().describe("Only this object."),
      to: text
        .min(1)
        .max(MAX_RECEIVER_LENGTH)
        .optional()
        .describe(
          "Only the messages to this keyspace, this KEYSPACE:NAME, or those that match this pattern.",
        ),
    },
    answers: answering("A page of served objects.", { objects: z.array(waitingObject), cursor: cursorOut }),
    async run(request) {
      const { object, to, limit, cursor } = request.query;
      const [keys, now] = [keysOf(request), request.incoming.node.wall()];
      const page =
        object === undefined
          ? await candidates(keys, now, limit, cursor)
          : { names: [object], cursor: null, precedesNotes: false };
      const objects = await waitingAmong(keys, page.names, now, { skipsNoted: page.precedesNotes, to });
      return { body: { objects, cursor: page.cursor } };
    },
  }),
  actionRoute("retry", "Run the waiting work of an object now, with the code that serves it"),
  actionRoute("discard", "Give up the waiting work of an object"),
];
