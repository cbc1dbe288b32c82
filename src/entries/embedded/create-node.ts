/** A full node in this process: the code that `kvorum serve` runs, with a client that needs no socket. */
import { setMaxListeners } from "node:events";
import type { NodeStatus } from "../../api/status.ts";
import { type ClientOptions, type Database, type Keyspaces, openClient } from "../../client/connect.ts";
import { hasSignOfDevelopment } from "../../client/development.ts";
import { directories } from "../../client/directory/directory.ts";
import { stoppingAtBreakpoints } from "../../client/process/breakpoints.ts";
import { processHeap } from "../../client/process/heap.ts";
import { systemClock } from "../../client/socket/system-clock.ts";
import { KvorumError } from "../../core/errors.ts";
import { SILENT } from "../../core/silent-logger.ts";
import type { Address, Logger } from "../../core/world.ts";
import { packageVersion } from "../../io/package-version.ts";
import { NodeClock } from "../../io/world/node-clock.ts";
import { createNodeRandom } from "../../io/world/node-random.ts";
import { MissingStep } from "../../node/cluster/safeguards.ts";
import { readSettings } from "../../server/embedded/node-settings.ts";
import { NodeTransport } from "../../server/embedded/node-transport.ts";
import type { NodeSettings } from "../../server/embedded/settings.ts";
import { startServer } from "../../server/start-server.ts";

export interface CreateNodeOptions extends NodeSettings {
  /** Default: nothing is logged. A pino logger fits. */
  readonly log?: Logger;
  /** Maps a node's own address to the address to dial, for forwarded ports and proxies. */
  readonly route?: (address: Address) => Address;
}

export interface EmbeddedNode {
  readonly name: string;
  /** `host:port` of each endpoint; null if it is disabled. */
  readonly addresses: { readonly resp: string | null; readonly http: string | null; readonly peer: string };
  /**
   * Resolves once the node knows its cluster and every shard has a leader, which needs a majority of the
   * founding members. Rejects with `no-leader` after `timeout` milliseconds (default 30 000), saying what it
   * was waiting for, with `contradiction` if it or its cluster lacks an option such as `clusterId`, and with
   * `aborted` if the node is closed first.
   */
  ready(timeout?: number): Promise<void>;
  /** The typed client, through this node. Waits until it is ready, for at most `openTimeout`, and says why it is not. */
  connect<const K extends Keyspaces = Record<never, never>>(options: ClientOptions<K>): Promise<Database<K>>;
  /** What the node knows of itself and its cluster. */
  status(): NodeStatus;
  /**
   * Called when the node can never serve from its directory again: corruption, a failed disk, no file
   * descriptors for 30 s, or a missing option. Without a callback, the process emits a warning. The node must
   * still be closed.
   */
  onFatal(callback: (error: Error) => void): void;
  /** Transfers leaderships, answers in-flight requests and releases all resources. */
  close(): Promise<void>;
}

const READY_TIMEOUT_MS = 30_000;

/**
 * Starts a node. Resolves once its endpoints are listening, which is before it is ready, because founding
 * members wait for each other. Rejects with `bad-request` for invalid options, otherwise with the cause (a
 * locked directory, a port in use); nothing is left open then.
 */
export async function createNode({
  log = SILENT,
  route,
  ...given
}: CreateNodeOptions): Promise<EmbeddedNode> {
  const options = { ...readSettings(given), isDevelopment: hasSignOfDevelopment(), endsIfRefused: true };
  const endpoints = { resp: given.respPort !== undefined, http: given.httpPort !== undefined };
  const server = await startServer(options, log, packageVersion(), endpoints, route);
  const { node, addresses } = server;
  const clock = new NodeClock();
  /** The clients, and the calls of `ready` that still wait. */
  const dependents = new Set<{ close(): void }>();
  let isClosed = false;
  let fatal: Error | null = null;
  let onFatal = ({ message }: Error): void =>
    process.emitWarning(`The node ${options.name} cannot serve: ${message}`, "KvorumWarning");
  /** Aborted if an option is missing, since waiting has no use then. */
  const refusal = new AbortController();
  setMaxListeners(0, refusal.signal);
  server.onFatal((error) => {
    fatal = error instanceof MissingStep ? new KvorumError("contradiction", error.text, "") : error;
    if (error instanceof MissingStep) refusal.abort(fatal);
    onFatal(fatal);
  });
  const unlessRefused = <T>(wait: () => Promise<T>): Promise<T> =>
    new Promise((resolve, reject) => {
      const { signal } = refusal;
      signal.throwIfAborted();
      const refuse = (): void => reject(signal.reason as KvorumError);
      signal.addEventListener("abort", refuse);
      void wait()
        .then(resolve, reject)
        .finally(() => signal.removeEventListener("abort", refuse));
    });
  const notReady = (code: "no-leader" | "unreachable"): KvorumError =>
    new KvorumError(code, `Not ready: the node waits for ${node.status().waiting?.reason ?? "nothing"}.`);

  return {
    name: options.name,
    addresses,
    ready: (timeout = READY_TIMEOUT_MS) =>
      unlessRefused(
        () =>
          new Promise<void>((resolve, reject) => {
            const end = (error?: KvorumError): void => {
              timer.cancel();
              dependents.delete(wait);
              if (error === undefined) resolve();
              else reject(error);
            };
            const timer = systemClock.setTimer(timeout, () => end(notReady("no-leader")));
            const wait = { close: () => end(new KvorumError("aborted", "The node is closed.")) };
            dependents.add(wait);
            if (isClosed) wait.close();
            else node.whenReady(() => end());
          }),
      ),
    connect: async (clientOptions) => {
      const runtime = { clock: stoppingAtBreakpoints(clock), random: createNodeRandom(), heap: processHeap };
      const database = await unlessRefused(() =>
        openClient(new NodeTransport(node, clock), runtime, { directories, ...clientOptions }),
      ).catch((error: unknown) => {
        const isUnreached = error instanceof KvorumError && error.code === "unreachable";
        throw isUnreached && node.status().waiting !== null ? notReady("unreachable") : error;
      });
      dependents.add(database);
      return database;
    },
    status: () => node.status(),
    onFatal: (callback) => {
      onFatal = callback;
      if (fatal !== null) callback(fatal);
    },
    close: async () => {
      isClosed = true;
      for (const dependent of dependents) dependent.close();
      dependents.clear();
      await server.close();
    },
  };
}
