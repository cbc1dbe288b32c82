/** One of several equal servers. A tab connects to any of them, which serves the document or passes the connection on to its owner. */
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import { connect } from "node:net";
import { type Duplex, pipeline } from "node:stream";
import { type WebSocket, WebSocketServer } from "ws";
import { ownDocuments } from "./owner.ts";
import { BEAT, BEAT_MS, MAX_NAME_LENGTH, message, MAX_BYTES } from "./protocol.ts";
import type { Store } from "./store.ts";

export interface ServerOptions {
  readonly name: string;
  readonly url: string;
  /** Of the pages that may connect. */
  readonly origins: readonly string[];
}

/** A connection is passed on only once, so servers whose caches disagree form no loop. */
const FORWARDED = "editor-forwarded";
/** A tab that answers no ping for so long is dropped. */
const SILENCE_MS = 30_000;

/** Answers the function to call before the process exits. */
export async function startServer(
  store: Store,
  { name, url, origins }: ServerOptions,
): Promise<() => Promise<void>> {
  const documents = await ownDocuments(store, name, url);
  const sockets = new WebSocketServer({ noServer: true, maxPayload: MAX_BYTES });

  async function upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    const key = new URL(request.url!, url).searchParams.get("document");
    const { origin } = request.headers;
    // This is the place to check who the user is.
    if (origin !== undefined && !origins.includes(origin)) return reject(socket, "403 Foreign origin");
    if (!key || key.length > MAX_NAME_LENGTH)
      return reject(socket, `400 ?document= takes 1 to ${MAX_NAME_LENGTH} characters`);
    const serve = (): void =>
      sockets.handleUpgrade(request, socket, head, (tab) => documents.accept(key, keptAlive(tab)));
    if (FORWARDED in request.headers) return serve();
    // If the owner is dead, `route` tries again until the document has another.
    await store.owners.route(key, (owner) =>
      owner.url === url ? serve() : forward(request, socket, owner.url),
    );
  }

  const http = createServer((_request, response) => response.writeHead(426).end("Connect by WebSocket.\n"));
  http.on("upgrade", (request: IncomingMessage, socket: Duplex, head: Buffer) => {
    socket.on("error", () => socket.destroy());
    upgrade(request, socket, head).catch((error: unknown) => {
      console.error(`${name}: ${String(error)}`);
      reject(socket, "503 No owner");
    });
  });
  await once(http.listen(addressOf(url)), "listening");
  return () => {
    http.close();
    return documents.drain();
  };
}

async function forward(request: IncomingMessage, socket: Duplex, url: string): Promise<void> {
  const owner = connect({ ...addressOf(url), noDelay: true });
  await once(owner, "connect");
  if (socket.destroyed) return void owner.destroy();
  const headers = Object.entries({ ...request.headers, [FORWARDED]: 1 }).map((header) => header.join(": "));
  owner.write([`GET ${request.url} HTTP/1.1`, ...headers, "\r\n"].join("\r\n"), "latin1");
  // However it ends, the tab connects again.
  pipeline(socket, owner, socket, () => socket.destroy());
}

function keptAlive(tab: WebSocket): WebSocket {
  const silence = setTimeout(() => tab.terminate(), SILENCE_MS);
  const beats = setInterval(() => {
    tab.send(message(BEAT));
    tab.ping();
  }, BEAT_MS);
  tab.on("pong", () => silence.refresh());
  return tab.once("close", () => {
    clearTimeout(silence);
    clearInterval(beats);
  });
}

function reject(socket: Duplex, status: string): void {
  socket.end(`HTTP/1.1 ${status}\r\nconnection: close\r\n\r\n`, () => socket.destroy());
}

function addressOf(url: string): { host: string; port: number } {
  const { hostname, port } = new URL(url);
  return { host: hostname, port: Number(port) };
}
