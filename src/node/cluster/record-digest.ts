/** A 128-bit digest of an ordered shard's records, equal on all replicas at the same applied index. */
import { copyInto, putBinary, putVarint } from "../../core/bytes.ts";
import { murmur128 } from "../../core/encoding/hash64.ts";

const SEED = 0x6b76_6463;
/** Room for two varints. */
const LENGTHS_BYTES = 16;

/**
 * The XOR of all records' hashes, so that their order does not matter (Bellare and Micciancio 1997). The
 * shard's meta is left out: another version of Kvorum may write the same in another way.
 */
export class RecordDigest {
  records = 0;
  /** Reused, since a buffer for each record would cost more than its hash. */
  #bytes = new Uint8Array(0);
  readonly #words = new Uint32Array(4);

  add(space: string, id: string, value: Uint8Array): void {
    const needed = LENGTHS_BYTES + space.length + id.length + value.length;
    if (needed > this.#bytes.length) this.#bytes = new Uint8Array(needed);
    const at = this.#put(id, this.#put(space, 0));
    copyInto(this.#bytes, value, at);
    const hash = murmur128(this.#bytes.subarray(0, at + value.length), SEED);
    for (let word = 0; word < hash.length; word++) this.#words[word]! ^= hash[word]!;
    this.records++;
  }

  /** Writes the text after its length, and returns where it ends. */
  #put(text: string, offset: number): number {
    const at = putVarint(this.#bytes, offset, text.length);
    putBinary(this.#bytes, text, at);
    return at + text.length;
  }

  toString(): string {
    return [...this.#words].map((word) => word.toString(16).padStart(8, "0")).join("");
  }
}
