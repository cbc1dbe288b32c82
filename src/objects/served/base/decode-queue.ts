/**
 * Limits the stored bytes that become objects at a time (../host/SPEC.md, H13). A state's size is known only once it
 * has been read, but its bytes lie outside the heap until they are decoded.
 */

/** Decoded, a state takes tens of times its stored size. */
const SHARE_OF_HEAP = 1 / 256;
/** More would block the event loop for too long. */
const MAX_BYTES = 2 * 2 ** 20;

export class DecodeQueue {
  readonly #waiting: { readonly bytes: number; readonly start: () => void }[] = [];
  readonly #limit: number;
  #bytes = 0;

  constructor(heapLimit: number) {
    this.#limit = Math.min(MAX_BYTES, heapLimit * SHARE_OF_HEAP);
  }

  get size(): number {
    return this.#waiting.length;
  }

  /** Waits for a turn, which lasts until the result is first called. A state above the limit has its turn alone. */
  enter(bytes: number): Promise<() => void> {
    const leave = (): void => {
      this.#bytes -= bytes;
      bytes = 0;
      this.#advance();
    };
    return new Promise((resolve) => {
      this.#waiting.push({ bytes, start: () => resolve(leave) });
      this.#advance();
    });
  }

  #advance(): void {
    while (this.size > 0 && (this.#bytes === 0 || this.#bytes + this.#waiting[0]!.bytes <= this.#limit)) {
      const { bytes, start } = this.#waiting.shift()!;
      this.#bytes += bytes;
      start();
    }
  }
}
