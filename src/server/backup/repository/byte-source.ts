/** Reads runs of a chosen length from blocks of any length. */
export class ByteSource {
  readonly #blocks: AsyncIterator<Buffer>;
  #rest: Buffer = Buffer.alloc(0);

  constructor(blocks: AsyncIterable<Buffer>) {
    this.#blocks = blocks[Symbol.asyncIterator]();
  }

  /** The result is shorter only at the end. */
  async upTo(length: number): Promise<Buffer> {
    const parts = [this.#rest];
    for (let have = this.#rest.length; have < length; have += parts.at(-1)!.length) {
      const next = await this.#blocks.next();
      if (next.done === true) break;
      parts.push(next.value);
    }
    const all = parts.length === 1 ? this.#rest : Buffer.concat(parts);
    this.#rest = all.subarray(length);
    return all.subarray(0, length);
  }

  async close(): Promise<void> {
    await this.#blocks.return?.();
  }
}
