/**
 * HTTP authentication and authorization. Credentials are those of the cluster's users: `Basic` with a
 * password, or `Bearer` with a token (`security/token.ts`). They are checked once the route is known, before
 * the body is read. Checks use the matched route, not the raw path, which has many spellings.
 *
 * The console authenticates by session instead, and may not write until that is unlocked
 * (`console-sessions.ts`).
 */
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import type { ChannelRole, Role } from "../../../api/users.ts";
import { invariant } from "../../../core/assert.ts";
import type { KvorumNode } from "../../../node/api.ts";
import type { Access, Need } from "../../security/access.ts";
import { type UserQuota, TOO_MANY_CONNECTIONS } from "../../security/quotas.ts";
import { LOADING, type LoginOutcome, type Principal, type Security } from "../../security/security.ts";
import { UNDECIDED_ACCESS, USERS_LOADING } from "../../security/starting.ts";
import { parseToken } from "../../security/token.ts";
import { type ConsoleSessions, consoleToken } from "./console-sessions.ts";
import { errorAnswer } from "../errors.ts";
import { EVENT_STREAM } from "../event-stream.ts";
import { type HttpProblem, httpProblem, problem, sendError } from "../problems.ts";
import { isForwarded } from "./guard.ts";

/**
 * What a route requires. A role applies to every keyspace. `data`: read or write access, by method, to the
 * keyspace in the path. `sees`: permission to see that keyspace. `call`: that role, in that keyspace alone.
 * A role on channels: on at least one, after which the route calls `demandChannel`.
 */
type RouteNeed = "open" | "login" | Role | ChannelRole | "data" | "sees";

/**
 * The requirement of each route; `administration.ts` also checks bodies. Unlisted routes are for
 * administrators.
 */
const NEEDS: Readonly<Record<string, RouteNeed>> = {
  "/": "login",
  "/assets/:file": "open",
  "/playground": "open",
  "/v1/console": "open",
  "/v1/console/login": "open",
  "/v1/console/logout": "open",
  "/v1/console/writes": "login",
  "/health": "open",
  "/health/live": "open",
  "/health/ready": "open",
  "/v1/docs": "open",
  "/v1/openapi.json": "open",
  "/metrics": "login",
  "/v1/status": "login",
  "/v1/settings": "login",
  "/v1/members": "login",
  "/v1/cluster": "login",
  "/v1/cluster/problems": "login",
  "/v1/cluster/events": "login",
  "/v1/live": "login",
  "/v1/history": "login",
  "/v1/quarantine": "login",
  "/v1/channels": "login",
  "/v1/channels/subscriptions": "subscribe",
  "/v1/channels/listen": "subscribe",
  "/v1/channels/publish": "publish",
  "/v1/keyspaces": "login",
  "/v1/admin": "login",
  "/v1/transactions": "login",
  "/v1/commands": "login",
  "/v1/redis": "login",
  "/v1/redis/*": "login",
  "/v1/users": "admin",
  "/v1/keyspaces/:keyspace/explain": "sees",
  "/v1/keyspaces/:keyspace/objects/:name/call": "call",
};

/** Non-GET routes that a locked console may call, with its roles reduced to `read`. */
const MAY_ONLY_READ: ReadonlySet<string> = new Set([
  "/v1/console/writes",
  "/v1/dev/probes",
  "/v1/transactions",
  "/v1/commands",
]);

const DATA = "/v1/keyspaces/:keyspace/";

/** How often permissions are rechecked during a long-lived response, such as a watch. */
const RECHECK_MS = 2_000;

interface Caller {
  /** Called when the permission is revoked. */
  revoked: (code: "unauthenticated" | "forbidden") => void;
  readonly access: Access;
  /** Evaluated each time, since a session can end. */
  readonly principal: () => Principal | null;
  readonly address: string;
  need: Need;
}

