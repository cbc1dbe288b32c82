/** A client connection. Its requests are served one at a time, with backpressure on reading. */
import type { Socket } from "node:net";
import type { Millis } from "../../../core/replication/machine.ts";
import { type Client, Exchange, writeRefusal } from "./exchange.ts";
import { Output } from "./http/output.ts";
import {
  type Head,
  type MessageListener,
  MAX_HEAD_BYTES,
  MessageParser,
  type Sequel,
} from "./http/parser.ts";
import type { Parts } from "./parts.ts";
import { badRequest, type ProxyRefusal } from "./refusal.ts";
import { ProxiedRequest } from "./request.ts";

/**
 * Closing with unread input would reset the connection, and could lose the last response (RFC 9112, 9.6). So
 * input is discarded until there has been none for this long.
 */
const LINGER_MS = 1000;
const MAX_PIPELINED = 128;

export class ClientConnection implements MessageListener, Client {
  readonly socket: Socket;
  readonly output: Output;
  readonly #parts: Parts;
  readonly #address: string;
  readonly #parser = new MessageParser("REQUEST", this);
  /** The first is being served. */
  readonly #exchanges: Exchange[] = [];
  /** The exchange whose body is being read; null if the body is discarded. */
  #reading: Exchange | null = null;
  /** If set, nothing more is read, and this is the last response. */
  #fault: ProxyRefusal | null = null;
  #idleSince: Millis;
  #readAt: Millis = 0;
  #paused = false;
  #ending = false;

  constructor(socket: Socket, parts: Parts) {
    this.socket = socket;
    this.output = new Output(socket);
    this.#parts = parts;
    this.#address = (socket.remoteAddress ?? "unknown").replace(/^::ffff:/, "");
    this.#idleSince = parts.now;
    socket.on("data", (chunk: Uint8Array) => this.#read(chunk));
    socket.on("drain", () => {
      this.#exchanges[0]?.onClientDrain();
      this.#advance();
    });
    socket.on("end", () => {
      this.#exchanges[0]?.onClientEnd();
      this.#advance();
    });
    socket.on("error", (error) => parts.log.debug({ error }, "a client's connection failed"));
    socket.on("close", () => {
      this.#ending = true;
      this.#exchanges.splice(0)[0]?.abandon();
      this.#parser.close();
    });
  }

  onHead(head: Head): Sequel {
    if (this.#exchanges.length >= MAX_PIPELINED)
      this.#fault ??= badRequest(`At most ${MAX_PIPELINED} requests can be pipelined.`, 429);
    if (this.#fault !== null) return "tunnel";
    const request = new ProxiedRequest(head, this.#address, this.#parts.options);
    this.#reading = new Exchange(request, this, this.#parts);
    this.#exchanges.push(this.#reading);
    return request.isWebSocket || request.problem !== null ? "tunnel" : "body";
  }

  onBody(bytes: Buffer): void {
    this.#reading?.request.add(bytes);
  }

  onEnd(trailers: readonly string[]): void {
    this.#reading?.request.end(trailers);
    this.#reading = null;
  }

  regulate(): void {
    const exchanges = this.#exchanges;
    const pauses = exchanges.length > 1 || exchanges[0]?.isFull === true;
    if (pauses === this.#paused) return;
    this.#paused = pauses;
    if (pauses) this.socket.pause();
    else this.socket.resume();
  }

  onAnswered(keepsOpen: boolean): void {
    if (this.#exchanges.shift() === this.#reading) this.#reading = null;
    this.#idleSince = this.#parts.now;
    if (!keepsOpen) this.#end();
    else if (this.#exchanges.length > 0 || this.#fault !== null || this.socket.readableEnded)
      setImmediate(() => this.#advance());
    else this.regulate();
  }

  tick(): void {
    const { now, options, stopping } = this.#parts;
    const current = this.#exchanges[0];
    if (current?.hasBegun === true) return current.tick();
    const hasLingered =
      this.socket.writableFinished && now - Math.max(this.#idleSince, this.#readAt) > LINGER_MS;
    if (hasLingered || now - this.#idleSince > options.clientTimeout) this.socket.destroy();
    else if (stopping && !this.#ending) this.#end();
  }

  #read(chunk: Uint8Array): void {
    this.#readAt = this.#parts.now;
    if (this.#ending || this.#fault !== null) return;
    const rest = this.#parser.read(chunk);
    if (rest instanceof Error) {
      this.#fault =
        (rest as NodeJS.ErrnoException).code === "HPE_HEADER_OVERFLOW"
          ? badRequest(`The head of a request has at most ${MAX_HEAD_BYTES} bytes.`, 431)
          : badRequest("The request is not valid HTTP.");
      if (this.#reading?.hasBegun === true) this.#reading.fail(this.#fault);
      else if (this.#reading !== null) this.#exchanges.pop();
    } else if (rest !== null) this.#exchanges.at(-1)?.onClientBytes(rest);
    this.#advance();
  }

  #advance(): void {
    if (this.#ending) return;
    const current = this.#exchanges[0];
    if (current !== undefined) {
      if (current.hasBegun || !this.socket.writableNeedDrain) current.advance();
    } else if (this.#fault !== null) {
      this.#parts.metrics.refused(this.#fault);
      writeRefusal(this.output, this.#fault, false, true);
      this.#end();
    } else if (this.socket.readableEnded) this.#end();
    this.regulate();
  }

  #end(): void {
    this.#ending = true;
    this.#exchanges.length = 0;
    this.#idleSince = this.#parts.now;
    this.output.flush();
    this.socket.end();
    this.regulate();
  }
}
