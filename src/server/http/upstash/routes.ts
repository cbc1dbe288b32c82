/**
 * Upstash's REST protocol. Each request is one short connection to the Redis endpoint.
 *
 *   POST      /v1/redis                    one command in the body
 *   GET, POST /v1/redis/set/key/value      one command in the path
 *   POST      /v1/redis/pipeline           several commands
 *   POST      /v1/redis/multi-exec         several commands as a transaction
 *   GET, POST /v1/redis/subscribe/channel  server-sent events; also `psubscribe`
 *
 * The same paths work without `/v1/redis`. They are rewritten before routing, so that they pass the same
 * checks of host, origin and login, and no catch-all route hides a mistyped path.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import { getOrInsert } from "../../../core/algorithms/maps.ts";
import {
  Double,
  Failure,
  MapReply,
  NestedMap,
  NullArray,
  type Reply,
  SetReply,
  Status,
} from "../../../core/reply.ts";
import { replyText } from "../../../core/text/double-text.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { takenBytesOf } from "../../../api/socket/taken-bytes.ts";
import { fullName } from "../../resp/command-facts.ts";
import type { LocalListener } from "../../resp/local-client.ts";
import { commandTable } from "../../resp/server.ts";
import { bulks } from "../../resp/values.ts";
import { ReplyWriter } from "../../resp/writer.ts";
import type { Authentication } from "../access/authentication.ts";
import { readBody } from "../body.ts";
import { entryOf, selectsOtherDatabase } from "../commands/manual.ts";
import type { CommandOptions } from "../commands/routes.ts";
import type { ErrorBody } from "../errors.ts";
import { beginStream, HEARTBEAT_MS } from "../event-stream.ts";
import { admitsJson } from "../json.ts";
import { httpProblem, problem } from "../problems.ts";
import { commandInBody, commandInPath, commandsInBody, TOO_MANY_VALUES } from "./requests.ts";

export const UPSTASH_PATH = "/v1/redis";

const BODY = { bytes: 32 * 1024 * 1024, of: "a request in Upstash's protocol" };
const NO_BODY = Buffer.alloc(0);

/** An OK would let the caller's next request, such as a FLUSHDB, run in database 0 unawares. */
const LAST_SELECT = new Failure(
  "ERR each HTTP request begins in database 0: send SELECT in one pipeline with its commands",
);

type Run = (commands: readonly Args[], listener?: LocalListener) => Promise<readonly Reply[]>;

/** The URL by which a request is routed. No other route begins with the name of a command. */
export function rewriteUpstashUrl({ method, url = "/" }: IncomingMessage): string {
  if (url.startsWith("/v1/")) return url;
  const first = /^\/([^/?]*)/.exec(url)?.[1];
  if (first === undefined) return url;
  const isOurs =
    first === ""
      ? method === "POST"
      : first === "pipeline" || first === "multi-exec" || commandTable().commands.named(first) !== undefined;
  return isOurs ? UPSTASH_PATH + url : url;
}

