/**
 * Has large uploads take turns, while the rest of them waits in the senders' sockets. A node that read a burst of them
 * all at once would refuse most, and their garbage could exceed its memory before V8 has collected it.
 */

/** Smaller uploads take no turn. A packet of small frames is smaller (`frame-queue.ts`). */
export const LARGE_UPLOAD_BYTES = 128 * 1024;
/** A slow sender goes on after this, but no longer keeps others waiting. */
const TURN_MS = 1000;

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

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Calls `onTurn` only if the upload has had to wait. */
  join(bytes: number, onTurn: () => void): UploadTurn {
    let endTurn: (() => void) | undefined;
    const afterWait = (): void => {
      turn.isWaiting = false;
      endTurn = this.#begin(bytes);
      onTurn();
    };
    const end = (): void => {
      if (this.#waiting.delete(afterWait)) this.#advance();
      else endTurn?.();
    };
    const turn = { isWaiting: this.#waiting.size > 0 || !this.#fits(bytes), end };
    if (turn.isWaiting) this.#waiting.set(afterWait, bytes);
    else endTurn = this.#begin(bytes);
    return turn;
  }

  /** For a sender that cannot wait; null if there is no room. The `ownBytes` of its earlier uploads do not count. */
  tryJoin(bytes: number, ownBytes: number): UploadTurn | null {
    return this.#fits(bytes, ownBytes) ? { isWaiting: false, end: this.#begin(bytes) } : null;
  }

  #fits(bytes: number, ownBytes = 0): boolean {
    const ofOthers = this.#bytes - ownBytes;
    return ofOthers <= 0 || ofOthers + bytes <= this.#maxBytes;
  }

  /** Returns what ends the turn. */
  #begin(bytes: number): () => void {
    let held = bytes;
    const end = (): void => {
      clearTimeout(timer);
      this.#bytes -= held;
      held = 0;
      this.#advance();
    };
    const timer = setTimeout(end, TURN_MS).unref();
    this.#bytes += bytes;
    return end;
  }

  #advance(): void {
    for (const [afterWait, bytes] of this.#waiting) {
      if (!this.#fits(bytes)) return;
      this.#waiting.delete(afterWait);
      afterWait();
    }
  }
}
