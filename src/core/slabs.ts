/**
 * Memory for many small byte arrays: each is a view of a block that they share, because an allocation of its own costs a small array more
 * than all else that is done with it (a call of the system's allocator, and the garbage collector's book-keeping). A block lives as long as
 * any of its views: for what is forgotten at about the same time.
 */

export class Slabs {
  readonly #blockBytes: number;
  readonly #largest: number;
  #block = new ArrayBuffer(0);
  #used = 0;
  #left = 0;

  /** An array longer than `largest` gets memory of its own: it may waste as much of a block. */
  constructor(blockBytes: number, largest = blockBytes / 16) {
    this.#largest = largest;
    this.#blockBytes = blockBytes;
  }

  /** `length` zeros. */
  take(length: number): Uint8Array {
    if (length > this.#largest) return new Uint8Array(length);
    if (length > this.#left) {
      this.#block = new ArrayBuffer(this.#blockBytes);
      this.#used = 0;
      this.#left = this.#blockBytes;
    }
    const bytes = new Uint8Array(this.#block, this.#used, length);
    this.#used += length;
    this.#left -= length;
    return bytes;
  }
}
