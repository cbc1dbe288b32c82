/**
 * Reads the commands of a request in Upstash's REST protocol.
 *
 * A failed command gets status 400. Strings are UTF-8, unless the header `Upstash-Encoding: base64` or
 * `Upstash-Response-Format: resp2` asks for their bytes. Once a request's replies exceed
 * `limits.maxPipelinedBytes`, its remaining commands get the error `unknown`.
 */
import { Failure } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { endOfString, MAX_JSON_VALUES, QUOTE } from "../json.ts";

/** They are all dispatched in one turn. */
const MAX_COMMANDS = 10_000;

const NOT_A_COMMAND = new Failure("ERR a command is an array of strings, numbers and booleans");
const NOT_A_BATCH = new Failure(`ERR the body must be an array of 1 to ${MAX_COMMANDS} commands`);
export const TOO_MANY_VALUES = new Failure(
  `ERR a request may have ${MAX_JSON_VALUES} arguments: send it in parts`,
);

/** Digits, signs, the point and the exponent's letter. */
const inNumber = (byte: number): boolean =>
  (byte >= 0x30 && byte <= 0x39) || byte === 0x2d || byte === 0x2b || byte === 0x2e || (byte | 0x20) === 0x65;

/** Every integer with fewer digits fits a double. */
const LONG_INTEGER_DIGITS = 16;
const INTEGER = /^-?[1-9]\d*$/;

/** The body's text, in which integers that a double could round are strings. */
function prepare(body: Buffer): string {
  let text = "";
  let copied = 0;
  for (let at = 0; at < body.length; at++) {
    const byte = body[at]!;
    if (byte === QUOTE) at = endOfString(body, at);
    else if (inNumber(byte)) {
      const start = at;
      while (at + 1 < body.length && inNumber(body[at + 1]!)) at++;
      if (at + 1 - start < LONG_INTEGER_DIGITS) continue;
      const number = body.toString("latin1", start, at + 1);
      if (!INTEGER.test(number)) continue;
      text += `${body.toString("utf8", copied, start)}"${number}"`;
      copied = at + 1;
    }
  }
  return text + body.toString("utf8", copied);
}

function parse(body: Buffer): unknown {
  try {
    return JSON.parse(prepare(body));
  } catch (error) {
    if (error instanceof SyntaxError) return new Failure(`ERR the body is not JSON: ${error.message}`);
    throw error;
  }
}

const isWord = (word: unknown): boolean => ["string", "number", "boolean"].includes(typeof word);

function wordsOf(value: unknown): Args | Failure {
  if (value instanceof Failure) return value;
  if (!Array.isArray(value) || value.length === 0 || !value.every(isWord)) return NOT_A_COMMAND;
  return value.map((word) => Buffer.from(String(word)));
}

/** `["SET", "a", 1]` */
export const commandInBody = (body: Buffer): Args | Failure => wordsOf(parse(body));

/** `[["SET", "a", 1], ["GET", "a"]]`. A malformed command does not spoil the others. */
export function commandsInBody(body: Buffer): readonly (Args | Failure)[] | Failure {
  const value = parse(body);
  if (value instanceof Failure) return value;
  const isBatch = Array.isArray(value) && value.length > 0 && value.length <= MAX_COMMANDS;
  return isBatch && value.every(Array.isArray) ? value.map(wordsOf) : NOT_A_BATCH;
}

/** `set/a?EX=10` with the body `1`: the segments, then the body, then the names and values of the query. */
export function commandInPath(path: string, query: string, body: Buffer): Args {
  // The router has refused paths that cannot be decoded.
  const segments = path.split("/").map((segment) => Buffer.from(decodeURIComponent(segment)));
  const options = [...new URLSearchParams(query)]
    // Upstash takes a token there. Kvorum does not, and must not store it as an argument.
    .filter(([name]) => name !== "_token")
    .flatMap(([name, value]) => (value === "" ? [name] : [name, value]));
  return [...segments, ...(body.length > 0 ? [body] : []), ...options.map((word) => Buffer.from(word))];
}
