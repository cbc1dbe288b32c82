/**
 * Carries batches of messages of any size in the relay's packets. The flow control is end to end, so a slow
 * recipient costs nodes little memory, and does not hold up the sender's other recipients. Nothing is sent
 * twice: a batch that lacks a packet is dropped.
 *
 * ```
 * packet = flags u8 | offset varint | a piece of a batch
 * ```
 */
import { ByteReader, ByteWriter } from "../../core/bytes.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { MAX_PACKET_BYTES } from "../wire/relay-messages.ts";
import { NO_BYTES } from "./messages.ts";

/** A receipt confirms all bytes before its offset, whether they have arrived or are lost. */
const FLAG = { first: 1, last: 2, asksReceipt: 4, receipt: 8 } as const;
const WHOLE = FLAG.first | FLAG.last;

const PIECE_BYTES = MAX_PACKET_BYTES - 16;
/** Sent to one recipient, and not confirmed. */
export const WINDOW_BYTES = 1024 * 1024;
/** What may wait for one recipient and for all. Further batches are dropped, as a network would. */
const MAX_WAITING_BYTES = { each: 64 * 2 ** 20, all: 256 * 2 ** 20 } as const;
/** The size of all batches that have arrived in part. Beyond this, the largest is dropped. */
const MAX_PARTIAL_BYTES = 256 * 2 ** 20;
/** What keeping a piece costs besides its bytes. */
const PIECE_COST_BYTES = 256;
const STALLED_MS = 1_000;
const GIVE_UP_MS = 30_000;

interface Outflow {
  readonly waiting: { readonly flags: number; readonly piece: Uint8Array }[];
  waitingBytes: number;
  /** Offsets. */
  sent: number;
  asked: number;
  confirmed: number;
  activeAt: Millis;
}

interface Inflow {
  readonly pieces: Uint8Array[];
  bytes: number;
  nextOffset: number;
  activeAt: Millis;
}

const writer = /* @__PURE__ */ new ByteWriter(8192, { slabs: true });

/** The batch in a packet that holds all of one; else null. */
export function wholeBatchOf(packet: Uint8Array): ByteReader | null {
  const reader = new ByteReader(packet);
  const flags = reader.u8();
  reader.varint();
  return (flags & WHOLE) === WHOLE ? reader : null;
}

export class Packets {
  readonly #clock: { now(): Millis };
  readonly #transmit: (to: string, packet: Uint8Array) => void;
  readonly #outflows = new Map<string, Outflow>();
  readonly #inflows = new Map<string, Inflow>();
  /** A new outflow starts beyond this offset, so that its pieces never continue a batch of an earlier one. */
  #highestOffset = 0;
  #waitingBytes = 0;
  #partialBytes = 0;
  #checkedAt: Millis = -Infinity;

  constructor(clock: { now(): Millis }, transmit: (to: string, packet: Uint8Array) => void) {
    this.#clock = clock;
    this.#transmit = transmit;
  }

  get waitingBytes(): number {
    return this.#waitingBytes;
  }

