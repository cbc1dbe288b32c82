/** Incremental decoding of the packets defined in `packet.ts`. */
import { CodecError } from "../../core/bytes.ts";
import { readU32 } from "../../core/encoding/big-endian.ts";
import { Gatherer } from "../../core/encoding/gatherer.ts";
import { HEADER_BYTES, PREFACE } from "./packet.ts";
import { crc32OfPart } from "./platform.ts";

/** The maximum body length currently accepted for a kind of packet; undefined if the kind is not allowed. */
export type PacketLimit = (kind: number) => number | undefined;

/** False: stop, the connection is being closed. */
export type PacketSink = (kind: number, body: Uint8Array) => boolean;

/**
 * Cuts a byte stream into packets, however it is chunked. A packet that is whole in a chunk is handed out as
 * a view of the chunk, so chunks must never be reused; one that is spread over several is gathered.
 */
export class PacketDecoder {
  limit: PacketLimit;
  #prefaceSeen = 0;
  readonly #held = new Gatherer();
  /** How many bytes `#held` must get before it can be looked at again; meaningful while it has any. */
  #needed = 0;
  #skipping: { bytes: number; readonly onSkipped: () => void } | null = null;

  constructor(limit: PacketLimit) {
    this.limit = limit;
  }

  /** See `Gatherer.room`. */
  get room(): Uint8Array | null {
    return this.#held.room;
  }

  /** The size of the packet that has arrived in part; 0 if there is none. */
  get expected(): number {
    return this.#held.length > 0 ? this.#needed : 0;
  }

  /** What has arrived of that packet's body. */
  get part(): Uint8Array {
    return this.#held.bytes.subarray(HEADER_BYTES, this.#held.length);
  }

  /** Drops that packet, whose rest is then neither held nor checked. Calls back once it has passed. */
  skip(onSkipped: () => void): void {
    this.#skipping = { bytes: this.#needed - this.#held.length, onSkipped };
    this.#held.finish();
  }

  /** Throws `CodecError` for what cannot be a packet; the packets before it have been handed out. */
  push(chunk: Uint8Array, sink: PacketSink): void {
    const held = this.#held;
    let at = this.#skipPreface(chunk);
    const skipping = this.#skipping;
    if (skipping !== null) {
      at = Math.min(skipping.bytes, chunk.length);
      if ((skipping.bytes -= at) > 0) return;
      this.#skipping = null;
      skipping.onSkipped();
    }
    while (at < chunk.length) {
      if (held.length > 0) {
        at += held.add(chunk, at, this.#needed);
        if (held.length < this.#needed) continue;
        this.#needed = this.#size(held.bytes, 0);
        if (held.length < this.#needed) continue;
        if (!emit(held.finish(), 0, this.#needed, sink)) return;
      } else {
        const available = chunk.length - at;
        this.#needed = available < HEADER_BYTES ? HEADER_BYTES : this.#size(chunk, at);
        if (available < this.#needed) {
          held.add(chunk, at, this.#needed);
          return;
        }
        if (!emit(chunk, at, this.#needed, sink)) return;
        at += this.#needed;
      }
    }
  }

  #skipPreface(chunk: Uint8Array): number {
    let at = 0;
    while (this.#prefaceSeen < PREFACE.length && at < chunk.length) {
      if (chunk[at++] !== PREFACE[this.#prefaceSeen])
        throw new CodecError("it does not speak Kvorum's protocol");
      this.#prefaceSeen++;
    }
    return at;
  }

  /** Size of the packet whose header starts at `at`, checked before anything is done for it. */
  #size(bytes: Uint8Array, at: number): number {
    const length = readU32(bytes, at + 4);
    const kind = bytes[at + 8]!;
    const limit = this.limit(kind);
    if (limit === undefined) throw new CodecError(`a packet of kind ${kind} has no place here`);
    if (length > limit) {
      throw new CodecError(`a packet of kind ${kind} claims ${length} bytes, over the limit of ${limit}`);
    }
    return HEADER_BYTES + length;
  }
}

function emit(bytes: Uint8Array, at: number, size: number, sink: PacketSink): boolean {
  if (crc32OfPart(bytes, at + 4, at + size, 0) !== readU32(bytes, at)) {
    throw new CodecError("the checksum of a packet is wrong");
  }
  return sink(bytes[at + 8]!, bytes.subarray(at + HEADER_BYTES, at + size));
}
