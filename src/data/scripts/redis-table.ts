/** The `redis` table of scripts and functions. */
import { binaryBytes } from "../../core/bytes.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import {
  allocate,
  charge,
  LuaError,
  type Results,
  type Routine,
  toNumber,
  type Value,
} from "../lua/index.ts";
import { type Protocol, raise, tableWith, textOf, toLua } from "./conversions.ts";
import { sha1 } from "./sha1.ts";

/** The script that is running. */
export interface Caller {
  protocol: Protocol;
  /** Undefined: the command has to wait, and `awaitReply` must follow. */
  call(words: readonly Value[]): Reply | undefined;
  awaitReply(then: (reply: Reply) => Value): Routine;
  mayCall(words: readonly Value[]): boolean | Failure;
  log(level: number, text: string): void;
}

const STEPS_PER_CALL = 20;
const STEPS_PER_DIGEST = 150;
const MAX_LOGGED_BYTES = 1024;
const WRONG_ARGUMENTS = "ERR wrong number or type of arguments";

/** The fields of the `redis` table that a library sees while loading, besides `register_function`. */
export function basicFields(log: Caller["log"]): Record<string, Value> {
  return {
    REDIS_VERSION: "7.0.15",
    REDIS_VERSION_NUM: 0x07_00_0f,
    LOG_DEBUG: 0,
    LOG_VERBOSE: 1,
    LOG_NOTICE: 2,
    LOG_WARNING: 3,
    log: (first, ...rest) => {
      if (rest.length === 0) raise("redis.log() requires two arguments or more.");
      const level = Math.trunc(toNumber(first) ?? raise("First argument must be a number (log level)."));
      if (!(level >= 0 && level <= 3)) raise("Invalid debug level.");
      charge(STEPS_PER_CALL * rest.length);
      const parts = rest.flatMap((part) => textOf(part)?.slice(0, MAX_LOGGED_BYTES) ?? []);
      log(level, parts.join(" ").slice(0, MAX_LOGGED_BYTES));
      return [];
    },
  };
}

/**
 * What entries see once all nodes are upgraded: the version that INFO reports, and the fields of Valkey, which
 * calls the table `server` and keeps `redis` as another name.
 */
export const UPGRADED_FIELDS = {
  REDIS_VERSION: "7.4.0",
  REDIS_VERSION_NUM: 0x07_04_00,
  SERVER_NAME: "kvorum",
  VALKEY_VERSION: "7.4.0",
  VALKEY_VERSION_NUM: 0x07_04_00,
};

export function redisFields(caller: () => Caller): Record<string, Value> {
  const answer = (reply: Reply, raises: boolean): Value => {
    const value = toLua(reply, caller().protocol);
    if (raises && reply instanceof Failure) throw new LuaError(value);
    return value;
  };
  const answerLater = (raises: boolean): Routine => caller().awaitReply((reply) => answer(reply, raises));
  const command = (words: readonly Value[], raises: boolean): Results => {
    charge(STEPS_PER_CALL);
    const reply = caller().call(words);
    return reply === undefined ? answerLater(raises) : answer(reply, raises);
  };
  return {
    ...basicFields((level, text) => caller().log(level, text)),
    call: (...words) => command(words, true),
    pcall: (...words) => command(words, false),
    acl_check_cmd: (...words) => {
      charge(STEPS_PER_CALL);
      const verdict = caller().mayCall(words);
      if (verdict instanceof Failure) throw new LuaError(toLua(verdict, 2));
      return verdict;
    },
    setresp: (...args) => {
      if (args.length !== 1) raise("redis.setresp() requires one argument.");
      const version = Math.trunc(toNumber(args[0]) ?? 0);
      if (version !== 2 && version !== 3) raise("RESP version must be 2 or 3.");
      caller().protocol = version;
      return [];
    },
    error_reply: (...args) => tableWith("err", isOneString(args) ? errorText(args[0]) : WRONG_ARGUMENTS),
    status_reply: (...args) =>
      isOneString(args) ? tableWith("ok", args[0]) : tableWith("err", WRONG_ARGUMENTS),
    sha1hex: (...args) => {
      if (args.length !== 1) raise("wrong number of arguments");
      const text = textOf(args[0]) ?? "";
      charge(STEPS_PER_DIGEST + text.length);
      return sha1(binaryBytes(text));
    },
    // Every write is replicated, and there is no debugger.
    REPL_NONE: 0,
    REPL_AOF: 1,
    REPL_SLAVE: 2,
    REPL_REPLICA: 2,
    REPL_ALL: 3,
    replicate_commands: () => true,
    set_repl: (...args) => {
      if (args.length !== 1) raise("redis.set_repl() requires two arguments.");
      if (((toNumber(args[0]) ?? 0) & ~3) !== 0)
        raise("Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
      return [];
    },
    breakpoint: () => false,
    debug: () => [],
  };
}

const isOneString = (args: Value[]): args is [string] => args.length === 1 && typeof args[0] === "string";

/** The first of several words is the error's code. */
function errorText(given: string): string {
  charge(STEPS_PER_CALL + given.length);
  allocate(given.length);
  const text = given.replace(/^-/, "");
  const space = text.indexOf(" ");
  const sentence = /[^\r\n](?:.*[^\r\n])?/s.exec(text.slice(space + 1))?.[0] ?? "";
  return `${space < 0 ? "ERR" : text.slice(0, space)} ${sentence}`;
}
