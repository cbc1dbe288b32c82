/** The connections of a gateway: which it accepts, when they send, and how they end. SPEC.md has the invariants. */
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { TimerHandle } from "../../core/world.ts";
import { Deltas } from "../views/diff.ts";
import { Connection } from "./connection.ts";
import { GatewayCore } from "./core.ts";
import { failure, UNREACHABLE } from "./failures.ts";
import { HttpSockets } from "./http/http-sockets.ts";
import { type LocalArrival, REVOKED } from "./login.ts";
import { isAllowedOrigin, originProblem } from "./origins.ts";
import type { Failure } from "../protocol/messages.ts";
import type { AnyOptions } from "./settings.ts";
import type { Acceptor, Handshake, PageSocket, SocketListener } from "./socket.ts";

const TICK_MS = 1_000;
const MAX_REPORTED_ORIGINS = 10;
const DRAIN_STEP_MS = 50;
const DRAINED_PER_STEP = 100;

const CLOSING = failure("closing", "The gateway is shutting down.");

export interface GatewayStatus {
  readonly state: "serving" | "unreachable" | "outdated" | "draining" | "closed";
  /** Which objects no running server can load, and what to do. A `serving` gateway can have a reason too. */
  readonly reason?: string;
  readonly connections: number;
  /** Those that pages have open. */
  readonly objects: number;
}

export class PageConnections implements Acceptor {
  readonly core: GatewayCore;
  readonly httpSockets: HttpSockets;
  readonly #connections = new Set<Connection>();
  /** Those that may have something to send at the end of this turn. */
  readonly #awake = new Set<Connection>();
  readonly #reportedOrigins = new Set<string>();
  readonly #unlisten: () => void;
  #state: "serving" | "draining" | "closed" = "serving";
  #closed: Promise<unknown> | null = null;
  #timer: TimerHandle | null = null;

  /** Throws `bad-request`. */
  constructor(db: object, options: AnyOptions) {
    this.core = new GatewayCore(db, options, () => {
      for (const connection of this.#connections) if (connection.isRevoked()) connection.end(REVOKED, false);
    });
    this.httpSockets = new HttpSockets(this.core, this);
    this.#unlisten = this.core.driver.onClose(() => void this.close());
  }

  get status(): GatewayStatus {
    const state = this.#state === "serving" && this.core.isCutOff ? "unreachable" : this.#state;
    const counts = { connections: this.#connections.size, objects: this.core.openObjects };
    const check = state === "serving" ? this.core.failedVersionCheck : undefined;
    if (check?.problem === undefined) return { state, ...counts };
    return { state: check.isOutdated ? "outdated" : state, reason: check.problem, ...counts };
  }

  get isLeaving(): boolean {
    return this.#state !== "serving";
  }

  refusalOf(handshake: Handshake): Failure | null {
    if (!isAllowedOrigin(handshake, this.core.settings.origins)) {
      const problem = originProblem(handshake);
      // A browser does not tell its page why a WebSocket was refused.
      if (this.#reportedOrigins.size < MAX_REPORTED_ORIGINS && !this.#reportedOrigins.has(problem)) {
        this.#reportedOrigins.add(problem);
        this.core.report("A connection", new KvorumError("forbidden", problem));
      }
      return failure("forbidden", problem);
    }
    if (this.isLeaving) return CLOSING;
    if (this.core.isStalled) return UNREACHABLE;
    if (this.#connections.size < this.core.settings.limits.totalConnections) return null;
    return failure("overloaded", "The gateway has reached limits.totalConnections.");
  }

  accept(socket: PageSocket, handshake: Handshake): SocketListener {
    return this.#add(new Connection(this.core, this, socket, handshake), this.refusalOf(handshake));
  }

  /** For `app.as`, which the requests that a draining server finishes may still need. */
  acceptLocal(arrival: LocalArrival, socket: PageSocket): SocketListener {
    const connection = new Connection(this.core, this, socket, arrival);
    return this.#add(connection, this.#state === "closed" ? CLOSING : null);
  }

  #add(connection: Connection, refusal: Failure | null): Connection {
    if (refusal === null) {
      this.#connections.add(connection);
      this.#timer ??= this.core.clock.setTimer(TICK_MS, () => this.#tick());
    } else connection.end(refusal, refusal.code !== "forbidden");
    return connection;
  }

  remove(connection: Connection): void {
    this.#connections.delete(connection);
  }

  /** Flushes the connection at the end of this turn. */
  wake(connection: Connection): void {
    if (this.#awake.size === 0) this.core.driver.defer(() => this.#flush());
    this.#awake.add(connection);
  }

  /** Sends all pages away, the busy ones after the timeout. Resolves when their visits go on elsewhere, or have ended. */
  async drain(timeout: Millis, endsLocal: boolean): Promise<void> {
    if (this.#state === "serving") this.#state = "draining";
    const deadline = this.core.clock.now() + timeout;
    const perStep = Math.max(DRAINED_PER_STEP, (2 * this.#connections.size * DRAIN_STEP_MS) / timeout);
    const left = (): Connection[] => [...this.#connections].filter(({ isLocal }) => endsLocal || !isLocal);
    while ((left().length > 0 || this.httpSockets.hasUnwrittenFrames) && this.core.clock.now() < deadline) {
      const idle = left().filter(({ isBusy }) => !isBusy);
      await this.#sendAway(idle.slice(0, Math.ceil(perStep)));
      await this.core.driver.sleep(DRAIN_STEP_MS);
    }
    await this.#sendAway(left());
    await this.core.vacated();
  }

  async #sendAway(connections: readonly Connection[]): Promise<void> {
    const keys = new Set(connections.flatMap(({ key, isLocal }) => (isLocal ? [] : (key ?? []))));
    if (keys.size > 0) await this.core.handOver(keys);
    for (const connection of connections) connection.end(CLOSING, true);
  }

  async close(): Promise<void> {
    this.#state = "closed";
    this.#unlisten();
    this.#timer?.cancel();
    for (const connection of this.#connections) connection.end(CLOSING, true);
    await (this.#closed ??= Promise.all([this.httpSockets.close(), this.core.close()]));
  }

  #flush(): void {
    const deltas = new Deltas();
    const now = this.core.clock.now();
    for (const connection of this.#awake) {
      connection.guard(() => connection.flush(deltas, now));
      this.#awake.delete(connection);
    }
  }

  #tick(): void {
    const now = this.core.clock.now();
    this.core.quotas.sweep(now);
    this.core.localQuotas.sweep(now);
    this.#timer = null;
    // It keeps asking while it fails, since a balancer sends no pages to a gateway that is not healthy.
    if (this.#connections.size === 0 && !this.core.isFailing && !this.core.isStalled) return;
    this.#timer = this.core.clock.setTimer(TICK_MS, () => this.#tick());
    this.core.onTick();
    if (this.core.isCutOff) for (const connection of this.#connections) connection.end(UNREACHABLE, true);
    for (const connection of this.#connections) connection.guard(() => connection.onTick(now));
  }
}
