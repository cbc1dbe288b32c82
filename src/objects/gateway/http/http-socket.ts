/** One connection over HTTP, at the gateway that has it. To the rest of the gateway it is a socket (SPEC.md). */
import type { TimerHandle } from "../../../core/world.ts";
import type { GatewayCore } from "../core.ts";
import { MAX_REQUEST_BYTES, type RequestHead } from "../../protocol/http.ts";
import { TokenBucket } from "../quota.ts";
import type { PageSocket, ResponseListener, SocketListener } from "../socket.ts";

/** A page that has neither an open response nor made a request for so long is gone. */
const MAX_ABSENCE_MS = 8_000;
/** Each of these requests is sent all unconfirmed frames. Further ones get none, and the page asks again. */
const DOWNLOADS_PER_SECOND = 20;
/** How long a response stays open if a proxy may be holding it back. The page waits 2.5 s for its first line. */
const HOLD_MS = 1_000;

export class HttpSocket implements PageSocket {
  /** Whether a frame has been in no response yet. */
  hasUnwrittenFrames = false;
  readonly #downloads = new TokenBucket(DOWNLOADS_PER_SECOND);
  readonly #forwardedLength: TokenBucket;
  readonly #clock: GatewayCore["clock"];
  readonly #onGone: () => void;
  readonly #listener: SocketListener;
  /** The frames that the page has not confirmed, after the first `#confirmed`. */
  readonly #unconfirmed: string[] = [];
  #unconfirmedLength = 0;
  #confirmed = 0;
  #received = 0;
  #response: PageSocket | null = null;
  #absence: TimerHandle | null = null;
  /** Whether responses reach the page while they are open. They do if its second request finds the first still open. */
  #delivery: "unknown" | "streamed" | "buffered" = "unknown";
  /** Ends the open response. */
  #hold: TimerHandle | null = null;
  /** `closing`: the connection has ended, and its last frames wait for the page's next request. */
  #state: "open" | "closing" | "gone" = "open";

  constructor(
    { clock, settings }: GatewayCore,
    accept: (socket: PageSocket) => SocketListener,
    onGone: () => void,
  ) {
    this.#clock = clock;
    // Twice the visitor's limit, since requests may be repeated.
    this.#forwardedLength = new TokenBucket(2 * settings.limits.bytesPerSecond, MAX_REQUEST_BYTES);
    this.#onGone = onGone;
    this.#listener = accept(this);
  }

  /** A page may confirm what it has not read, so the response's own buffer counts too. */
  get bufferedAmount(): number {
    return Math.max(this.#unconfirmedLength, this.#response?.bufferedAmount ?? 0);
  }

  send(frame: string): void {
    this.#unconfirmed.push(frame);
    this.#unconfirmedLength += frame.length;
    if (this.#response === null) return void (this.hasUnwrittenFrames = true);
    this.#response.send(frame);
    if (this.#delivery === "buffered") this.#endResponseIn(0);
    else if (this.#delivery === "unknown" && this.#hold === null) this.#endResponseIn(HOLD_MS);
  }

  close(): void {
    this.#setResponse(null);
    if (this.#state === "open") this.#state = "closing";
  }

  /** Whether the request continues both sequences of frames without a gap. */
  fits({ sent, received }: RequestHead): boolean {
    return sent <= this.#received && received <= this.#confirmed + this.#unconfirmed.length;
  }

  /** Whether another gateway may publish a request of this length. An open connection's first frame is `welcome`. */
  admits(length: number): boolean {
    const isLoggedIn = this.#state === "open" && this.#confirmed + this.#unconfirmed.length > 0;
    return isLoggedIn && this.#forwardedLength.take(this.#clock.now(), length);
  }

  /** Takes the frames of a request that `fits`, and writes those that it asks for. */
  serve(
    { home, mode, sent, received }: RequestHead,
    frames: readonly string[],
    response: PageSocket,
  ): ResponseListener {
    if (this.#delivery === "unknown" && home !== undefined) {
      this.#delivery = this.#response === null ? "buffered" : "streamed";
      this.#hold?.cancel();
    }
    // A request that the page has given up may arrive after its successor.
    const wantsFrames =
      (mode === "listen" || mode === "poll") &&
      received >= this.#confirmed &&
      this.#downloads.take(this.#clock.now());
    this.#confirm(received);
    if (wantsFrames) {
      for (const frame of this.#unconfirmed) response.send(frame);
      this.hasUnwrittenFrames = false;
    }
    if (wantsFrames && mode === "listen" && this.#state === "open") {
      this.#setResponse(response);
      if (this.#delivery === "buffered") this.#endResponseIn(this.#unconfirmed.length > 0 ? 0 : HOLD_MS);
    } else {
      response.close();
      this.#setResponse(wantsFrames ? null : this.#response);
    }
    for (const frame of frames.slice(this.#received - sent)) {
      this.#received++;
      this.#listener.onFrame(frame);
    }
    if (mode === "close" || (this.#state === "closing" && this.#unconfirmed.length === 0)) this.destroy();
    return {
      onDrain: () => this.#listener.onDrain(),
      onClose: () => {
        if (this.#response === response) this.#setResponse(null);
      },
    };
  }

  destroy(): void {
    this.#state = "gone";
    this.#setResponse(null);
    this.#listener.onClose();
    this.#onGone();
  }

  #confirm(received: number): void {
    if (received <= this.#confirmed) return;
    for (const frame of this.#unconfirmed.splice(0, received - this.#confirmed))
      this.#unconfirmedLength -= frame.length;
    this.#confirmed = received;
    this.#listener.onDrain();
  }

  /** Even with a delay of 0, the frames of this turn get into the response. */
  #endResponseIn(delay: number): void {
    this.#hold?.cancel();
    this.#hold = this.#clock.setTimer(delay, () => this.#setResponse(null));
  }

  /** Ends the response that had the frames so far. Without one, the page's absence counts from now. */
  #setResponse(response: PageSocket | null): void {
    // No request prolongs the wait for the last frames.
    if (this.#state === "closing") return;
    const previous = this.#response;
    this.#response = response;
    this.#absence?.cancel();
    if (response === null && this.#state !== "gone")
      this.#absence = this.#clock.setTimer(MAX_ABSENCE_MS, () => this.destroy());
    if (previous === response) return;
    this.#hold?.cancel();
    previous?.close();
  }
}
