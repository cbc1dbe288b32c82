import { LARGE_PAYLOAD_BYTES } from "../bytes.ts";

const EMPTY = new Uint8Array(0);
/** The whole length is allocated no sooner than this part has arrived. Doubling to the end would copy each byte three times. */
const PROVEN_PART = 1 / 32;

/** Joins the chunks of a message in one buffer, which grows with what has arrived, whatever length the sender claims. */
export class Gatherer {
  #bytes: Uint8Array = EMPTY;
  #length = 0;
  readonly #advanceBytes: number;

  /** The buffer exceeds twice the gathered bytes by at most `advanceBytes`, which bounds what a stalled sender holds. */
  constructor(advanceBytes = Infinity) {
    this.#advanceBytes = advanceBytes;
  }

  /** The bytes gathered so far. */
  get length(): number {
    return this.#length;
  }

  /** Begins with the gathered bytes. */
  get bytes(): Uint8Array {
    return this.#bytes;
  }

  /** The place for the next bytes of a large message, into which a socket can read them. They must still be added. */
  get room(): Uint8Array | null {
    const bytes = this.#bytes;
    if (this.#length === 0 || this.#length === bytes.length) return null;
    return bytes.length < LARGE_PAYLOAD_BYTES ? null : bytes.subarray(this.#length);
  }

  /** Takes from `chunk`, beginning at `at`, what a message of `needed` bytes still lacks. Returns how many bytes it took. */
  add(chunk: Uint8Array, at: number, needed: number): number {
    const taken = Math.min(needed - this.#length, chunk.length - at);
    const total = this.#length + taken;
    if (total > this.#bytes.length) {
      const isProven = needed <= Math.min(total / PROVEN_PART, 2 * total + this.#advanceBytes);
      const grown = new Uint8Array(isProven ? needed : 2 * total);
      grown.set(this.#bytes.subarray(0, this.#length));
      this.#bytes = grown;
    }
    // What was read into `room` is in its place already.
    if (chunk.buffer !== this.#bytes.buffer) this.#bytes.set(chunk.subarray(at, at + taken), this.#length);
    this.#length = total;
    return taken;
  }

  /** Returns the buffer, and begins the next message. */
  finish(): Uint8Array {
    const bytes = this.#bytes;
    this.#bytes = EMPTY;
    this.#length = 0;
    return bytes;
  }
}
