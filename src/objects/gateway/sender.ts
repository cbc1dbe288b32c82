/**
 * Gathers the messages for one page into frames, and knows when the page is behind. Kernels and proxies
 * buffer megabytes, so the measure is what the page has confirmed by `pong`.
 */
import type { GatewayMessage } from "../protocol/messages.ts";
import { sendInParts } from "../protocol/parts.ts";
import type { PageSocket } from "./socket.ts";

const WINDOW_BYTES = 256 * 1024;
const PING_EVERY_BYTES = WINDOW_BYTES / 4;
/** Counted for each frame, so that a page is also behind after 128 small ones. */
const FRAME_COST_BYTES = 2 * 1024;
/** The size of refusals and pings, which are sent even to a page that is behind. */
const MAX_EXCESS_BYTES = 4 * 1024 * 1024;

export class Sender {
  readonly #socket: PageSocket;
  readonly #time: () => number;
  /** The next frame, without its last bracket. */
  #frame = "";
  #sent = 0;
  #pinged = 0;
  #confirmed = 0;
  #excess = 0;

  constructor(socket: PageSocket, time: () => number) {
    this.#socket = socket;
    this.#time = time;
  }

  /** Whether views, results and items have to wait. */
  get isCongested(): boolean {
    return this.#behind() + this.#frame.length > WINDOW_BYTES;
  }

  get hasFrame(): boolean {
    return this.#frame !== "";
  }

  /** The page keeps asking, and does not read. */
  get isOverrun(): boolean {
    return this.#excess > MAX_EXCESS_BYTES;
  }

  /** A string is the JSON of a message. */
  add(message: GatewayMessage | string): void {
    this.#frame +=
      (this.#frame === "" ? "[" : ",") + (typeof message === "string" ? message : JSON.stringify(message));
  }

  ping(): void {
    this.#pinged = this.#sent + this.#frame.length;
    this.add({ type: "ping", mark: this.#pinged, time: this.#time() });
  }

  confirm(mark: number): void {
    this.#confirmed = Math.max(this.#confirmed, Math.min(mark, this.#pinged));
  }

  flush(): void {
    if (this.#frame === "") return;
    if (this.#sent + this.#frame.length - this.#pinged >= PING_EVERY_BYTES) this.ping();
    const frame = `${this.#frame}]`;
    this.#frame = "";
    this.#excess = this.#behind() > WINDOW_BYTES ? this.#excess + frame.length : 0;
    this.#sent += frame.length + FRAME_COST_BYTES;
    sendInParts(frame, this.#socket);
  }

  /** A page may confirm what it has not read, so the socket's own buffer counts too. */
  #behind(): number {
    return Math.max(this.#socket.bufferedAmount, this.#sent - this.#confirmed);
  }
}
