/** A gateway on a server of `node:http` or `node:https`, whatever framework has made that. */
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { EventEmitter } from "node:events";
import { type IncomingMessage, type ServerResponse, STATUS_CODES } from "node:http";
import type { AddressInfo } from "node:net";
import type { Duplex } from "node:stream";
import { WebSocketServer } from "ws";
import type { PageConnections } from "../connections.ts";
import type { Handshake, PageSocket } from "../socket.ts";
import { examine, statusOf } from "./http.ts";
import { CLOSE_GRACE_MS, NodeWebSocket } from "./node-web-socket.ts";

interface Mount {
  readonly connections: PageConnections;
  readonly upgrader: WebSocketServer;
}

const ACCEPTED_SOCKETS = "net.server.socket";

type Server = EventEmitter & {
  address?(): unknown;
  shouldUpgradeCallback?: (request: IncomingMessage) => boolean;
};

const mountsByServer = new WeakMap<Server, Mount[]>();

/** Returns the function that unmounts. Of two gateways with one path, the later gets the new connections. */
export function mount(connections: PageConnections, server: Server): () => void {
  const maxPayload = connections.core.settings.limits.frameBytes;
  const added = {
    connections,
    upgrader: new WebSocketServer({ noServer: true, clientTracking: false, maxPayload }),
  };
  const mounts = mountsByServer.get(server) ?? intercept(server, []);
  mounts.push(added);
  const onSocket = (message: unknown): void => {
    const { socket } = message as { socket: { server?: Server } };
    const other = socket.server;
    if (other !== undefined && !mountsByServer.has(other) && isTwin(other, server)) intercept(other, mounts);
  };
  subscribe(ACCEPTED_SOCKETS, onSocket);
  return () => {
    mounts.splice(mounts.indexOf(added), 1);
    unsubscribe(ACCEPTED_SOCKETS, onSocket);
  };
}

/**
 * For each further address of "localhost", Fastify starts a server with the same port and handler. It offers no
 * way to find those from `fastify.server`, so they are recognized when they accept a connection.
 */
function isTwin(other: Server, server: Server): boolean {
  const [handler] = other.listeners("request");
  if (handler === undefined || !server.listeners("request").includes(handler)) return false;
  const [port, own] = [other, server].map((each) => (each.address?.() as Partial<AddressInfo> | null)?.port);
  return port !== undefined && port === own;
}

/**
 * Takes the gateways' requests before any listener sees them. A listener of our own would not do: frameworks
 * answer every request, and several destroy the upgrades that they do not know.
 */
function intercept(server: Server, mounts: Mount[]): Mount[] {
  mountsByServer.set(server, mounts);
  const emit = server.emit.bind(server);
  const listenerCount = server.listenerCount.bind(server);
  // Node reports upgrades only while they have a listener. Hono refuses unknown ones only while it has the only one.
  server.listenerCount = (event, ...rest) =>
    listenerCount(event, ...rest) || (event === "upgrade" && mounts.length > 0 ? 1 : 0);
  const mountOf = ({ url }: IncomingMessage): Mount | undefined => {
    const path = url?.split("?", 1)[0];
    return mounts.findLast(({ connections }) => connections.core.settings.path === path);
  };
  const shouldUpgrade = server.shouldUpgradeCallback?.bind(server);
  // An offer that nobody takes stays an ordinary request, which clients that offer HTTP/2 rely on.
  server.shouldUpgradeCallback = (request) =>
    mountOf(request) === undefined
      ? listenerCount("upgrade") > 0 && shouldUpgrade?.(request) !== false
      : isWebSocket(request);
  server.emit = (event: string | symbol, ...args: unknown[]): boolean => {
    if (event !== "request" && event !== "upgrade") return emit(event, ...args);
    const request = args[0] as IncomingMessage;
    const found = mountOf(request);
    if (event === "request") {
      if (found === undefined) return emit(event, ...args);
      void answer(found.connections, request, args[1] as ServerResponse);
      return true;
    }
    const [socket, head] = [args[1] as Duplex, args[2] as Buffer];
    if (found !== undefined && isWebSocket(request)) upgrade(found, request, socket, head);
    // Bun reports every offer.
    else if (found !== undefined || !emit(event, ...args)) refuseUpgrade(socket, 404);
    return true;
  };
  return mounts;
}

const isWebSocket = ({ headers }: IncomingMessage): boolean => headers.upgrade?.toLowerCase() === "websocket";

function refuseUpgrade(socket: Duplex, status: number): void {
  const destroy = (): void => void socket.destroy();
  socket.on("error", destroy);
  socket.end(
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`,
    destroy,
  );
}

const handshakeOf = ({ url = "", headers, socket }: IncomingMessage): Handshake => ({
  url,
  headers: ":authority" in headers ? { host: headers[":authority"], ...headers } : headers,
  address: socket.remoteAddress,
  isSecure: "encrypted" in socket,
});

function upgrade(
  { connections, upgrader }: Mount,
  request: IncomingMessage,
  socket: Duplex,
  head: Buffer,
): void {
  const handshake = handshakeOf(request);
  const refusal = connections.refusalOf(handshake);
  if (refusal !== null) return refuseUpgrade(socket, statusOf(refusal));
  upgrader.handleUpgrade(request, socket, head, (webSocket) => {
    const listener = connections.accept(new NodeWebSocket(webSocket, socket), handshake);
    const onClose = (): void => listener.onClose();
    webSocket.on("message", (data: Buffer) => listener.onFrame(data.toString()));
    // `ws` answers pings by itself, so they have to count against the visitor's limits.
    webSocket.on("ping", () => listener.onFrame("[]"));
    // An error is a malformed or oversized frame, which `ws` has already answered with its closing code.
    webSocket.on("error", onClose).on("close", onClose);
  });
}

async function answer(
  connections: PageConnections,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const handshake = handshakeOf(request);
  const chunks = request.iterator({ destroyOnReturn: false }) as AsyncIterable<Uint8Array>;
  const { status, headers, serve, body } = await examine(
    connections,
    request.method ?? "",
    handshake,
    chunks,
  );
  if (response.destroyed) return;
  // The rest of a refused body is not read.
  if (status >= 400) response.shouldKeepAlive = false;
  // Closing a server spares its busy connections. The page would use this one again, and so never reach another gateway.
  if (request.httpVersionMajor === 1)
    response.on("finish", () => connections.isLeaving && request.socket.destroySoon());
  response.writeHead(status, headers);
  if (serve === undefined) return void response.end(body);
  const socket: PageSocket = {
    send: (text) => void response.write(`${text}\n`),
    close() {
      // A timeout of inactivity, since a large result may still be on its way.
      response.setTimeout(5 * CLOSE_GRACE_MS, () => response.destroy());
      response.end();
    },
    get bufferedAmount() {
      return response.writableLength;
    },
  };
  const listener = serve(socket);
  response.on("drain", () => listener.onDrain()).on("close", () => listener.onClose());
}
