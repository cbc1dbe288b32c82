/** Registers the routes of the data API with the HTTP endpoint. */
import type { IncomingMessage } from "node:http";
import type {
  FastifyInstance,
  FastifyReply,
  FastifyRequest,
  onRequestHookHandler,
  onSendHookHandler,
} from "fastify";
import type { KeyspaceInfo } from "../../../api/keyspaces.ts";
import { isDatabase } from "../../../core/keys/databases.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import { LARGE_REPLY_BYTES, NO_ROOM_FOR_REPLY } from "../../listeners/reply-room.ts";
import type { Authentication } from "../access/authentication.ts";
import { type BodyLimit, parseJson, readBody } from "../body.ts";
import type { ErrorBody } from "../errors.ts";
import { beginStream, EVENT_STREAM, sendEvents, STREAM_HEADERS } from "../event-stream.ts";
import { HttpProblem, problem } from "../problems.ts";
import { names } from "./accept.ts";
import { Addressing } from "./address.ts";
import { behind, catchUp, lacksKeyspace } from "./catching-up.ts";
import { type Answer, type DataRoute, type Incoming, nameless } from "./route.ts";
import { DATA_ROUTES } from "./routes.ts";
import { transactionRoute } from "./transactions.ts";
import { openWatch, refusedStream, resumedGroups, watchRoute, type WatchStream } from "./watch.ts";

/** Below it are all routes of `DATA_ROUTES`. */
export const DATA_PATH = "/v1/keyspaces/{keyspace}";

export function serveData(app: FastifyInstance, node: KvorumNode, authentication: Authentication): void {
  const polls = new Set<() => void>();
  app.addHook("preClose", async () => {
    for (const end of polls) end();
  });
  // Only routes that take bytes take any content type: no form of a web page can PUT.
  for (const takesBytes of [true, false]) {
    void app.register(async (inner) => {
      inner.removeAllContentTypeParsers();
      inner.addContentTypeParser("*", async (request: FastifyRequest, payload: IncomingMessage) => {
        const name = nameInPath(request);
        const keyspace = name === undefined ? null : findKeyspace(node.keyspaces(), name);
        if (keyspace instanceof HttpProblem) {
          payload.resume();
          return keyspace;
        }
        const limit =
          keyspace === null ? TRANSACTION_LIMIT : takesBytes ? valueLimit(keyspace) : jsonLimit(keyspace);
        const body = await readBody(payload, request, limit);
        return takesBytes || body instanceof HttpProblem ? body : parseJson(body, request);
      });
      const endpoint = { node, authentication, polls };
      for (const route of DATA_ROUTES)
        if ((route.body === "bytes") === takesBytes) add(inner, endpoint, urlOf(route.path), route);
      if (!takesBytes) add(inner, endpoint, transactionRoute.path, transactionRoute);
    });
  }
  serveWatches(app, node, authentication);
}

const valueLimit = ({ name, limits }: KeyspaceInfo): BodyLimit => ({
  bytes: limits.maxValueBytes,
  of: `'${name}'`,
});

/** The largest value fits in base64. */
const jsonLimit = ({ name, limits }: KeyspaceInfo): BodyLimit => ({
  bytes: Math.ceil((limits.maxValueBytes * 4) / 3) + ENVELOPE_BYTES,
  of: `a request to '${name}'`,
});

/** A value of the size that keyspaces allow by default fits in base64. */
const TRANSACTION_LIMIT: BodyLimit = { bytes: 32 * 1024 * 1024, of: "a transaction" };

/** The size of JSON around a value: keys, names and the like. */
const ENVELOPE_BYTES = 64 * 1024;

const urlOf = (path: string): string => `${DATA_PATH}${path}`.replace(/\{(\w+)\}/g, ":$1");

/** Statuses of transient errors: too many requests or logins, no leader, a starting node. */
const PASSING: ReadonlySet<number> = new Set([429, 503, 504]);

function serveWatches(app: FastifyInstance, node: KvorumNode, authentication: Authentication): void {
  const streams = new Set<WatchStream>();
  app.addHook("preClose", async () => {
    for (const stream of streams) stream.end("closing", "");
  });
  app.route({
    method: watchRoute.method,
    url: urlOf(watchRoute.path),
    exposeHeadRoute: false,
    onRequest: knowingKeyspace(node),
    // Any status but 200 closes a browser's EventSource for good, whereas it reconnects after a stream ends.
    onSend: async (request, reply, payload) => {
      if (!PASSING.has(reply.statusCode) || !names(request.headers.accept, EVENT_STREAM)) return payload;
      void reply.code(200).headers(STREAM_HEADERS);
      return refusedStream((JSON.parse(String(payload)) as ErrorBody).error);
    },
    handler: async (request, reply) => {
      const lastEventId = request.headers["last-event-id"]?.toString();
      if (resumedGroups(request.query, lastEventId).some((group) => node.catalog.lacks(group)))
        await catchUp(node);
      const { keyspace, addressing } = incomingOf(node, authentication, request);
      const stream = await openWatch({ node, keyspace, addressing, query: request.query, lastEventId });
      streams.add(stream);
      authentication.whenRevoked(request, (code) => stream.end(code, ""));
      const raw = beginStream(reply);
      raw.on("close", () => streams.delete(stream));
      stream.pipe(raw);
      if (!raw.destroyed) return;
      streams.delete(stream);
      stream.close();
    },
  });
}

