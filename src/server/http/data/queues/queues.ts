/** Queue routes for operators. */
import { z } from "zod";
import type { Call } from "../../../../api/types/call.ts";
import * as queueCalls from "../../../../api/types/queue/calls.ts";
import { MAX_JOBS_PER_COMMAND } from "../../../../api/types/queue/limits.ts";
import { ask, read } from "../calls.ts";
import { bounded, bytesOut, cursorOut, duration, READING, text } from "../inputs.ts";
import { describedPage, LISTING } from "../keys.ts";
import { answering, route } from "../route.ts";
import { optionalBody } from "../actions.ts";
import { action, group } from "./define.ts";
import { LIMITS, state, STATS } from "./schemas.ts";

const list = route("GET /queues", {
  id: "listQueues",
  group,
  summary: "List queues with their counts",
  description:
    "Other keys add nothing to its cost. Pages can be short or empty: only a null cursor marks the end.",
  query: LISTING,
  answers: answering("A page of queues.", {
    queues: z.array(z.strictObject({ key: bytesOut, ...STATS })),
    cursor: cursorOut,
  }),
  async run(request) {
    const { described, cursor } = await describedPage(request, "queue", (key) =>
      ask(read, { ...request, key }, queueCalls.stats()),
    );
    return { body: { queues: described, cursor } };
  },
});

const stats = route("GET /queues/{key}", {
  id: "getQueue",
  group,
  summary: "Count the jobs of a queue",
  query: READING,
  answers: answering("A queue that does not exist is empty.", STATS),
  run: async (request) => ({ body: await ask(read, request, queueCalls.stats()) }),
});

const round = z.strictObject({ done: z.int(), left: z.int() });

const switching = <Verb extends "pause" | "resume">(verb: Verb, call: () => Call<boolean>, summary: string) =>
  action(verb, {
    id: `${verb}Queue`,
    summary,
    body: optionalBody({}),
    call,
    answer: ["False if it was so already.", z.strictObject({ changed: z.boolean() })],
    result: (changed) => ({ changed }),
  });

// To the commands an empty list means "all", which a caller who has computed one does not mean.
export const queueRoutes = [
  list,
  stats,
  action("retry", {
    id: "retryJobs",
    summary: "Start dead letters over",
    body: optionalBody({
      ids: bounded(MAX_JOBS_PER_COMMAND, z.array(text).min(1))
        .optional()
        .describe("Default: the oldest thousand."),
    }),
    call: ({ ids }) => queueCalls.retry(ids),
    answer: ["How many were retried, and how many dead letters are left.", round],
  }),
  action("drain", {
    id: "drainQueue",
    summary: "Remove up to a thousand jobs",
    body: optionalBody({
      states: bounded(MAX_JOBS_PER_COMMAND, z.array(state).min(1))
        .optional()
        .describe("Default: waiting, delayed and blocked."),
    }),
    call: ({ states }) => queueCalls.drain(states),
    answer: ["How many were removed, and how many are left in these states.", round],
  }),
  switching("pause", queueCalls.pause, "Stop handing out jobs"),
  switching("resume", queueCalls.resume, "Hand out jobs again"),
  action("limit", {
    id: "limitQueue",
    summary: "Limit concurrency and rate",
    description: "Null lifts a limit; one that is left out stays.",
    body: z
      .strictObject({ ...LIMITS, rate: z.strictObject({ max: z.int().min(1), per: duration }).nullable() })
      .partial()
      .refine((limits) => Object.keys(limits).length > 0, "expected concurrency or rate"),
    call: (limits) => queueCalls.limit(limits),
  }),
];
