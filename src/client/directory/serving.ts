/** The public API of a server in a directory: a promise wrapper around `Member`. */
import { PendingMap } from "../../core/algorithms/pending-map.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Fence } from "../calls/options.ts";
import type { Codec } from "../schema/codec.ts";
import { isThenable, logError, notify } from "../user-code.ts";
import { isTransient } from "../watch/waiting.ts";
import { NotMineError } from "./errors.ts";
import type { Holding } from "./holdings.ts";
import { Lookups } from "./lookups.ts";
import { Member, type MemberTerms, type ServingStatus } from "./member.ts";
import type { Remote } from "./remote.ts";
import { jsonOrBytes, type Ownership, type ServeHandlers, type ServeOptions, termsOf } from "./service.ts";

/** A request that waits for a key asks the directory again after so long. */
const RECHECK_MS = 250;

class HeldKey implements Ownership {
  readonly token: number;
  readonly fence: Fence;
  readonly shared: boolean;
  readonly #holding: Holding;
  /** Made on demand: most keys never need one. */
  #controller: AbortController | undefined;

  constructor(directory: string, holding: Holding) {
    this.token = holding.token;
    this.fence = { key: directory, token: holding.token };
    this.shared = holding.owners > 1;
    this.#holding = holding;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (!mayAct(this.#holding)) this.abort();
    return this.#controller.signal;
  }

  abort(): void {
    this.#controller?.abort(
      new KvorumError("fenced", `${JSON.stringify(this.#holding.key)} is no longer served here.`),
    );
  }
}

const mayAct = (holding: Holding): boolean => holding.lease.isHeld() && !holding.stopped;

/** Undefined until the key is being acquired. */
const ownershipOf = ({ attachment }: Holding) => attachment as HeldKey | undefined;

type Waiter = (failure?: { readonly error: unknown }) => void;

export class Serving {
  readonly name: string;
  readonly url: string;
  readonly #remote: Remote;
  readonly #handlers: ServeHandlers;
  readonly #codec: Codec<unknown>;
  readonly #member: Member;
  readonly #lookups: Lookups;
  readonly #waiters = new PendingMap<string, Set<Waiter>>();
  #over = Promise.withResolvers<KvorumError | null>();

  /**
   * Resolves once it has a lease. `terms` overrides what follows from the options.
   */
  static start<State>(
    remote: Remote,
    options: ServeOptions<State>,
    handlers: ServeHandlers<State>,
    terms: Partial<MemberTerms> = {},
  ): Promise<Serving> {
    return new Promise((resolve, reject) => {
      const serving: Serving = new Serving(
        remote,
        options as ServeOptions,
        handlers,
        () => resolve(serving),
        terms,
      );
      void serving.#over.promise.then(reject);
      serving.#member.start();
    });
  }