export interface Authentication {
  /** The caller's identity and permissions. Not available on open routes. */
  accessOf(request: FastifyRequest): Access;
  /** Like `accessOf`, with the current roles, for long-lived responses. Null if the login has ended. */
  accessNow(request: FastifyRequest): Access | null;
  /** For an open route: what the caller may do. Null: log in first. */
  identify(request: FastifyRequest): Promise<Access | null>;
  /** For acting in the caller's name at another endpoint, which knows nothing of a console's lock. */
  callerOf(request: FastifyRequest): Pick<Caller, "principal" | "address">;
  /** Writes an administrative change by the caller to the audit log. */
  auditChange(request: FastifyRequest, change: object): void;
  /** Throws an `HttpProblem` if the request is from a console that may not write. */
  demandUnlocked(request: FastifyRequest): void;
  /**
   * Throws an `HttpProblem` unless the caller has the role. For keyspaces named only in the body or a header.
   */
  demand(request: FastifyRequest, keyspace: string, role: Role): void;
  /** Likewise for a channel or a pattern. A long-lived response ends when this role is revoked. */
  demandChannel(request: FastifyRequest, name: Uint8Array, role: ChannelRole): void;
  /**
   * Registers a callback for when the caller loses access during a long-lived response. By default the
   * connection is closed.
   */
  whenRevoked(request: FastifyRequest, revoked: Caller["revoked"]): void;
  /**
   * For a change that may end the caller's own access, as the first user does. Checks that access for the last time,
   * so that the caller gets the answer: a repetition would be refused. Throws an `HttpProblem`.
   */
  letFinish(request: FastifyRequest): void;
}

const ONLY_LOCAL =
  "Not logged in. Without users, a node serves only direct requests from its own machine: run `kvorum user add` there, or start it with --insecure.";

/** The clients of a proxy on this machine may be anywhere, so its address must not vouch for them. */
export function callerAddress({ socket, headers }: IncomingMessage, security: Security): string {
  const address = socket.remoteAddress ?? "?";
  return security.trustsAsLocal(address) && isForwarded(headers) ? `behind ${address}` : address;
}

/** To be called before the routes are made. `openMetrics`: /metrics without a login. */
export function authenticate(
  app: FastifyInstance,
  security: Security,
  sessions: ConsoleSessions,
  openMetrics: boolean,
  node: Pick<KvorumNode, "upgradePending"> = {},
): Authentication {
  const callers = new WeakMap<FastifyRequest, Caller>();
  const underWay = new Set<FastifyRequest>();
  const audit = (request: FastifyRequest, { user }: Access, address: string): void => {
    if (user !== null) security.audit.refused(user, address, "http", `${request.method} ${routeOf(request)}`);
  };
  const lockOf = (request: FastifyRequest): "locked" | "never" | null => {
    const token = consoleToken(request);
    const writes = token === undefined ? "allowed" : sessions.writes(token);
    return writes === "allowed" ? null : writes;
  };
  const demandUnlocked = (request: FastifyRequest): void => {
    const lock = lockOf(request);
    if (lock !== null) throw readOnlyProblem(lock);
  };
  const sessionEnded = (request: FastifyRequest): boolean => {
    const token = consoleToken(request);
    return token !== undefined && sessions.principal(token) === null;
  };

  app.addHook("onRequest", async (request, reply) => {
    const need = needOf(request, openMetrics);
    if (need === null) return undefined;
    const address = callerAddress(request.raw, security);
    const outcome = await logIn(security, sessions, request, address);
    if (outcome !== null && !outcome.ok) return refuseLogin(reply, outcome);
    const quota = security.quotaOf(outcome?.principal ?? null);
    if (quota?.limits !== undefined) await awaitQuota(quota, request, reply);
    const principal = (): Principal | null =>
      outcome === null || sessionEnded(request) ? null : outcome.principal;
    const access = security.access(principal(), address);
    if (access === null && outcome !== null && security.isLoading) return refuseLogin(reply, LOADING);
    if (access === null)
      return refuse(reply, "unauthenticated", security.isOpen ? ONLY_LOCAL : "Not logged in.");
    if (access === UNDECIDED_ACCESS && !(need.type === "login" && reads(request))) {
      const pending = node.upgradePending?.message.replace(/^\S+ /, "");
      return pending === undefined
        ? refuseLogin(reply, LOADING)
        : sendError(reply, errorAnswer("upgrade-pending", pending));
    }
    if (!access.allows(need)) {
      audit(request, access, address);
      return refuse(reply, "forbidden", `The user ${access.user ?? ""} lacks the role for this.`);
    }
    const restricted = !reads(request) && lockOf(request) !== null;
    if (restricted && !MAY_ONLY_READ.has(routeOf(request))) demandUnlocked(request);
    const revoked = (): void => void reply.raw.destroy();
    callers.set(request, {
      access: restricted ? access.readOnly() : access,
      principal,
      address,
      need,
      revoked,
    });
    underWay.add(request);
    reply.raw.once("close", () => underWay.delete(request));
    return undefined;
  });

  const refusalNow = ({ principal, address, need }: Caller): "unauthenticated" | "forbidden" | null => {
    const access = security.access(principal(), address);
    if (access === null) return "unauthenticated";
    return access.allows(need) ? null : "forbidden";
  };
  const recheck = setInterval(() => {
    for (const request of underWay) {
      const caller = callers.get(request)!;
      const refusal = refusalNow(caller);
      if (refusal !== null) caller.revoked(refusal);
    }
  }, RECHECK_MS);
  recheck.unref();
  app.addHook("onClose", async () => clearInterval(recheck));

  const callerOf = (request: FastifyRequest): Caller => {
    const caller = callers.get(request);
    invariant(caller !== undefined, "only open routes are answered without a caller");
    return caller;
  };
  return {
    accessOf: (request) => callerOf(request).access,
    accessNow(request) {
      const { principal, address } = callerOf(request);
      return security.access(principal(), address);
    },
    async identify(request) {
      const address = callerAddress(request.raw, security);
      const outcome = await logIn(security, sessions, request, address);
      return security.access(outcome?.ok ? outcome.principal : null, address);
    },
    callerOf,
    auditChange(request, change) {
      const address = request.socket.remoteAddress ?? "?";
      security.audit.changed(callerOf(request).access.user, address, "http", change, "ok");
    },
    demandUnlocked,
    demand(request, keyspace, role) {
      const { access, address } = callerOf(request);
      if (access.in(keyspace, role)) return;
      if (role !== "read" && !reads(request)) demandUnlocked(request);
      audit(request, access, address);
      throw problem("forbidden", `The user ${access.user ?? ""} lacks the role ${role} in "${keyspace}".`);
    },
    demandChannel(request, name, role) {
      const caller = callerOf(request);
      const { access, address } = caller;
      caller.need = { type: "channel", role, name };
      if (access.allows(caller.need)) return;
      audit(request, access, address);
      throw problem("forbidden", `The user ${access.user ?? ""} has no grant to ${role} to this channel.`);
    },
    whenRevoked: (request, revoked) => void (callerOf(request).revoked = revoked),
    letFinish(request) {
      const refusal = refusalNow(callerOf(request));
      if (refusal !== null) throw problem(refusal, "The caller's access ended while the request arrived.");
      underWay.delete(request);
    },
  };
}

