/** Tracks the directory's servers for this proxy, and reports those that it cannot reach. */
import { createSecureContext, type SecureContext } from "node:tls";
import type { DirectoryServer } from "../../../api/types/directory/replies.ts";
import type { Directory } from "../../../client/directory/directory.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Logger } from "../../../core/world.ts";
import type { ProxyOptions } from "./options.ts";
import { Upstream } from "./upstream.ts";

export type Server = Pick<DirectoryServer, "name" | "url" | "lease">;

const REPORT_PERIOD_MS = 1000;
/** How long requests without a key avoid a server after it has failed. */
const AVOIDED_MS = 5000;

export class Servers {
  readonly #directory: Directory;
  readonly #options: ProxyOptions;
  readonly #log: Logger;
  readonly #upstreams = new Map<string, Upstream>();
  readonly #reportedAt = new WeakMap<Upstream, Millis>();
  #secureContext: SecureContext | undefined;
  #up: readonly DirectoryServer[] = [];

  constructor(directory: Directory, options: ProxyOptions, log: Logger) {
    this.#directory = directory;
    this.#options = options;
    this.#log = log;
  }

  get up(): readonly DirectoryServer[] {
    return this.#up;
  }

  follow(servers: readonly DirectoryServer[]): void {
    this.#up = servers.filter(({ status }) => status === "up");
    const urls = new Set([...servers, ...this.#options.backend].map(({ url }) => url));
    for (const [url, upstream] of this.#upstreams) {
      if (urls.has(url)) continue;
      upstream.closeIdle(Infinity);
      this.#upstreams.delete(url);
    }
  }

  at(url: string): Upstream {
    let upstream = this.#upstreams.get(url);
    if (upstream === undefined) {
      upstream = new Upstream(
        url,
        this.#options,
        () => (this.#secureContext ??= createSecureContext({ ca: this.#options.ca })),
      );
      this.#upstreams.set(url, upstream);
    }
    return upstream;
  }

  /** The servers that are up, excluding those that failed recently unless all did. */
  usable(now: Millis): readonly DirectoryServer[] {
    const reached = this.#up.filter(({ url }) => now - (this.at(url).failedAt ?? -Infinity) > AVOIDED_MS);
    return reached.length > 0 ? reached : this.#up;
  }

  /** Picks a usable server at random, by weight. */
  any(now: Millis): Server | undefined {
    const choice = this.usable(now);
    let left = Math.random() * choice.reduce((sum, { weight }) => sum + weight, 0);
    return choice.find(({ weight }) => (left -= weight) <= 0);
  }

  failed({ name, url }: Server, cause: unknown, now: Millis): void {
    const upstream = this.at(url);
    if (upstream.failedAt === null) this.#log.warn({ server: name, cause }, "cannot reach a server");
    upstream.failedAt = now;
    upstream.closeIdle(Infinity);
    if (now - (this.#reportedAt.get(upstream) ?? -Infinity) < REPORT_PERIOD_MS) return;
    this.#reportedAt.set(upstream, now);
    this.#report(name, false);
  }

  answered({ name, url }: Server): void {
    const upstream = this.at(url);
    if (upstream.failedAt === null) return;
    upstream.failedAt = null;
    this.#log.info({ server: name }, "a server answers again");
    this.#report(name, true);
  }

  closeIdle(before: Millis): void {
    for (const upstream of this.#upstreams.values()) upstream.closeIdle(before);
  }

  #report(server: string, reached: boolean): void {
    this.#directory
      .report(server, { reached })
      .catch((error: unknown) => this.#log.debug({ server, error }, "a report did not reach the directory"));
  }
}
