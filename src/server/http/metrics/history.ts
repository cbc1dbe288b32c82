/** The history of metrics: a window of it at `/v1/history`, and its latest steps as live topics. */
import type { FastifyInstance } from "fastify";
import { z } from "zod";
import { isZonedTime } from "../../../core/text/times.ts";
import type { NodeInfo } from "../../../api/status.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { KvorumNode } from "../../../node/api.ts";
import type { Window } from "../../history/archive.ts";
import { HISTORY_INQUIRY } from "../../history/recorder.ts";
import { either, overNodes, type Samples, seriesOf } from "../../history/sample.ts";
import {
  byMetric,
  MAX_COMPARED_NODES,
  METRICS,
  type MetricsHistory,
  resolutionFor,
  RESOLUTIONS,
} from "../../history/series.ts";
import { isInSeconds } from "../../../api/types/queue/limits.ts";
import { asSentBy14, duration, TIME_EXPECTED } from "../data/inputs.ts";
import { check, type RouteInfo } from "../data/route.ts";
import { type Topic, topic } from "../live/hub.ts";
import { httpProblem, problem } from "../problems.ts";

/** Events overlap, so that one corrects what a late node left out of the one before. */
const LIVE_STEPS = 5;
const LIVE_EVERY_MS = { "1s": 2000, "10s": 5000, "1m": 10_000 };

const query = z.strictObject({
  range: z
    .string()
    .transform((given) => asSentBy14(given, 5))
    .pipe(duration)
    .prefault("5m")
    .meta({ description: "How long a time; at most 24h." }),
  until: z
    .string()
    .transform((text) => (isZonedTime(text) ? Date.parse(text) : Number(text)))
    .refine((time) => Number.isSafeInteger(time) && time > 0 && !isInSeconds(time), TIME_EXPECTED)
    .optional()
    .meta({ description: "Its end, in ISO 8601 or milliseconds since 1970. Default: now." }),
  step: duration
    .optional()
    .meta({ description: "1s, 10s or 1m. Default: the finest that reaches back so far." }),
  node: z.string().optional().meta({ description: "The name of a node. Default: all." }),
});

const series = z.looseObject(
  byMetric((metric) => z.array(z.number().nullable()).meta({ description: METRICS[metric] })),
);

const history = z.looseObject({
  from: z.int().meta({ description: "When the first step begins, in milliseconds since 1970." }),
  step: z.int().meta({ description: "In milliseconds." }),
  total: series,
  nodes: z.array(
    z.looseObject({
      name: z.string(),
      answered: z.boolean().meta({ description: "False: it is down or slow." }),
      series: series
        .nullable()
        .meta({ description: `Null also among more than ${MAX_COMPARED_NODES} nodes.` }),
    }),
  ),
});

export const historyRoute: RouteInfo = {
  method: "GET",
  path: "/v1/history",
  id: "metricsHistory",
  group: "Cluster",
  summary: "Throughput, latency, errors, lag and resources during the last hours",
  description:
    "What the console plots. Any user may read it, and it needs no majority. Element i of an array covers" +
    " the step that begins at `from + i * step`. Other nodes have 1.5 s to answer.",
  query,
  answers: { 200: { description: "One value a step; null where it is unknown.", schema: history } },
};

export function serveHistory(app: FastifyInstance, node: KvorumNode): void {
  app.get(historyRoute.path, async (request, reply) => {
    const { range, until = Infinity, step, node: name } = check(query, request.query, "the query");
    const resolution =
      step === undefined
        ? resolutionFor(range + Math.max(0, Date.now() - until))
        : RESOLUTIONS.find((each) => each.step === step);
    if (resolution === undefined || range > resolution.kept)
      throw problem(
        "bad-request",
        "Nodes keep 15m in steps of 1s, 3h in steps of 10s, and 24h in steps of 1m.",
      );
    const members = node.nodes().filter((each) => name === undefined || each.name === name);
    if (name !== undefined && members.length === 0)
      throw httpProblem("not-found", {
        message: `There is no node named "${name.slice(0, 100)}".`,
        hint: "/v1/status lists the nodes.",
      });
    void reply.header("cache-control", "no-store");
    return gatherHistory(node.inquiries, members, windowOf(range, resolution.step, until));
  });
}

export const historyTopics = (node: KvorumNode): Readonly<Record<string, Topic>> =>
  Object.fromEntries(
    RESOLUTIONS.map(({ name, step }) => [
      `history-${name}`,
      topic({
        every: LIVE_EVERY_MS[name],
        read: () => gatherHistory(node.inquiries, node.nodes(), windowOf(LIVE_STEPS * step, step), true),
      }),
    ]),
  );

// Merges the metrics history of several nodes on the node that received the request.

/** A more recent second is not sampled everywhere yet, and would show as a dip. */
const SETTLED_MS = 1500;

function windowOf(range: Millis, step: Millis, until: Millis = Infinity): Window {
  const count = Math.ceil(range / step);
  const end = Math.ceil(Math.min(until, Date.now() - SETTLED_MS) / step);
  return { from: (end - count) * step, step, count };
}

export async function gatherHistory(
  inquiries: KvorumNode["inquiries"],
  members: readonly Pick<NodeInfo, "id" | "name">[],
  window: Window,
  withEach = members.length <= MAX_COMPARED_NODES,
): Promise<MetricsHistory> {
  let total: Samples = Array.from({ length: window.count }, () => null);
  const nodes = await Promise.all(
    members.map(async ({ id, name }) => {
      const samples = await new Promise<Samples | null>((done) =>
        inquiries.ask(id, HISTORY_INQUIRY, window, done),
      );
      if (samples === null) return { name, answered: false, series: null };
      total = total.map((sum, i) => either(sum, samples[i] ?? null, overNodes));
      return { name, answered: true, series: withEach ? seriesOf(samples) : null };
    }),
  );
  return { from: window.from, step: window.step, total: seriesOf(total), nodes };
}
