/** HTTP routes for the status and administration of a node and its cluster. */
import type { FastifyInstance } from "fastify";
import type { TlsIdentity } from "../../../io/transport/tls-sockets.ts";
import type { LoopDelays } from "../../../io/world/loop-lag.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { NO_QUARANTINE } from "../../../node/replicas/quarantine/describe.ts";
import type { Restarter } from "../../processes/restart.ts";
import type { StopClaim } from "../../processes/stop-claim.ts";
import { FULL_ACCESS } from "../../security/access.ts";
import { administer } from "../../security/administer.ts";
import type { Security } from "../../security/security.ts";
import { visibleChannels, visibleKeyspaces, visibleStatus } from "../../security/visible.ts";
import type { Authentication } from "../access/authentication.ts";
import { catchingUp, catchUp } from "../data/catching-up.ts";
import { surveyWaiting } from "../data/objects/waiting-survey.ts";
import { errorAnswer } from "../errors.ts";
import { metricsPage } from "../metrics/metrics.ts";
import { HTML_TYPE, PAGE_POLICY } from "../pages/html.ts";
import { statusPage } from "../pages/status-page.ts";
import { HttpProblem, problem } from "../problems.ts";
import { parseAdminRequest } from "../../schemas/admin.ts";
import { serveLostWrites } from "./lost-writes.ts";
import { servePrefixes } from "./prefixes.ts";
import { serveRestart } from "./restart.ts";
import { listSettings } from "../../schemas/settings.ts";

export interface AdministrationOptions {
  /** The process's event loop delays, for /metrics. Default: not reported. */
  readonly loopDelays?: LoopDelays;
  /** /metrics needs no login, and shows everything. Default false. */
  readonly openMetrics?: boolean;
  /** Enables TLS. Default: plaintext. */
  readonly tls?: TlsIdentity;
  /** Absent in an embedded node. */
  readonly restarter?: Restarter | undefined;
  readonly stopClaim?: StopClaim;
}

export function serveAdministration(
  app: FastifyInstance,
  node: KvorumNode,
  security: Security,
  authentication: Authentication,
  { loopDelays, openMetrics = false, tls, restarter, stopClaim }: AdministrationOptions,
): void {
  app.get("/", async (request, reply) => {
    const status = visibleStatus(node.status(), authentication.accessOf(request));
    const page = statusPage(status, tls === undefined ? "http" : "https");
    return reply
      .type(HTML_TYPE)
      .header("content-security-policy", PAGE_POLICY)
      .header("cache-control", "no-store")
      .send(page);
  });
  const page = metricsPage(node, security, loopDelays ?? null, tls);
  app.get("/metrics", async (request, reply) => {
    const access = openMetrics ? FULL_ACCESS : authentication.accessOf(request);
    return reply.type(page.contentType).send(await page.render(access));
  });
  app.get<{ Querystring: { current?: unknown; waiting?: unknown } }>("/v1/status", async (request) => {
    if (request.query.current === "true") await catchUp(node);
    const waiting = request.query.waiting === "true" && (await surveyWaiting(node));
    return visibleStatus({ ...node.status(), ...waiting }, authentication.accessOf(request));
  });
  app.get(
    "/v1/quarantine",
    async (request) =>
      visibleStatus(node.status(), authentication.accessOf(request)).quarantine ?? NO_QUARANTINE,
  );
  app.get("/v1/members", async () => node.members());
  app.get("/v1/channels", async (request) =>
    visibleChannels(node.channels.describe(), authentication.accessOf(request)),
  );
  const current = { preHandler: catchingUp(node) };
  app.get("/v1/keyspaces", current, async (request) =>
    visibleKeyspaces(node.keyspaces(), authentication.accessOf(request)),
  );
  app.get("/v1/users", current, async () =>
    node.users().map(({ name, grants, channels, limits }) => ({
      name,
      grants,
      channels,
      limits,
      usage: limits && security.quotas.get(name)?.usage,
    })),
  );
  app.get("/v1/settings", current, async () => listSettings(node.status().settings));
  serveLostWrites(app, node, authentication);
  servePrefixes(app, node);
  serveRestart(app, node, authentication, restarter, stopClaim);
  app.post("/v1/admin", async (request) => {
    if (request.body === undefined) throw problem("bad-request", "The body is empty.");
    const parsed = parseAdminRequest(request.body);
    if ("problem" in parsed) throw problem("bad-request", parsed.problem);
    authentication.letFinish(request);
    // Comparing or copying a large shard takes longer than a connection may otherwise be idle.
    request.socket.setTimeout(0);
    const access = authentication.accessOf(request);
    const address = request.socket.remoteAddress ?? "?";
    const result = await administer(node, security, { access, address, endpoint: "http" }, parsed);
    if (!result.ok) throw new HttpProblem(errorAnswer(result.code, result.message));
    return result;
  });
}
