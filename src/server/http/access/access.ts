/**
 * Host and origin checks for /v1 and /metrics (`guard.ts` explains why). Cross-origin pages are rejected unless listed in
 * `corsOrigins`; those may access keyspace data, but never administration.
 */
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { refusal } from "../errors.ts";
import { sendError } from "../problems.ts";
import { hostAllowed, originAllowed } from "./guard.ts";

export interface AccessOptions {
  /** The host that the endpoint listens on, which is always allowed. */
  readonly host: string;
  /** Host names under which /v1 may be called, besides addresses and localhost. */
  readonly allowedHosts: readonly string[];
  /** Origins (`https://app.example`) whose web pages may read and write keyspaces. */
  readonly corsOrigins: readonly string[];
}

const DATA = /^\/v1\/(keyspaces|transactions)/;
const METHODS = "GET, HEAD, PUT, POST, DELETE";
const REQUEST_HEADERS =
  "content-type, authorization, if-match, if-none-match, idempotency-key, idempotency-expires, kvorum-fence, kvorum-timeout, last-event-id, traceparent, tracestate";
const RESPONSE_HEADERS = "etag, kvorum-ttl, kvorum-expires-in, retry-after";
const PREFLIGHT_SECONDS = "600";

/** The rules, for requests and for WebSockets. */
export interface Guard {
  knowsHost(host: string | undefined): boolean;
  /** A program, or a page that this node or its proxy has served. */
  isOwn(origin: string | undefined, host: string | undefined): boolean;
  /** A page that `corsOrigins` names. */
  isAllowedOrigin(origin: string | undefined): boolean;
}

export function guardOf(options: AccessOptions): Guard {
  const hosts = new Set([options.host, ...options.allowedHosts].map((name) => name.toLowerCase()));
  const origins = new Set(options.corsOrigins);
  return {
    knowsHost: (host) => hostAllowed(host, hosts),
    isOwn: originAllowed,
    isAllowedOrigin: (origin) => origin !== undefined && origins.has(origin),
  };
}

/** `metricsNeedLogin`: no page can read them then, so scrapers may use any host name. */
export function guardAccess(
  app: FastifyInstance,
  options: AccessOptions,
  metricsNeedLogin: () => boolean = () => false,
): void {
  const guard = guardOf(options);
  const invites = options.corsOrigins.length > 0;
  app.addHook("onRequest", async (request, reply) => {
    // Probes may use any host name: what they read is not secret and changes nothing. That
    // excludes pages for browsers. Match the route, not the path: `/%761/admin` and `http://host/v1/admin`
    // also lead to /v1/admin.
    const route = request.routeOptions.url;
    const isGuarded = route === undefined || route === "/" || route.startsWith("/v1");
    if (route === "/metrics" ? metricsNeedLogin() : !isGuarded) return undefined;
    const { host, origin } = request.headers;
    if (!guard.knowsHost(host))
      return sendError(
        reply,
        refusal("forbidden-host", { message: `This node is not known as "${host ?? ""}".` }),
      );
    const path = route ?? request.url;
    const data = DATA.test(path);
    if (data && invites) void reply.header("vary", "origin");
    if (data && guard.isAllowedOrigin(origin)) {
      void reply.header("access-control-allow-origin", origin);
      void reply.header("access-control-expose-headers", RESPONSE_HEADERS);
      return isPreflight(request) ? answerPreflight(reply) : undefined;
    }
    if (request.method === "GET" || guard.isOwn(origin, host)) return undefined;
    const message = `Web pages of ${origin} may not use this node.`;
    return sendError(reply, refusal("forbidden-origin", { message }));
  });
}

function isPreflight({ method, headers }: FastifyRequest): boolean {
  return method === "OPTIONS" && headers["access-control-request-method"] !== undefined;
}

function answerPreflight(reply: FastifyReply): FastifyReply {
  return reply
    .code(204)
    .header("access-control-allow-methods", METHODS)
    .header("access-control-allow-headers", REQUEST_HEADERS)
    .header("access-control-max-age", PREFLIGHT_SECONDS)
    .send();
}
