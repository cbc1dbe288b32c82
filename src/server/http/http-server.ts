/**
 * The HTTP endpoint: health probes, Prometheus metrics, status and administration as JSON, and the data API.
 *
 *   GET  /               the console (`console/`); for programs a plain status page
 *   GET  /health/live    200 while the process runs; 503 once only a restart can help
 *   GET  /health/ready   200 once the node serves requests; 503 with the reason until then
 *   GET  /health         both
 *   GET  /metrics        Prometheus
 *   GET  /v1/status      `NodeStatus`
 *   GET  /v1/cluster     all nodes and shards, problems, events: `cluster/`
 *   GET  /v1/members     `MembershipInfo`
 *   GET  /v1/live        snapshots as server-sent events: `live/`
 *   GET  /v1/history     `MetricsHistory`
 *   GET  /v1/channels    `ChannelsInfo`; below it publish/subscribe: `channels/serve.ts`
 *   GET  /v1/keyspaces   `KeyspaceInfo[]`
 *   GET  /v1/users       names, grants and limits
 *   POST /v1/admin       an `AdminInput`; answers `{ ok: true, detail }` or an error
 *   /v1/keyspaces/…      reading, writing, watching and explaining: `data/routes.ts`, `data/watch.ts`
 *   /v1/backup/…, /v1/restore/…   `backup.ts`
 *   /v1/commands         one Redis command at a time: `commands/`
 *   /v1/redis            Upstash's REST protocol, also without this prefix: `upstash/`
 *   /v1/client           typed clients in web pages, by WebSocket: `web-clients.ts`
 *   GET  /v1/openapi.json, /v1/docs   the API reference
 *
 * `authentication.ts` defines the permissions for each route.
 */
import type { IncomingMessage } from "node:http";
import type { Server as TlsServer } from "node:https";
import type { Socket } from "node:net";
import Fastify from "fastify";
import type { FastifyHttpsOptions, FastifyInstance, FastifyRequest } from "fastify";
import type { Address, Logger } from "../../core/world.ts";
import { TLS_HANDSHAKE_MS, type TlsIdentity } from "../../io/transport/tls-sockets.ts";
import type { KvorumNode } from "../../node/api.ts";
import { Holder } from "../backup/cluster/holder.ts";
import type { ConnectionBudget } from "../listeners/connection-budget.ts";
import { type Transfers, transfersWithin } from "../listeners/transfers.ts";
import { DEFAULT_OPTIONS } from "../options/resp-limits.ts";
import { formatAddress } from "../options/notation.ts";
import { Security } from "../security/security.ts";
import { type AccessOptions, guardAccess } from "./access/access.ts";
import { authenticate } from "./access/authentication.ts";
import { type AdministrationOptions, serveAdministration } from "./admin/administration.ts";
import { serveBackups } from "./admin/backup.ts";
import { parseJson, readBody, refuseBodies } from "./body.ts";
import { serveChannels } from "./channels/serve.ts";
import { serveCluster } from "./cluster/serve.ts";
import { type CommandOptions, serveCommands } from "./commands/routes.ts";
import { serveConsoleFiles } from "./console/files.ts";
import { serveSessions } from "./console/session-routes.ts";
import { ConsoleSessions } from "./access/console-sessions.ts";
import { type ConsoleSettings, DEFAULT_CONSOLE } from "../options/console.ts";
import { shareTickets, Tickets } from "../security/console-tickets.ts";
import { serveData } from "./data/serve.ts";
import { serveHealth } from "./health.ts";
import { type Topic, topic } from "./live/hub.ts";
import { serveLive } from "./live/serve.ts";
import { historyTopics, serveHistory } from "./metrics/history.ts";
import { serveDocuments } from "./documentation/documents.ts";
import {
  answerClientError,
  answerExpectation,
  answerProblems,
  answerUnreadable,
  problem,
} from "./problems.ts";
import { rewriteUpstashUrl, serveUpstash } from "./upstash/routes.ts";
import { serveWebClients, type WebClientLimits } from "./web-clients.ts";

