/**
 * The RESP endpoint: accepts connections and enforces the limits shared by all clients. docs/guides/redis.md states
 * the guarantees.
 *
 * Suggested reading order: `parser.ts` (requests), `connection.ts` (one client), `order.ts` (command
 * ordering), `window.ts` (flow control), `transaction.ts`, `writer.ts` (replies), `shared.ts` (state shared
 * by a node's endpoints), `monitoring/` (statistics, slow log), `cluster/` (slot maps for cluster-aware
 * clients). `session/` has the commands handled here, one file per group; all others are data commands
 * (`src/data`) and go to the node.
 */
import { createServer, type AddressInfo, type Server, type ServerOpts, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { firstCallOf } from "../../core/algorithms/first-call.ts";
import { commandNamed, publicCommands } from "../../data/shard/command-table.ts";
import type { Reply } from "../../core/reply.ts";
import { failureReply } from "../../data/engine/failures.ts";
import type { Logger } from "../../core/world.ts";
import type { CommandSpec } from "../../data/engine/contract.ts";
import type { KvorumNode } from "../../node/api.ts";
import { frugal } from "../../io/transport/frugal-socket.ts";
import { TLS_HANDSHAKE_MS, type TlsIdentity } from "../../io/transport/tls-sockets.ts";
import type { ConnectionBudget } from "../listeners/connection-budget.ts";
import { Security } from "../security/security.ts";
import { FrameStream } from "../../api/socket/frame-stream.ts";
import { AttachedClient, type AttachedHost, type AttachedPeer } from "../wire/attached-client.ts";
import type { DataCommand } from "./command-facts.ts";
import { CommandTable } from "./command-table.ts";
import { inPeriods } from "../../io/world/in-periods.ts";
import { RespConnection, type ConnectionHost } from "./connection.ts";
import type { RespOptions } from "../options/resp-limits.ts";
import { newStats, type RespStats, type Traffic, type EndpointInfo } from "./endpoint.ts";
import type { Command } from "./session.ts";
import { reachClients } from "./session/client.ts";
import { SESSION_COMMANDS } from "./session/index.ts";
import { Shared } from "./shared.ts";
import { type LocalClient, runLocally } from "./local-client.ts";
import { ReplyWriter } from "./writer.ts";

export interface RespServerSettings {
  readonly node: KvorumNode;
  readonly host: string;
  /** 0 takes any free port. */
  readonly port: number;
  readonly log: Logger;
  readonly options?: Partial<RespOptions>;
  /** State shared with the node's other RESP endpoints. It has its own options. */
  readonly shared?: Shared;
  /** Default: one of its own, which knows the node's users. */
  readonly security?: Security;
  /** Default: only `maxConnections` bounds clients. */
  readonly budget?: ConnectionBudget;
  /** Enables TLS. Default: plaintext. */
  readonly tls?: TlsIdentity;
  /**
   * Makes this a port for cluster-aware clients, with this keyspace's slot map. Otherwise clients are
   * redirected only on request.
   */
  readonly clusterKeyspace?: string;
}

const TOO_MANY = "-ERR max number of clients reached\r\n";
const REFUSAL_WARNING_MS = 60_000;
const RATE_SAMPLES = 4;
const RATE_INTERVAL_MS = 1000;
const IDLE_SWEEPS = 4;
const SUBSCRIBERS_SWEEP_MS = 1000;

/** One table for all servers of a process: commands are immutable. */
let table: { readonly commands: CommandTable; readonly probe: DataCommand } | null = null;

export function commandTable(): { readonly commands: CommandTable; readonly probe: DataCommand } {
  if (table === null) {
    const data: Command[] = publicCommands.map(dataCommand);
    table = {
      commands: new CommandTable([...data, ...SESSION_COMMANDS]),
      probe: dataCommand(commandNamed(".version")),
    };
  }
  return table;
}

function dataCommand(spec: CommandSpec): DataCommand {
  const { name, arity, pairs, subcommands } = spec;
  return {
    kind: "data",
    name,
    arity,
    spec,
    pairs,
    ...(subcommands === undefined ? {} : { subcommands }),
  };
}

export class RespServer implements ConnectionHost {
  readonly node: KvorumNode;
  readonly endpoint: EndpointInfo;
  readonly log: Logger;
  readonly options: RespOptions;
  readonly stats: RespStats = newStats();
  readonly clients = new Map<number, RespConnection>();
  readonly commands: CommandTable;
  readonly probe: DataCommand;
  readonly security: Security;
  readonly shared: Shared;
  readonly writer = new ReplyWriter();
  readonly startedAt = Date.now();

  readonly #attached = new Set<AttachedClient>();
  readonly #host: string;
  readonly #port: number;
  readonly #server: Server;
  readonly #budget: ConnectionBudget | undefined;
  #warnedAt = -Infinity;
  #toFlush: RespConnection[] = [];
  #timers: { stop(): void }[] = [];
  /** The timeout that `#idleSweeper` was started for; 0 if there is no sweeper. */
  #idleTimeout = 0;
  #idleSweeper: { stop(): void } | undefined;
  /** One per interval, newest last. */
  readonly #samples: Traffic[] = [newStats()];
  #onEmpty: (() => void) | null = null;

  constructor(settings: RespServerSettings) {
    const { node, host, port, log, options, security, tls, clusterKeyspace = null } = settings;
    const { shared = new Shared(node, log, options) } = settings;
    this.node = node;
    this.endpoint = { keyspace: clusterKeyspace, encrypted: tls !== undefined };
    this.log = log;
    this.shared = shared;
    this.options = shared.options;
    shared.allClients.ports.add((request) => reachClients(this.clients.values(), request));
    this.security = security ?? new Security({ node, log });
    const { commands, probe } = commandTable();
    this.commands = commands;
    this.probe = probe;
    this.#host = host;
    this.#port = port;
    this.#budget = settings.budget;
    // A client may send its last command, close its side, and still wait for the replies.
    const accept = (socket: Socket): void => this.#accept(socket);
    const common = { allowHalfOpen: true, noDelay: true };
    this.#server =
      tls === undefined
        ? createServer({ ...common, pauseOnConnect: true }, (socket) => accept(frugal(socket, common)))
        : this.#encrypted(tls, common, accept);
  }

  /** Where it listens, as host:port; null while it does not. */
  get address(): string | null {
    const address = this.#server.address() as AddressInfo | null;
    if (address === null) return null;
    return address.family === "IPv6"
      ? `[${address.address}]:${address.port}`
      : `${address.address}:${address.port}`;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo | null)?.port ?? this.#port;
  }

  get rates(): Traffic {
    const [oldest, newest] = [this.#samples[0]!, this.#samples.at(-1)!];
    const seconds = (Math.max(1, this.#samples.length - 1) * RATE_INTERVAL_MS) / 1000;
    // CONFIG RESETSTAT may have come in between.
    const rateOf = (counter: keyof Traffic): number =>
      Math.max(0, newest[counter] - oldest[counter]) / seconds;
    return { commands: rateOf("commands"), bytesIn: rateOf("bytesIn"), bytesOut: rateOf("bytesOut") };
  }

  /** If the address cannot be bound, `done` gets an error that says what to do. */
  listen(done: (error: Error | null) => void): void {
    const refused = (error: NodeJS.ErrnoException): void => done(this.#explain(error));
    this.#server.once("error", refused);
    this.#server.listen({ host: this.#host, port: this.#port, backlog: 4096 }, () => {
      this.#server.off("error", refused);
      this.#server.on("error", (error) => this.log.error({ error: error.message }, "the RESP port failed"));
      this.#every(RATE_INTERVAL_MS, () => this.#sample());
      const { loginTimeout } = this.options;
      this.#every(Math.max(10, loginTimeout / IDLE_SWEEPS), () => this.#sweepLoggedOut());
      this.#every(SUBSCRIBERS_SWEEP_MS, () => {
        this.#sweepSubscribers();
        this.security.followLimits();
        if (this.endpoint.keyspace === null) {
          this.shared.failovers.follow(this.clients.values());
          this.shared.stranded.sweep();
        }
        this.#followTimeout();
        this.shared.notifications.follow();
        this.shared.tracking.follow();
      });
      this.#followTimeout();
      this.log.info({ address: this.address }, "Redis clients may connect");
      done(null);
    });
  }

  /** Adopts a connection accepted elsewhere, from which nothing has been read. */
  take(socket: Socket): void {
    // Apply the settings that the server gives to sockets it accepts itself.
    socket.allowHalfOpen = true;
    socket.setNoDelay(true);
    this.#server.emit("connection", socket);
  }

  /** Runs commands for a caller who has logged in elsewhere, and resolves with a reply for each. */
  async run(client: LocalClient): Promise<readonly Reply[]> {
    if (this.#onEmpty !== null) return client.commands.map(() => failureReply("closing"));
    if (this.stats.connections >= this.options.maxConnections)
      return client.commands.map(() =>
        failureReply("overloaded", "The node has as many clients as it takes."),
      );
    return runLocally(client, (socket, writer) => this.#connect(socket, writer));
  }

  /** Stops accepting clients and commands, answers in-flight ones for at most `closeTimeout`, then closes. */
  close(done: () => void): void {
    for (const timer of this.#timers) timer.stop();
    this.#timers = [];
    const finish = firstCallOf((): void => {
      clearTimeout(deadline);
      done();
    });
    const deadline = setTimeout(() => {
      for (const client of this.clients.values()) client.kill("the server closes, and waited long enough");
      for (const client of this.#attached) client.kill();
      finish();
    }, this.options.closeTimeout);
    if (this.#server.listening) this.#server.close();
    this.#onEmpty = finish;
    this.shared.pause.end();
    for (const client of this.clients.values()) {
      client.closeAfterReply();
      client.blocked.stop();
    }
    for (const client of this.#attached) client.close();
    this.#count();
  }

  scheduleFlush(connection: RespConnection): void {
    // A tick runs right after the callback that delivers the replies: one write per client, without waiting
    // for the next event loop iteration.
    if (this.#toFlush.push(connection) === 1) process.nextTick(() => this.#flush());
  }

  relieve(): void {
    let largest: RespConnection | undefined;
    let most = -1;
    for (const client of this.clients.values()) {
      const bytes = client.inputBytes + client.outputBytes;
      if (bytes > most) {
        most = bytes;
        largest = client;
      }
    }
    this.stats.slowClientsClosed++;
    largest?.kill(
      `the buffers of all clients hold ${this.stats.bufferedBytes} bytes ` +
        `(limit ${this.options.maxBufferedBytes}), and its own ${most} are the most`,
    );
  }

  closed(connection: RespConnection): void {
    this.clients.delete(connection.id);
    this.#count();
  }

  attach(socket: Socket, peer: AttachedPeer): void {
    const { log, node, options: limits, security, stats } = this;
    const host: AttachedHost = {
      node,
      log,
      security,
      limits,
      transfers: this.shared.transfers,
      stats,
      detached: (client) => {
        this.#attached.delete(client);
        this.#count();
      },
    };
    const client = new AttachedClient(host, peer, (owner) => new FrameStream(socket, owner));
    this.#attached.add(client);
    this.#count();
    if (this.#onEmpty !== null) client.close();
  }

  #count(): void {
    this.stats.connections = this.clients.size + this.#attached.size;
    if (this.stats.connections === 0) this.#onEmpty?.();
  }

  #encrypted(tls: TlsIdentity, common: ServerOpts, accept: (socket: Socket) => void): Server {
    const handshakeTimeout = TLS_HANDSHAKE_MS;
    const server = createTlsServer({ ...tls.options, ...common, handshakeTimeout }, accept);
    // A connection takes its descriptor before the handshake.
    server.on("connection", (socket: Socket) => this.#budget?.admits(socket, "resp"));
    server.on("tlsClientError", (error, socket) => {
      this.log.debug({ address: socket.remoteAddress, reason: error.message }, "a TLS handshake failed");
      // After a timeout, Node leaves it open.
      socket.destroy();
    });
    tls.renew(server);
    return server;
  }

  #accept(socket: Socket): void {
    const isAdmitted = this.#budget?.admits(socket, "resp") ?? true;
    if (!isAdmitted || this.stats.connections >= this.options.maxConnections) {
      this.#warnOfRefusal(
        isAdmitted || this.#budget === undefined ? "limits.maxConnections is reached" : this.#budget.refusal,
      );
      this.stats.rejectedConnections++;
      socket.on("error", (error) =>
        this.log.debug({ error: error.message }, "a refused client's connection broke"),
      );
      socket.end(TOO_MANY, () => socket.destroy());
      return;
    }
    socket.setKeepAlive(true, this.options.keepAlive);
    this.#connect(socket, this.writer);
  }

  #warnOfRefusal(reason: string): void {
    const now = performance.now();
    if (now - this.#warnedAt < REFUSAL_WARNING_MS) return;
    this.#warnedAt = now;
    this.log.warn({ connections: this.stats.connections, reason }, "refusing new Redis clients");
  }

  #connect(socket: Socket, writer: ReplyWriter): RespConnection {
    const connection = new RespConnection(this.shared.allClients.newId(), socket, this, writer);
    this.clients.set(connection.id, connection);
    this.stats.totalConnections++;
    this.#count();
    if (this.#onEmpty !== null) connection.closeAfterReply();
    return connection;
  }

  #flush(): void {
    // As in Redis, a write wakes its waiters and invalidates caches before the writer's next command is read.
    this.node.tellWatchers();
    const connections = this.#toFlush;
    this.#toFlush = [];
    for (const connection of connections) connection.flush();
  }

  #every(interval: number, task: () => void): { stop(): void } {
    const timer = inPeriods(interval, task);
    this.#timers.push(timer);
    return timer;
  }

  #sample(): void {
    // An idle node spends nothing on finding the peak of its memory.
    if (this.stats.commands !== this.#samples.at(-1)!.commands) this.shared.usage.sampleMemory();
    this.#samples.push({ ...this.stats });
    if (this.#samples.length > RATE_SAMPLES) this.#samples.shift();
  }

  /** Applies the idle timeout, which CONFIG SET may have changed. */
  #followTimeout(): void {
    const { idleTimeout } = this.options;
    if (idleTimeout === this.#idleTimeout) return;
    this.#idleTimeout = idleTimeout;
    this.#idleSweeper?.stop();
    if (idleTimeout > 0)
      this.#idleSweeper = this.#every(Math.max(10, idleTimeout / IDLE_SWEEPS), () => this.#sweepIdle());
  }

  #sweepIdle(): void {
    const since = Date.now() - this.options.idleTimeout;
    for (const client of this.clients.values()) {
      if (client.lastActiveAt >= since || !client.idle) continue;
      this.stats.idleClientsClosed++;
      client.kill(`silent for more than ${this.options.idleTimeout} ms`);
    }
  }

  /** Rechecks the roles of subscribers, which send no commands that would trigger a check. */
  #sweepSubscribers(): void {
    for (const client of this.clients.values()) {
      if (client.subscriber.count > 0) client.subscriberAccess.check();
    }
  }

  #sweepLoggedOut(): void {
    const since = Date.now() - this.options.loginTimeout;
    for (const client of this.clients.values()) {
      if (client.access !== null) continue;
      const loggedOutAt = client.principal === null ? client.connectedAt : client.lastActiveAt;
      if (loggedOutAt < since) client.kill(`not logged in after ${this.options.loginTimeout} ms`);
    }
  }

  #explain(error: NodeJS.ErrnoException): Error {
    const where = `${this.#host}:${this.#port}`;
    switch (error.code) {
      case "EADDRINUSE":
        return new Error(
          `The RESP port ${where} is in use by another process. Stop that process, or choose another port.`,
          { cause: error },
        );
      case "EACCES":
        return new Error(`The RESP port ${where} may not be opened by this user. Choose a port above 1023.`);
      case "EADDRNOTAVAIL":
      case "ENOTFOUND":
        return new Error(`The RESP address ${where} does not belong to this machine.`);
      default:
        return new Error(`Cannot listen on ${where}: ${error.message}`);
    }
  }
}
