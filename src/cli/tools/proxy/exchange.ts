/**
 * Streams one request and its response, and after a 101 the WebSocket.
 *
 * - Responses are streamed with backpressure in both directions. A request body is buffered up to `--buffer`, and
 *   streamed beyond that. A body without a length is buffered for at most 200 ms.
 * - If the server responds before it has read the body, as with 413, the client gets that response. The rest of
 *   the body is discarded, for at most `--client-timeout`.
 * - With `Expect: 100-continue`, the headers go to the server immediately, and the server sends `100 Continue` or
 *   its final response.
 * - If a client half-closes its connection, its complete requests are still answered, but WebSockets and running
 *   event streams end. If a response takes over 200 ms, the proxy sends the first bytes of the status line early,
 *   to detect whether the client has left.
 * - The proxy decrements `Max-Forwards` of OPTIONS and TRACE requests, and answers 501 at 0.
 * - `Host` is forwarded unchanged, and the path of a server's URL is prepended. `Kvorum-Shared: true` marks a key
 *   with several owners.
 */
import { STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import { performance } from "node:perf_hooks";
import type { Millis } from "../../../core/replication/machine.ts";
import { Delivery, type Sender } from "./delivery.ts";
import { FieldFilter, framingOf, UPGRADE_LINES } from "./http/fields.ts";
import { COPIED_BYTES, type Output } from "./http/output.ts";
import type { Head, Sequel } from "./http/parser.ts";
import type { Parts } from "./parts.ts";
import { badRequest, ProxyRefusal } from "./refusal.ts";
import type { ProxiedRequest } from "./request.ts";
import type { ServerConnection, ServerListener } from "./server-connection.ts";

/** Tracks the frame boundaries of a WebSocket stream (RFC 6455, 5.2), so that a frame can be inserted. */
const CLOSE = 0x08;

export class FrameEdges {
  readonly #header = Buffer.alloc(14);
  #headerBytes = 0;
  #payloadLeft = 0;
  #closed = false;

  get takesClose(): boolean {
    return !this.#closed && this.#headerBytes + this.#payloadLeft === 0;
  }

  read(bytes: Uint8Array): void {
    const header = this.#header;
    for (let at = 0; ;) {
      const skipped = Math.min(this.#payloadLeft, bytes.length - at);
      this.#payloadLeft -= skipped;
      at += skipped;
      if (at === bytes.length) return;
      header[this.#headerBytes++] = bytes[at++]!;
      const short = header[1]! & 0x7f;
      const mask = header[1] === short ? 0 : 4;
      if (this.#headerBytes < (short < 126 ? 2 : short === 126 ? 4 : 10) + mask) continue;
      this.#payloadLeft =
        short < 126 ? short : short === 126 ? header.readUInt16BE(2) : Number(header.readBigUInt64BE(2));
      this.#headerBytes = 0;
      this.#closed ||= (header[0]! & 0x0f) === CLOSE;
    }
  }
}

/** From a server. `reason`: ASCII, at most 123 characters. */
export const closeFrame = (code: number, reason: string): Buffer =>
  Buffer.concat([Buffer.of(0x80 | CLOSE, 2 + reason.length, code >> 8, code & 0xff), Buffer.from(reason)]);

export interface Client {
  readonly socket: Socket;
  readonly output: Output;
  /** `isFull` may have changed. */
  regulate(): void;
  onAnswered(keepsOpen: boolean): void;
}

const FROM_SERVER = new FieldFilter(null);
/** A body without a length may be one side of a dialogue, so it is not gathered for longer. */
const GATHER_MS = 100;
/** The grace period for data that a server sent before its stream is ended, such as its own close frame. */
const FAREWELL_MS = 100;
/** From a client's end of input to the first check that it still reads. The pauses double. */
const FIRST_PROBE_MS = 200;
const TRUNCATED = badRequest("The client has closed before the end of its request.");
const MOVED = closeFrame(1012, "moved");
const GOING_AWAY = closeFrame(1001, "");

const connectionLine = (keepsOpen: boolean): string =>
  keepsOpen ? "Connection: keep-alive\r\n" : "Connection: close\r\n";

export function writeRefusal(
  output: Output,
  { status, code, body }: ProxyRefusal,
  keepsOpen: boolean,
  hasBody: boolean,
): void {
  output.text(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nDate: ${new Date().toUTCString()}\r\n`);
  output.text(
    `Content-Type: application/json\r\nKvorum-Error: ${code}\r\n${status === 503 ? "Retry-After: 1\r\n" : ""}`,
  );
  output.text(`${framingOf(body.length, false)}${connectionLine(keepsOpen)}\r\n`);
  if (hasBody) output.body(body, false);
  output.flush();
}

export class Exchange implements Sender, ServerListener {
  readonly request: ProxiedRequest;
  readonly #client: Client;
  readonly #parts: Parts;
  #phase: "queued" | "gathering" | "asking" | "answering" | "answered" | "over" = "queued";
  #delivery: Delivery | null = null;
  #connection: ServerConnection | null = null;
  #beganAt: Millis = 0;
  /** When bytes last moved. */
  #activeAt: Millis = 0;
  #keepsClient = false;
  #keepsServer = false;
  #chunked = false;
  /** The head has gone to the server. The body is still gathered, so that quarantine can check it. */
  #holdsBody = false;
  /** The server on this connection has sent `100 Continue`. */
  #isBodyWanted = false;
  /** The status of the final response; 0 until then. */
  #status = 0;
  #probes = 0;
  #probeAt: Millis | null = null;
  /** Set for a WebSocket. */
  #frames: FrameEdges | null = null;
  /**
   * Bytes that the client sent after its handshake. A server that declines the upgrade would read them as
   * HTTP.
   */
  #early: Uint8Array | null = null;
  /** Set for a WebSocket or an event stream. */
  #unfollow: (() => void) | null = null;
  #farewell: Buffer | null = null;

  constructor(request: ProxiedRequest, client: Client, parts: Parts) {
    this.request = request;
    this.#client = client;
    this.#parts = parts;
  }

  get hasBegun(): boolean {
    return this.#phase !== "queued";
  }

  /** The client should not be read now. */
  get isFull(): boolean {
    if (this.#holdsBody) return this.request.overflows;
    return this.#early !== null || (this.#connection?.socket.writableNeedDrain ?? this.request.overflows);
  }

  /** Called when it is this request's turn, or more of it has arrived. */
  advance(): void {
    const { request } = this;
    this.#activeAt = this.#parts.now;
    if (this.#phase === "queued") {
      this.#phase = "gathering";
      this.#beganAt = performance.now();
      if (request.problem !== null) return this.fail(request.problem);
      if (!request.isComplete && this.#client.socket.readableEnded) return this.fail(TRUNCATED);
      // Whether the body is wanted is for the server to say (RFC 9110, 10.1.1).
      this.#holdsBody = request.expectsContinue && !this.#isGathered && this.#parts.options.quarantine;
    }
    if (this.#connection !== null) this.#passBody();
    else if (this.#phase === "gathering" && (this.#isGathered || request.expectsContinue)) this.#deliver();
  }

  send(connection: ServerConnection): void {
    this.#connection = connection;
    this.#isBodyWanted = false;
    connection.listener = this;
    this.advance();
    this.#client.regulate();
  }

  hangUp(): void {
    this.#connection?.close();
    this.#connection = null;
  }

  fail(refusal: ProxyRefusal): void {
    if (this.#phase === "answering") return this.#breakOff();
    const keepsOpen = refusal.code !== "bad-request" && this.request.isComplete && this.#mayKeepClient();
    this.abandon();
    this.#parts.metrics.refused(refusal);
    writeRefusal(this.#client.output, refusal, keepsOpen, this.request.head.method !== "HEAD");
    this.#client.onAnswered(keepsOpen);
  }

  /** Releases everything but the client connection. */
  abandon(): void {
    if (this.#phase === "over") return;
    this.#phase = "over";
    this.#holdsBody = false;
    // The client's last messages may still be on their way out.
    if (this.#frames === null) this.hangUp();
    else this.#connection?.end(this.#parts.options.timeout);
    if (this.#delivery !== null) this.#parts.running--;
    this.#delivery?.cancel();
    this.#unfollow?.();
  }

  onHead(head: Head): Sequel {
    const { status } = head;
    const { request } = this;
    const { output } = this.#client;
    const { lines, length, coding, upgrade, isEventStream } = FROM_SERVER.read(head.fields);
    const isValid =
      status === 101
        ? request.isWebSocket && upgrade === "websocket"
        : status >= 100 && (coding ?? "chunked") === "chunked" && Number.isSafeInteger(length ?? 0);
    if (!isValid || this.#phase !== "asking") {
      this.#connection!.socket.destroy(new Error(`an answer with status ${status} does not fit its request`));
      return "tunnel";
    }
    let start = `HTTP/1.1 ${status} ${head.reason}\r\n${lines}`;
    if (status < 200 && status !== 101) {
      // A request that is sent again is asked for its body again.
      if (request.head.modern && !(status === 100 && request.isContinued)) output.text(`${start}\r\n`);
      if (status === 100) request.isContinued = this.#isBodyWanted = true;
      return "none";
    }
    if (!this.#delivery!.onStatus(status)) return "tunnel";
    this.#phase = "answering";
    this.#status = status;
    if (request.key === null)
      start += this.#parts.affinity?.linesFor(request, this.#delivery!.server!, head.fields) ?? "";
    this.#parts.metrics.answered(status, performance.now() - this.#beganAt);
    if (status === 101 || (isEventStream && length === null)) this.#follow();
    if (status === 101) {
      output.text(`${start}${UPGRADE_LINES}\r\n`);
      this.#frames = new FrameEdges();
      if (this.#early !== null) this.#connection!.socket.write(this.#early);
      this.#early = null;
      this.#client.regulate();
      return "tunnel";
    }
    const hasBody = request.head.method !== "HEAD" && status !== 204 && status !== 304;
    const isOpenEnded = hasBody && length === null;
    this.#chunked = isOpenEnded && request.head.modern;
    // A client that was not asked for its body may send either that or its next request.
    const isUnasked = request.expectsContinue && !request.isContinued && !request.isComplete;
    this.#keepsClient = this.#mayKeepClient() && !isUnasked && (this.#chunked || !isOpenEnded);
    // A server that has not asked for the body may parse it as a request, whose response would go to another
    // client.
    const mayMisread = request.expectsContinue && !this.#isBodyWanted;
    this.#keepsServer = head.keepAlive && !request.isWebSocket && !mayMisread;
    output.text(`${start}${framingOf(length, this.#chunked)}${connectionLine(this.#keepsClient)}\r\n`);
    if (!hasBody) return "none";
    return length !== null && length > COPIED_BYTES ? length : "body";
  }

  onBody(bytes: Buffer): void {
    this.#client.output.body(bytes, this.#chunked);
  }

  onEnd(trailers: readonly string[]): void {
    if (this.#phase !== "answering" || this.#frames !== null) return;
    if (this.#chunked) this.#client.output.text(`0\r\n${FROM_SERVER.read(trailers).lines}\r\n`);
    this.#phase = "answered";
  }

  onRead(tunnelled: Uint8Array | null): void {
    const { output, socket } = this.#client;
    const { servers, now } = this.#parts;
    const connection = this.#connection!;
    this.#activeAt = now;
    if (tunnelled !== null && this.#frames !== null) {
      this.#frames.read(tunnelled);
      output.body(Buffer.from(tunnelled), false);
    }
    this.#flush(output, this.#phase === "answered");
    if (socket.writableLength > 0) connection.giveUpBuffer();
    if (this.#phase !== "answered") {
      if (socket.writableNeedDrain) connection.socket.pause();
      if (this.#holdsBody && this.#phase === "answering") this.#passBody();
      return;
    }
    if (this.#keepsServer && this.request.isWritten && connection.isClean) {
      servers.at(this.#delivery!.server!.url).keep(connection, now);
      this.#connection = null;
    }
    this.abandon();
    this.#client.onAnswered(this.#keepsClient);
  }

  onClientBytes(bytes: Uint8Array): void {
    if (this.#frames === null) this.#early = Buffer.concat([this.#early ?? new Uint8Array(), bytes]);
    else if (this.#farewell === null) this.#connection?.socket.write(bytes);
  }

  /** The client sends no more. It may be gone, or wait for its answer. */
  onClientEnd(): void {
    if (this.#unfollow !== null) this.#endStream();
    // A client that sees an error stops its upload in this way (RFC 9112, 9.5).
    else if (this.hasBegun && !this.request.isComplete && this.#status < 400) this.fail(TRUNCATED);
  }

  onClientDrain(): void {
    this.#connection?.socket.resume();
  }

  onServerDrain(): void {
    this.#activeAt = this.#parts.now;
    this.#client.regulate();
  }

  onServerClosed(error: Error | null): void {
    this.#connection = null;
    if (error !== null)
      this.#parts.log.debug({ server: this.#delivery!.server!.name, error }, "a server's connection failed");
    if (this.#phase === "asking") void this.#delivery!.onBroken();
    else if (this.#frames !== null || this.#farewell !== null) this.#endStream();
    else this.#breakOff();
  }

  tick(): void {
    const { now, options, stopping } = this.#parts;
    const silence = now - this.#activeAt;
    if (this.#phase === "asking" && this.#client.socket.readableEnded) this.#probeClient();
    if (this.#holdsBody && this.#connection !== null) this.#passBody();
    if (this.#phase === "gathering" || (this.#holdsBody && !this.#isGathered)) {
      if (now - this.#beganAt > options.clientTimeout)
        return this.fail(badRequest("The body did not arrive in time.", 408));
    }
    if (this.#phase === "gathering") {
      if (this.#trickles) this.#deliver();
    } else if (this.#unfollow !== null) {
      if (this.#frames !== null && this.#client.socket.readableEnded) this.#endStream();
      else if (stopping || silence > options.streamTimeout) this.#dismiss(GOING_AWAY);
    } else if (this.#connection !== null && silence > options.timeout)
      this.fail(new ProxyRefusal(504, "timeout", `Nothing was sent or answered for ${options.timeout} ms.`));
    else this.#delivery?.tick();
  }

  get #isGathered(): boolean {
    return this.request.isComplete || this.request.overflows;
  }

  get #trickles(): boolean {
    return this.request.fields.length === null && this.#parts.now - this.#beganAt > GATHER_MS;
  }

  #passBody(): void {
    const { request } = this;
    const { output } = this.#connection!;
    if (this.#holdsBody) {
      const isFree =
        this.#phase === "answering" || (this.#isGathered ? this.#delivery!.admitBody() : this.#trickles);
      if (!isFree) return output.flush();
      this.#holdsBody = false;
      this.#client.regulate();
    }
    request.writeBody(output);
    this.#flush(output, request.isWritten);
  }

  /**
   * Only a write distinguishes a departed client, whose request should be cancelled, from one that has
   * half-closed.
   */
  #probeClient(): void {
    const { now } = this.#parts;
    if (now < (this.#probeAt ??= now + FIRST_PROBE_MS)) return;
    this.#probeAt = now + FIRST_PROBE_MS * 2 ** this.#probes++;
    this.#client.output.probe();
  }

  /** A lone request has nobody to share a batch with. */
  #flush(output: Output, isComplete: boolean): void {
    if (isComplete && this.#parts.running > 1) output.flushSoon();
    else output.flush();
  }

  #deliver(): void {
    this.#parts.running++;
    this.#phase = "asking";
    this.#delivery = new Delivery(this.request, this, this.#parts);
    this.#delivery.seek();
  }

  #mayKeepClient(): boolean {
    return this.request.head.keepAlive && !this.request.isWebSocket && !this.#parts.stopping;
  }

  /** A stream lasts as long as its server's ownership. */
  #follow(): void {
    const { directory, backends, metrics } = this.#parts;
    const { owner } = this.#delivery!;
    const key = this.request.key!;
    const dismiss = (): void => this.#dismiss(MOVED);
    const unfollow =
      owner &&
      directory.follow(key, (owners) => {
        if (owners.every(({ token }) => token !== owner.token)) dismiss();
      });
    const unpin = owner && backends.pin(key, owner, dismiss);
    metrics.streams.inc();
    this.#unfollow = () => {
      metrics.streams.dec();
      unfollow?.();
      unpin?.();
    };
  }

  #dismiss(farewell: Buffer): void {
    if (this.#farewell !== null) return;
    this.#farewell = farewell;
    if (farewell === MOVED) this.#parts.metrics.movedStreams.inc();
    setTimeout(() => this.#endStream(), FAREWELL_MS);
  }

  #endStream(): void {
    if (this.#phase === "over") return;
    const { output } = this.#client;
    if (this.#farewell !== null && this.#frames?.takesClose === true) output.body(this.#farewell, false);
    this.onEnd([]);
    output.flush();
    this.abandon();
    this.#client.onAnswered(false);
  }

  /** The client sees that the answer is incomplete. */
  #breakOff(): void {
    this.#parts.metrics.brokenAnswers.inc();
    this.abandon();
    this.#client.onAnswered(false);
  }
}
