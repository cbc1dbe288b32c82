/** Reads the commands of a request in Upstash's REST protocol. */
import { Failure } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";

/** They are all dispatched in one turn. */
const MAX_COMMANDS = 10_000;
/** A word of two bytes in the body takes a hundred in memory. */
const MAX_WORDS = 1_000_000;

const NOT_A_COMMAND = new Failure("ERR a command is an array of strings, numbers and booleans");
const NOT_A_BATCH = new Failure(`ERR the body must be an array of 1 to ${MAX_COMMANDS} commands`);
const TOO_MANY_WORDS = new Failure(`ERR a request may have ${MAX_WORDS} arguments: send it in parts`);

const STRING_OR_INTEGER = /"[^"\\]*(?:\\.[^"\\]*)*"|(?<![\d.eE+-])-?\d{16,}(?![\d.eE])/g;

function hasTooManyWords(items: readonly unknown[]): boolean {
  let words = 0;
  return items.some((item) => (words += Array.isArray(item) ? item.length : 1) > MAX_WORDS);
}

/** Integers that a double would round become strings. */
function parse(body: Buffer): unknown {
  const text = body.toString();
  try {
    const value: unknown = JSON.parse(text);
    const isRounded = (word: unknown): boolean => typeof word === "number" && Math.abs(word) >= 2 ** 53;
    if (!Array.isArray(value)) return value;
    if (hasTooManyWords(value)) return TOO_MANY_WORDS;
    if (!value.flat().some(isRounded)) return value;
    return JSON.parse(text.replace(STRING_OR_INTEGER, (token) => (token[0] === '"' ? token : `"${token}"`)));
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
