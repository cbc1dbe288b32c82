/** The options of a page's client, through which it gets everything external. */

export interface PageOptions {
  /**
   * What the gateway's `authenticate` gets as `token`. A function is asked for each connection and before the
   * login expires; if it throws, the page is offline and tries again. Cookies need no option.
   */
  readonly token?: string | (() => string | null | undefined | Promise<string | null | undefined>);
  /**
   * The `id` of who is logged in, as far as the page knows. Calls are then made for this visitor alone. Without
   * it, a call from before the first login outlasts a failed attempt to connect only with an unchanged token.
   */
  readonly visitor?: () => string | null | undefined;
  /** `keepCalls()` lets unanswered calls outlive the tab. Default: they are in its memory. */
  readonly persist?: Persistence;
  /** Names the page's release, as the gateway's option `release` does. A gateway of another release refuses the page. */
  readonly release?: string | undefined;
  /** Called when the page's release, view or method is no longer served, but not again if a reload does not help. */
  readonly onOutdated?: () => void;
  /** Uses this one alone, where a policy forbids the other. Default: WebSockets where they work, and otherwise HTTP. */
  readonly transport?: "websocket" | "http";
  /** The milliseconds after which a call without an answer fails. Default: it waits for the connection. */
  readonly timeout?: number;
  /** The unanswered calls beyond which further ones fail with `overloaded`. Default 10 000. */
  readonly maxPending?: number;
  /** Whether the browser asks before it leaves a page with calls that are not yet sent. Default true. */
  readonly confirmUnload?: boolean;
  /** Gets what listeners and predictions throw, and refusals of presence. Default: `console.error`. */
  readonly onError?: (error: unknown) => void;
  /** Makes the HTTP requests. Default: the global `fetch`. */
  readonly fetch?: Fetch;
  /** Replaces the transport. Like `clock` and `random`, it is for tests and simulations. */
  readonly socket?: OpenSocket;
  readonly clock?: PageClock;
  /** `next` is uniform in [0, 1). The session's secret is drawn from it. */
  readonly random?: { next(): number };
}

/** What `keepCalls` returns. */
export interface Persistence {
  readonly "~start": unknown;
}

/** Taken from the global `fetch`, so that these types compile without those of browsers or of Node.js. */
type Fetch = typeof globalThis extends { fetch(url: string, init?: infer Init): infer Answer }
  ? (url: string, init: Init) => Answer
  : never;

/** Must not call the listener before it has returned. */
export type OpenSocket = (url: string, listener: SocketEvents) => Socket;

export interface Socket {
  /** About how many bytes were given to `send` and have not left yet. */
  readonly bufferedAmount?: number;
  /** Whether a new socket would have a better transport. */
  isSecondBest?(): boolean;
  send(frame: string): void;
  close(): void;
}

export interface SocketEvents {
  onOpen(): void;
  onMessage(frame: string): void;
  onClose(cause?: unknown): void;
}

export interface Timer {
  cancel(): void;
}

export interface PageClock {
  now(): number;
  setTimer(delay: number, fire: () => void): Timer;
}