export const readOnlyProblem = (lock: "locked" | "never"): HttpProblem =>
  httpProblem(
    "console-read-only",
    lock === "never" ? { hint: "The option console.mode of this node forbids unlocking it." } : {},
  );

const reads = ({ method }: FastifyRequest): boolean => method === "GET" || method === "HEAD";

const routeOf = (request: FastifyRequest): string => request.routeOptions.url ?? "(none)";

/** Returns null if anybody may call the route. Only logged-in callers learn that a route does not exist. */
function needOf(request: FastifyRequest, openMetrics: boolean): Need | null {
  const url = request.routeOptions.url;
  if (url === undefined) return { type: "login" };
  if (url === "/metrics" && openMetrics) return null;
  const need = Object.hasOwn(NEEDS, url) ? NEEDS[url]! : url.startsWith(DATA) ? "data" : "admin";
  switch (need) {
    case "open":
      return null;
    case "login":
      return { type: "login" };
    case "read":
    case "write":
    case "admin":
      return { type: "everywhere", role: need };
    case "subscribe":
    case "publish":
      return { type: "channel", role: need };
    case "sees":
    case "call":
    case "data": {
      const { keyspace } = request.params as { readonly keyspace: string };
      if (need === "sees") return { type: "sees", keyspace };
      if (need === "call") return { type: "keyspace", keyspace, role: "call" };
      return { type: "keyspace", keyspace, role: reads(request) ? "read" : "write" };
    }
  }
}

interface Credentials {
  readonly name: string;
  readonly password: Uint8Array;
}

const NO_LOGIN: LoginOutcome = { ok: false, reason: "wrong", retryAfterMs: 0 };

/** Null: no credentials, or nobody needs any. */
async function logIn(
  security: Security,
  sessions: ConsoleSessions,
  request: FastifyRequest,
  address: string,
): Promise<LoginOutcome | null> {
  // Ignore a console's `Authorization` header: the browser adds credentials cached from other pages, even
  // after a logout.
  const token = consoleToken(request);
  if (token !== undefined) return resumeSession(security, sessions, token);
  const header = request.headers.authorization;
  if (header === undefined || security.isOpen) return null;
  const credentials = credentialsOf(header);
  const outcome =
    credentials === null
      ? NO_LOGIN
      : await security.authenticate(credentials.name, credentials.password, address, "http");
  return security.isOpen ? null : outcome;
}

