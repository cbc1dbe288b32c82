/**
 * The encoded messages of channels, shared by their subscribers. A run is a buffer of consecutive messages, and a
 * subscriber's queue holds a span of it. Subscribers who get the same messages extend their spans over the same run,
 * so a message costs each of them an addition, and a burst leaves in large writes.
 */
import { lengthOf } from "../../core/encoding/pieces.ts";
import { shardChannelName } from "../../data/commands/shard-channels.ts";
import type { ChannelDelivery } from "../../node/network/channels/delivery.ts";
import type { RespStats } from "./endpoint.ts";
import type { Slot } from "./slots.ts";
import { bulk } from "./values.ts";
import { Pushes, ReplyWriter, type RespVersion } from "./writer.ts";

const RUN_BYTES = 64 * 1024;
/** A larger message begins a run, so that it exists once even if its subscribers come from different runs. */
const COPIED_BYTES = 8 * 1024;
/** What a span holds on the heap, with its run if nobody shares that. */
export const SPAN_OVERHEAD = 256;

const MESSAGE = bulk("message");
const PATTERN_MESSAGE = bulk("pmessage");
const SHARD_MESSAGE = bulk("smessage");

/** A kind of message: as a reply, and encoded for each version of the protocol. */
export interface MessageForm {
  readonly pushes: (delivery: ChannelDelivery) => Pushes;
  readonly resp2: (delivery: ChannelDelivery) => EncodedMessage;
  readonly resp3: (delivery: ChannelDelivery) => EncodedMessage;
}

const formOf = (pushes: MessageForm["pushes"]): MessageForm => ({
  pushes,
  resp2: (delivery) => new EncodedMessage(pushes(delivery), 2),
  resp3: (delivery) => new EncodedMessage(pushes(delivery), 3),
});

export const OF_CHANNEL = formOf(
  ({ channel, message, pattern }) =>
    new Pushes([
      pattern === null ? [MESSAGE, channel, message] : [PATTERN_MESSAGE, pattern, channel, message],
    ]),
);

export const OF_SHARD_CHANNEL = formOf(
  ({ channel, message }) => new Pushes([[SHARD_MESSAGE, shardChannelName(channel), message]]),
);

const writer = new ReplyWriter();
let lastId = 0;

export class EncodedMessage {
  readonly id = ++lastId;
  readonly pieces: readonly Uint8Array[];
  readonly length: number;
  #run: MessageRun | null = null;

  constructor(pushes: Pushes, version: RespVersion) {
    writer.write(pushes, version);
    this.pieces = writer.take();
    this.length = lengthOf(this.pieces);
  }

  /** The run that begins with this message, for all subscribers who cannot extend a span. */
  runFor(total: Total): MessageRun {
    if (this.#run?.total !== total) this.#run = new MessageRun(this, total);
    return this.#run;
  }
}

type Total = Pick<RespStats, "bufferedBytes">;

/** Counts once toward the buffers of all clients, for as long as a span holds it. */
export class MessageRun {
  readonly total: Total;
  /** Written bytes never change, so sockets may keep views of them. */
  bytes: Buffer;
  #length = 0;
  #lastId = 0;
  #lastStart = 0;
  #holders = 0;

  constructor(first: EncodedMessage, total: Total) {
    this.total = total;
    this.bytes = Buffer.allocUnsafeSlow(first.length);
    this.#append(first);
  }

  hold(): void {
    if (this.#holders++ === 0) this.total.bufferedBytes += this.bytes.length;
  }

  release(): void {
    if (--this.#holders === 0) this.total.bufferedBytes -= this.bytes.length;
  }

  /** Whether the message lies at this offset. It is put there if the run ends there, and has room. */
  continuesWith(message: EncodedMessage, at: number): boolean {
    if (message.id === this.#lastId && at === this.#lastStart) return true;
    const end = at + message.length;
    if (at !== this.#length || end > RUN_BYTES || message.length > COPIED_BYTES) return false;
    if (end > this.bytes.length) {
      const grown = Buffer.allocUnsafeSlow(Math.min(RUN_BYTES, 4 * end));
      this.bytes.copy(grown, 0, 0, at);
      this.total.bufferedBytes += grown.length - this.bytes.length;
      this.bytes = grown;
    }
    this.#append(message);
    return true;
  }

  #append({ id, pieces }: EncodedMessage): void {
    this.#lastId = id;
    this.#lastStart = this.#length;
    for (const piece of pieces) {
      this.bytes.set(piece, this.#length);
      this.#length += piece.length;
    }
  }
}

/** The unsent part of a run, in its place among a connection's replies. */
export class Span implements Slot {
  readonly version = 2;
  readonly silent = false;
  readonly answered = true;
  readonly reply = null;
  /** Its connection does not count it as a reply. */
  readonly bytes = 0;
  nextSlot: Slot | undefined = undefined;
  readonly run: MessageRun;
  start = 0;
  end: number;

  constructor(run: MessageRun, end: number) {
    this.run = run;
    this.end = end;
  }
}