  /** Whether a long transfer to or from this peer is under way, behind which a message may be waiting. */
  isBusyWith(peer: string): boolean {
    const receivedAt = this.#inflows.get(peer)?.activeAt ?? -Infinity;
    return (this.#outflows.get(peer)?.waitingBytes ?? 0) > 0 || this.#clock.now() - receivedAt < STALLED_MS;
  }

  send(to: string, batch: Uint8Array): void {
    let flow = this.#outflows.get(to);
    if (flow === undefined) {
      const start = ++this.#highestOffset;
      flow = { waiting: [], waitingBytes: 0, sent: start, asked: start, confirmed: start, activeAt: 0 };
      this.#outflows.set(to, flow);
    }
    const fitsWindow = flow.waitingBytes + batch.length <= WINDOW_BYTES - (flow.sent - flow.confirmed);
    const isFull = flow.waitingBytes > MAX_WAITING_BYTES.each || this.#waitingBytes > MAX_WAITING_BYTES.all;
    if (isFull && !fitsWindow) return;
    for (let at = 0; at < batch.length; at += PIECE_BYTES) {
      const flags = (at === 0 ? FLAG.first : 0) | (at + PIECE_BYTES >= batch.length ? FLAG.last : 0);
      flow.waiting.push({ flags, piece: flags === WHOLE ? batch : batch.subarray(at, at + PIECE_BYTES) });
    }
    flow.waitingBytes += batch.length;
    this.#waitingBytes += batch.length;
    this.#drain(to, flow);
  }

  /** Returns the batch that this packet completes, if any. Throws `CodecError`. */
  receive(from: string, packet: Uint8Array): ByteReader | null {
    const reader = new ByteReader(packet);
    const flags = reader.u8();
    const offset = reader.varint();
    if (flags === FLAG.receipt) {
      const flow = this.#outflows.get(from);
      if (flow === undefined || offset <= flow.confirmed || offset > flow.sent) return null;
      flow.confirmed = offset;
      this.#drain(from, flow);
      return null;
    }
    const end = offset + reader.remaining;
    if ((flags & FLAG.asksReceipt) !== 0 && Number.isSafeInteger(end))
      this.#emit(from, FLAG.receipt, end, NO_BYTES);
    if (reader.remaining === 0) return null;
    if ((flags & FLAG.first) !== 0 || this.#inflows.get(from)?.nextOffset !== offset) this.#dropInflow(from);
    return (flags & WHOLE) === WHOLE
      ? reader
      : this.#assemble(from, flags, end, reader.raw(reader.remaining));
  }

  /** Drops what waits for a peer that has lost its connection. */
  forget(peer: string): void {
    this.#waitingBytes -= this.#outflows.get(peer)?.waitingBytes ?? 0;
    this.#outflows.delete(peer);
  }

  /** Called regularly. Asks again for receipts that may be lost, and gives up on silent peers. */
  tick(): void {
    const now = this.#clock.now();
    if (now - this.#checkedAt < STALLED_MS) return;
    this.#checkedAt = now;
    for (const [to, { waitingBytes, sent, activeAt }] of this.#outflows) {
      if (now - activeAt > GIVE_UP_MS) this.forget(to);
      else if (waitingBytes > 0) this.#emit(to, FLAG.asksReceipt, sent, NO_BYTES);
    }
    for (const [from, { activeAt }] of this.#inflows) if (now - activeAt > GIVE_UP_MS) this.#dropInflow(from);
  }

  #drain(to: string, flow: Outflow): void {
    while (flow.waiting.length > 0 && flow.sent - flow.confirmed < WINDOW_BYTES) {
      const { flags, piece } = flow.waiting.shift()!;
      const offset = flow.sent;
      flow.sent += piece.length;
      flow.waitingBytes -= piece.length;
      flow.activeAt = this.#clock.now();
      this.#waitingBytes -= piece.length;
      this.#highestOffset = Math.max(this.#highestOffset, flow.sent);
      const asks = flow.sent - flow.asked >= WINDOW_BYTES / 4;
      if (asks) flow.asked = flow.sent;
      this.#emit(to, asks ? flags | FLAG.asksReceipt : flags, offset, piece);
    }
  }

  #emit(to: string, flags: number, offset: number, piece: Uint8Array): void {
    writer.u8(flags);
    writer.varint(offset);
    writer.raw(piece);
    this.#transmit(to, writer.finish());
  }

  #assemble(from: string, flags: number, end: number, piece: Uint8Array): ByteReader | null {
    if ((flags & FLAG.first) !== 0)
      this.#inflows.set(from, { pieces: [], bytes: 0, nextOffset: 0, activeAt: 0 });
    const flow = this.#inflows.get(from);
    if (flow === undefined) return null;
    flow.pieces.push(piece);
    flow.nextOffset = end;
    flow.activeAt = this.#clock.now();
    flow.bytes += piece.length + PIECE_COST_BYTES;
    this.#partialBytes += piece.length + PIECE_COST_BYTES;
    if ((flags & FLAG.last) === 0) {
      if (this.#partialBytes > MAX_PARTIAL_BYTES)
        this.#dropInflow([...this.#inflows].reduce((a, b) => (a[1].bytes >= b[1].bytes ? a : b))[0]);
      return null;
    }
    this.#dropInflow(from);
    const batch = new ByteWriter(flow.bytes);
    for (const each of flow.pieces) batch.raw(each);
    return new ByteReader(batch.finish());
  }

  #dropInflow(from: string): void {
    this.#partialBytes -= this.#inflows.get(from)?.bytes ?? 0;
    this.#inflows.delete(from);
  }
}
