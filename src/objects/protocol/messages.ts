/**
 * What pages and gateways say to each other. Pages bundle this folder, so it imports nothing from outside.
 *
 * A frame is a JSON array of messages. A page handles a whole frame before it tells its subscribers, and
 * ignores types of messages that it does not know.
 *
 * The frames travel over a WebSocket, or over HTTP (`http.ts`).
 */
import type { Delta } from "./delta.ts";
import type { Wire } from "./values.ts";

export const PROTOCOL = 1;

/**
 * Counts the additions to the protocol. Those hold that both `hello` and `welcome` name. A page or a gateway that names
 * none is refused as `outdated`.
 */
export const REVISION = 1;

/** The items of a streamed reply that are sent before the page has asked for `more`. */
export const STREAM_WINDOW = 32;

/**
 * For so long, a page that is refused as `outdated` looks for a gateway that suits it. By then, gateways know whether
 * its release has ended.
 */
export const SEARCH_MS = 8500;

export interface Hello {
  readonly type: "hello";
  readonly protocol: number;
  readonly revision?: number;
  /** A random secret of 16 to 64 characters, the same for all connections of one page. */
  readonly session: string;
  /** Fetched anew for each connection. */
  readonly token?: string;
  /** The release of the application. A gateway that names another one refuses the page. */
  readonly release?: string | undefined;
}

/** A named view of an object, with its arguments. */
export interface ViewName {
  readonly view?: string | undefined;
  readonly input?: Wire | undefined;
}

export interface Open extends ViewName {
  /** A named view is a `watch`, which a gateway without such views cannot take for the object's single one. */
  readonly type: "open" | "watch";
  /** Chosen by the page, and not used again on this connection. */
  readonly id: number;
  readonly keyspace: string;
  readonly name: string;
  /** Always sent, since a gateway of 1.4.0 says `waits` in `closed` only then. */
  readonly waits?: boolean;
  /** For a list that the page has had: how many rows it wants at least. */
  readonly rows?: number | undefined;
  /** How many of them were on the previous side, as `list` has told. */
  readonly previousRows?: number | undefined;
}

/**
 * After `welcome`, a page opens its objects, and then sends its unsettled calls again, in order. `view` has the
 * prediction.
 */
export interface Call extends ViewName {
  readonly type: "call";
  /** From 1, rising through the session. */
  readonly sequence: number;
  readonly keyspace: string;
  readonly name: string;
  readonly method: string;
  readonly args: readonly Wire[];
  /** The lowest sequence number among the unsettled calls of this object, this one included. */
  readonly acknowledged: number;
  /** When the call was first sent: the latest `time`, plus the whole milliseconds since. Never changed. */
  readonly stamp: number;
  /** It was sent before. The gateway then reports its own refusals as indefinite. */
  readonly repeated?: boolean | undefined;
  /** How many items of its streamed reply the page has got. The stream goes on from there. */
  readonly received?: number | undefined;
  /** The page shows a prediction of its effect. It then gets `shown`. */
  readonly predicted?: boolean | undefined;
  /** The method was used as a callback, so it may ignore further arguments. */
  readonly callback?: boolean | undefined;
  /** For a call that an earlier page has made: its secret, and its number there, which identify the call. */
  readonly session?: string;
  readonly original?: number;
  /** The release of that page. */
  readonly release?: string | undefined;
}

export type PageMessage =
  | Hello
  /** Answers `renew`, also if the page has no token. May be sent at any time. */
  | { readonly type: "token"; readonly token?: string }
  | Open
  | { readonly type: "close"; readonly id: number }
  /** Asks for a further page of a list. Answered by `list`. */
  | { readonly type: "extend"; readonly id: number; readonly previous?: boolean }
  | Call
  /** The page has consumed `count` further items of a streamed reply. */
  | { readonly type: "more"; readonly sequence: number; readonly count: number }
  /** Ends a streamed reply. Any other call goes on, but is not answered and no longer counts as open. */
  | { readonly type: "cancel"; readonly sequence: number }
  /** Replaces this page's `state` among those present. Sent again after each `open`. */
  | { readonly type: "announce"; readonly id: number; readonly state: Wire }
  /** A passing message for the others who are present. */
  | { readonly type: "emit"; readonly id: number; readonly data: Wire }
  /** Answers each `ping` at once. Repeated after a `heartbeat` without one, as during a long download. */
  | { readonly type: "pong"; readonly mark: number };

