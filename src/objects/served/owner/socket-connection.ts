/** The WebSockets of served objects. The server's program brings the implementation, such as `ws`. */
import { KvorumError } from "../../../core/errors.ts";
import type { Clock, TimerHandle } from "../../../core/world.ts";
import { bytesIn } from "../../state/values/binary.ts";
import { currentRun } from "./run.ts";
import {
  checkClose,
  checkMessage,
  type Message,
  type ObjectSocket,
  type SocketRequest,
} from "../base/socket.ts";

/** The part of the standard `WebSocket` that is used. */
export interface WebSocketLike {
  readonly bufferedAmount?: number;
  send(message: Message): void;
  close(code?: number, reason?: string): void;
  addEventListener(type: "message", listener: (event: { readonly data: unknown }) => void): void;
  addEventListener(type: "close", listener: () => void): void;
  addEventListener(type: "error", listener: () => void): void;
}

/** Codes with which a server closes a WebSocket. */
export const CLOSE = { refused: 1008, tooLarge: 1009, failed: 1011, moved: 1012, unavailable: 1013 } as const;

const MAX_UNSENT_BYTES = 16 * 2 ** 20;

/** A silent peer is pinged at the second check, and given up at the fifth: within 25 s. */
const CHECK_MS = 5_000;
const CHECKS_UNTIL_PING = 2;
const CHECKS_UNTIL_GONE = 5;

/** How long a moving object waits for a peer to answer its close frame. */
const CLOSE_TIMEOUT_MS = 1_000;

export type SocketHook = "onConnect" | "onMessage" | "onClose";

/** What `ws` has beyond the standard, which has no pings. */
interface Pingable {
  ping(): void;
  on(type: "pong", listener: () => void): unknown;
  terminate(): void;
}

const isPingable = (raw: object): raw is Pingable => "ping" in raw && "on" in raw && "terminate" in raw;

/** What a call does to a socket once it has committed. */
export type SocketEffect = (() => void) & { readonly closes?: SocketConnection };

interface Target {
  readonly keyspace: string;
  readonly name: string;
  readonly maxMessageBytes: number;
  readonly clock: Pick<Clock, "setTimer">;
}

export class SocketConnection {
  /** Its events that are still queued do not run. An `onClose` that is owed runs as after a crash. */
  isDropped = false;
  /** A call that closes it has committed, so its queued messages do not run. */
  isDismissed = false;
  /** Its `onConnect` has committed. */
  isConnected = false;
  /** Its index entry is being written. `onConnect` waits for that. */
  indexing: Promise<void> | null = null;
  readonly socket: ObjectSocket;
  readonly #raw: WebSocketLike;
  readonly #listener: ConnectionListener;
  readonly #clock: Target["clock"];
  /** While it is closing, it still receives. */
  #state: "open" | "closing" | "closed" = "open";
  #silentChecks = 0;
  #timer: TimerHandle | null = null;

  constructor(
    id: string,
    object: Target,
    raw: WebSocketLike,
    { url = "/", headers }: SocketRequest,
    listener: ConnectionListener,
  ) {
    this.#raw = raw;
    this.#clock = object.clock;
    this.#listener = listener;
    const atCommit = (effect: SocketEffect): void => {
      const run = currentRun();
      if (run?.name !== object.name || run.host.keyspace !== object.keyspace)
        throw new KvorumError("bad-request", "A socket can be used only in a running method of its object.");
      run.check("a socket");
      run.effects.push(effect);
    };
    this.socket = Object.freeze({
      id,
      url,
      headers,
      send: (message: Message) => {
        checkMessage(message);
        const copy = typeof message === "string" ? message : bytesIn(message).slice();
        atCommit(() => this.#send(copy));
      },
      close: (code = 1000, reason = "") => {
        checkClose(code, reason);
        const dismiss = (): void => {
          this.isDismissed = true;
          this.close(code, reason);
        };
        atCommit(Object.assign(dismiss, { closes: this }));
      },
    });
    raw.addEventListener("message", ({ data }) => {
      this.#silentChecks = 0;
      if (this.#state === "closed") return;
      const message = typeof data === "string" ? data : new Uint8Array(data as ArrayBuffer);
      if (message.length > object.maxMessageBytes) this.close(CLOSE.tooLarge, "too large");
      else listener.onEvent("onMessage", message);
    });
    raw.addEventListener("close", () => this.#end());
    raw.addEventListener("error", () => this.#end());
    if (!isPingable(raw)) return;
    raw.on("pong", () => (this.#silentChecks = 0));
    this.#watch(raw);
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  get isClosing(): boolean {
    return this.#state === "closing";
  }

  /** Receives until the peer's own close frame, which follows all that it has sent (RFC 6455, section 5.5.1). */
  closeForMove(): void {
    if (!this.isOpen) return;
    this.#state = "closing";
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(CLOSE_TIMEOUT_MS, () => this.#end());
    // Later, since a library may report the end at once, while the object is choosing its next task.
    queueMicrotask(() => this.#raw.close(CLOSE.moved, "moved"));
  }

  close(code: number, reason: string): void {
    if (this.#state === "closed") return;
    try {
      this.#closeWithoutEvent(code, reason);
    } finally {
      // Some libraries allow fewer codes than the protocol does.
      this.#listener.onEvent("onClose");
    }
  }

  #closeWithoutEvent(code: number, reason: string): void {
    const wasOpen = this.isOpen;
    this.#state = "closed";
    this.#timer?.cancel();
    if (wasOpen) this.#raw.close(code, reason);
  }

  drop(code: number, reason: string): void {
    if (this.isDropped) return;
    this.isDropped = true;
    this.#closeWithoutEvent(code, reason);
    this.#listener.onDropped();
  }

  /** Counts checks and not time, so that a pause of this process does not count as the peer's silence. */
  #watch(raw: Pingable): void {
    this.#timer = this.#clock.setTimer(CHECK_MS, () => {
      if (++this.#silentChecks === CHECKS_UNTIL_GONE) {
        raw.terminate();
        return this.#end();
      }
      this.#watch(raw);
      if (this.#silentChecks === CHECKS_UNTIL_PING) raw.ping();
    });
  }

  #send(message: Message): void {
    if ((this.#raw.bufferedAmount ?? 0) > MAX_UNSENT_BYTES) this.close(CLOSE.unavailable, "too slow");
    else if (this.isOpen) this.#raw.send(message);
  }

  #end(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#timer?.cancel();
    this.#listener.onEvent("onClose");
  }
}

interface ConnectionListener {
  /** Gets the messages, and `onClose` at most once. */
  onEvent(hook: SocketHook, message?: Message): void;
  onDropped(): void;
}
