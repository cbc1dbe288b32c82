/** Packs a connection's messages into frames, and keeps count of how many the gateway's rate allows. */
import type { PageMessage, ViewName, Welcome } from "../protocol/messages.ts";
import { sendInParts } from "../protocol/parts.ts";
import type { PageClock, Socket } from "./options.ts";

export interface Address extends ViewName {
  readonly keyspace: string;
  readonly name: string;
}

export const keyOf = (address: Address): string => JSON.stringify(address);

/** The rest is left to the visitor's other tabs, and to messages that cannot wait. */
const SHARE_OF_RATE = 0.8;
/** Presence has a rate of its own at the gateway, but not bytes of its own. */
const SHARE_OF_BYTES = { requests: 0.8, presence: 0.15 };
export const BURST_MS = 2000;

/** Each is paced by itself, so that neither can starve the other. */
type Budget = keyof typeof SHARE_OF_BYTES;

export class Frames {
  readonly welcome: Welcome;
  /** An answer of `hasRoom` was no, so something may be waiting. */
  isHoldingBack = false;
  readonly #socket: Socket;
  readonly #clock: PageClock;
  readonly #texts: string[] = [];
  #bytes = 1;
  /** The milliseconds that the rate needs for what was sent, as of `#countedAt`. */
  readonly #debts = { requests: 0, presence: 0 };
  #countedAt = 0;

  constructor(socket: Socket, welcome: Welcome, clock: PageClock) {
    this.welcome = welcome;
    this.#socket = socket;
    this.#clock = clock;
  }

  /** Whether the rate allows a further message now. One with a smaller `burst` gives way to the others. */
  hasRoom(budget: Budget, burst = BURST_MS): boolean {
    const now = this.#clock.now();
    const debts = this.#debts;
    for (const each of Object.keys(debts) as Budget[])
      debts[each] = Math.max(0, debts[each] - Math.abs(now - this.#countedAt));
    this.#countedAt = now;
    this.isHoldingBack ||= debts[budget] >= burst;
    return debts[budget] < burst;
  }

  /** Returns false for a message that fits into no frame. */
  add(message: PageMessage, budget?: Budget): boolean {
    const { frameBytes, rate, openRate = rate, bytesPerSecond = Infinity } = this.welcome.limits;
    const text = JSON.stringify(message);
    const bytes = new TextEncoder().encode(text).length + 1;
    if (bytes >= frameBytes) return false;
    if (this.#bytes + bytes > frameBytes) this.flush();
    this.#texts.push(text);
    this.#bytes += bytes;
    if (budget)
      this.#debts[budget] +=
        1000 *
        Math.max(
          1 / ("waits" in message ? openRate : rate) / SHARE_OF_RATE,
          bytes / bytesPerSecond / SHARE_OF_BYTES[budget],
        );
    return true;
  }

  flush(): void {
    if (this.#texts.length === 0) return;
    const frame = `[${this.#texts.splice(0).join()}]`;
    this.#bytes = 1;
    sendInParts(frame, this.#socket);
  }
}
