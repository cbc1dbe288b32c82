/** The routes that only `kvorum dev` has, on a port of its own. */
import { z } from "zod";
import { KEYSPACE_NAME } from "../../../core/text/keyspace-name.ts";
import type { RouteInfo } from "../../../server/http/data/route.ts";

export const faultSchema = z.strictObject({
  action: z
    .enum(["kill", "stop", "restart", "pause", "resume", "cut", "heal"])
    .describe("`restart` does not wait until the node is ready."),
  node: z
    .string()
    .max(63)
    .meta({ description: "`n2`, `2`, a region or `all`; for `cut` and `heal` also a link, such as `1-3`." }),
});

const processesSchema = z.array(
  z.object({
    name: z.string(),
    state: z.enum(["starting", "running", "paused", "stopped", "died"]),
    isCut: z.boolean(),
    pid: z.int().nullable(),
  }),
);

export const probeRequestSchema = z.strictObject({
  keyspace: z
    .string()
    .regex(KEYSPACE_NAME)
    .describe("It is probed for five more seconds; at most 8 at once."),
});

const laneSchema = z.object({
  node: z.string(),
  operation: z.enum(["write", "read"]),
  spans: z.array(
    z.object({ from: z.int(), to: z.int(), outcome: z.enum(["ok", "slow", "error"]), detail: z.string() }),
  ),
  latencyMilliseconds: z.number().nullable().meta({ description: "Of the last request, if it succeeded." }),
  gapMilliseconds: z
    .int()
    .meta({ description: "The longest wait for a success that ended after `from`, or still lasts." }),
});

const probesSchema = z.object({ from: z.int(), to: z.int(), lanes: z.array(laneSchema) });

export type Fault = z.infer<typeof faultSchema>;
export type DevProcess = z.infer<typeof processesSchema>[number];
export type Lane = z.infer<typeof laneSchema>;
export type ProbeReport = z.infer<typeof probesSchema>;

const route = (name: string, summary: string, body: z.ZodType | null, schema: z.ZodType): RouteInfo => ({
  method: body === null ? "GET" : "POST",
  path: `/v1/dev/${name.toLowerCase()}`,
  id: `dev${name}`,
  group: "Cluster",
  summary,
  description:
    "Only on the port of `kvorum dev`, for administrators of all keyspaces, and never for pages of other origins.",
  ...(body && { body }),
  answers: { 200: { description: summary, schema } },
});

export const DEV_ROUTES: readonly RouteInfo[] = [
  route("Processes", "List the processes of the nodes", null, processesSchema),
  route("Faults", "Break a node, or bring it back", faultSchema, processesSchema),
  route(
    "Probes",
    "Keep probing a keyspace through each node, and report the last minute",
    probeRequestSchema,
    probesSchema,
  ),
];
