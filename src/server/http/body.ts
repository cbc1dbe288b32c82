/**
 * Reads request bodies. A rejected body is answered immediately but still drained, or a client that is still
 * sending would see a broken connection instead of the response. Parsers therefore return the rejection
 * (`HttpProblem`) as the body: fastify closes the connection after an error.
 */
import { isAscii } from "node:buffer";
import type { IncomingHttpHeaders, ServerResponse } from "node:http";
import type { Readable, Transform } from "node:stream";
import { createBrotliDecompress, createGunzip, createInflate } from "node:zlib";
import type { FastifyInstance, FastifyRequest } from "fastify";
import { decodeText, TextError } from "../../core/text/text.ts";
import type { Transfers } from "../listeners/transfers.ts";
import { LARGE_UPLOAD_BYTES, type UploadTurn } from "../listeners/upload-turns.ts";
import { admitsJson, MAX_JSON_VALUES } from "./json.ts";
import { HttpProblem, httpProblem, problem } from "./problems.ts";

declare module "fastify" {
  interface FastifyRequest {
    /** For parsers, to which fastify gives only the request. */
    response: ServerResponse;
  }
  interface FastifyInstance {
    transfers: Transfers;
  }
}

const UNPACK: Readonly<Record<string, () => Transform>> = {
  gzip: createGunzip,
  "x-gzip": createGunzip,
  deflate: createInflate,
  br: createBrotliDecompress,
};

/** For the turn of a large body of unknown length. With its limit instead, one slow sender would fill a small node's room. */
const ASSUMED_BYTES = 4 * 1024 * 1024;

/** Less than the silence after which the server closes a connection. */
const MAX_WAIT_MS = 20_000;

export interface BodyLimit {
  /** The limit in bytes, after decompression. */
  readonly bytes: number;
  /** What the limit applies to, for messages: `'carts'`, `a request`. */
  readonly of: string;
}

/** To be called before the routes are made. */
export function refuseBodies(app: FastifyInstance): void {
  app.decorateRequest("response");
  app.addHook("preParsing", (request, reply, payload, done) => {
    request.response = reply.raw;
    done(null, payload);
  });
  app.addHook("preValidation", async ({ body }) => {
    if (body instanceof HttpProblem) throw body;
  });
  // Likewise for any response sent before the body ends: a closing connection stays open until both are
  // complete.
  app.addHook("onSend", async ({ raw: request }, { raw: response }, payload) => {
    if (request.complete || response.shouldKeepAlive) return payload;
    response.shouldKeepAlive = true;
    const close = (): void => {
      if (request.complete && response.writableFinished) request.socket.end();
    };
    request.once("end", close);
    response.once("finish", close);
    return payload;
  });
}

/** No more than the limit is held in memory, whatever is sent. A large body waits for its turn. Never rejects. */
export function readBody(
  payload: Readable,
  { headers, response, server }: FastifyRequest,
  limit: BodyLimit,
): Promise<Buffer | HttpProblem> {
  return new Promise((resolve) => {
    const encoding = headers["content-encoding"]?.trim().toLowerCase() ?? "";
    const isPlain = encoding === "" || encoding === "identity";
    const unpack = Object.hasOwn(UNPACK, encoding) ? UNPACK[encoding]!() : null;
    const source = unpack ?? payload;
    const chunks: Buffer[] = [];
    const stated =
      isPlain && headers["content-length"] !== undefined ? Number(headers["content-length"]) : null;
    let length = 0;
    let turn: UploadTurn | undefined;
    const awaitTurn = (): void => {
      turn = server.transfers.uploads.join(stated ?? ASSUMED_BYTES, () => source.resume());
      response.once("close", turn.end);
      if (!turn.isWaiting) return;
      source.pause();
      const timer = setTimeout(() => turn!.isWaiting && refuse(noTurn()), MAX_WAIT_MS);
      response.once("close", () => clearTimeout(timer));
    };
    const refuse = (why: HttpProblem): void => {
      source.off("data", onData);
      if (unpack !== null) payload.unpipe(unpack);
      unpack?.destroy();
      payload.resume();
      resolve(why);
    };
    const onData = (chunk: Buffer): void => {
      length += chunk.length;
      if (length > limit.bytes) return refuse(tooLarge(limit));
      chunks.push(chunk);
      if (turn === undefined && (stated ?? length) >= LARGE_UPLOAD_BYTES) awaitTurn();
    };
    payload.once("error", () => refuse(problem("bad-request", "The body is incomplete.")));
    if (!isPlain && unpack === null) {
      refuse(
        unsupported(
          `The encoding ${encoding} is not supported.`,
          `Send the body plain, or compressed with gzip.`,
        ),
      );
      return;
    }
    if (stated !== null && stated > limit.bytes) {
      refuse(tooLarge(limit));
      return;
    }
    unpack?.once("error", () => refuse(problem("bad-request", `The body is not valid ${encoding}.`)));
    source.on("data", onData);
    source.once("end", () => resolve(Buffer.concat(chunks.splice(0), length)));
    if (unpack !== null) payload.pipe(unpack);
  });
}

const noTurn = (): HttpProblem =>
  problem("overloaded", "Other large uploads have left no room for this one (limits.maxBufferedBytes).");

const tooLarge = ({ bytes, of }: BodyLimit): HttpProblem =>
  problem(
    "too-large",
    `The body exceeds ${bytes} bytes, the limit of ${of}.`,
    "Send less at once. A keyspace's limit is raised by kvorum keyspace alter.",
  );

const unsupported = (message: string, hint: string): HttpProblem =>
  httpProblem("unsupported-media-type", { message, hint });

export const JSON_TYPE = "application/json";

/** The media type without its parameters; "": there is none. */
export function typeOf({ "content-type": type = "" }: IncomingHttpHeaders): string {
  return type.split(";", 1)[0]!.trim().toLowerCase();
}

/**
 * Parses a JSON body; undefined if there is none. Content types that an HTML form can send are never treated
 * as JSON.
 */
export async function parseJson(
  body: Buffer,
  { headers, response }: Pick<FastifyRequest, "headers" | "response">,
): Promise<unknown> {
  if (body.length === 0) return undefined;
  const type = typeOf(headers);
  if (type !== "" && type !== JSON_TYPE && !/^application\/.+\+json$/.test(type))
    return unsupported(`The body is ${type}, not ${JSON_TYPE}.`, `Set content-type: ${JSON_TYPE}.`);
  const charset = /;\s*charset\s*=\s*"?([^\s";]+)/i.exec(headers["content-type"] ?? "")?.[1] ?? "utf-8";
  // Some libraries name ISO-8859-1 by default. ASCII means the same there.
  if (!/^utf-?8$/i.test(charset) && !isAscii(body))
    return unsupported(
      `The body is in ${charset}, not UTF-8.`,
      "Send it as UTF-8, with charset=utf-8 or none.",
    );
  if (!(await admitsJson(body, response)))
    return problem("too-large", `The body has more than ${MAX_JSON_VALUES} values.`, "Send less at once.");
  try {
    return JSON.parse(decodeText(body));
  } catch (error) {
    if (error instanceof SyntaxError)
      return problem("bad-request", `The body is not JSON: ${error.message}.`);
    if (error instanceof TextError)
      return problem("bad-request", `The body cannot be read: ${error.message}.`);
    throw error;
  }
}
