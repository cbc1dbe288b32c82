/**
 * What `RequestSender` is given to send, and what it gives back.
 *
 * One run of a method cannot know what its earlier runs did. Where a client would be told that its call did not
 * run, as by `no-server` or `overloaded`, a method gets `timeout` or `unknown`. It also gets `unknown` if the
 * object that it calls can no longer tell whether an earlier run has made that call.
 */
import type { Answer, Request } from "../../../api/objects/messages.ts";
import type { AbortSignalLike } from "../../../client/calls/abort-signal.ts";
import type { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";

/** The running call of a served object, as the maker of further calls. */
export interface Maker {
  /** The same whenever that call runs. */
  readonly origin: string;
  readonly stamp: number;
  readonly onBehalfOf: string | undefined;
  /** Its object, as KEYSPACE:NAME. */
  readonly address: string;
  /** Its calls are then no longer repeated. They would outlast the deletion of its object, and create others anew. */
  readonly isGivenUp: boolean;
  waiters(): readonly string[];
}

export interface Outgoing extends Pick<
  Request,
  "kind" | "caller" | "allow" | "idempotencyKey" | "traceparent" | "signature" | "sender"
> {
  readonly object: string;
  readonly method: string;
  readonly args: Uint8Array;
  /** The method is known to be read-only, and not to stream. */
  readonly isRead?: boolean | undefined;
  /** May be infinite. */
  readonly timeout: Millis;
  readonly signal: AbortSignalLike | undefined;
  /** With the call's ordinal among those of its maker to the same object, from 1. */
  readonly madeBy: { readonly maker: Maker; readonly sequence: number } | null;
  /**
   * For a call that other processes may send too, so that none of its failures is definite. It runs after the
   * unsettled calls that this client was given with the same origin and object. The origin is ASCII.
   */
  readonly identity?: Pick<Request, "origin" | "sequence" | "acknowledged" | "stamp"> | undefined;
  /** Another process has sent it before, and had no answer. */
  readonly isRepeated?: boolean | undefined;
  /** Sees each `returned` first. If the request stays open for more, it returns the arguments of further copies. */
  readonly onPart?: (answer: Answer) => Uint8Array | null;
}

/** Gets a reply, which is `returned` or `threw`, or else why there is none. */
export type Settle = (outcome: Answer | KvorumError) => void;
