/**
 * The HTTP port of `kvorum dev` itself, which keeps the console up when nodes die. Serves the console's files
 * and sessions and `routes.ts`, with a node's guards and roles, and forwards everything else.
 */
import { type IncomingMessage, request as send, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { pipeline } from "node:stream";
import type { FastifyInstance } from "fastify";
import type { Logger } from "../../../core/world.ts";
import { guardAccess } from "../../../server/http/access/access.ts";
import { authenticate } from "../../../server/http/access/authentication.ts";
import { serveConsoleFiles } from "../../../server/http/console/files.ts";
import { serveSessions } from "../../../server/http/console/session-routes.ts";
import { ConsoleSessions, consoleToken } from "../../../server/http/access/console-sessions.ts";
import { type Ticket, Tickets } from "../../../server/security/console-tickets.ts";
import { check } from "../../../server/http/data/route.ts";
import { errorAnswer } from "../../../server/http/errors.ts";
import { bareApp } from "../../../server/http/http-server.ts";
import { serveDocuments } from "../../../server/http/documentation/documents.ts";
import { httpProblem, problem } from "../../../server/http/problems.ts";
import type { ServerOptions } from "../../../server/options/table.ts";
import type { DevUsers, FromDevNode } from "../../../server/processes/dev-link.ts";
import { Security } from "../../../server/security/security.ts";
import { CliError, codeOf } from "../../shared/failure.ts";
import { HOST } from "../../shared/launch/layout.ts";
import type { NodeProcess } from "../../shared/launch/node-process.ts";
import type { DevCluster } from "./cluster.ts";
import { Probes } from "./probes.ts";
import { DEV_ROUTES, type DevProcess, type Fault, faultSchema, probeRequestSchema } from "./routes.ts";

export class ConsoleServer {
  readonly #cluster: () => DevCluster;
  readonly #app: FastifyInstance;
  readonly #forwarder = new Forwarder(() => this.#cluster().select(["all"]));
  readonly #probes = new Probes();
  readonly #tickets = new Tickets();
  readonly #place = { port: 0, here: true };
  /** Null until a node is ready; nobody is let in before. */
  #told: DevUsers | null = null;

  constructor(
    cluster: () => DevCluster,
    log: Logger,
    version: string,
    { console, allowedHosts }: ServerOptions,
  ) {
    this.#cluster = cluster;
    const app = (this.#app = bareApp(log));
    app.addHook("onRequest", async (request, reply) => {
      if (this.#told === null) throw problem("no-leader", "The cluster is still starting.");
      if (request.is404) this.#forwarder.forward(request.raw, reply.hijack().raw);
    });
    guardAccess(app, { host: HOST, allowedHosts, corsOrigins: [] });
    const node = {
      users: () => this.#told!.users,
      status: () => ({ id: null, name: "kvorum dev", version, cluster: this.#told!.cluster }),
      nodes: () => [],
    };
    const security = new Security({ node, log });
    this.#tickets.exchange = (message) => {
      if (typeof message !== "string") this.#tellNodes([message]);
      return [];
    };
    const sessions = new ConsoleSessions(this.#tickets, console.mode);
    if (console.mode !== "off") serveConsoleFiles(app);
    const authentication = authenticate(app, security, sessions, false);
    if (console.mode !== "off")
      serveSessions(app, { node, security, authentication, sessions }, { ...console, dev: this.#place });
    app.get("/", (request, reply) => this.#forwarder.forward(request.raw, reply.hijack().raw));
    serveDocuments(app, () => version, DEV_ROUTES);
    app.get("/v1/dev/processes", async () => this.#processes());
    app.post("/v1/dev/faults", async ({ body }) => {
      await this.#carryOut(check(faultSchema, body, "the body"));
      return this.#processes();
    });
    app.post("/v1/dev/probes", async ({ body, headers }) => {
      const { keyspace } = check(probeRequestSchema, body, "the body");
      // As the caller, but not as a console: a locked one may probe too, since that changes nothing.
      const token = consoleToken({ headers });
      const { authorization } = headers;
      const login =
        token !== undefined && security.loginRequired
          ? { "kvorum-console": sessions.forProgram(token) }
          : { ...(authorization && { authorization }) };
      return this.#probes.report(keyspace, cluster().nodes, login);
    });
  }

  get port(): number {
    return this.#place.port;
  }

  /** On any other port if this one is taken: the nodes tell the console where it is. */
  async listen(port: number): Promise<void> {
    try {
      await this.#app.listen({ host: HOST, port });
    } catch (error) {
      if (codeOf(error) !== "EADDRINUSE") throw error;
      await this.#app.listen({ host: HOST, port: 0 });
    }
    this.#place.port = (this.#app.server.address() as AddressInfo).port;
  }

  onMessage(message: FromDevNode): void {
    if ("ended" in message) return this.#tickets.merge([message.ended]);
    this.#told = message;
    this.onChange();
  }

  /** Called when the state of a node's process changes. */
  onChange(): void {
    this.#forwarder.reconsider();
    // A new process knows no sessions, and may have no peer to ask.
    this.#tellNodes(this.#tickets.unexpired());
  }

  #tellNodes(tickets: readonly Ticket[]): void {
    if (tickets.length > 0) for (const process of this.#cluster().select(["all"])) process.tell({ tickets });
  }

  async close(): Promise<void> {
    this.#probes.stop();
    this.#app.server.close().closeAllConnections();
    await this.#app.close();
  }

  #processes(): DevProcess[] {
    return this.#cluster()
      .select(["all"])
      .map(({ node, state, hasStarted, isCut, pid }) => ({
        name: node.name,
        state: state === "running" && !hasStarted ? "starting" : state,
        isCut,
        pid,
      }));
  }

  async #carryOut({ action, node }: Fault): Promise<void> {
    const cluster = this.#cluster();
    try {
      if (action === "cut" || action === "heal") await cluster[action]([node]);
      else await cluster[action === "restart" ? "relaunch" : action](cluster.select([node]));
    } catch (error) {
      if (error instanceof CliError)
        throw httpProblem("bad-request", { message: `${error.message}.`, hint: error.advice });
      throw error;
    }
  }
}

/** Ranks a node; 0 if it cannot answer. A partitioned or starting node can at least report that. */
const fitness = ({ state, isCut, hasStarted }: NodeProcess): number =>
  state !== "running" ? 0 : !hasStarted ? 1 : isCut ? 2 : 3;

/**
 * Forwards HTTP requests to a node that can answer them. Headers are unchanged, so the node's own guards and
 * roles apply.
 */
class Forwarder {
  readonly #processes: () => readonly NodeProcess[];
  readonly #reads = new Map<ServerResponse, NodeProcess>();
  #target: NodeProcess | null = null;

  constructor(processes: () => readonly NodeProcess[]) {
    this.#processes = processes;
  }

  /**
   * Sticks to one node until another ranks higher. Reads at other nodes are ended, so that event streams
   * reconnect.
   */
  reconsider(): void {
    if (this.#target !== null && fitness(this.#target) === 0) this.#target = null;
    for (const process of this.#processes())
      if (fitness(process) > (this.#target === null ? 0 : fitness(this.#target))) this.#target = process;
    for (const [response, process] of this.#reads) if (process !== this.#target) response.destroy();
  }

  forward(request: IncomingMessage, response: ServerResponse): void {
    this.reconsider();
    const target = this.#target;
    if (target === null) return refuse(response, "no-leader", "No node is running.");
    const { method, url: path, headers } = request;
    const upstream = send({ host: HOST, port: target.node.http, method, path, headers }, (answer) => {
      response.writeHead(answer.statusCode!, answer.headers).flushHeaders();
      // A failure destroys the response, which is all that the caller can still be told.
      pipeline(answer, response, () => undefined);
    });
    upstream.on("error", () => {
      if (response.headersSent) response.destroy();
      else refuse(response, "unknown", `${target.node.name} did not answer.`);
    });
    if (method === "GET") this.#reads.set(response, target);
    response.once("close", () => {
      this.#reads.delete(response);
      if (!response.writableFinished) upstream.destroy();
    });
    request.pipe(upstream);
  }
}

function refuse(response: ServerResponse, code: string, message: string): void {
  const { status, body } = errorAnswer(code, message);
  response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
}
