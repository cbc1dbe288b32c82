/** Has the channels from one object to very many receivers of one class take turns (../host/SPEC.md, H12). */
import type { Millis } from "../../../core/replication/machine.ts";
import type { TimerHandle } from "../../../core/world.ts";
import type { Backend } from "../base/backend.ts";

export const CHANNELS_AT_ONCE = 256;

type Host = Backend & { readonly pacer: { readonly stalledAfter: Millis } };

export class SendWindow {
  readonly #host: Host;
  /** The functions that start the waiting steps. */
  readonly #waiting: (() => void)[] = [];
  #size = CHANNELS_AT_ONCE;
  #open = 0;
  #timer: TimerHandle | null = null;

  constructor(host: Host) {
    this.#host = host;
  }

  get isFull(): boolean {
    return this.#waiting.length > 0;
  }

  /** A release goes first, so that it finds its receiver still loaded. */
  async run(step: () => Promise<void>, isRelease: boolean): Promise<void> {
    await new Promise<void>((start) => {
      if (isRelease) this.#waiting.unshift(start);
      else this.#waiting.push(start);
      this.#advance();
    });
    try {
      await step();
    } finally {
      if (--this.#open === 0 && !this.isFull) this.#size = CHANNELS_AT_ONCE;
      this.#timer?.cancel();
      this.#timer = null;
      this.#advance();
    }
  }

  /** The window grows while nothing is answered, so that dead or slow receivers hold up no others for long. */
  #advance(): void {
    const { caller, pacer } = this.#host;
    for (; this.isFull && this.#open < this.#size; this.#open++) this.#waiting.shift()!();
    if (!this.isFull || caller.driver.closed) return;
    this.#timer ??= caller.driver.clock.setTimer(pacer.stalledAfter, () => {
      this.#timer = null;
      this.#size += CHANNELS_AT_ONCE;
      this.#advance();
    });
  }
}
