/** Clients of the RESP endpoint of simulated nodes. The endpoint's connections are the real ones. */
import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import { ReplyParser } from "../../cli/shared/resp/reply-parser.ts";
import type { Reply } from "../../core/reply.ts";
import { SILENT } from "../../core/silent-logger.ts";
import type { SimulatedCluster } from "../../sim/simulated-cluster.ts";
import type { SimulatedHost } from "../../sim/simulated-host.ts";
import { DEFAULT_OPTIONS } from "../options/resp-limits.ts";
import { Security } from "../security/security.ts";
import { type ConnectionHost, RespConnection } from "./connection.ts";
import { newStats } from "./endpoint.ts";
import { commandTable } from "./server.ts";
import { Shared } from "./shared.ts";
import { ReplyWriter } from "./writer.ts";

/** As much of a socket as a connection uses. */
class FakeSocket extends EventEmitter {
  readonly writableLength = 0;
  readonly #received: (bytes: Uint8Array) => void;

  constructor(received: (bytes: Uint8Array) => void) {
    super();
    this.#received = received;
  }

  write(bytes: Uint8Array): boolean {
    // A copy: the bytes are delivered later, and the writer reuses its buffer.
    this.#received(Uint8Array.from(bytes));
    return true;
  }

  cork(): void {}
  uncork(): void {}
  pause(): void {}
  resume(): void {}
  destroy(): void {}
  destroySoon(): void {}
}

function connectionHostOf(host: SimulatedHost): ConnectionHost {
  const node = host.node!;
  return {
    ...commandTable(),
    node,
    endpoint: { keyspace: null, encrypted: false },
    log: SILENT,
    options: DEFAULT_OPTIONS,
    shared: new Shared(node, SILENT),
    stats: newStats(),
    clients: new Map(),
    security: new Security({ node, log: SILENT, trustNetwork: true }),
    writer: new ReplyWriter(),
    startedAt: 0,
    port: 0,
    rates: { commands: 0, bytesIn: 0, bytesOut: 0 },
    scheduleFlush: (connection) => host.clock!.defer(() => connection.flush()),
    relieve: () => undefined,
    attach: () => undefined,
    closed: () => undefined,
  };
}

export class SimulatedClient {
  readonly #socket: FakeSocket;
  readonly #connection: RespConnection;
  readonly #waiting: ((reply: Reply) => void)[] = [];

  constructor({ scheduler }: SimulatedCluster, host: SimulatedHost) {
    const parser = new ReplyParser();
    const receive = (bytes: Uint8Array): void => {
      parser.push(bytes);
      for (let reply = parser.next(); reply !== undefined; reply = parser.next())
        this.#waiting.shift()!(reply);
    };
    this.#socket = new FakeSocket((bytes) => scheduler.after(0, () => receive(bytes)));
    this.#connection = new RespConnection(1, this.#socket as unknown as Socket, connectionHostOf(host));
  }

  /** Sends inline commands at once. Replies belong to them by their order alone. */
  send(lines: readonly string[], onReply: (reply: Reply, place: number) => void): void {
    for (const place of lines.keys()) this.#waiting.push((reply) => onReply(reply, place));
    this.#socket.emit("data", Buffer.from(lines.map((line) => `${line}\r\n`).join("")));
  }

  close(): void {
    this.#connection.kill("done");
  }
}