export interface Failure {
  /** One of Kvorum's codes, or that of a `PublicError`. */
  readonly code: string;
  readonly message: string;
  /** True: the call has changed nothing, and never will. */
  readonly definite: boolean;
  /** The application threw a `PublicError`. */
  readonly public?: true;
  /** An earlier call with the same idempotency key has ended with this error. */
  readonly stored?: true;
  readonly issues?: readonly { readonly message: string; readonly path: readonly (string | number)[] }[];
}

export interface Welcome {
  readonly type: "welcome";
  readonly revision: number;
  /** The visitor's id. If it is not that of the last connection, the page fails its unsettled calls. */
  readonly visitor: string;
  /** Whether the token alone has decided who the visitor is, and no cookie. */
  readonly byToken: boolean;
  /** This page's `key` among those present. */
  readonly key: string;
  /** The cluster's time. */
  readonly time: number;
  /** The milliseconds between pings. A page that hears nothing for 2.5 times as long connects again. */
  readonly heartbeat: number;
  /**
   * A page keeps each frame within `frameBytes`, holds calls back while `openCalls` are unanswered, and sends
   * the calls that have waited at less than `rate` a second.
   */
  readonly limits: {
    readonly frameBytes: number;
    readonly openCalls: number;
    readonly rate: number;
    /** In place of `rate`, for `open` and `watch`. */
    readonly openRate?: number;
    readonly bytesPerSecond?: number;
  };
}

/** One page that has an object open. */
export interface Present<Info = unknown, State = unknown> {
  readonly key: string;
  /** What the application shows of the visitor. */
  readonly visitor: Info;
  /** What the page last announced. */
  readonly state: State | undefined;
}

/** Comes with the first `view` of a list, and whenever one of its ends moves. */
export interface ListState {
  readonly type: "list";
  readonly id: number;
  readonly hasMore: boolean;
  readonly hasPrevious?: boolean | undefined;
  readonly previousRows?: number | undefined;
  readonly isFull?: boolean;
}

export type GatewayMessage =
  | Welcome
  | { readonly type: "ping"; readonly mark: number; readonly time: number }
  /** The login is about to expire. */
  | { readonly type: "renew" }
  /** The first after `open` needs no earlier view. It is `undefined` if the keyspace declares no view. */
  | { readonly type: "view"; readonly id: number; readonly delta: Delta }
  | ListState
  /** Whether the gateway hears the object. True after `open`, until this says otherwise. */
  | { readonly type: "current"; readonly id: number; readonly current: boolean }
  /** Like `view`, for the array of those `Present`. */
  | { readonly type: "present"; readonly id: number; readonly delta: Delta }
  /** What the page with the key `from` has emitted. */
  | { readonly type: "event"; readonly id: number; readonly from: string; readonly data: Wire }
  /** An `announce`, `emit` or `extend` was refused. The object stays open. */
  | { readonly type: "dropped"; readonly id: number; readonly error: Failure }
  /**
   * The object is not open, or no longer. With `retry`, the page opens it again after a pause. With `waits`, the
   * visitor lacks a right: the id stays in use until `close`, and gets a first `view` once they have it.
   */
  | {
      readonly type: "closed";
      readonly id: number;
      readonly error: Failure;
      readonly retry: boolean;
      readonly waits?: true;
    }
  /** Part of a streamed reply. A page that has had one does not repeat the call, but fails it as `unknown`. */
  | { readonly type: "item"; readonly sequence: number; readonly value: Wire }
  /**
   * The view in this frame takes the place of the call's prediction, as it does at the answer or first item at the
   * latest.
   */
  | { readonly type: "shown"; readonly sequence: number }
  /** If the object is open, this comes in the frame of the view that shows the effect, or after it. */
  | { readonly type: "result"; readonly sequence: number; readonly value: Wire }
  | { readonly type: "failed"; readonly sequence: number; readonly error: Failure }
  /** The last message. With `retry`, the page connects again, with jitter and backoff, and keeps its calls. */
  | {
      readonly type: "bye";
      readonly error: Failure;
      readonly retry: boolean;
      /** The page is of another release, which other gateways still run, or none. */
      readonly release?: "elsewhere" | "ended" | undefined;
    };
