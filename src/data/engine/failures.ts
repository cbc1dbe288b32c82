/** Error replies, with Redis 7.0's texts or from Kvorum's error table. Constant replies are shared. */
import { CodecError } from "../../core/bytes.ts";
import { tooLarge } from "../../core/reasons.ts";
import { type ErrorCode, ERRORS, hintFor, MAY_BE_DONE, NOT_DONE } from "../../core/errors.ts";
import { Failure } from "../../core/reply.ts";

export const WRONG_TYPE = new Failure("WRONGTYPE Operation against a key holding the wrong kind of value");
export const SYNTAX_ERROR = new Failure("ERR syntax error");
export const NOT_AN_INTEGER = new Failure("ERR value is not an integer or out of range");
export const NOT_A_FLOAT = new Failure("ERR value is not a valid float");
export const OUT_OF_RANGE = new Failure("ERR value is out of range");
export const NOT_POSITIVE = new Failure("ERR value is out of range, must be positive");
export const WOULD_OVERFLOW = new Failure("ERR increment or decrement would overflow");
export const WOULD_BE_NAN = new Failure("ERR increment would produce NaN or Infinity");
export const WRONG_ARITY_IN_SCRIPT = new Failure(
  "ERR Wrong number of args calling Redis command from script",
);
export const NO_SUCH_KEY = new Failure("ERR no such key");
export const VALUE_TOO_LARGE = tooLarge("value", " (proto-max-bulk-len)");
export const COLLECTION_TOO_LARGE = tooLarge("collection", " to be read at once; use SSCAN or HSCAN");
export const COUNT_TOO_LARGE = tooLarge("reply", "; ask for fewer");

export function wrongArity(command: string): Failure {
  return new Failure(`ERR wrong number of arguments for '${command}' command`);
}

export function invalidExpireTime(command: string): Failure {
  return new Failure(`ERR invalid expire time in '${command}' command`);
}

export function outsideRange(min: string, max: string): Failure {
  return new Failure(`ERR value is out of range, value must between ${min} and ${max}`);
}

/** Returns what `decode` does, or for a `CodecError` the failure "ERR not `what`". */
export function unlessMalformed<T>(what: string, decode: () => T): T | Failure {
  try {
    return decode();
  } catch (error) {
    if (error instanceof CodecError) return new Failure(`ERR not ${what}: ${error.message}`);
    throw error;
  }
}

/** A client's own word inside an error text, as Redis prints it: up to the first NUL, without line breaks. */
export function quoted(word: string): string {
  return untilNul(word).replace(/[\r\n]/g, " ");
}

/** Like `quoted`, for a word at the end of the error, where Redis trims line breaks. */
export function quotedAtEnd(word: string): string {
  return quoted(untilNul(word).replace(/[\r\n]+$/, ""));
}

export function untilNul(word: string): string {
  const end = word.indexOf("\0");
  return end < 0 ? word : word.slice(0, end);
}

/** Errors with a Redis equivalent use Redis' prefix, which clients already know. */
const PREFIXES: Partial<Record<ErrorCode, string>> = {
  "bad-request": "ERR",
  "wrong-type": "WRONGTYPE",
  "cross-shard": "CROSSSLOT",
  "no-leader": "CLUSTERDOWN",
  "unknown-keyspace": "ERR",
  unauthenticated: "NOAUTH",
  forbidden: "NOPERM",
  "too-large": "ERR",
};

/**
 * Formats a Kvorum error for Redis clients: upper-case prefix, message, whether it is definite, and a hint.
 */
export function failureReply(code: ErrorCode, detail = "", ownHint?: string): Failure {
  const row = ERRORS[code];
  const text = detail === "" ? row.sentence : detail;
  const prefix = PREFIXES[code] ?? code.toUpperCase().replaceAll("-", "");
  const certainty = row.definite ? NOT_DONE : MAY_BE_DONE;
  return new Failure(`${prefix} ${text} ${certainty} ${ownHint ?? hintFor(row, text)}`.trimEnd(), code);
}

/**
 * A failure that a shard may store as the reply to a request. Replicas of all versions must store the same
 * bytes, so it ends with the error table's hint; `hintOf` replaces the hint where it does not apply.
 */
export const storedFailure = (code: ErrorCode, detail: string): Failure =>
  failureReply(code, detail, ERRORS[code].hint);

/** A key (a binary string) inside a sentence, as redis-cli prints it; a long one is cut. */
export function textOfKey(key: string): string {
  return `"${escapedKey(key.slice(0, 200))}${key.length > 200 ? "..." : ""}"`;
}

export function escapedKey(key: string): string {
  const escaped = (char: string): string => `\\x${char.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return key.replace(/[^ -~]|["\\]/g, escaped);
}

/** The details of `damaged` for keys that a comparison has closed. A listing may be that of another key's owner. */
export const closedAsDamaged = (key: string): string =>
  `The key ${textOfKey(key)} is closed, since a comparison of replicas has found it damaged.`;
export const MAY_REACH_DAMAGE = "This may reach keys that are closed as damaged.";
