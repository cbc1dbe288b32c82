/**
 * Bodies of requests. One that is refused is answered at once, and read to its end all the same, though not kept: a client that still
 * sends would otherwise meet a broken connection, and not the answer. So a parser gives the refusal in the place of the body
 * (`HttpProblem`): after an error, fastify closes the connection.
 */
import type { IncomingHttpHeaders } from "node:http";
import type { Readable, Transform } from "node:stream";
import { createBrotliDecompress, createGunzip, createInflate } from "node:zlib";
import type { FastifyInstance } from "fastify";
import { decodeText, TextError } from "../../core/text.ts";
import { HttpProblem, httpProblem, problem } from "./problems.ts";

const UNPACK: Readonly<Record<string, () => Transform>> = {
  gzip: createGunzip,
  "x-gzip": createGunzip,
  deflate: createInflate,
  br: createBrotliDecompress,
};

export interface BodyLimit {
  /** Unpacked. */
  readonly bytes: number;
  /** What takes no more: `'carts'`, `a request`. */
  readonly of: string;
}

/** To be called before the routes are made. */
export function refuseBodies(app: FastifyInstance): void {
  app.addHook("preValidation", async ({ body }) => {
    if (body instanceof HttpProblem) throw body;
  });
  // The same for every answer that comes before the end of the body: a connection that is to close does so once both are over.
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

/** No more than the limit is held in memory, whatever is sent. Never rejects. */
export function readBody(
  payload: Readable,
  headers: IncomingHttpHeaders,
  limit: BodyLimit,
): Promise<Buffer | HttpProblem> {
  return new Promise((resolve) => {
    const encoding = headers["content-encoding"]?.trim().toLowerCase() ?? "";
    const isPlain = encoding === "" || encoding === "identity";
    const unpack = Object.hasOwn(UNPACK, encoding) ? UNPACK[encoding]!() : null;
    const source = unpack ?? payload;
    const chunks: Buffer[] = [];
    let length = 0;
    const refuse = (why: HttpProblem): void => {
      source.off("data", onData);
      if (unpack !== null) payload.unpipe(unpack);
      unpack?.destroy();
      payload.resume();
      resolve(why);
    };
    const onData = (chunk: Buffer): void => {
      length += chunk.length;
      if (length > limit.bytes) refuse(tooLarge(limit));
      else chunks.push(chunk);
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
    if (isPlain && Number(headers["content-length"] ?? 0) > limit.bytes) {
      refuse(tooLarge(limit));
      return;
    }
    unpack?.once("error", () => refuse(problem("bad-request", `The body is not valid ${encoding}.`)));
    source.on("data", onData);
    source.once("end", () => resolve(Buffer.concat(chunks, length)));
    if (unpack !== null) payload.pipe(unpack);
  });
}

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

/** What the body says; undefined: nothing. What a form of a web page can send is no JSON, whatever is in it. */
export function parseJson(body: Buffer, headers: IncomingHttpHeaders): unknown {
  if (body.length === 0) return undefined;
  const type = typeOf(headers);
  if (type !== "" && type !== JSON_TYPE && !/^application\/.+\+json$/.test(type))
    return unsupported(`The body is ${type}, not ${JSON_TYPE}.`, `Set content-type: ${JSON_TYPE}.`);
  try {
    return JSON.parse(textOf(body, headers));
  } catch (error) {
    if (error instanceof SyntaxError)
      return problem("bad-request", `The body is not JSON: ${error.message}.`);
    if (error instanceof TextError)
      return problem("bad-request", `The body cannot be read: ${error.message}.`);
    if (error instanceof RangeError || error instanceof TypeError)
      return problem("bad-request", `The body is not in the charset that its content-type names.`);
    throw error;
  }
}

/** By the `charset` of the content type, if that is an old one; Unicode shows by itself in which form it is. */
function textOf(body: Buffer, { "content-type": type = "" }: IncomingHttpHeaders): string {
  const charset = /;\s*charset\s*=\s*"?([^\s";]+)/i.exec(type)?.[1] ?? "utf-8";
  return /^(utf|unicode)/i.test(charset)
    ? decodeText(body)
    : new TextDecoder(charset, { fatal: true }).decode(body);
}
