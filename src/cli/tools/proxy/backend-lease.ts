/**
 * Holds the lease for a backend that is unaware of Kvorum. All proxies join as the same instance and so share
 * one lease. It lasts while any of them finds the server healthy, and no key moves when a proxy starts or
 * stops.
 */
import { performance } from "node:perf_hooks";
import * as directoryCalls from "../../../api/types/directory/calls.ts";
import { BATCH } from "../../../api/types/directory/limits.ts";
import type { Placement } from "../../../api/types/directory/replies.ts";
import { Poller } from "../../../client/directory/poller.ts";
import type { Remote } from "../../../client/directory/remote.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Logger } from "../../../core/world.ts";
import type { Backend, ProxyOptions } from "./options.ts";
import type { Upstream } from "./upstream.ts";

const INSTANCE = "kvorum-proxy";
const CHECKS_PER_TTL = 5;
/** The share of a lease that is used. The rest allows for clock drift. */
const USED_FRACTION = 0.9;

export class BackendLease {
  /** The id of the latest lease, held or not. */
  id = 0;
  readonly #backend: Backend;
  readonly #upstream: Upstream;
  readonly #remote: Remote;
  readonly #options: ProxyOptions;
  readonly #log: Logger;
  readonly #poller: Poller;
  #heldUntil: Millis = 0;
  #isHealthy = false;
  /** The directory has refused the last renewal for good, as for a lack of rights. */
  #isRefused = false;
  /** The backend has passed every check since the last renewal, so only an outage can have ended the lease. */
  #mayResume = false;
  #period: Millis;
  #cursor = 0;
  #problem: string | null = null;
  #timer: NodeJS.Timeout | undefined;
  #stopped = false;

  constructor(backend: Backend, upstream: Upstream, remote: Remote, options: ProxyOptions, log: Logger) {
    this.#backend = backend;
    this.#upstream = upstream;
    this.#remote = remote;
    this.#options = options;
    this.#log = log;
    this.#period = options.ttl / CHECKS_PER_TTL;
    this.#poller = new Poller(remote, (again) => {
      this.#obey().then(again, (error: unknown) => {
        this.#failed(error);
        again(this.#period);
      });
    });
  }

  get isHeld(): boolean {
    return performance.now() < this.#heldUntil;
  }

  /**
   * A proxy cannot tell an outage from being cut off while its keys get other owners. So it goes on without a
   * lease only on request.
   */
  get isUsable(): boolean {
    return this.isHeld || (this.#options.keepRoutes === true && this.#isHealthy && !this.#isRefused);
  }

  /** Resolves after the first check, and rejects if the directory refuses the server. */
  async start(): Promise<void> {
    await this.#check();
    if (this.#stopped) return;
    this.#poller.start();
    this.#checkLater();
  }

  /** The lease runs on, for other proxies and for this one's successor. */
  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
    this.#poller.stop();
  }

  async forget(isIdle: (key: string) => boolean): Promise<void> {
    let after: string | undefined;
    try {
      while (this.isHeld) {
        const page = await this.#remote.ask(
          directoryCalls.keys({ server: this.#backend.name, after, count: BATCH }),
        );
        await this.#release(this.#tokensOf(page.keys.filter(({ key }) => isIdle(key))), true);
        if (page.cursor === null) break;
        after = page.cursor;
      }
    } catch (error) {
      this.#failed(error);
    }
  }

  #checkLater(): void {
    if (this.#stopped) return;
    this.#timer = setTimeout(() => {
      void this.#check()
        .catch((error: unknown) => this.#failed(error))
        .then(() => this.#checkLater());
    }, this.#period);
  }

  async #check(): Promise<void> {
    const { health, ttl } = this.#options;
    const pulse = await this.#upstream.probe();
    this.#isHealthy = typeof pulse !== "string" && (health === undefined || pulse < 400);
    this.#mayResume &&= this.#isHealthy;
    if (typeof pulse === "string") return this.#note(`no answer to the health check: ${pulse}`);
    if (!this.#isHealthy) return this.#note(`the health check answers ${pulse}`);
    const sentAt = performance.now();
    const granted = await this.#remote.ask(
      this.isHeld
        ? directoryCalls.renew({ lease: this.id })
        : directoryCalls.join({
            ...this.#backend,
            ttl,
            instance: INSTANCE,
            resume: this.#mayResume,
          }),
    );
    if (granted.lease !== this.id) this.#cursor = 0;
    this.id = granted.lease;
    this.#mayResume = true;
    this.#isRefused = false;
    this.#heldUntil = sentAt + USED_FRACTION * granted.ttl;
    // Another proxy may have joined with a shorter TTL.
    this.#period = Math.min(ttl, granted.ttl) / CHECKS_PER_TTL;
    this.#note(null);
  }

  /**
   * Returns when to check again. A backend has no state to hand over, and a second proxy's release is a
   * no-op.
   */
  async #obey(): Promise<Millis> {
    if (!this.isHeld) return this.#period;
    const lease = this.id;
    const { cursor, status, orders } = await this.#remote.ask(directoryCalls.orders(lease, this.#cursor));
    await this.#release(orders.filter(({ action }) => action === "release").map(({ token }) => token));
    // Confirming renews the lease too.
    if (orders.length > 0 && this.#problem === null)
      await this.#remote.ask(directoryCalls.renew({ lease, seen: cursor }));
    if (lease === this.id && this.#problem === null) this.#cursor = cursor;
    if (status !== "up") {
      const { keys } = await this.#remote.ask(
        directoryCalls.keys({ server: this.#backend.name, count: BATCH }),
      );
      await this.#release(this.#tokensOf(keys));
    }
    return orders.length > 0 && this.#problem === null ? 0 : this.#period;
  }

  #tokensOf(keys: readonly Placement[]): number[] {
    return keys.flatMap(({ owners }) =>
      owners.filter(({ lease }) => lease === this.id).map(({ token }) => token),
    );
  }

  async #release(tokens: readonly number[], forget = false): Promise<void> {
    if (tokens.length > 0)
      await this.#remote.ask(
        directoryCalls.release(
          this.id,
          tokens.map((token) => ({ token, forget })),
        ),
      );
  }

  #failed(error: unknown): void {
    if (error instanceof KvorumError && error.code === "fenced") this.#heldUntil = 0;
    else this.#isRefused = !isTransient(error);
    this.#note(String(error));
  }

  #note(problem: string | null): void {
    if (problem === this.#problem || this.#stopped) return;
    this.#problem = problem;
    const server = this.#backend.name;
    if (problem === null) this.#log.info({ server }, "a backend is up");
    else this.#log.warn({ server, problem }, "a backend's lease is not renewed");
  }
}