export interface HttpOptions extends AccessOptions, AdministrationOptions, CommandOptions {
  readonly console?: ConsoleSettings;
  /** Under `kvorum dev`, which issues some of them. */
  readonly tickets?: Tickets;
  /** 0: any free port. */
  readonly port: number;
  /** Default: one of its own, which knows the node's users. */
  readonly security?: Security;
  /** Holds snapshots for backups. Default: a new one. */
  readonly holder?: Holder;
  /** For typed clients in web pages. Default: as at the RESP port. */
  readonly clientLimits?: Partial<WebClientLimits>;
  /** Default: connections are not bounded. */
  readonly budget?: ConnectionBudget;
  /** Default: bounds for this server alone. */
  readonly transfers?: Transfers;
  /** Why the node will not serve again in this process; null: there is no such reason. */
  readonly fatalError?: () => Error | null;
}

export interface HttpServer {
  readonly address: Address;
  /** Answers what is in flight, for at most two seconds, then closes every connection. */
  close(): Promise<void>;
}

const CLOSE_GRACE_MS = 2_000;
/** Keys stand in the path, percent-encoded; longer ones travel in the body of a batch. */
const MAX_HEADER_BYTES = 64 * 1024;
/** The timeout for receiving a request's headers. */
const HEADERS_TIMEOUT_MS = 10_000;
/**
 * The timeout for a whole request: enough for 16 MiB at 60 KB/s. A stalled connection closes after 30
 * seconds.
 */
const REQUEST_TIMEOUT_MS = 300_000;
const ADMIN_BODY = { bytes: 64 * 1024, of: "an administrative request" };

/** Starts listening and serves `node`. On failure, the error names the address and the option to change. */
export async function startHttpServer(
  node: KvorumNode,
  options: HttpOptions,
  log: Logger,
): Promise<HttpServer> {
  const app = buildApp(node, options, log);
  const address = await listen(app, options);
  return { address, close: () => close(app) };
}

/** Builds the application without listening. `onRoute` is called for every route. */
export function buildApp(
  node: KvorumNode,
  options: HttpOptions,
  log: Logger,
  onRoute: (method: string, url: string) => void = () => undefined,
): FastifyInstance {
  const app = bareApp(log, options.tls, rewriteUpstashUrl, () => node.isCutOff(), options.transfers);
  app.addHook("onRoute", ({ method, url }) => {
    for (const each of [method].flat()) onRoute(each, url);
  });
  if (options.budget !== undefined) boundConnections(app, options.budget);
  const security = options.security ?? new Security({ node, log });
  guardAccess(app, options, () => security.loginRequired && options.openMetrics !== true);
  const { console = DEFAULT_CONSOLE, tickets = new Tickets() } = options;
  app.addHook("onReady", async () => shareTickets(tickets, node));
  const sessions = new ConsoleSessions(tickets, console.mode);
  if (console.mode !== "off") serveConsoleFiles(app);
  const authentication = authenticate(app, security, sessions, options.openMetrics ?? false, node);
  if (console.mode !== "off") serveSessions(app, { node, security, authentication, sessions }, console);
  serveHealth(app, node, options.fatalError ?? (() => null));
  serveHistory(app, node);
  serveLive(app, { ...liveTopics(node), ...serveCluster(app, node, authentication) }, authentication, log);
  serveAdministration(app, node, security, authentication, options);
  serveBackups(app, options.holder ?? new Holder(node), authentication);
  serveDocuments(app, () => node.status().version);
  serveData(app, node, authentication);
  serveChannels(app, node, authentication);
  serveCommands(app, authentication, options);
  serveUpstash(app, authentication, options);
  serveWebClients(app, { node, security, log }, options);
  return app;
}

