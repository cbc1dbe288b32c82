/** The public API of a gateway: docs/guides/gateway.md. */
import type { EventEmitter } from "node:events";
import type { Millis } from "../../core/replication/machine.ts";
import { type AsVisitor, asVisitor } from "./as-visitor.ts";
import { type GatewayStatus, PageConnections } from "./connections.ts";
import { respond } from "./mounts/fetch.ts";
import { mount } from "./mounts/node.ts";
import type { Checked, Exposures, GatewayOptions, Shapes, Visitor } from "./options.ts";
import type { AppType } from "../protocol/app.ts";
import { timedDrain } from "../served/drain-time.ts";
import { checkNames, checkRange, refuseOption } from "./settings.ts";
import type { Handshake, PageSocket, SocketListener } from "./socket.ts";

/** A server of `node:http` or `node:https`. */
interface HttpServer {
  readonly listening: boolean;
}

/**
 * Lets web pages call and view the objects of `db`, as far as the options allow. Pages import the type of the
 * result. Throws `bad-request` for an option that cannot work.
 */
export function gateway<
  Db extends object,
  // oxlint-disable-next-line typescript/no-explicit-any -- Any `allow` fits until the compiler has read `authenticate`.
  V extends Visitor = any,
  const Objects extends object = object,
>(
  db: Db,
  // As a constraint of `Objects`, this would not tell `allow` and `view` what `authenticate` returns.
  options: GatewayOptions<V, Objects & Exposures<Db, NoInfer<V>>> & NoInfer<Checked<Db, V, Objects>>,
): Gateway<Shapes<Db, Objects>, V> {
  return new Gateway(new PageConnections(db, options));
}

export class Gateway<S = unknown, V extends Visitor = Visitor> implements AppType<S> {
  declare readonly "~shapes"?: S;
  readonly #connections: PageConnections;
  readonly #unmounts: (() => void)[] = [];

  constructor(connections: PageConnections) {
    this.#connections = connections;
  }

  /**
   * For a health check and for metrics. A gateway is `unreachable` after 8 s without the cluster. It has a `reason` while
   * objects have a later `version` than its class and all servers, and is then `outdated` if it started after they got
   * that version. An outdated gateway still serves all other objects.
   */
  get status(): GatewayStatus {
    return this.#connections.status;
  }

  /**
   * Serves WebSockets and POST requests at the option `path`. They bypass the server's other listeners and
   * middleware, which get all other requests and upgrades.
   */
  attach(server: HttpServer): this {
    if (typeof server?.listening !== "boolean")
      refuseOption(
        "attach takes a server of node:http: what listen() returns in Express, or fastify.server.",
      );
    this.#unmounts.push(mount(this.#connections, server as HttpServer & EventEmitter));
    return this;
  }

  /** Answers a page's POST or OPTIONS request, at any path. Needs no `this`. */
  readonly fetch = (request: Request): Promise<Response> => respond(this.#connections, request);

  /** Serves a page over any other kind of socket, whose owner calls the returned listener. */
  accept(socket: PageSocket, handshake: Handshake): SocketListener {
    return this.#connections.accept(socket, handshake);
  }

  /**
   * What a page of this visitor would get, for rendering, for other routes and for tests:
   * `await app.as(user).channels.get(name).read()`. `visitor` is what `authenticate` would return. The rights, schemas
   * and errors are a page's, but the limits on traffic, such as `frameBytes` and `rate`, do not apply.
   */
  as(visitor: V): AsVisitor<S> {
    if (typeof visitor?.id !== "string" || visitor.id === "")
      refuseOption("as takes a visitor: an object whose id is a string that is not empty.");
    return asVisitor(this.#connections, visitor) as AsVisitor<S>;
  }

  /**
   * Ends the visitor's connections: here at once, and within about a second at all gateways that share a
   * keyspace with this one. For 30 days they all refuse the logins that were issued before, or have no `issuedAt`.
   * Takes up to a second, so that a JWT which is signed afterwards counts as new.
   */
  revoke(visitorId: string): Promise<void> {
    return this.#connections.core.revoke(visitorId);
  }

  /**
   * Refuses new pages, sends its own to other gateways a few at a time, and closes. Streamed replies may take
   * `timeout` to end. Default 20 000 ms. Visits go on at the next gateway, for which a page gets up to 5 s more.
   * With `close: false`, `as` goes on working until `close()`.
   */
  async drain(
    options: { readonly timeout?: Millis | undefined; readonly close?: boolean } = {},
  ): Promise<void> {
    checkNames(options, ["timeout", "close"], "drain");
    const { timeout, close = true } = options;
    if (timeout !== undefined) checkRange("timeout", timeout, 0, Infinity);
    await timedDrain(this.#connections.core.driver, timeout, (time) => this.#connections.drain(time, close));
    if (close) await this.close();
  }

  /** Ends all connections and leaves its servers. Pages connect again, and repeat their calls. */
  close(): Promise<void> {
    for (const unmount of this.#unmounts.splice(0)) unmount();
    return this.#connections.close();
  }
}
