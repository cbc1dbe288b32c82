/** A node restarts on request, if it would start again and the cluster can spare it. */
import { randomUUID } from "node:crypto";
import type { FastifyInstance } from "fastify";
import { z } from "zod";
import type { KvorumNode } from "../../node/api.ts";
import type { NodeStatus } from "../../api/status.ts";
import { assembleView, type NodeView } from "../../node/report/cluster-view.ts";
import { whyNeeded } from "../../node/report/maintenance.ts";
import type { Restarter } from "../processes/restart.ts";
import type { Authentication } from "./authentication.ts";
import type { RouteInfo } from "./data/route.ts";
import { httpProblem, issuesOf, problem } from "./problems.ts";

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
): void {
  const run: NodeRun = { run: randomUUID(), failure: restarter?.failure ?? null };
  // Set before querying peers: if two nodes are told to restart at once, at least one sees the other's claim.
  let isClaimed = false;
  app.addHook("onReady", async () => node.inquiries.serve("restarting", () => isClaimed));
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
    if (isClaimed)
      throw httpProblem("node-needed", { message: `${name} is restarting already`, hint: "Wait for it." });
    isClaimed = true;
    const reason = parsed.data.force ? null : await objection(node);
    if (reason !== null) {
      isClaimed = false;
      throw httpProblem("node-needed", { message: reason });
    }
    authentication.auditChange(request, { change: { type: "node-restart", ...parsed.data } });
    restarter.restart();
    return reply.code(202).header("connection", "close").send(run);
  });
}

async function objection(node: KvorumNode): Promise<string | null> {
  const own = node.status();
  const restarting: string[] = [];
  const nodes = await Promise.all(
    own.nodes.map(async (info): Promise<NodeView> => {
      if (info.id === own.id) return { info, status: own, problem: null };
      const ask = <Answer>(topic: string): Promise<Answer | null> =>
        new Promise((done) => node.inquiries.ask<Answer>(info.id, topic, null, done));
      const isRestarting = await ask<boolean>("restarting");
      if (isRestarting === true) restarting.push(info.name);
      const status = isRestarting === false ? await ask<NodeStatus>("status") : null;
      return { info, status, problem: status === null ? "unreachable" : null };
    }),
  );
  if (restarting.length > 0) return `${restarting[0]} is restarting`;
  return whyNeeded(assembleView({ url: "", status: own }, nodes), own.name)?.reason ?? null;
}
