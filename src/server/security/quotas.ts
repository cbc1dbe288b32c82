/** Counts each user's connections to this node, over all endpoints, and holds its throttle. */
import type { Duplex } from "node:stream";
import type { UserLimits, UserUsage } from "../../api/users.ts";
import type { CatalogUser } from "../../node/catalog/state.ts";
import { Throttle } from "./throttle.ts";

/** A connection over the limit waits this long for another to close. That also slows a loop of reconnections. */
const REFUSAL_DELAY_MS = 1000;
/** Clients that are refused together would all return together, so their refusals are spread out. */
const REFUSAL_GAP_MS = 20;
const REFUSAL_SPREAD_MS = 4000;
/** Accepting a connection and its login costs a node as much as many commands. */
const REQUESTS_PER_LOGIN = 10;

export const TOO_MANY_CONNECTIONS =
  "The user is at its limit of connections to this node: see `kvorum user list`.";

export class UserQuota {
  limits: UserLimits | undefined;
  readonly throttle = new Throttle();
  readonly #sockets = new Map<Duplex, () => void>();
  /** Connections over the limit, oldest first. Each is called when there is room. */
  readonly #waiting = new Set<() => void>();
  #refused = 0;

  get usage(): UserUsage {
    const { totals, waiting } = this.throttle;
    return { connections: this.#sockets.size, refused: this.#refused, waiting, ...totals };
  }

  configure(limits: UserLimits | undefined): void {
    this.limits = limits;
    this.throttle.configure(limits ?? {});
    this.#admitWaiting();
  }

  /** Like `connect`, for a connection that lasts. Its login counts towards the rate. */
  async logIn(socket: Duplex): Promise<boolean> {
    if (!(await this.connect(socket))) return false;
    if (this.throttle.isActive) await this.turn(socket, 0, REQUESTS_PER_LOGIN);
    return true;
  }

  /** Counts the socket until it closes or is released. False: the user has too many. */
  connect(socket: Duplex): Promise<boolean> {
    if (this.#hasRoom || this.#sockets.has(socket)) {
      this.#add(socket);
      return Promise.resolve(true);
    }
    const delayMs = REFUSAL_DELAY_MS + ((this.#waiting.size * REFUSAL_GAP_MS) % REFUSAL_SPREAD_MS);
    return new Promise((resolve) => {
      const admit = (): void => {
        clearTimeout(timer);
        this.#add(socket);
        resolve(true);
      };
      const timer = setTimeout(() => {
        this.#waiting.delete(admit);
        this.#refused++;
        resolve(false);
      }, delayMs).unref();
      this.#waiting.add(admit);
    });
  }

  release(socket: Duplex): void {
    const onClose = this.#sockets.get(socket);
    if (onClose === undefined) return;
    socket.off("close", onClose);
    this.#sockets.delete(socket);
    this.#admitWaiting();
  }

  /** Resolves when a request that counts as `requests` may run, or its socket has closed. */
  turn(socket: Duplex, bytes: number, requests: number): Promise<void> {
    if (socket.destroyed) return Promise.resolve();
    const { throttle } = this;
    return new Promise((resolve) => {
      const run = (): void => {
        socket.off("close", leave);
        throttle.charge(requests - 1, 0);
        resolve();
      };
      const leave = (): void => {
        throttle.cancel(run);
        resolve();
      };
      socket.on("close", leave);
      if (throttle.admits(bytes)) run();
      else throttle.wait(bytes, run);
    });
  }

  get #hasRoom(): boolean {
    return this.#sockets.size < (this.limits?.connections ?? Infinity);
  }

  #add(socket: Duplex): void {
    if (socket.destroyed || this.#sockets.has(socket)) return;
    const onClose = (): void => this.release(socket);
    this.#sockets.set(socket, onClose);
    socket.on("close", onClose);
  }

  #admitWaiting(): void {
    for (const admit of this.#waiting) {
      if (!this.#hasRoom) return;
      this.#waiting.delete(admit);
      admit();
    }
  }
}

/** A user keeps its quota through all changes, so that new limits reach its open connections. */
export function quotasFor(
  users: readonly CatalogUser[],
  before: ReadonlyMap<string, UserQuota>,
): ReadonlyMap<string, UserQuota> {
  return new Map(
    users.map(({ name, limits }) => {
      const quota = before.get(name) ?? new UserQuota();
      quota.configure(limits);
      return [name, quota];
    }),
  );
}
