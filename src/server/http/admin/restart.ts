/** A node restarts on request, if it would start again and the cluster can spare it. */
import { randomUUID } from "node:crypto";
import type { FastifyInstance } from "fastify";
import { z } from "zod";
import type { KvorumNode } from "../../../node/api.ts";
import { whyNeeded } from "../../../node/report/maintenance.ts";
import type { Restarter } from "../../processes/restart.ts";
import { StopClaim } from "../../processes/stop-claim.ts";
import type { Authentication } from "../access/authentication.ts";
import type { RouteInfo } from "../data/route.ts";
import { httpProblem, problem } from "../problems.ts";
import { issuesOf } from "../../schemas/issues.ts";

const PATH = "/v1/restart";

const requestSchema = z.strictObject({
  node: z.string().max(128).describe("This node's name, in case the address leads to another one."),
  force: z.boolean().default(false).describe("Even if the cluster cannot spare it."),
});

const runSchema = z.strictObject({
  run: z.string().describe("Differs after each start."),
  failure: z.string().nullable().describe("Why the last restart failed, so that the former process serves."),
});

export type NodeRun = z.infer<typeof runSchema>;

const COMMON = { path: PATH, group: "Cluster" } as const;

export const RESTART_ROUTES: readonly RouteInfo[] = [
  {
    ...COMMON,
    method: "GET",
    id: "lastRestart",
    summary: "Tell whether this node has restarted",
    answers: { 200: { description: "The present run.", schema: runSchema } },
  },
  {
    ...COMMON,
    method: "POST",
    id: "restart",
    summary: "Restart this node",
    body: requestSchema,
    answers: {
      202: { description: "The run that ends now.", schema: runSchema },
      409: { description: "The cluster needs the node, or it would not start again.", schema: null },
    },
  },
];

export function serveRestart(
  app: FastifyInstance,
  node: KvorumNode,
  authentication: Authentication,
  restarter: Restarter | undefined,
  claim = new StopClaim(node),
): void {
  const run: NodeRun = { run: randomUUID(), failure: restarter?.failure ?? null };
  app.addHook("onReady", async () => claim.serve());
  app.get(PATH, async () => run);
  app.post(PATH, async (request, reply) => {
    const parsed = requestSchema.safeParse(request.body);
    if (!parsed.success) throw problem("bad-request", issuesOf(parsed.error, "the body"));
    const { name } = node.status();
    if (parsed.data.node !== name) throw problem("bad-request", `This is ${name}, not ${parsed.data.node}.`);
    if (restarter === undefined)
      throw httpProblem("cannot-restart", { message: `${name} is part of another program: restart that.` });
    // Check before claiming: this takes seconds, during which two nodes would keep blocking each other.
    const fault = await restarter.check();
    if (fault !== null)
      throw httpProblem("cannot-restart", { message: `${name} would not start again: ${fault}` });
    if (claim.isHeld)
      throw httpProblem("node-needed", { message: `${name} is restarting already`, hint: "Wait for it." });
    if (parsed.data.force) claim.force();
    else {
      const reason = await claim.take((view) => whyNeeded(view, name)?.reason ?? null);
      if (reason !== null) throw httpProblem("node-needed", { message: reason });
    }
    authentication.auditChange(request, { change: { type: "node-restart", ...parsed.data } });
    restarter.restart();
    return reply.code(202).header("connection", "close").send(run);
  });
}
