/** The public API of a directory: docs/guides/directories.md. */
import { COMMAND_IDS } from "../../api/command-ids.ts";
import * as directoryCalls from "../../api/types/directory/calls.ts";
import type { DirectoryCall } from "../../api/types/directory/calls.ts";
import type { DirectorySettings } from "../../api/types/directory/limits.ts";
import type {
  DirectoryInfo,
  DirectoryServer,
  Owner,
  Placement,
  ServerInfo,
} from "../../api/types/directory/replies.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Caller } from "../calls/caller.ts";
import { checkOptions, type OptionNames } from "../calls/check-options.ts";
import { afterEarlierWrites } from "../calls/earlier-writes.ts";
import { nameText, uniqueName } from "../calls/name-text.ts";
import { type Bounds, BOUNDS } from "../calls/options.ts";
import { heldLeases } from "../held-leases.ts";
import { isTransient, waitFor } from "../watch/waiting.ts";
import { OwnerCache } from "./cache.ts";
import { isUnreachable, NotMineError } from "./errors.ts";
import { checkKey } from "./lookups.ts";
import { Remote, RETRY_MS } from "./remote.ts";
import { SERVE_OPTIONS, type ServeHandlers, type ServeOptions } from "./service.ts";
import { Serving } from "./serving.ts";

/** A name, or anything that has one: an owner, a `Serving`. */
type ServerName = string | { readonly name: string };

export interface ReportOptions {
  /** Default: the client's. */
  readonly zone?: string;
  /** Default: a name that only this client has. */
  readonly reporter?: string;
  /** Takes this reporter's report back. */
  readonly reached?: boolean;
}

export interface RouteOptions {
  /**
   * Milliseconds after which no new attempt starts. Default 15 000, longer than a dead owner's default lease.
   */
  readonly timeout?: Millis;
  /** The URL of a proxy, which is tried in place of an owner that cannot be reached. */
  readonly via?: string;
  /**
   * Whether an error means that the owner was not reached, so that a retry is safe. Default: connection
   * failures.
   */
  readonly unreachable?: (error: unknown) => boolean;
}

const REPORT_OPTIONS: OptionNames<ReportOptions> = { zone: "", reporter: "", reached: "" };
const ROUTE_OPTIONS: OptionNames<RouteOptions> = { timeout: BOUNDS.timeout, via: "proxy", unreachable: "" };
const SETTINGS: OptionNames<DirectorySettings> = {
  rebalanceEvery: "",
  churn: "",
  tolerance: "",
  shunAt: "",
  shunFor: "",
};

const ROUTE_TIMEOUT_MS = 15_000;
/** The default timeout of moves, drains and rebalancing. */
const WAIT_TIMEOUT_MS = 60_000;
/** `route` reports a server at most once in this period. */
const REPORT_PERIOD_MS = 1000;

const nameOf = (server: ServerName): string =>
  nameText(typeof server === "object" ? server?.name : server, "A server's name");

export class Directory {
  readonly name: string;
  readonly #remote: Remote;
  readonly #cache: OwnerCache;
  readonly #zone: string | undefined;
  readonly #reporter = uniqueName();
  /** The servers that `route` has reported within the last period. */
  readonly #reportedAt = new Map<string, Millis>();

  constructor({ driver, defaultTimeout }: Caller, name: string, zone: string | undefined) {
    if (typeof name !== "string" || name === "")
      throw new KvorumError("bad-request", "A directory needs a name.");
    this.name = name;
    this.#zone = zone;
    this.#remote = new Remote(driver, name, defaultTimeout);
    this.#cache = new OwnerCache(this.#remote);
  }

  /** For changes. Reads need not wait, since batched writes cannot change a directory. */
  #ask<R>(call: DirectoryCall<R>): Promise<R> {
    return afterEarlierWrites(() => this.#remote.ask(call));
  }

