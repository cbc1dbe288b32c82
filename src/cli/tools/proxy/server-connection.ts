/** A connection to a server, which carries one request at a time. */
import { connect, isIP, type Socket } from "node:net";
import { connect as connectTls, type SecureContext } from "node:tls";
import type { Millis } from "../../../core/replication/machine.ts";
import type { Address } from "../../../core/world.ts";
import { Output } from "./http/output.ts";
import { type Head, type MessageListener, MessageParser, type Sequel } from "./http/parser.ts";

export interface ServerListener extends MessageListener {
  /** After all that one read has brought. `tunnelled` is valid during the call only. */
  onRead(tunnelled: Uint8Array | null): void;
  onServerDrain(): void;
  onServerClosed(error: Error | null): void;
}

export interface Endpoint extends Address {
  readonly secureContext: SecureContext | null;
}

const READ_BYTES = 128 * 1024;
const SHARED_BUFFER = new Uint8Array(READ_BYTES);

const CLOSED_BY_PEER: readonly unknown[] = ["EPIPE", "ECONNRESET", "ECONNABORTED"];

type WriteCallback = (error?: NodeJS.ErrnoException | null) => void;

export class ServerConnection implements MessageListener {
  readonly socket: Socket;
  readonly output: Output;
  /**
   * Data that arrives without a listener closes the connection, so that it is not taken for the next
   * response.
   */
  listener: ServerListener | null = null;
  idleSince: Millis = 0;
  readonly #parser = new MessageParser("RESPONSE", this);
  /**
   * Replaced by a private buffer once the connection has carried a large body, which is then written to the
   * client from there.
   */
  #buffer: Uint8Array = SHARED_BUFFER;
  #error: NodeJS.ErrnoException | null = null;

  /** Nothing was sent if it rejects. */
  static open(endpoint: Endpoint, timeout: Millis): Promise<ServerConnection> {
    return new Promise((resolve, reject) => {
      const connection = new ServerConnection(endpoint);
      const { socket } = connection;
      const timer = setTimeout(
        () => socket.destroy(new Error(`no connection within ${timeout} ms`)),
        timeout,
      );
      socket.once(endpoint.secureContext === null ? "connect" : "secureConnect", () => {
        clearTimeout(timer);
        resolve(connection);
      });
      socket.once("close", () => {
        clearTimeout(timer);
        reject(connection.#error);
      });
    });
  }

  private constructor({ host, port, secureContext }: Endpoint) {
    const options = {
      host,
      port,
      onread: {
        buffer: () => this.#buffer,
        callback: (length: number, buffer: Uint8Array) => this.#read(buffer, length),
      },
    };
    const socket =
      secureContext === null
        ? connect(options)
        : connectTls({ host, port, secureContext, ...(isIP(host) === 0 && { servername: host }) });
    if (secureContext !== null) socket.on("data", (chunk: Buffer) => this.#parse(chunk));
    this.socket = socket.setNoDelay().setKeepAlive(true, 60_000);
    this.output = new Output(socket);
    this.#outliveFailedWrites();
    socket.on("drain", () => this.listener?.onServerDrain());
    socket.on("error", (error) => (this.#error = error));
    socket.on("end", () => {
      if (socket.destroyed) return;
      socket.destroy();
      // A reset that a write has met looks like an orderly end here, but may have cut the answer short.
      if (this.#error?.code !== "ECONNRESET") this.#parser.finish();
      this.listener?.onRead(null);
    });
    socket.on("close", () => {
      this.#parser.close();
      this.listener?.onServerClosed(this.#error);
    });
  }

  onHead(head: Head): Sequel {
    return this.listener?.onHead(head) ?? "tunnel";
  }

  onBody(bytes: Buffer): void {
    const isShared = bytes.buffer === SHARED_BUFFER.buffer;
    if (isShared) this.#buffer = Buffer.allocUnsafeSlow(READ_BYTES);
    this.listener?.onBody(isShared ? Buffer.from(bytes) : bytes);
  }

  /** From `onRead`: what `onBody` was given is still in use, so the next read must go elsewhere. */
  giveUpBuffer(): void {
    this.#buffer = SHARED_BUFFER;
  }

  onEnd(trailers: readonly string[]): void {
    this.listener?.onEnd(trailers);
  }

  /** Nothing is left over from the last request or its answer. */
  get isClean(): boolean {
    return this.#error === null && this.#parser.isBetweenMessages && this.output.isEmpty;
  }

  /** Lets the server read what was written and finish what it says, which is discarded. */
  end(within: Millis): void {
    this.listener = null;
    if (this.socket.destroyed) return;
    const timer = setTimeout(() => this.close(), within).unref();
    this.socket.once("close", () => clearTimeout(timer));
    this.socket.unref().resume().end();
  }

  close(): void {
    this.listener = null;
    this.socket.destroy();
  }

  /**
   * A server may respond before it has read a body, and close (RFC 9112, 9.5). The next write then fails, and
   * Node would destroy the socket with the response unread. So such writes are dropped, and reading detects
   * the end.
   */
  #outliveFailedWrites(): void {
    const { socket } = this;
    const write = socket._write.bind(socket);
    const writev = socket._writev!.bind(socket);
    const lenient =
      (done: WriteCallback): WriteCallback =>
      (error) => {
        if (!error || !CLOSED_BY_PEER.includes(error.code)) return done(error);
        this.#error ??= error;
        return done();
      };
    socket._write = (chunk, encoding, done) => write(chunk, encoding, lenient(done));
    socket._writev = (chunks, done) => writev(chunks, lenient(done));
  }

  #read(buffer: Uint8Array, length: number): boolean {
    this.#parse(buffer.subarray(0, length));
    return true;
  }

  #parse(chunk: Uint8Array): void {
    if (this.socket.destroyed || this.socket.writableEnded) return;
    if (this.listener === null) return this.close();
    const rest = this.#parser.read(chunk);
    if (rest instanceof Error) this.socket.destroy(rest);
    this.listener?.onRead(rest instanceof Error ? null : rest);
  }
}
