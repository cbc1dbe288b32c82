/**
 * Has large uploads take turns, while the rest of them waits in the senders' sockets. A node that read a burst of them
 * all at once would refuse most, and their garbage could exceed its memory before V8 has collected it.
 */

/** Smaller uploads never wait. */
export const LARGE_UPLOAD_BYTES = 512 * 1024;
/** An upload is held several times on its way to the disk, and then as garbage. */
const SHARE_OF_BUFFERS = 1 / 8;
/** A slow sender goes on after this, but no longer keeps others waiting. */
const TURN_MS = 1000;
/** Bounds the delay behind many senders that have stalled. */
const MAX_WAIT_MS = 10_000;

export interface UploadTurn {
  readonly isWaiting: boolean;
  /** The upload has been answered, or its sender has left. */
  readonly end: () => void;
}

export class UploadTurns {
  readonly #maxBytes: number;
  /** By what begins its turn, the size of each upload that waits, in the order of arrival. */
  readonly #waiting = new Map<() => void, number>();
  #bytes = 0;

  constructor(maxBufferedBytes: number) {
    this.#maxBytes = maxBufferedBytes * SHARE_OF_BUFFERS;
  }

  /** Calls `onTurn` only if the upload has had to wait. */
  join(bytes: number, onTurn: () => void): UploadTurn {
    let held = 0;
    let timer: NodeJS.Timeout;
    const end = (): void => {
      clearTimeout(timer);
      this.#waiting.delete(afterWait);
      this.#bytes -= held;
      held = 0;
      this.#advance();
    };
    const begin = (): void => {
      turn.isWaiting = false;
      this.#bytes += held = bytes;
      timer = setTimeout(end, TURN_MS).unref();
    };
    const afterWait = (): void => {
      clearTimeout(timer);
      this.#waiting.delete(afterWait);
      begin();
      onTurn();
    };
    const turn = { isWaiting: true, end };
    if (this.#waiting.size === 0 && this.#fits(bytes)) begin();
    else {
      this.#waiting.set(afterWait, bytes);
      timer = setTimeout(afterWait, MAX_WAIT_MS).unref();
    }
    return turn;
  }

  #fits(bytes: number): boolean {
    return this.#bytes === 0 || this.#bytes + bytes <= this.#maxBytes;
  }

  #advance(): void {
    for (const [afterWait, bytes] of this.#waiting) {
      if (!this.#fits(bytes)) return;
      afterWait();
    }
  }
}