  /**
   * Joins as a server. The lease is renewed in the background; if it is lost, the server releases every key
   * and rejoins.
   */
  async serve<State = unknown>(
    options: ServeOptions<State>,
    handlers: ServeHandlers<State> = {},
  ): Promise<Serving> {
    checkOptions(options, SERVE_OPTIONS);
    const serving = await afterEarlierWrites(() =>
      Serving.start(this.#remote, { zone: this.#zone ?? "", ...options }, handlers),
    );
    const held = heldLeases(this.#remote.driver.transport).add(serving);
    void serving.over.then(() => held.delete(serving));
    return serving;
  }

  /**
   * Returns the key's owner (any one, if shared), assigning one if needed. Uses the cache unless `fresh` is
   * set. Rejects with `no-server` if no server is up.
   */
  async lookup(key: string, options?: { readonly fresh?: boolean }): Promise<Owner> {
    checkOptions(options, { fresh: "" } satisfies OptionNames<NonNullable<typeof options>>);
    return (
      (options?.fresh === true ? undefined : this.cached(key)) ?? this.#anyOf(await this.#cache.fetch(key))
    );
  }

  /** Like `lookup`, but only from the cache. */
  cached(key: string): Owner | undefined {
    const owners = this.#cache.get(key);
    return owners && this.#anyOf(owners);
  }

  /** Reads the key's current owners from the directory, without assigning one. */
  async owners(key: string): Promise<readonly Owner[]> {
    checkKey(key);
    return (await this.#remote.ask(directoryCalls.owners([key]))).keys[0]!.owners;
  }

  /** Call after a `not-mine` error: caches the owner that the server named, or else evicts the key. */
  invalidate(key: string, owner: Owner | null = null): void {
    this.#cache.correct(key, owner);
  }

  /**
   * Sends a request to the key's owner. If `send` throws a `NotMineError`, it is called again with the right
   * owner. An unreachable owner is reported, and retried until the key is reassigned. Any other error is
   * rethrown, as is the last one at the timeout.
   */
  async route<R>(
    key: string,
    send: (owner: Owner) => R | Promise<R>,
    options: RouteOptions = {},
  ): Promise<R> {
    checkOptions(options, ROUTE_OPTIONS);
    const { timeout = ROUTE_TIMEOUT_MS, via, unreachable = isUnreachable } = options;
    const { driver } = this.#remote;
    const deadline = driver.clock.now() + timeout;
    for (let attempt = 0; ; attempt++) {
      let owner: Owner | undefined;
      try {
        owner = this.cached(key) ?? (await this.lookup(key));
        try {
          return await send(owner);
        } catch (error) {
          if (error instanceof NotMineError || !unreachable(error)) throw error;
          this.#reportSparingly(owner.name);
          if (via === undefined) throw error;
          return await send({ ...owner, url: via });
        }
      } catch (error) {
        if (error instanceof NotMineError) this.invalidate(key, error.owner);
        else if (owner === undefined ? !mayFindOwner(error) : !unreachable(error)) throw error;
        if (!(driver.clock.now() < deadline) || driver.closed) throw error;
      }
      if (attempt > 0) await driver.sleep(Math.min(RETRY_MS, 10 * attempt));
    }
  }

  /**
   * Calls `listener` with the key's owners, now and on each change, and keeps the key assigned. Returns a
   * function that stops this.
   */
  follow(key: string, listener: (owners: readonly Owner[]) => void): () => void {
    return this.#cache.follow(key, listener);
  }

  /**
   * Calls `listener` with the servers, now and whenever one joins, leaves or changes status. Returns a
   * function that stops this.
   */
  followServers(listener: (servers: readonly DirectoryServer[]) => void): () => void {
    return this.#cache.followServers(listener);
  }

  /**
   * Reports that this client cannot reach the server. Returns the server's status, or null if it has left.
   */
  async report(server: ServerName, options: ReportOptions = {}): Promise<ServerInfo | null> {
    checkOptions(options, REPORT_OPTIONS);
    const { reporter = this.#reporter, zone = this.#zone, reached } = options;
    return this.#ask(directoryCalls.report(nameOf(server), reporter, { zone, reached }));
  }

  /**
   * Moves a key with its state, by default to any other server. Returns the new owner, which differs from
   * `to` if that server left meanwhile, or if the state is too large to move.
   */
  async move(key: string, to?: ServerName, bounds: Bounds = {}): Promise<Owner> {
    checkOptions(bounds, BOUNDS);
    checkKey(key);
    const call = directoryCalls.move(key, to === undefined ? undefined : nameOf(to));
    return (await this.#reassign(call, bounds))[0]!;
  }

  /** Gives a key that is only read up to so many owners, each with its state; 1 makes it exclusive again. */
  async share(key: string, owners: number, bounds: Bounds = {}): Promise<readonly Owner[]> {
    checkOptions(bounds, BOUNDS);
    checkKey(key);
    return this.#reassign(directoryCalls.share(key, owners), bounds);
  }

  /** Resolves when the server has no keys left. It gets none until it is resumed or restarted. */
  async drain(server: ServerName, bounds: Bounds = {}): Promise<void> {
    checkOptions(bounds, BOUNDS);
    const { lease } = await this.#ask(directoryCalls.drain(nameOf(server)));
    const isDone = ({ servers }: DirectoryInfo): boolean => {
      const drained = servers.find((one) => one.lease === lease);
      if (drained?.status === "up") throw new KvorumError("aborted", "The server was resumed.");
      return drained === undefined || drained.keys === 0;
    };
    await this.#until(directoryCalls.info(), isDone, bounds);
    await this.#cache.catchUp();
  }

  /** Lets a drained or shunned server take keys again. */
  async resume(server: ServerName): Promise<void> {
    await this.#ask(directoryCalls.resume(nameOf(server)));
  }

  /**
   * Balances load by weight, moving at most `budget` keys (default: from the setting `churn`). Resolves to
   * the number of planned moves once they are done.
   */
  async rebalance({ budget, ...bounds }: Bounds & { readonly budget?: number } = {}): Promise<number> {
    checkOptions(bounds, BOUNDS, { budget: "" });
    const atRest = (): Promise<void> =>
      this.#until(directoryCalls.info(), ({ moving }) => moving === 0, bounds);
    await atRest();
    const moves = await this.#ask(directoryCalls.rebalance(budget));
    await atRest();
    await this.#cache.catchUp();
    return moves;
  }

  /** Changes the given settings, and returns all settings. */
  async configure(settings: Partial<DirectorySettings>): Promise<DirectorySettings> {
    checkOptions(settings, SETTINGS);
    return this.#ask(directoryCalls.configure(settings));
  }

  /** Reads the directory's counts, servers and settings. */
  info(): Promise<DirectoryInfo> {
    return this.#remote.ask(directoryCalls.info());
  }

  /** Reads the servers, with their status and load. */
  async servers(): Promise<readonly ServerInfo[]> {
    return (await this.info()).servers;
  }

  /** All keys, or those of one server. One that moves meanwhile may be missed or come twice. */
  async *keys(of?: ServerName): AsyncGenerator<Placement, void, undefined> {
    const server = of === undefined ? undefined : nameOf(of);
    let after: string | undefined;
    do {
      const page = await this.#remote.ask(directoryCalls.keys({ server, after }));
      yield* page.keys;
      after = page.cursor ?? undefined;
    } while (after !== undefined);
  }

  #anyOf(owners: readonly Owner[]): Owner {
    return owners[owners.length === 1 ? 0 : Math.floor(this.#remote.driver.random.next() * owners.length)]!;
  }

  #reportSparingly(server: string): void {
    const now = this.#remote.driver.clock.now();
    for (const [name, at] of this.#reportedAt)
      if (now - at >= REPORT_PERIOD_MS) this.#reportedAt.delete(name);
    if (this.#reportedAt.has(server)) return;
    this.#reportedAt.set(server, now);
    // A failed report is repeated with the next failed request.
    this.#remote.send(directoryCalls.report(server, this.#reporter, { zone: this.#zone }), () => undefined);
  }

  async #reassign(call: DirectoryCall<Placement>, bounds: Bounds): Promise<readonly Owner[]> {
    const { key, owners, moving } = await this.#ask(call);
    const isNew = ({ token }: Owner): boolean => owners.every((old) => old.token !== token);
    if (moving)
      await this.#until(directoryCalls.owners([key]), ({ keys }) => keys[0]!.owners.every(isNew), bounds);
    return this.#cache.fetch(key);
  }

  async #until<R>(
    call: DirectoryCall<R>,
    isDone: (reply: R) => boolean,
    { timeout = WAIT_TIMEOUT_MS, signal }: Bounds,
  ): Promise<void> {
    const { driver, key } = this.#remote;
    const waiting = { key, line: uniqueName(), timeout, signal, onlyReads: true };
    const done = await waitFor(driver, waiting, async () =>
      isDone(await this.#remote.ask(call)) ? { value: true } : { retryAfter: 5 * RETRY_MS },
    );
    if (done === undefined)
      throw new KvorumError(
        "timeout",
        `Keys are still moving after ${timeout} ms.`,
        "They go on moving: wait again.",
      );
  }
}

const mayFindOwner = (error: unknown): boolean =>
  isTransient(error) || (error as KvorumError).code === "no-server";

/**
 * Implements `db.directory`. Web pages pass it to `connect`, so that pages without directories do not bundle
 * it.
 */
export function directories(caller: Caller, zone: string | undefined): (name: string) => Directory {
  caller.driver.transport.addCommands?.(COMMAND_IDS);
  const opened = new Map<string, Directory>();
  return (name) => {
    if (!opened.has(name)) opened.set(name, new Directory(caller, name, zone));
    return opened.get(name)!;
  };
}
