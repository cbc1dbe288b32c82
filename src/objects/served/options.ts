/** The options and limits of served objects. */
import { MAX_TIMEOUT_MS } from "../../client/calls/caller.ts";
import { checkOptions, type OptionNames } from "../../client/calls/check-options.ts";
import { nameText } from "../../client/calls/name-text.ts";
import type { ServingStatus } from "../../client/directory/member.ts";
import { encodeText } from "../../client/calls/utf8.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TraceHook } from "../classes/telemetry/trace.ts";
import type { AnyDependencies } from "../classes/types.ts";

/** The methods that only the server calls. */
export const HOOKS = ["onAlarm", "onConnect", "onMessage", "onClose"] as const;

export interface ObjectServerOptions<Dependencies extends unknown[] = never> {
  /** The arguments of the constructor, such as a pool. A field that holds one of these objects is not stored. */
  readonly dependencies?: Readonly<Dependencies>;
  /** Where `kvorum proxy` reaches this server. Calls need none. */
  readonly url?: string;
  /** Begins the server's name in the directory, which ends with a random part. Default: `server`. */
  readonly name?: string;
  /** Its share of new objects, relative to the others. Default 1. */
  readonly weight?: number;
  /**
   * Milliseconds of silence on an open connection after which other servers take over this one's objects.
   * Default 3000. It grows with the round trip, and to twice the process's longest recent pause, up to `ttl`.
   * A server whose connection closes is replaced without this wait.
   */
  readonly suspectAfter?: Millis;
  /**
   * The lease in milliseconds: how long it keeps its objects while no server reaches the cluster. Default 10
   * 000.
   */
  readonly ttl?: Millis;
  /** Milliseconds without calls and sockets after which an object is put away. Default 60 000. */
  readonly idle?: Millis;
  /** Milliseconds after which a method that has not ended fails, and changes nothing. Default 30 000. */
  readonly methodTimeout?: Millis;
  /** Milliseconds that a stream may wait for its next item, or for its reader. Default 300 000. */
  readonly streamTimeout?: Millis;
  /**
   * Gets the errors that have no caller: of alarms, sockets, loading and leases. Default: `console.error`.
   * That of an object is an `ObjectError`. A load that keeps failing is reported once a minute.
   */
  readonly onError?: (error: unknown) => void;
  readonly onStatus?: (status: ServingStatus) => void;
  /**
   * Wraps each run of a method in a span. It calls `run` at once, which resolves after the commit and never
   * rejects. It cannot delay or fail the method, and its own errors go to `onError`.
   */
  readonly trace?: TraceHook;
  /** Whether `metrics()` names the objects at which most calls wait. Default: false, since names may be private. */
  readonly namesInMetrics?: boolean;
}

const SERVER_OPTIONS: OptionNames<ObjectServerOptions> = {
  dependencies: "args deps inject",
  url: "address",
  name: "",
  weight: "",
  suspectAfter: "failover failoverTimeout",
  ttl: "lease",
  idle: "idleTimeout",
  methodTimeout: "timeout callTimeout",
  streamTimeout: "",
  onError: "error",
  onStatus: "status",
  trace: "tracer tracing span",
  namesInMetrics: "",
};

const DEFAULT_SUSPECT_AFTER_MS = 3_000;
const DEFAULT_TTL_MS = 10_000;
const DEFAULT_IDLE_MS = 60_000;
const DEFAULT_METHOD_TIMEOUT_MS = 30_000;
const DEFAULT_STREAM_TIMEOUT_MS = 300_000;
export const KEPT_REPLY_LIFETIME_MS = 24 * 3_600_000;
export const DEFAULT_CALL_TIMEOUT_MS = 30_000;

/** Unsettled calls of one client in one keyspace. */
export const MAX_OPEN_CALLS = 65_536;
/** Calls and events that wait at one object, and the bytes of those that wait at one server. */
export const MAX_QUEUED_CALLS = 16_384;
export const MAX_QUEUED_BYTES = 256 * 2 ** 20;
/** Open at one server. */
export const MAX_STREAMS = 16_384;

const MAX_NAME_BYTES = 512;
const MAX_KEY_BYTES = 256;

export type ServerTerms = ObjectServerOptions<AnyDependencies> &
  Required<
    Pick<
      ObjectServerOptions,
      "name" | "suspectAfter" | "ttl" | "idle" | "methodTimeout" | "streamTimeout" | "onError" | "onStatus"
    >
  >;

/** Checks what the directory does not, and fills in the defaults. */
export function termsOf(options: ObjectServerOptions<AnyDependencies>, keyspace: string): ServerTerms {
  // If it were only warned of, the program's alerts would stop.
  if ("onErrorWithSource" in options)
    throw new KvorumError(
      "bad-request",
      "Replace onErrorWithSource by onError, whose errors have keyspace, object, method and cause.",
    );
  checkOptions(options, SERVER_OPTIONS);
  const { name = "server", ttl = DEFAULT_TTL_MS, idle = DEFAULT_IDLE_MS } = options;
  const { methodTimeout = DEFAULT_METHOD_TIMEOUT_MS, onStatus = () => undefined } = options;
  const { onError = (error) => console.error("kvorum: objects of %s:", keyspace, error) } = options;
  if (typeof name !== "string" || !/^[\w.:@-]{1,64}$/.test(name))
    throw new KvorumError("bad-request", "A server's name has 1 to 64 letters, digits and any of . : @ _ -");
  if (typeof onError !== "function" || typeof onStatus !== "function")
    throw new KvorumError("bad-request", "onError and onStatus are functions.");
  if (options.trace !== undefined && typeof options.trace !== "function")
    throw new KvorumError("bad-request", "trace is a function.");
  checkedDuration("methodTimeout", methodTimeout);
  const streamTimeout = checkedDuration("streamTimeout", options.streamTimeout ?? DEFAULT_STREAM_TIMEOUT_MS);
  const suspectAfter = checkedDuration("suspectAfter", options.suspectAfter ?? DEFAULT_SUSPECT_AFTER_MS);
  if (suspectAfter < 100 || ttl < 100)
    throw new KvorumError("bad-request", "suspectAfter and ttl are at least 100 ms.");
  return { ...options, name, suspectAfter, ttl, idle, methodTimeout, streamTimeout, onError, onStatus };
}

export function checkedName(given: string): string {
  const name = nameText(given, "An object's name");
  if (/^[ -~]{1,512}$/.test(name)) return name;
  if (name !== "" && !name.includes("\0") && encodeText(name).length <= MAX_NAME_BYTES) return name;
  throw new KvorumError("bad-request", `An object's name has 1 to ${MAX_NAME_BYTES} bytes, and no NUL.`);
}

export function checkedKey(given: string | undefined): string | undefined {
  if (given === undefined) return undefined;
  const key = nameText(given, "An idempotency key");
  if (key !== "" && !key.includes("\0") && encodeText(key).length <= MAX_KEY_BYTES) return key;
  throw new KvorumError("bad-request", `An idempotency key has 1 to ${MAX_KEY_BYTES} bytes, and no NUL.`);
}

export function checkedDuration(option: string, value: Millis): Millis {
  if (typeof value === "number" && value > 0 && value <= MAX_TIMEOUT_MS) return value;
  throw new KvorumError(
    "bad-request",
    `${option} is a number of milliseconds above 0, and at most ${MAX_TIMEOUT_MS}.`,
  );
}
