/**
 * The public API of a server of objects: docs/guides/served-classes.md.
 *
 * The time `suspectAfter` grows by itself with the distance to the cluster, and to twice the longest recent block
 * of the event loop, up to `ttl`. A server that has lost its objects rejoins.
 *
 * At a keyspace's size limit, the replies under idempotency keys may add 16 MiB a day for each server.
 */
import { NotMineError } from "../../client/directory/errors.ts";
import type { ServingStatus } from "../../client/directory/member.ts";
import { KvorumError } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { type ClassMetrics, METRICS, type MetricsSource, metricsText } from "../classes/telemetry/metrics.ts";
import { checkedName } from "./options.ts";
import type { ServerHost } from "./host/host.ts";
import { closeTask, event } from "./owner/tasks.ts";
import { SocketConnection, type SocketHook, type WebSocketLike } from "./owner/socket-connection.ts";
import type { SocketRequest } from "./base/socket.ts";
import { uniqueId } from "./unique-id.ts";

/** The connection of a request to upgrade. Node's `Duplex` fits. */
interface UpgradeSocket {
  end(response: string): unknown;
  on(type: "error", listener: () => void): unknown;
}

/** What completes a WebSocket's handshake. A `WebSocketServer` of `ws` with `noServer: true` fits. */
interface Upgrader<Request, Socket, Head> {
  handleUpgrade(request: Request, socket: Socket, head: Head, done: (socket: WebSocketLike) => void): void;
}

export class ObjectServer {
  /** Its name in the directory. */
  readonly name: string;
  /** The name of the directory, for `kvorum proxy`, `kvorum directory` and `db.directory`. */
  readonly directory: string;
  readonly #host: ServerHost;

  constructor(host: ServerHost) {
    this.name = host.server;
    this.directory = host.directory.name;
    this.#host = host;
  }

  get status(): ServingStatus {
    return this.#host.serving.status;
  }

  /** The names of the objects that live here now. */
  objects(): string[] {
    return [...this.#host.objects.keys()];
  }

  /**
   * Its metrics by class and method in Prometheus' text format, with those of other servers or replicated keyspaces.
   */
  metrics(...others: readonly MetricsSource[]): string {
    return metricsText([this, ...others]);
  }

  [METRICS](): ClassMetrics {
    const { names, definition, objects, telemetry, shortage } = this.#host;
    return {
      keyspace: names.keyspace,
      className: definition.name,
      objects: objects.size,
      methods: telemetry.methods,
      shortage,
      backlog: this.#host.backlog(),
    };
  }

  /**
   * Connects an open WebSocket to an object. The socket is closed with code 1012 if another server owns the
   * object, now or later.
   */
  accept(object: string, socket: WebSocketLike, request: SocketRequest = { headers: {} }): void {
    const host = this.#host;
    const name = checkedName(object);
    const id = uniqueId(host.caller.driver);
    let events = 0;
    const onEvent = (hook: SocketHook, message?: string | Uint8Array): void => {
      if (hook === "onClose") return host.take(name, closeTask(id, connection, host.time()));
      const queued = event(`${id}.${events++}`, host.time(), message?.length);
      host.take(name, { kind: "socket", socket: id, connection, hook, message, isDone: false, ...queued });
    };
    const { clock } = host.caller.driver;
    const { maxArgumentBytes: maxMessageBytes } = host.definition;
    const target = { keyspace: host.names.keyspace, name, maxMessageBytes, clock };
    const onDropped = (): void => host.socketIndex.abandon(name, connection);
    const connection: SocketConnection = new SocketConnection(id, target, socket, request, {
      onEvent,
      onDropped,
    });
    host.socketIndex.add(name, connection);
    onEvent("onConnect");
  }

  /**
   * Returns a listener for the `upgrade` event of an HTTP server behind `kvorum proxy`. It connects each
   * WebSocket to the object that the proxy names, or answers 421 so that the proxy looks for the owner again.
   */
  upgrades<Request extends SocketRequest, Socket extends UpgradeSocket, Head>(
    upgrader: Upgrader<Request, Socket, Head>,
  ): (request: Request, socket: Socket, head: Head) => void {
    return (request, socket, head) => {
      const refuse = (status: string): void =>
        void socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`);
      // Without a listener, a client that leaves during the look-up would end the process.
      socket.on("error", () => undefined);
      let name: string;
      try {
        name = checkedName(decodeURIComponent(String(request.headers["kvorum-key"] ?? "")));
      } catch {
        return refuse("400 Bad Request");
      }
      this.#host.serving
        .handle(name, () => undefined)
        .then(() => upgrader.handleUpgrade(request, socket, head, (open) => this.accept(name, open, request)))
        .catch((error: unknown) => {
          if (error instanceof NotMineError) return refuse("421 Misdirected Request");
          if (!(error instanceof KvorumError)) this.#host.report(error, name);
          return refuse("503 Service Unavailable");
        });
    };
  }

  /**
   * Lets methods, streams and background work end, hands all objects over, and leaves. Waiting calls go to the next
   * owners. Rejects with `fenced` if the lease is lost first, and the objects then move as after a crash.
   *
   * Streams and background work get `timeout` milliseconds, by default 20 000 and at most five minutes. Their objects
   * take calls meanwhile. Background work that is still running then begins again at the next owner.
   */
  drain(options: { readonly timeout?: Millis | undefined } | undefined): Promise<void>;
  /** In this form, the method also fits where a listener is expected. */
  drain(): Promise<void>;
  async drain(options?: { readonly timeout?: Millis | undefined }): Promise<void> {
    const timeout = options?.timeout;
    if (timeout !== undefined && !(typeof timeout === "number" && timeout >= 0))
      throw new KvorumError("bad-request", "timeout is a number of milliseconds from 0.");
    try {
      await this.#host.drain.run(timeout);
    } finally {
      await this.#host.shutDown();
    }
  }

  /** Leaves at once. Running methods change nothing, and run again at the next owner. */
  async close(): Promise<void> {
    const closed = this.#host.serving.close();
    this.#host.abandonCalls();
    await closed;
    await this.#host.shutDown();
  }
}