interface RouteContext {
  readonly node: KvorumNode;
  readonly authentication: Authentication;
  /** Callbacks that end the pending long polls. */
  readonly polls: Set<() => void>;
}

function add(
  app: FastifyInstance,
  { node, authentication, polls }: RouteContext,
  url: string,
  route: DataRoute,
): void {
  const lists = DATA_ROUTES.some(({ path }) => path.startsWith(route.path) && isWithin(path, route.path));
  app.route({
    method: route.method,
    url,
    // Before the body is read, whose limit depends on the keyspace.
    onRequest: knowingKeyspace(node),
    onSend: admitReply,
    handler: async (request, reply) => {
      if (lists && request.url.split("?", 1)[0]!.endsWith("/")) throw nameless();
      const whenGone = (gone: () => void): void => {
        if (request.socket.destroyed) return gone();
        const stop = (): void => {
          // Kept alive, the connection would hold up the server's closing.
          void reply.header("connection", "close");
          gone();
        };
        polls.add(stop);
        reply.raw.once("close", () => {
          polls.delete(stop);
          gone();
        });
      };
      const answer = await route.handle({ ...incomingOf(node, authentication, request), whenGone });
      return answer.events === undefined ? send(reply, answer) : sendEvents(reply, answer.events, whenGone);
    },
  });
}

/** Takes room for a large reply until it is sent. Only a `GET` is refused, since another request may have written. */
const admitReply: onSendHookHandler = ({ method, server }, { raw: response }, payload, done) => {
  const bytes = typeof payload === "string" || payload instanceof Uint8Array ? payload.length : 0;
  if (bytes < LARGE_REPLY_BYTES || response.closed) return done(null, payload);
  const { replies } = server.transfers;
  if (method === "GET" && !replies.fits(bytes)) return done(problem("overloaded", NO_ROOM_FOR_REPLY.message));
  replies.take(bytes);
  response.once("close", () => replies.release(bytes));
  done(null, payload);
};

/** Whether `path` is one of the things that `list` has: `/keys/{key}` of `/keys`. */
const isWithin = (path: string, list: string): boolean => /^\/(\w+\/)?\{\w+\}$/.test(path.slice(list.length));

function incomingOf(
  node: KvorumNode,
  authentication: Authentication,
  request: FastifyRequest,
): Omit<Incoming, "whenGone"> {
  let keyspaces = node.keyspaces();
  const named = (name: string): KeyspaceInfo => {
    // The node may have caught up since, for a name in the body.
    if (!keyspaces.some((known) => known.name === name)) keyspaces = node.keyspaces();
    const found = findKeyspace(keyspaces, name);
    if (found instanceof HttpProblem) throw found;
    return found;
  };
  const addressings = new Map<string, Addressing>();
  const addressingOf = (name: string): Addressing => {
    if (!addressings.has(name)) addressings.set(name, new Addressing(named(name).name, keyspaces));
    return addressings.get(name)!;
  };
  const keyspace = named(nameInPath(request) ?? DEFAULT_KEYSPACE);
  return {
    node,
    keyspace,
    addressing: addressingOf(keyspace.name),
    addressingOf,
    access: () => authentication.accessOf(request),
    demand: (name, role) => authentication.demand(request, name, role),
    params: request.params as Readonly<Record<string, string>>,
    query: request.query,
    headers: request.headers,
    connection: request.raw.socket,
    body: request.body,
  };
}

const nameInPath = ({ params }: FastifyRequest): string | undefined =>
  (params as { readonly keyspace?: string }).keyspace;

/** With a callback, so that a request for a known keyspace waits for no promise. */
const knowingKeyspace =
  (node: KvorumNode): onRequestHookHandler =>
  (request, _reply, done) => {
    if (!lacksKeyspace(node, nameInPath(request))) done();
    else node.catalog.catchUp((refusal) => done(refusal === null ? undefined : behind()));
  };

function findKeyspace(keyspaces: readonly KeyspaceInfo[], name: string): KeyspaceInfo | HttpProblem {
  const found = keyspaces.find((keyspace) => keyspace.name === name);
  if (isDatabase(name))
    return problem("contradiction", `"${name}" is a Redis database, whose keys only Redis clients reach.`);
  if (found !== undefined) return found;
  if (keyspaces.length === 0)
    return problem("no-leader", "The cluster has no keyspaces yet: it is still starting.");
  return problem("unknown-keyspace", `There is no keyspace "${name}".`);
}

function send(reply: FastifyReply, { status = 200, headers = {}, body }: Answer): FastifyReply {
  // A value must never be taken for a page of this origin.
  void reply.code(status).headers(headers).header("x-content-type-options", "nosniff");
  void reply.header("cache-control", "no-store");
  if (body instanceof Uint8Array) return reply.send(Buffer.from(body.buffer, body.byteOffset, body.length));
  return body === undefined ? reply.send() : reply.type("application/json").send(JSON.stringify(body));
}