export function serveUpstash(
  app: FastifyInstance,
  authentication: Authentication,
  { resp }: CommandOptions,
): void {
  const subscriptions = new Set<ServerResponse>();
  app.addHook("preClose", async () => {
    for (const stream of subscriptions) stream.destroy();
  });

  const handler = async (request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> => {
    // A link or an image makes a browser send a GET, even with a cached Basic login, but never this header.
    if (request.method === "GET" && !/^bearer /i.test(request.headers.authorization ?? "")) {
      const message = "A command by GET needs the header Authorization: Bearer.";
      throw problem("unauthenticated", message, "Any token will do while the cluster has no users.");
    }
    authentication.demandUnlocked(request);
    const endpoint = resp?.() ?? null;
    if (endpoint === null) throw problem("contradiction", "The Redis port of this node is not open.");
    const stop = new AbortController();
    reply.raw.once("close", () => reply.raw.writableFinished || stop.abort());
    const { principal, address } = authentication.callerOf(request);
    const run: Run = (commands, listener) =>
      endpoint.run({ commands, principal: principal(), address, signal: stop.signal, listener });

    // The router also takes other spellings of the prefix, so count segments.
    const [, path = "", query = ""] =
      /^(?:\w+:\/\/[^/]*)?\/[^/]*\/[^/?]*\/?([^?#]*)\??([^#]*)/.exec(request.url) ?? [];
    const body = request.body instanceof Buffer ? request.body : NO_BODY;
    const isBatch = /^(pipeline|multi-exec)\/?$/.test(path);
    if ((isBatch || path === "") && !(await admitsJson(body, reply.raw)))
      return answer(reply, TOO_MANY_VALUES);
    if (isBatch) {
      const commands = commandsInBody(body);
      if (commands instanceof Failure) return answer(reply, commands);
      const replies = await (path.startsWith("pipeline") ? pipeline : transaction)(commands, run);
      return replies instanceof Failure ? answer(reply, replies) : answerAll(reply, replies);
    }
    const words = path === "" ? commandInBody(body) : commandInPath(path, query, body);
    if (/^p?subscribe\//i.test(path) && !(words instanceof Failure))
      return subscribe(reply, words, run, subscriptions);
    return answer(reply, (await pipeline([words], run))[0]!);
  };

  void app.register(async (inner) => {
    // `curl -d` calls its body a form. A real form of another origin is refused by its Origin header.
    inner.removeAllContentTypeParsers();
    inner.addContentTypeParser("*", async (request: FastifyRequest, payload: IncomingMessage) =>
      readBody(payload, request, BODY),
    );
    // Only the errors of the HTTP endpoint are sent as objects.
    inner.addHook("preSerialization", async (_request, _reply, { error }: ErrorBody) => ({
      error:
        `${error.code === "unauthenticated" ? "WRONGPASS" : "ERR"} ${error.message} ${error.hint}`.trim(),
    }));
    inner.addHook("preHandler", async ({ headers }) => {
      if (headers["idempotency-key"] !== undefined || headers["kvorum-fence"] !== undefined)
        throw httpProblem("bad-request", { message: "This route takes no idempotency key and no fence." });
    });
    inner.post(UPSTASH_PATH, handler);
    inner.route({ method: ["GET", "POST"], url: `${UPSTASH_PATH}/*`, exposeHeadRoute: false, handler });
  });
}

/** Refuses what changes or needs a connection that lasts. */
function admitted(words: Args | Failure, index: number, all: readonly unknown[]): Args | Failure {
  if (words instanceof Failure) return words;
  const command = commandTable().commands.find(words[0]!, 0, words[0]!.length);
  if (command === undefined || command.kind === "data") return words;
  const { name, effect } = entryOf(command, fullName(command, words.slice(1)));
  if (effect === "connection") return new Failure(`ERR ${name} is not available over HTTP`);
  // An earlier SELECT has to run, since a pipeline goes on after a refusal, and would do so in database 0.
  return index === all.length - 1 && selectsOtherDatabase(name, words) ? LAST_SELECT : words;
}

async function pipeline(given: readonly (Args | Failure)[], run: Run): Promise<readonly Reply[]> {
  const commands = given.map(admitted);
  const valid = commands.filter((command): command is Args => !(command instanceof Failure));
  const replies = valid.length === 0 ? [] : await run(valid);
  let next = 0;
  return commands.map((command) => (command instanceof Failure ? command : replies[next++]!));
}

/** A failure stands for the whole transaction. */
async function transaction(
  given: readonly (Args | Failure)[],
  run: Run,
): Promise<readonly Reply[] | Failure> {
  const commands = given.map(admitted);
  const malformed = commands.find((command) => command instanceof Failure);
  if (malformed !== undefined) return malformed;
  const replies = await run([bulks(["MULTI"]), ...(commands as readonly Args[]), bulks(["EXEC"])]);
  // The refusal of a queued command says more than the EXECABORT that follows it.
  return replies.find((reply) => reply instanceof Failure) ?? (replies.at(-1) as readonly Reply[]);
}

async function subscribe(
  reply: FastifyReply,
  words: Args,
  run: Run,
  open: Set<ServerResponse>,
): Promise<FastifyReply> {
  const { raw } = reply;
  const heartbeat = setInterval(() => open.has(raw) && raw.write(":\n\n"), HEARTBEAT_MS);
  const [failure] = await run([words], {
    hear(message) {
      // After `Connection: close`, fetch takes a broken stream for a complete one.
      if (!open.has(raw)) open.add(beginStream(reply, "keep-alive"));
      raw.write(sharedEventOf(message));
    },
    get unsentBytes() {
      return raw.writableLength;
    },
    get takenBytes() {
      return takenBytesOf(raw.socket);
    },
  }).finally(() => clearInterval(heartbeat));
  if (!open.delete(raw)) return answer(reply, failure!);
  // The protocol has no event for a gap, and a stream that ends well is no error to a client.
  raw.destroy();
  return reply;
}

const EVENTS = new WeakMap<readonly Reply[], Buffer>();

const sharedEventOf = (message: readonly Reply[]): Buffer =>
  getOrInsert(EVENTS, message, () => Buffer.from(eventOf(message)));

const answer = (reply: FastifyReply, result: Reply): FastifyReply =>
  send(reply.code(result instanceof Failure ? 400 : 200), [result], ([outcome]) => outcome!);

const answerAll = (reply: FastifyReply, results: readonly Reply[]): FastifyReply =>
  send(reply, results, (outcomes) => `[${outcomes.join(",")}]`);

function send(
  reply: FastifyReply,
  results: readonly Reply[],
  join: (outcomes: string[]) => string,
): FastifyReply {
  const { "upstash-encoding": encoding, "upstash-response-format": format } = reply.request.headers;
  void reply.header("cache-control", "no-store");
  if (format === "resp2") {
    const writer = new ReplyWriter();
    for (const result of results) writer.write(result, 2);
    return reply.type("application/octet-stream").send(Buffer.concat(writer.take()));
  }
  const outcomes = results.map((result) => outcomeOf(result, encoding === "base64" ? "base64" : "utf8"));
  return reply.type("application/json; charset=utf-8").send(join(outcomes));
}

// Replies as Upstash's JSON, in the shapes of RESP2. The text is built here, so that no integer is rounded.

type Encoding = "utf8" | "base64";

const decoded = (bytes: Uint8Array, encoding: Encoding): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString(encoding);

/** Statuses and errors quote arguments byte for byte. */
const bytesOfLine = (text: string): Buffer =>
  Buffer.from(text, /[\u0100-\uffff]/.test(text) ? "utf8" : "latin1");

function valueOf(reply: Reply, encoding: Encoding): string {
  if (reply === null || reply instanceof NullArray) return "null";
  if (typeof reply !== "object") return String(typeof reply === "boolean" ? Number(reply) : reply);
  if (reply instanceof Uint8Array) return JSON.stringify(decoded(reply, encoding));
  if (reply instanceof Status) return valueOf(bytesOfLine(reply.text), encoding);
  if (reply instanceof Failure) return valueOf(bytesOfLine(reply.message), encoding);
  if (reply instanceof Double) return valueOf(bytesOfLine(replyText(reply)), encoding);
  if (reply instanceof NestedMap) return valueOf(reply.pairs, encoding);
  if (reply instanceof MapReply) return valueOf(reply.pairs.flat(), encoding);
  const items = reply instanceof SetReply ? reply.members : reply;
  return `[${items.map((item) => valueOf(item, encoding)).join(",")}]`;
}

/** `{"result":…}` or `{"error":"…"}`. Clients expect errors and a sole OK as plain text. */
function outcomeOf(reply: Reply, encoding: Encoding): string {
  if (reply instanceof Failure) return `{"error":${valueOf(reply, "utf8")}}`;
  return `{"result":${valueOf(reply, reply instanceof Status && reply.text === "OK" ? "utf8" : encoding)}}`;
}

/** A message of a subscription. A line break would end the event, and let a publisher forge another. */
function eventOf(message: readonly Reply[]): string {
  const parts = message.map((part) =>
    part instanceof Uint8Array ? decoded(part, "utf8") : valueOf(part, "utf8"),
  );
  return `data: ${parts.join(",").replaceAll("\n", "\\n").replaceAll("\r", "\\r")}\n\n`;
}
