/** Estimates the disk space that keys will take in a replica, for restores and imports. */
import { deflateRawSync } from "node:zlib";
import { STATE_LIMITS } from "../../io/storage/state/state-store.ts";
import { slotBytesOf } from "../../io/storage/state/values/slot-file.ts";

const SAMPLE = { firstBytes: 16 * 1024, share: 1 / 256, maxBytes: 1024 * 1024 } as const;
/** The store's compression is faster than deflate, and leaves up to this many times as much. */
const WORSE_THAN_DEFLATE = 2;
const BEST_RATIO = 1 / 8;

export class DiskEstimate {
  /** Large values have slots, which are not compressed. Smaller values get slots only in spare room. */
  #inFiles = 0;
  #inTables = 0;
  readonly #sample: Uint8Array[] = [];
  #sampled = 0;

  /** `bytes`: the size of a piece of a key, including its `values`. */
  add(bytes: number, values: readonly Uint8Array[]): void {
    this.#inTables += bytes;
    const wanted = Math.min(SAMPLE.firstBytes + SAMPLE.share * this.#inTables, SAMPLE.maxBytes);
    for (const value of values) {
      if (value.length >= STATE_LIMITS.fileBytes) {
        this.#inFiles += slotBytesOf(value.length);
        this.#inTables -= value.length;
      } else if (this.#sampled < wanted && value.length > 0) {
        // A copy, since the value may be part of a large buffer.
        this.#sample.push(new Uint8Array(value));
        this.#sampled += value.length;
      }
    }
  }

  get bytes(): number {
    const deflated = deflateRawSync(Buffer.concat(this.#sample), { level: 1 }).length;
    const ratio = Math.max(BEST_RATIO, (WORSE_THAN_DEFLATE * deflated) / this.#sampled);
    return Math.ceil(this.#inFiles + Math.min(1, ratio) * this.#inTables);
  }
}
