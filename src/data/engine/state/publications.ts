/**
 * The messages that a shard's commands publish. Every replica gives them the same numbers, so any of them can pass them
 * on, and copies are recognised (node/network/channels/outbox.ts).
 */
import type { ByteReader, ByteWriter } from "../../../core/bytes.ts";

export type Messages = readonly (readonly [channel: Uint8Array, message: Uint8Array])[];

export interface Numbered {
  readonly number: number;
  /** The time of its batch. */
  readonly time: number;
}

/** What one command has published. */
export interface Publication extends Numbered {
  readonly previous: Numbered;
  readonly messages: Messages;
}

/** The number of what was only tried. */
export const NOT_PUBLISHED = 0;

/** A view would keep a whole log entry or slab alive for as long as a replica keeps the message. */
const owned = (bytes: Uint8Array): Uint8Array =>
  bytes.length * 2 < bytes.buffer.byteLength ? new Uint8Array(bytes) : bytes;

export class Publications {
  /** Part of the meta. */
  last: Numbered = { number: NOT_PUBLISHED, time: 0 };
  /** Those of the latest batch. */
  ofBatch: Publication[] = [];

  /** Returns their number. It follows the command's, which a new history puts above those of lost commands. */
  add(messages: Messages, commandNumber: number, time: number): number {
    const previous = this.last;
    const number = Math.max(previous.number + 1, commandNumber);
    this.last = { number, time };
    const copies = messages.map(([channel, message]) => [owned(channel), owned(message)] as const);
    this.ofBatch.push({ number, time, previous, messages: copies });
    return number;
  }

  /** Returns those of the latest batch, and lets go of them. */
  take(): readonly Publication[] {
    const taken = this.ofBatch;
    this.ofBatch = [];
    return taken;
  }

  encode(writer: ByteWriter): void {
    writer.varint(this.last.number);
    writer.varint(this.last.time);
  }

  decode(reader: ByteReader): void {
    this.last = { number: reader.varint(), time: reader.varint() };
  }
}
