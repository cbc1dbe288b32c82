/** Options and set-up shared by the Node.js and browser versions of `connect`. */
import { KvorumError } from "../../core/errors.ts";
import { type ClientOptions, type Database, type Keyspaces, openClient } from "../connect.ts";
import { processHeap } from "../process/heap.ts";
import type { Target } from "./address.ts";
import { systemClock } from "./system-clock.ts";
import { type SocketOptions, SocketTransport } from "./socket-transport.ts";
import type { OptionNames } from "../calls/check-options.ts";
import { definedOf } from "../calls/options.ts";

export interface ConnectionOptions {
  /** Credentials, if the cluster has users. They override those in the URL. */
  readonly user?: string;
  readonly password?: string;
  /** Milliseconds until an attempt to connect to a node is given up. Default 3 000. */
  readonly connectTimeout?: number;
}

/** Includes the options that only `connect` in Node.js reads. */
const SOCKET_OPTIONS: OptionNames<ConnectionOptions & Record<"tls" | "route", unknown>> = {
  user: "username",
  password: "pass auth",
  connectTimeout: "connectionTimeout",
  tls: "ssl",
  route: "natMap",
};

const CONNECT_TIMEOUT_MS = 3_000;
const SILENCE_MS = 5_000;
const RETRY_MS = 250;

export function loginOf(
  target: Target,
  options: ConnectionOptions,
): Pick<ConnectionOptions, "user" | "password"> {
  const user = options.user ?? target.user;
  const password = options.password ?? target.password;
  if (user !== undefined && password === undefined)
    throw new KvorumError("bad-request", `A password is missing for the user "${user}".`);
  return definedOf({ user, password });
}

export async function openTransport<const K extends Keyspaces>(
  way: Pick<SocketOptions, "user" | "seeds" | "dial" | "route" | "seedsOnly">,
  options: ClientOptions<K> & ConnectionOptions,
  clock = systemClock,
): Promise<Database<K>> {
  const transport = new SocketTransport({
    ...way,
    connectTimeout: options.connectTimeout ?? CONNECT_TIMEOUT_MS,
    silence: SILENCE_MS,
    retryInterval: RETRY_MS,
  });
  try {
    // Randomness is used only for jitter.
    const random = { next: () => Math.random(), secret: () => crypto.randomUUID() };
    return await openClient(transport, { clock, random, heap: processHeap }, options, SOCKET_OPTIONS);
  } catch (error) {
    throw explained(error, transport);
  }
}

/** Adds the transport's last connection error, which explains why no node was reached. */
function explained(error: unknown, { lastError }: SocketTransport): unknown {
  if (!(error instanceof KvorumError) || error.code !== "unreachable" || lastError === null) return error;
  return new KvorumError("unreachable", `No node could be reached. The last attempt: ${lastError.detail}.`);
}
