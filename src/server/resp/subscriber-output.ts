/** What a connection sends unasked: admits it, limits it, and writes the messages of channels. */
import type { Socket } from "node:net";
import type { DirectWriter } from "../../api/socket/direct-writer.ts";
import type { ChannelDelivery, Outlet } from "../../node/network/channels/delivery.ts";
import type { UserQuota } from "../security/quotas.ts";
import type { Throttle } from "../security/throttle.ts";
import { type MessageForm, type MessageRun, Span, SPAN_OVERHEAD } from "./message-runs.ts";
import type { Recipient } from "./recipient.ts";
import type { ServerContext } from "./session.ts";
import type { SlotQueue } from "./slot-queue.ts";
import type { SubscriberAccess } from "./subscriber-access.ts";

/** The most bytes in one write. A client's progress shows only when a write is complete. */
const WRITE_BYTES = 256 * 1024;
const CONGESTED_BYTES = 4 << 20;
/** In its place while the buffers of all clients fill up. */
const CONGESTED_IF_SHORT_BYTES = 64 * 1024;

interface Connection extends Recipient {
  readonly server: ServerContext;
  readonly subscriberAccess: SubscriberAccess;
  readonly quota: UserQuota | undefined;
  readonly throttle: Throttle | null;
  readonly outputBytes: number;
  enqueue(span: Span): void;
  flush(): void;
}

export class SubscriberOutput implements Outlet {
  /** For a client without a socket: the stream to which its messages are passed on. */
  onward: Pick<Outlet, "unsentBytes" | "takenBytes"> | null = null;
  readonly #connection: Connection;
  readonly #socket: Socket;
  readonly #slots: SlotQueue;
  /** The bytes of the spans in the queue, and how many these are. */
  #queuedBytes = 0;
  #spans = 0;
  #writtenBytes = 0;
  /** The runs of the last write, until the socket has drained, and its length. */
  #lent: MessageRun[] = [];
  #lentBytes = 0;
  #isClosed = false;

  constructor(connection: Connection, socket: Socket, slots: SlotQueue) {
    this.#connection = connection;
    this.#socket = socket;
    this.#slots = slots;
  }

  get unsentBytes(): number {
    return this.#isClosed ? 0 : this.#connection.outputBytes + (this.onward?.unsentBytes ?? 0);
  }

  get takenBytes(): number {
    return this.onward?.takenBytes ?? this.#writtenBytes - this.#socket.writableLength;
  }

  get awaitsTurn(): boolean {
    return this.#connection.server.shared.writeTurns.isWaiting(this.#connection);
  }

  get congestedAt(): number {
    const { options, stats } = this.#connection.server;
    const isShort = stats.bufferedBytes * 4 > options.maxBufferedBytes;
    return Math.min(options.maxSubscriberBytes / 4, isShort ? CONGESTED_IF_SHORT_BYTES : CONGESTED_BYTES);
  }

  get isShared(): boolean {
    return this.onward === null;
  }

  /** Of messages that have not been given to the socket. */
  get queuedBytes(): number {
    return this.#queuedBytes + this.#spans * SPAN_OVERHEAD;
  }

  /** The unsent bytes that lie in runs, which count themselves toward the buffers of all clients. */
  get sharedBytes(): number {
    return this.#queuedBytes + Math.min(this.#lentBytes, this.#socket.writableLength);
  }

  /**
   * Disconnects a client that has fallen too far behind. Returns whether it stays. The next message does not count,
   * so that one of any size gets through.
   */
  hasRoom(): boolean {
    if (this.#isClosed) return false;
    const { quota, server } = this.#connection;
    const limit = server.options.maxSubscriberBytes;
    const isFlooded = quota?.throttle.isFlooded === true;
    if (!isFlooded && this.unsentBytes <= limit) return true;
    server.stats.slowSubscribersClosed++;
    this.#connection.kill(
      isFlooded
        ? "its user gets more messages than bytesPerSecond allows"
        : `${this.unsentBytes} bytes of messages wait for it (limit maxSubscriberBytes, ${limit})`,
    );
    return false;
  }

  /** Queues a message behind the replies that the client is owed. */
  push(delivery: ChannelDelivery, form: MessageForm): void {
    const connection = this.#connection;
    if (!connection.subscriberAccess.admits(delivery.channel, delivery.message)) return;
    // A client that is leaving is closed once its queue is empty, which further messages could prevent.
    if (connection.isLeaving || !this.hasRoom()) return;
    if (this.onward !== null) {
      connection.hear(delivery.encoded(form.pushes));
      return;
    }
    const message = delivery.encoded(connection.version === 3 ? form.resp3 : form.resp2);
    const { last } = this.#slots;
    this.#queuedBytes += message.length;
    if (last instanceof Span && last.run.continuesWith(message, last.end)) {
      last.end += message.length;
      return;
    }
    const run = message.runFor(connection.server.stats);
    run.hold();
    this.#spans++;
    connection.enqueue(new Span(run, message.length));
  }

  /**
   * Writes from the spans at the front of the queue. False: it has to wait for its turn or for the socket, after
   * which the connection is flushed.
   */
  write(output: DirectWriter): boolean {
    const { server, throttle } = this.#connection;
    if (this.#socket.writableNeedDrain || !server.shared.writeTurns.admits(this.#connection)) return false;
    const pieces: Uint8Array[] = [];
    let bytes = 0;
    for (
      let span = this.#slots.first;
      span instanceof Span && bytes < WRITE_BYTES;
      span = this.#slots.first
    ) {
      const end = Math.min(span.end, span.start + WRITE_BYTES);
      pieces.push(span.run.bytes.subarray(span.start, end));
      bytes += end - span.start;
      span.start = end;
      this.#lent.push(span.run);
      if (end < span.end) span.run.hold();
      else {
        this.#slots.shift();
        this.#spans--;
      }
    }
    this.#queuedBytes -= bytes;
    this.#writtenBytes += bytes;
    this.#lentBytes = bytes;
    server.stats.bytesOut += bytes;
    server.shared.writeTurns.charge(bytes);
    throttle?.onPushed(bytes);
    if (pieces.length === 1) output.write(pieces[0]!);
    else output.writeAll(pieces);
    this.reclaim();
    return true;
  }

  /** Lets go of the runs of the last write, unless the socket is still busy with them. */
  reclaim(): void {
    if (this.#lentBytes === 0 || (this.#socket.writableNeedDrain && !this.#isClosed)) return;
    for (const run of this.#lent) run.release();
    this.#lent = [];
    this.#lentBytes = 0;
  }

  /** Takes back the spans from this slot on, which the connection is about to drop. */
  dropFrom(first: SlotQueue["first"]): void {
    for (let slot = first; slot !== undefined; slot = slot.nextSlot) {
      if (!(slot instanceof Span)) continue;
      slot.run.release();
      this.#queuedBytes -= slot.end - slot.start;
      this.#spans--;
    }
  }

  close(): void {
    this.#isClosed = true;
    this.dropFrom(this.#slots.first);
    this.reclaim();
  }
}
