/**
 * A gateway in Next.js, which evaluates a module once for each of its bundles, again after each edit, and also while it
 * builds. So nothing starts on import, and all copies share what runs through a global.
 */
import { stopAtSignals } from "../../client/process/next-shutdown.ts";
import { logError } from "../../client/user-code.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Gateway } from "./gateway.ts";

type AnyGateway = Pick<Gateway, "fetch" | "drain">;

interface Started<App> {
  readonly app: App;
  /** What `serve()` has returned. They hand their objects over after an edit, and when the process ends. */
  readonly servers?: readonly { drain(options: { timeout: number | undefined }): Promise<void> }[];
}

export interface NextOptions<Db, App> {
  readonly connect: () => Promise<Db>;
  /** Serves the classes, and makes the gateway. */
  readonly start: (db: Db) => Started<App> | Promise<Started<App>>;
  /** Each gateway of an application needs its own. Default "kvorum". */
  readonly name?: string;
  /** The `timeout` of the servers' `drain` when the process ends. Default 20 000 ms. */
  readonly drainTimeout?: number;
  /** Awaited before the exit, after all gateways have handed over. For closing an embedded node. */
  readonly onStopped?: () => unknown;
}

export interface NextGateway<App> {
  /** Resolves to the running gateway, which it starts if need be. */
  readonly app: () => Promise<App>;
  /** For a route's `POST` and `OPTIONS`. */
  readonly fetch: (request: Request) => Promise<Response>;
  /** For `instrumentation.ts`: starts before the first request. If that fails, it logs why and keeps trying. */
  readonly register: () => Promise<void>;
}

interface Running<App> {
  readonly app: App;
  /** `onHandedOver`: its objects have gone, though its gateway may still wait for its pages to arrive elsewhere. */
  stop(timeout?: number, onHandedOver?: () => void): Promise<void>;
}

interface Shared<App> {
  /** How often the module was evaluated. */
  copies: number;
  /** The copy whose code runs, or is starting. */
  copy: number;
  running: Running<App> | undefined;
  /** The application of that copy. Undefined if it has failed. */
  started: Promise<App> | undefined;
  /** Starts and the stop take turns. */
  turn: Promise<unknown>;
  isStopped: boolean;
}

const RETRY_MS = 2000;
/** For the replaced gateway to finish the reads of renders that are under way, as one is after each edit. */
const REPLACE_TIMEOUT_MS = 5000;

/**
 * Runs a gateway and its servers once in a process of Next.js. In `next dev`, edited code takes over at its first
 * request.
 */
export function nextGateway<Db extends { close(): unknown }, App extends AnyGateway>(
  options: NextOptions<Db, App>,
): NextGateway<App> {
  const key = Symbol.for(`kvorum.next.${options.name ?? "kvorum"}`);
  const shared = ((globalThis as Record<symbol, Shared<App> | undefined>)[key] ??= {
    copies: 0,
    copy: 0,
    running: undefined,
    started: undefined,
    turn: Promise.resolve(),
    isStopped: false,
  });
  const copy = process.env["NODE_ENV"] === "production" ? 1 : ++shared.copies;

  async function replace(): Promise<App> {
    if (shared.isStopped) throw new KvorumError("closing", "The process is shutting down.");
    const old = shared.running;
    shared.running = await run(options);
    // The old gateway's pages can come to the new one only once this has returned.
    if (old)
      await new Promise<void>((resolve, reject) => void old.stop(REPLACE_TIMEOUT_MS, resolve).catch(reject));
    return shared.running.app;
  }

  const sendPagesAway = () => shared.turn.then(() => shared.running?.app.drain({ close: false }));

  async function stop(): Promise<void> {
    shared.isStopped = true;
    await shared.turn;
    await shared.running?.stop();
  }

  async function app(): Promise<App> {
    if (process.env["NEXT_PHASE"] === "phase-production-build")
      throw new KvorumError(
        "bad-request",
        "next build has no gateway. Render this page on request: await cookies() or connection() first.",
      );
    // Code from before an edit never starts again.
    if (copy < shared.copy) return shared.started ?? shared.running?.app ?? Promise.reject(notStarted());
    if (copy === shared.copy && shared.started) return shared.started;
    if (shared.copy === 0) stopAtSignals({ sendPagesAway, stop, onStopped: options.onStopped });
    const started = shared.turn.then(replace);
    Object.assign(shared, { copy, started });
    shared.turn = started.catch(() => {
      if (shared.started === started) shared.started = undefined;
    });
    return started;
  }

  async function register(): Promise<void> {
    try {
      await app();
    } catch (error) {
      if (shared.isStopped || copy < shared.copy) return;
      logError("kvorum: the gateway has not started, and tries again:", error);
      setTimeout(() => void register(), RETRY_MS).unref();
    }
  }

  return { app, register, fetch: async (request) => (await app()).fetch(request) };
}

const notStarted = (): KvorumError => new KvorumError("unreachable", "The edited gateway has not started.");

async function run<Db extends { close(): unknown }, App extends AnyGateway>({
  connect,
  start,
  drainTimeout,
}: NextOptions<Db, App>): Promise<Running<App>> {
  const db = await connect();
  try {
    const { app, servers = [] } = await start(db);
    const stop = async (timeout?: number, onHandedOver?: () => void): Promise<void> => {
      const drained = app.drain({ timeout });
      // Edited code takes over without waiting for background work.
      const handovers = servers.map((server) =>
        server.drain({ timeout: timeout === undefined ? drainTimeout : 0 }),
      );
      void Promise.allSettled(handovers).then(onHandedOver);
      for (const result of await Promise.allSettled([drained, ...handovers]))
        if (result.status === "rejected") logError("kvorum: the handover has failed:", result.reason);
      db.close();
    };
    return { app, stop };
  } catch (error) {
    db.close();
    throw error;
  }
}
