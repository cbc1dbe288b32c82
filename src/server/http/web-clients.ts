/**
 * Serves typed clients in web pages: the frames of `KVORUM ATTACH` over a WebSocket (`src/api/wire/web.ts`).
 * The host, origin and login checks of ordinary requests apply.
 */
import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import type { FastifyInstance } from "fastify";
import { type WebSocket, WebSocketServer } from "ws";
import type { FrameStreamOwner } from "../../api/socket/frame-stream.ts";
import { CLOSE_CODES, loginOf, WEB_PATH, WEB_PROTOCOL } from "../../api/wire/web.ts";
import { Failure } from "../../core/reply.ts";
import { takenBytesOf } from "../../api/socket/taken-bytes.ts";
import { type Bytes, partsOf } from "../../core/encoding/pieces.ts";
import { MAX_FRAME_BYTES } from "../../core/sizes.ts";
import type { Logger } from "../../core/world.ts";
import type { KvorumNode } from "../../node/api.ts";
import type { ConnectionBudget } from "../listeners/connection-budget.ts";
import { DEFAULT_OPTIONS } from "../options/resp-limits.ts";
import { TOO_MANY_CONNECTIONS } from "../security/quotas.ts";
import type { LoginOutcome, Principal, Security } from "../security/security.ts";
import { AttachedClient, type AttachedHost, type ClientStream } from "../wire/attached-client.ts";
import { type AccessOptions, guardOf } from "./access/access.ts";
import { callerAddress } from "./access/authentication.ts";

export type WebClientLimits = AttachedHost["limits"] & {
  /** More pages are refused. */
  readonly maxConnections: number;
};

/** TCP probes after this much silence find pages that are gone. */
const KEEP_ALIVE_MS = 60_000;
/** For what is under way when the node closes. */
const CLOSE_GRACE_MS = 2_000;

class Refusal extends Error {
  readonly code: keyof typeof CLOSE_CODES;

  constructor(code: keyof typeof CLOSE_CODES, message: string) {
    super(message);
    this.code = code;
  }
}

