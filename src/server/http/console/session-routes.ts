/** Logging in to the console, and unlocking it. */
import type { FastifyInstance } from "fastify";
import { z } from "zod";
import type { NodeStatus } from "../../../api/status.ts";
import { ROLES } from "../../../api/users.ts";
import type { KvorumNode } from "../../../node/api.ts";
import type { Security } from "../../security/security.ts";
import { channelsAndLimits } from "../../security/user-schema.ts";
import { type Authentication, readOnlyProblem, refuseLogin } from "../access/authentication.ts";
import type { RouteInfo } from "../data/route.ts";
import { problem } from "../problems.ts";
import { issuesOf } from "../../schemas/issues.ts";
import { type ConsoleSessions, consoleToken, SESSION_MS, UNLOCK_MS } from "../access/console-sessions.ts";
import { CONSOLE_COLORS, type ConsoleSettings } from "../../options/console.ts";

const state = z.looseObject({
  name: z.string().meta({ description: "Of the cluster." }),
  color: z.enum(CONSOLE_COLORS),
  writes: z.enum(["allowed", "locked", "never"]),
  unlockMilliseconds: z.int().meta({ description: "How long unlocking lasts." }),
  dev: z
    .object({ port: z.int(), here: z.boolean() })
    .nullable()
    .meta({ description: "Under `kvorum dev`: the port that has /v1/dev, and whether it is this one." }),
  needsLogin: z.boolean().meta({ description: "If so, the fields below are empty." }),
  user: z.string().nullable(),
  grants: z.array(z.object({ keyspace: z.string(), role: z.enum(ROLES) })).readonly(),
  channels: channelsAndLimits.channels,
  node: z.string(),
  version: z.string(),
  others: z
    .array(z.looseObject({ name: z.string(), url: z.string() }))
    .meta({ description: "The consoles of the other nodes, reachable ones first." }),
});
const login = z.strictObject({ name: z.string(), password: z.string() });
const writes = z.strictObject({ allow: z.boolean() });
const withToken = {
  200: {
    description: "The value for the header `Kvorum-Console` from now on, at any node.",
    schema: z.looseObject({ token: z.string() }),
  },
};
const group = "Console";

export const SESSION_ROUTES: readonly RouteInfo[] = [
  {
    group,
    method: "GET",
    path: "/v1/console",
    id: "consoleState",
    summary: "The cluster's name, who is logged in, and whether this console may write",
    answers: { 200: { description: "Also without a login.", schema: state } },
  },
  {
    group,
    method: "POST",
    path: "/v1/console/login",
    id: "consoleLogin",
    summary: "Open a read-only session",
    body: login,
    answers: withToken,
  },
  {
    group,
    method: "PUT",
    path: "/v1/console/writes",
    id: "consoleWrites",
    summary: "Unlock the session for a while, or lock it",
    body: writes,
    answers: withToken,
  },
  {
    group,
    method: "POST",
    path: "/v1/console/logout",
    id: "consoleLogout",
    summary: "End all sessions of this browser, at all nodes that can be reached",
    answers: { 204: { description: "Done.", schema: null } },
  },
];

type Self = Pick<NodeStatus, "id" | "name" | "version" | "cluster">;

interface Dependencies {
  readonly node: Pick<KvorumNode, "nodes"> & { status(): Self };
  readonly security: Security;
  readonly authentication: Authentication;
  readonly sessions: ConsoleSessions;
}

export function serveSessions(
  app: FastifyInstance,
  { node, security, authentication, sessions }: Dependencies,
  settings: ConsoleSettings,
): void {
  // Cached, since a status describes every replica and these fields are fixed once the node has joined a
  // cluster.
  let self: Self | undefined;
  app.get("/v1/console", async (request, reply): Promise<z.infer<typeof state>> => {
    void reply.header("cache-control", "no-store");
    const access = await authentication.identify(request);
    if (!self?.cluster || !self.id) self = node.status();
    const status = access === null ? null : self;
    return {
      name: settings.name ?? (status?.cluster ? `Cluster ${status.cluster.slice(0, 8)}` : "Kvorum"),
      color: settings.color,
      dev: settings.dev ?? null,
      writes: sessions.writes(consoleToken(request)),
      unlockMilliseconds: UNLOCK_MS,
      needsLogin: access === null,
      user: access?.user ?? null,
      grants: access?.grants ?? [],
      ...(access !== null && access.channels.length > 0 && { channels: access.channels }),
      node: status?.name ?? "",
      version: status?.version ?? "",
      others: (access === null ? [] : node.nodes())
        .filter(({ id, http }) => id !== status?.id && http !== "")
        .sort((a, b) => Number(b.up) - Number(a.up))
        .map(({ name, http }) => ({ name, url: `${request.protocol}://${http}/` })),
    };
  });
  app.post("/v1/console/login", async (request, reply) => {
    const { name, password } = parse(login, request.body);
    const address = request.socket.remoteAddress ?? "?";
    const outcome = await security.authenticate(name, Buffer.from(password), address, "http");
    if (!outcome.ok) return refuseLogin(reply, outcome);
    // A cookie, because all tabs and all ports of a host share it. So do other clusters there.
    const cookie = `kvorum-browser-${node.status().cluster?.slice(0, 8) ?? ""}`;
    const known = new RegExp(`(?:^|; )${cookie}=([\\w-]+)`).exec(request.headers.cookie ?? "")?.[1];
    const browser = await sessions.browserFor(known);
    const attributes = `Path=/; Max-Age=${SESSION_MS / 1000}; HttpOnly; SameSite=Strict`;
    void reply.header("set-cookie", `${cookie}=${browser}; ${attributes}`);
    return { token: sessions.open(outcome.principal, browser) };
  });
  app.put("/v1/console/writes", async (request) => {
    const { allow } = parse(writes, request.body);
    if (settings.mode !== "on") throw readOnlyProblem("never");
    authentication.auditChange(request, { type: allow ? "console-unlock" : "console-lock" });
    return { token: await sessions.allowWrites(consoleToken(request), allow) };
  });
  app.post("/v1/console/logout", async (request, reply) => {
    await sessions.close(consoleToken(request));
    return reply.code(204).send();
  });
}

function parse<T>(schema: z.ZodType<T>, body: unknown): T {
  const parsed = schema.safeParse(body);
  if (!parsed.success) throw problem("bad-request", issuesOf(parsed.error, "the body"));
  return parsed.data;
}
