/** Responses to requests that match no route or that fail, always in the error format of `errors.ts`. */
import { type IncomingMessage, type ServerResponse, STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import type { FastifyError, FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import type { ErrorCode } from "../../core/errors.ts";
import type { Logger } from "../../core/world.ts";
import { errorAnswer, type ErrorAnswer, type ErrorBody, refusal } from "./errors.ts";

/** Thrown by a handler: the request ends with this answer. */
export class HttpProblem extends Error {
  override readonly name = "HttpProblem";
  readonly status: number;
  readonly body: ErrorBody;

  constructor({ status, body }: ErrorAnswer) {
    super(body.error.message);
    this.status = status;
    this.body = body;
  }
}

/** An error of the table in `core/errors.ts`, with a message of its own. */
export const problem = (code: ErrorCode, message: string, hint?: string): HttpProblem =>
  new HttpProblem(errorAnswer(code, message, hint));

/** An error of HTTP itself. */
export const httpProblem = (...given: Parameters<typeof refusal>): HttpProblem =>
  new HttpProblem(refusal(...given));

export const sendError = (reply: FastifyReply, { status, body }: ErrorAnswer): FastifyReply =>
  reply.code(status).send(body);

const RETRY_AFTER_SECONDS = 1;

interface Route {
  readonly method: string;
  readonly path: RegExp;
}

/** To be called before the routes are made: it has to see them, to tell a wrong method from a wrong path. */
export function answerProblems(app: FastifyInstance, log: Logger, isCutOff: () => boolean): void {
  const routes: Route[] = [];
  app.addHook("onRoute", ({ method, url }) => {
    const path = new RegExp(`^${url.replace(/:\w+/g, "[^/]+")}/?$`);
    for (const each of [method].flat()) routes.push({ method: each, path });
  });
  app.setNotFoundHandler((request, reply) => notFound(routes, request, reply));
  // Transient errors say when to retry.
  app.addHook("onSend", async (_request, reply, payload) => {
    const { statusCode } = reply;
    if ((statusCode === 503 || statusCode === 429) && !reply.hasHeader("retry-after"))
      void reply.header("retry-after", RETRY_AFTER_SECONDS);
    // A load balancer chooses another node only for a new connection.
    if (statusCode >= 503 && isCutOff()) void reply.header("connection", "close");
    return payload;
  });
  app.setErrorHandler((error: { statusCode?: number; code?: string; message?: string }, request, reply) => {
    if (error instanceof HttpProblem) return sendError(reply, error);
    const status = error.statusCode ?? 500;
    if (status >= 500) {
      log.error({ error, method: request.method, route: request.routeOptions.url }, "HTTP request failed");
      const { body } = errorAnswer("internal", "The node failed to answer; its log has the reason.");
      return reply.code(500).send(body);
    }
    return reply.code(status).send(refusal("bad-request", { message: error.message ?? "" }).body);
  });
}

const hintFor = (path: string): string =>
  path.startsWith("/v1/keyspaces/")
    ? 'See /v1/docs for all routes. In keys, "/" is written %2F; "." and ".." need keyEncoding=base64url.'
    : "See /v1/docs for all routes.";

/** A path that cannot be decoded, and so has no route. */
export function answerUnreadable(_error: FastifyError, request: FastifyRequest, reply: FastifyReply): void {
  const message = `The path ${request.url.split("?", 1)[0]!.slice(0, 200)} is not percent-encoded UTF-8.`;
  const hint = "Encode a percent sign as %25, and bytes that are not UTF-8 with keyEncoding=base64url.";
  void sendError(reply, refusal("bad-request", { message, hint }));
}

/** An `Expect` header with anything but `100-continue`: Node asks before there is a route. */
export function answerExpectation(_request: IncomingMessage, response: ServerResponse): void {
  const { status, body: error } = refusal("expectation-failed");
  const body = JSON.stringify(error);
  const headers = { "content-type": "application/json; charset=utf-8", "content-length": body.length };
  response.writeHead(status, headers).end(body);
}

/** Malformed or timed-out input has no request object, so the response is written directly to the socket. */
export function answerClientError(error: { readonly code?: string | undefined }, socket: Socket): void {
  if (error.code === "ECONNRESET" || !socket.writable) {
    socket.destroy();
    return;
  }
  const { status, body } = clientProblem(error.code);
  const text = JSON.stringify(body);
  const head = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
    "Content-Type: application/json; charset=utf-8",
    `Content-Length: ${Buffer.byteLength(text)}`,
    "Connection: close",
  ];
  socket.end(`${head.join("\r\n")}\r\n\r\n${text}`);
}

function clientProblem(code: string | undefined): ErrorAnswer {
  switch (code) {
    case "ERR_HTTP_REQUEST_TIMEOUT":
      return refusal("request-timeout");
    case "HPE_HEADER_OVERFLOW":
      return refusal("headers-too-large");
    default:
      return refusal("bad-request", {
        message: "This is not an HTTP request.",
        hint: "Speak HTTP/1.1 on this port.",
      });
  }
}

function notFound(routes: readonly Route[], request: FastifyRequest, reply: FastifyReply): FastifyReply {
  const path = request.url.split("?", 1)[0]!;
  const others = [
    ...new Set(routes.filter((route) => route.path.test(path)).map(({ method }) => method)),
  ].sort();
  if (others.length === 0)
    return sendError(reply, refusal("not-found", { message: `There is no ${path}.`, hint: hintFor(path) }));
  const allowed = others.join(", ");
  void reply.header("allow", allowed);
  if (request.method === "OPTIONS") return reply.code(204).send();
  const message = `${path} does not support ${request.method}.`;
  return sendError(reply, refusal("method-not-allowed", { message, hint: `Use ${allowed}.` }));
}