export function serveWebClients(
  app: FastifyInstance,
  { node, security, log }: { readonly node: KvorumNode; readonly security: Security; readonly log: Logger },
  options: AccessOptions & {
    readonly clientLimits?: Partial<WebClientLimits>;
    readonly budget?: ConnectionBudget;
  },
): void {
  const guard = guardOf(options);
  const clients = new Set<AttachedClient>();
  const limits: WebClientLimits = { ...DEFAULT_OPTIONS, ...options.clientLimits };
  const host: AttachedHost = {
    node,
    security,
    log,
    limits,
    transfers: app.transfers,
    stats: { commands: 0, protocolErrors: 0, slowClientsClosed: 0 },
    detached: (client) => void clients.delete(client),
  };
  const sockets = new WebSocketServer({
    noServer: true,
    maxPayload: MAX_FRAME_BYTES,
    handleProtocols: () => WEB_PROTOCOL,
  });

  /** Throws a `Refusal`. */
  const admit = async (request: IncomingMessage, address: string): Promise<Principal | null> => {
    const { host: name, origin, "sec-websocket-protocol": protocols = "" } = request.headers;
    if (!guard.knowsHost(name)) {
      throw new Refusal("forbidden", `This node is not known as "${name ?? ""}": see allowedHosts.`);
    }
    if (!guard.isOwn(origin, name) && !guard.isAllowedOrigin(origin)) {
      throw new Refusal("forbidden", `Web pages of ${origin} may not use this node: see corsOrigins.`);
    }
    if (options.budget?.admits(request.socket, "http") === false)
      throw new Refusal("throttled", options.budget.refusal);
    if (sockets.clients.size > limits.maxConnections)
      throw new Refusal("throttled", `${limits.maxConnections} clients are connected: see maxConnections.`);
    if (!protocols.split(/ *, */).includes(WEB_PROTOCOL)) {
      throw new Refusal("bad-request", `This node speaks ${WEB_PROTOCOL} with typed clients.`);
    }
    const login = loginOf(protocols);
    let principal: Principal | null = null;
    if (login !== null && (security.loginRequired || security.isLoading)) {
      const outcome = await security.authenticate(login.user, login.password, address, "http");
      if (outcome.ok) principal = outcome.principal;
      else if (!security.isOpen) throw refusalOfLogin(outcome);
    }
    if (security.access(principal, address) === null)
      throw new Refusal("unauthenticated", "Nobody is logged in.");
    return principal;
  };

  const greet = async (socket: WebSocket, request: IncomingMessage): Promise<void> => {
    const address = callerAddress(request, security);
    // Meanwhile, incoming data stays in the kernel's buffer.
    socket.pause();
    const principal = await admit(request, address);
    if (node.upgradePending instanceof Failure)
      throw new Refusal("unreachable", "the node waits for an upgrade, and `kvorum status` names the step");
    const quota = security.quotaOf(principal);
    if ((await quota?.logIn(request.socket)) === false) throw new Refusal("throttled", TOO_MANY_CONNECTIONS);
    if (socket.readyState !== socket.OPEN) return;
    request.socket.setKeepAlive(true, KEEP_ALIVE_MS);
    const peer = `${address}:${request.socket.remotePort ?? 0}`;
    const access = () => security.access(principal, address);
    const { host: name, origin } = request.headers;
    const who = { peer, address, access, throttle: quota?.throttle, dataOnly: !guard.isOwn(origin, name) };
    clients.add(new AttachedClient(host, who, (owner) => new FrameSocket(socket, request.socket, owner)));
    socket.resume();
  };

  // Other offers, such as the `h2c` of Java's HTTP client, stay ordinary requests.
  Object.assign(app.server, { shouldUpgradeCallback: isForUs });
  app.server.on("upgrade", (request, socket, head) => {
    // Bun reports every offer.
    if (!isForUs(request)) return void socket.destroy();
    sockets.handleUpgrade(request, socket, head, (opened) => {
      // What is wrong with a connection is told by its close, which follows.
      opened.on("error", (error) => log.debug({ reason: error.message }, "a web page's connection failed"));
      greet(opened, request).catch((error: unknown) => {
        if (!(error instanceof Refusal)) log.error({ error }, "a typed client could not be let in");
        const [code, reason] =
          error instanceof Refusal ? [CLOSE_CODES[error.code], error.message] : [1011, "See the node's log."];
        opened.resume();
        opened.close(code, reason.slice(0, MAX_REASON));
      });
    });
  });
  app.addHook("preClose", async () => {
    for (const client of clients) client.close();
    // The server waits for all sockets to close: a page that is gone never answers.
    const deadline = setTimeout(() => {
      for (const socket of sockets.clients) socket.terminate();
    }, CLOSE_GRACE_MS);
    app.server.once("close", () => clearTimeout(deadline));
  });
}

/** A close frame has room for 125 bytes, two of them the code. */
const MAX_REASON = 120;

function isForUs({ headers, url = "" }: IncomingMessage): boolean {
  return headers.upgrade?.toLowerCase() === "websocket" && url.split("?", 1)[0] === WEB_PATH;
}

class FrameSocket implements ClientStream {
  readonly #socket: WebSocket;
  readonly #raw: Duplex;
  readonly #owner: FrameStreamOwner;

  constructor(socket: WebSocket, raw: Duplex, owner: FrameStreamOwner) {
    this.#raw = raw;
    this.#socket = socket;
    this.#owner = owner;
    socket.on("message", (data, isBinary) => {
      if (isBinary && data instanceof Buffer) owner.onFrame(data);
      else {
        owner.onProblem("a frame is binary");
        this.destroy();
      }
    });
    socket.on("close", () => owner.onClose());
  }

  get unsentBytes(): number {
    return this.#socket.bufferedAmount;
  }

  get takenBytes(): number {
    return takenBytesOf(this.#raw);
  }

  send(frame: Bytes): void {
    const parts = partsOf(frame);
    // Without a callback, a socket that is closing would throw; that it closes is told elsewhere.
    for (const [at, part] of parts.entries())
      this.#socket.send(part, { fin: at === parts.length - 1 }, () => this.#owner.onDrain());
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  close(): void {
    this.#socket.close(1001);
  }

  destroy(): void {
    this.#socket.terminate();
  }
}

function refusalOfLogin({ reason }: LoginOutcome & { ok: false }): Refusal {
  if (reason === "wrong") return new Refusal("unauthenticated", "User and password do not fit.");
  if (reason === "loading") return new Refusal("unreachable", "the node is starting");
  return new Refusal("throttled", "Too many logins have failed, or are under way.");
}