async function resumeSession(
  security: Security,
  sessions: ConsoleSessions,
  token: string,
): Promise<LoginOutcome | null> {
  // A node that has just started cannot yet reach the peers that know the session.
  if (security.loginRequired && sessions.principal(token) === null) await security.awaitUsers();
  await sessions.fetch(token);
  if (!security.loginRequired) return null;
  const principal = sessions.principal(token);
  if (principal !== null) return { ok: true, principal };
  return security.isLoading ? LOADING : NO_LOGIN;
}

function credentialsOf(header: string): Credentials | null {
  const [, scheme, value] = /^(\w+) +(\S+)$/.exec(header) ?? [];
  switch (scheme?.toLowerCase()) {
    case "basic":
      return basic(Buffer.from(value!, "base64"));
    case "bearer":
      return parseToken(value!);
    default:
      return null;
  }
}

function basic(decoded: Buffer): Credentials | null {
  const colon = decoded.indexOf(":");
  if (colon < 0) return null;
  return { name: decoded.toString("utf8", 0, colon), password: decoded.subarray(colon + 1) };
}

export function refuseLogin(
  reply: FastifyReply,
  { reason, retryAfterMs }: LoginOutcome & { ok: false },
): FastifyReply {
  if (reason === "wrong") return refuse(reply, "unauthenticated", "Wrong user name, password or token.");
  void reply.header("retry-after", Math.ceil(retryAfterMs / 1000));
  switch (reason) {
    case "loading":
      return refuse(reply, "no-leader", USERS_LOADING);
    case "wait":
      return refuse(reply, "throttled", "Too many failed logins.");
    case "busy":
      return refuse(reply, "overloaded", "Too many logins at a time.");
  }
}

function refuse(
  reply: FastifyReply,
  code: "unauthenticated" | "forbidden" | "throttled" | "overloaded" | "no-leader",
  message: string,
): FastifyReply {
  // The challenge would open the browser's own login dialog over the console's.
  if (code === "unauthenticated" && consoleToken(reply.request) === undefined)
    void reply.header("www-authenticate", 'Basic realm="Kvorum", charset="UTF-8"');
  return sendError(reply, errorAnswer(code, message));
}

/** Node reads pipelined requests however many of them wait, so only closing the connection bounds them. */
const MAX_PIPELINED = 128;
/** Parsing, authenticating and routing a request costs a node as much as many Redis commands. */
const REQUESTS_PER_HTTP_REQUEST = 10;

/** How many requests of a socket wait for an earlier response. */
const pipelined = new WeakMap<Socket, number>();

/**
 * Holds HTTP requests to their user's limits. A connection counts only while a request is under way, because a
 * proxy uses one for many users.
 *
 * Resolves in the request's turn, before its body is read. Throws an `HttpProblem` if it must not run.
 */
async function awaitQuota(quota: UserQuota, request: FastifyRequest, reply: FastifyReply): Promise<void> {
  const { socket } = request.raw;
  if (reply.raw.socket === null) await awaitEarlierResponses(socket, reply);
  reply.raw.once("close", () => quota.release(socket));
  if (!(await quota.connect(socket))) {
    void reply.header("retry-after", 1).header("connection", "close");
    throw problem("throttled", TOO_MANY_CONNECTIONS);
  }
  if (quota.throttle.isActive) await awaitRate(quota, request, reply);
  if (socket.destroyed) throw problem("throttled", "The connection closed before the request's turn.");
}

async function awaitEarlierResponses(socket: Socket, { raw }: FastifyReply): Promise<void> {
  const count = (pipelined.get(socket) ?? 0) + 1;
  pipelined.set(socket, count);
  if (count > MAX_PIPELINED) socket.destroy();
  await once(raw, "socket");
  pipelined.set(socket, pipelined.get(socket)! - 1);
}

async function awaitRate(quota: UserQuota, request: FastifyRequest, { raw }: FastifyReply): Promise<void> {
  const { socket, headers } = request.raw;
  const { bytesRead, bytesWritten } = socket;
  const declared = Number(headers["content-length"] ?? 0);
  await quota.turn(socket, declared, REQUESTS_PER_HTTP_REQUEST);
  raw.once("close", () => {
    quota.throttle.charge(operationsIn(request.body), declared > 0 ? 0 : socket.bytesRead - bytesRead);
    // Charging hours of events at their end would stall the user for nothing.
    const isStream = String(raw.getHeader("content-type")).startsWith(EVENT_STREAM);
    if (!isStream) quota.throttle.onSent(socket.bytesWritten - bytesWritten);
  });
}

/** Counts the operations of a batch or a transaction. */
const operationsIn = (body: unknown): number =>
  typeof body === "object" && body !== null && "operations" in body && Array.isArray(body.operations)
    ? body.operations.length
    : 0;
