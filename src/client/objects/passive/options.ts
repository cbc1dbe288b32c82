/** The options and limits of served objects. */
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/machine.ts";
import { MAX_TIMEOUT_MS } from "../../calls/caller.ts";
import type { OptionNames } from "../../calls/check-options.ts";
import type { ServingStatus } from "../../directory/member.ts";

export interface ObjectServerOptions {
  /** Where `kvorum proxy` reaches this server. Calls need none. */
  readonly url?: string;
  /** Begins the server's name in the directory, which ends with a random part. Default: `server`. */
  readonly name?: string;
  /** Its share of new objects, relative to the others. Default 1. */
  readonly weight?: number;
  /** The lease in milliseconds, and so how long the objects of a dead server wait. Default 700. */
  readonly ttl?: Millis;
  /** Milliseconds without calls and sockets after which an object is put away. Default 60 000. */
  readonly idle?: Millis;
  /** Milliseconds after which a method that has not ended fails, and changes nothing. Default 30 000. */
  readonly methodTimeout?: Millis;
  /** Gets the errors that have no caller: of alarms, sockets, loading and leases. Default: `console.error`. */
  readonly onError?: (error: unknown) => void;
  readonly onStatus?: (status: ServingStatus) => void;
}

export const SERVER_OPTIONS: OptionNames<ObjectServerOptions> = {
  url: "address",
  name: "",
  weight: "",
  ttl: "lease",
  idle: "idleTimeout",
  methodTimeout: "timeout callTimeout",
  onError: "error",
  onStatus: "status",
};

export const DEFAULT_TTL_MS = 700;
export const DEFAULT_IDLE_MS = 60_000;
export const DEFAULT_METHOD_TIMEOUT_MS = 30_000;
export const DEFAULT_CALL_TIMEOUT_MS = 30_000;

/** Unsettled calls of one client in one keyspace. */
export const MAX_OPEN_CALLS = 65_536;
/** Calls and events that wait at one object, and the bytes of those that wait at one server. */
export const MAX_QUEUED_CALLS = 4096;
export const MAX_QUEUED_BYTES = 256 * 2 ** 20;

export function checkedDuration(option: string, value: Millis, most = MAX_TIMEOUT_MS): Millis {
  if (typeof value === "number" && value > 0 && value <= most) return value;
  throw new KvorumError("bad-request", `${option} is a number of milliseconds above 0, and at most ${most}.`);
}