/** Limits, bodies and errors, without routes or guards. */
export function bareApp(
  log: Logger,
  tls?: TlsIdentity,
  rewriteUrl?: (request: IncomingMessage) => string,
  isCutOff: () => boolean = () => false,
  transfers: Transfers = transfersWithin(DEFAULT_OPTIONS.maxBufferedBytes),
): FastifyInstance {
  const http = { maxHeaderSize: MAX_HEADER_BYTES, headersTimeout: HEADERS_TIMEOUT_MS };
  const settings = {
    logger: false,
    ...(rewriteUrl && { rewriteUrl }),
    connectionTimeout: 30_000,
    requestTimeout: REQUEST_TIMEOUT_MS,
    keepAliveTimeout: 60_000,
    forceCloseConnections: "idle" as const,
    // The node itself says that it is closing, in the shape of all errors.
    return503OnClosing: false,
    clientErrorHandler: answerClientError,
    frameworkErrors: answerUnreadable,
    routerOptions: { ignoreTrailingSlash: true, maxParamLength: MAX_HEADER_BYTES },
  };
  const app =
    tls === undefined
      ? Fastify({ ...settings, http })
      : encrypted(
          { ...settings, https: { ...http, ...tls.options, handshakeTimeout: TLS_HANDSHAKE_MS } },
          tls,
        );
  app.removeAllContentTypeParsers();
  app.addContentTypeParser("*", async (request: FastifyRequest, payload: IncomingMessage) => {
    if (request.is404) {
      payload.resume();
      return undefined;
    }
    const body = await readBody(payload, request, ADMIN_BODY);
    return body instanceof Buffer ? parseJson(body, request) : body;
  });
  app.server.on("checkExpectation", answerExpectation);
  answerProblems(app, log, isCutOff);
  refuseBodies(app);
  app.decorate("transfers", transfers);
  return app;
}

/** Explains why a listener could not be opened, for all common causes. */
export function listenProblem(code: string | undefined, address: Address, option: string): string {
  const where = formatAddress(address);
  switch (code) {
    case "EADDRINUSE":
      return `${where} is in use by another program; stop it, or choose another ${option}`;
    case "EACCES":
      return `no permission to listen on ${where}; ports below 1024 need rights, choose another ${option}`;
    case "EADDRNOTAVAIL":
    case "ENOTFOUND":
      return `${address.host} is not an address of this machine; correct host`;
    default:
      return `cannot listen on ${where} (${code ?? "unknown error"})`;
  }
}

/** The same to everybody but the socket. */
function encrypted(settings: FastifyHttpsOptions<TlsServer>, tls: TlsIdentity): FastifyInstance {
  const app = Fastify(settings);
  // After a timeout, Node leaves it open.
  app.server.on("tlsClientError", (_error, socket) => socket.destroy());
  tls.renew(app.server);
  return app as unknown as FastifyInstance;
}

async function listen(app: FastifyInstance, options: HttpOptions): Promise<Address> {
  try {
    await app.listen({ host: options.host, port: options.port });
  } catch (error) {
    await app.close();
    const code = (error as { code?: string }).code;
    throw new Error(`HTTP: ${listenProblem(code, options, "httpPort (--http-port)")}`, { cause: error });
  }
  const bound = app.server.address();
  if (bound === null || typeof bound === "string") throw new Error("HTTP: the server has no address");
  return { host: bound.address, port: bound.port };
}

async function close(app: FastifyInstance): Promise<void> {
  const timer = setTimeout(() => app.server.closeAllConnections(), CLOSE_GRACE_MS);
  try {
    await app.close();
  } finally {
    clearTimeout(timer);
  }
}

const MONITORING = /^\/(health(\/.*)?|metrics|v1\/(status|cluster|members))$/;

/** Holds HTTP connections to the process' budget of descriptors. Beyond it, only monitoring is answered. */
function boundConnections(app: FastifyInstance, budget: ConnectionBudget): void {
  app.server.on("connection", (socket: Socket) => budget.admits(socket, "http"));
  app.addHook("onRequest", (request, reply, done) => {
    if (budget.admits(request.socket, "http")) {
      done();
      return;
    }
    void reply.header("connection", "close");
    done(MONITORING.test(request.routeOptions.url ?? "") ? undefined : problem("overloaded", budget.refusal));
  });
}

/** What `/v1/live` offers. */
function liveTopics(node: KvorumNode): Readonly<Record<string, Topic>> {
  return {
    ...historyTopics(node),
    nodes: topic({ every: 1000, read: () => node.nodes() }),
  };
}