  private constructor(
    remote: Remote,
    options: ServeOptions,
    handlers: ServeHandlers,
    onUp: () => void,
    terms: Partial<MemberTerms>,
  ) {
    this.name = options.name ?? options.url;
    this.url = options.url;
    this.#remote = remote;
    this.#handlers = handlers;
    this.#codec = options.codec ?? jsonOrBytes();
    this.#lookups = new Lookups(remote);
    this.#member = new Member(
      remote,
      { ...termsOf(options, (run) => this.#guarded(run), terms.instance), ...terms },
      {
        acquire: (holding, acquired) => this.#acquire(holding, acquired),
        release: (holding, released) => this.#release(holding, released),
        onStopped: (holding) => ownershipOf(holding)?.abort(),
        onSettled: (key) => this.#wake(key),
        onError: (error) => this.#report(error),
        onStatus: (status) => {
          if (status === "up") onUp();
          queueMicrotask(() =>
            notify(
              () => handlers.status?.(status),
              (error) => this.#report(error),
            ),
          );
        },
        onOver: (error) => this.#over.resolve(error),
      },
    );
  }

  get status(): ServingStatus {
    return this.#member.status;
  }

  /** Resolves once it has left the directory. @internal */
  get over(): Promise<unknown> {
    return this.#over.promise;
  }

  /** The keys that it serves now. */
  keys(): string[] {
    return Array.from(this.#member.holdings.staying.values(), ({ key }) => key).filter((key) =>
      this.owns(key),
    );
  }

  /** Whether it serves the key at this moment, by the clock. Asks no network. */
  owns(key: string): boolean {
    return this.#member.held(key) !== undefined;
  }

  /**
   * For synchronous requests: counts the request and returns the ownership, or undefined if the key is not
   * served here now.
   */
  use(key: string): Ownership | undefined {
    const holding = this.#member.use(key);
    return holding && ownershipOf(holding);
  }

  /**
   * Runs a request as the key's owner, waiting for the key to arrive if needed. A handover waits for the
   * request.
   *
   * Rejects with `NotMineError`, without running it, if another server owns the key; with the error of
   * `acquired`; or with `unknown` if ownership ended while it ran, since the next owner may lack its effects.
   */
  async handle<R>(key: string, request: (ownership: Ownership) => R | Promise<R>): Promise<R> {
    let holding = this.#member.use(key);
    for (let deadline: Millis | undefined; holding === undefined; holding = this.#member.use(key)) {
      deadline ??= this.#remote.driver.clock.now() + this.#remote.timeout;
      await this.#awaitKey(key, deadline);
    }
    holding.running++;
    try {
      const result = await request(ownershipOf(holding)!);
      if (mayAct(holding)) return result;
      throw new KvorumError("unknown", `The ownership of ${JSON.stringify(key)} ended during the request.`);
    } finally {
      this.#member.holdings.endRequest(holding);
    }
  }

  /**
   * Keeps a key from becoming idle, as for an open connection, until the returned function is called. The key
   * can still move.
   */
  pin(key: string): () => void {
    let holding = this.#member.holdings.find(key);
    if (holding !== undefined) holding.pins++;
    holding?.lease.register(key);
    return () => {
      if (holding === undefined) return;
      holding.pins--;
      this.#member.holdings.touch(holding);
      holding = undefined;
    };
  }

  /** Gives a key up without a next owner, once its requests have ended. The next look-up places it anew. */
  forget(key: string): void {
    const holding = this.#member.holdings.find(key);
    if (holding !== undefined) this.#member.holdings.end(holding, "forgotten");
  }

  /**
   * Hands over every key with its state, and leaves the directory. Rejects with `fenced` if the lease is lost
   * first, and can then be repeated.
   */
  async drain(): Promise<void> {
    if (!this.#remote.driver.closed) {
      if (this.status === "closed") {
        if (!this.#member.hasStates) return;
        this.#over = Promise.withResolvers();
      }
      this.#member.drain();
    }
    const error = await this.#over.promise;
    if (error !== null) throw error;
  }

  /**
   * Leaves at once: its keys get other owners, without their state. Closing the client does the same. Like
   * `drain`, it waits at most a second for the cluster to confirm.
   */
  async close(): Promise<void> {
    this.#member.close();
    await this.#over.promise;
  }

  /**
   * Has a key assigned in the request that brings this server's orders. Resolves to its token if it had no owner,
   * and has come here. Undefined if there is nothing to ask. @internal
   */
  askFor(key: string): Promise<number | undefined> | undefined {
    const { lease, holdings, status } = this.#member;
    if (lease === null || status !== "up" || holdings.find(key) !== undefined) return undefined;
    return new Promise((resolve) => lease.askFor(key, resolve));
  }

  /** A drain goes on serving these keys, until a later call leaves them out. @internal */
  keep(keys: ReadonlySet<string>): void {
    this.#member.keep(keys);
  }

  /** Resolves when the key may be here. */
  async #awaitKey(key: string, deadline: Millis): Promise<void> {
    const { clock } = this.#remote.driver;
    const member = this.#member;
    // Without a lease, the directory is probably out of reach.
    if (member.status === "joining" || this.#remote.driver.closed || clock.now() >= deadline)
      throw new NotMineError(key);
    const waiters = this.#waiters.get(key) ?? new Set();
    let wake!: Waiter;
    const woken = new Promise<Parameters<Waiter>[0]>((resolve) => (wake = resolve));
    this.#waiters.set(key, waiters.add(wake));
    const timer = clock.setTimer(RECHECK_MS, () => wake());
    try {
      if (member.holdings.find(key) === undefined) await this.#refuseIfElsewhere(key);
      const failure = await woken;
      if (failure !== undefined) throw failure.error;
    } finally {
      timer.cancel();
      if (waiters.delete(wake) && waiters.size === 0) this.#waiters.delete(key);
    }
  }

  async #refuseIfElsewhere(key: string): Promise<void> {
    const { owners } = await this.#lookups.ask(key).catch((error: unknown) => {
      throw isTransient(error) || (error as KvorumError).code === "no-server" ? new NotMineError(key) : error;
    });
    // The owner under this URL may still be a predecessor; a client redirected there would come straight
    // back.
    const isHere = owners.some(({ name, url }) => name === this.name && url === this.url);
    if (!isHere || this.status === "closed") throw new NotMineError(key, owners[0]);
    this.#member.lease?.pollNow();
  }

  #wake(key: string, failure?: Parameters<Waiter>[0]): void {
    for (const wake of this.#waiters.get(key) ?? []) wake(failure);
  }

  /** Ends at once if the handler does, so that a request that waits for its order finds the key held. */
  #acquire(holding: Holding, onAcquired: (succeeded: boolean) => void): void {
    const { key, state } = holding;
    const ownership = new HeldKey(this.#remote.name, holding);
    holding.attachment = ownership;
    let result: unknown;
    try {
      result = this.#handlers.acquired?.(key, state && this.#codec.decode(state), ownership);
    } catch (error) {
      result = Promise.reject(error);
    }
    if (!isThenable(result)) return onAcquired(true);
    Promise.resolve(result).then(
      () => onAcquired(true),
      (error: unknown) => {
        this.#report(error);
        this.#wake(key, { error });
        onAcquired(false);
      },
    );
  }

  /** Ends at once if the handler does: with a lease, all keys go in one turn, and each that waits takes memory. */
  #release(holding: Holding, done: (state: Uint8Array | undefined) => void): void {
    const { key, reason } = holding;
    const finish = (state: unknown): void => {
      const isHandedOn = state !== undefined && reason !== "forgotten" && reason !== "closed";
      done(isHandedOn ? this.#guarded(() => this.#codec.encode(state)) : undefined);
    };
    const state = this.#guarded(() => this.#handlers.released?.(key, reason!, ownershipOf(holding)!));
    if (!isThenable(state)) return finish(state);
    Promise.resolve(state).then(finish, (error: unknown) => finish(this.#report(error)));
  }

  #guarded<T>(run: () => T): T | undefined {
    try {
      return run();
    } catch (error) {
      this.#report(error);
      return undefined;
    }
  }

  /** Later, so that the handler does not run in the middle of a step of the machine. */
  #report(error: unknown): void {
    const log = (): void => logError("kvorum: directory %s:", this.#remote.name, error);
    queueMicrotask(() =>
      notify(this.#handlers.error === undefined ? log : () => this.#handlers.error!(error), logError),
    );
  }
}
