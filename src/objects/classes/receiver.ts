/** How a keyspace of either kind takes the messages of served objects (../served/schedule/SPEC.md). */
import type { AbortSignalLike } from "../../client/calls/abort-signal.ts";
import type { ErrorRecord } from "../state/errors.ts";

export const RECEIVER: unique symbol = Symbol.for("kvorum.objects.receiver.1");

/** The channel from one sender to one receiver. */
export interface ChannelIdentity {
  /** Random, of at most 32 characters, and never used again after `release`. */
  readonly origin: string;
  /** A receiver that does not know the origin admits it only with a stamp above its horizon. */
  readonly stamp: number;
}

export interface Delivery extends ChannelIdentity, Encoded {
  /** From 1, without gaps. A message runs only after the one before it. */
  readonly sequence: number;
  /** The sender has stored the receipts of all lower numbers. */
  readonly acknowledged: number;
  readonly method: string;
  /** If the class lacks the method, the message is to wait for a deploy instead of being refused. */
  readonly awaitsMethod: boolean;
  /** It may run although the one before it was refused, and the sender has not acknowledged that (SM5). */
  readonly mayPass?: true | undefined;
  /**
   * With `runsInSender`: whether a later release than the sender's has sent it, if both have names that servers have
   * run.
   */
  readonly isFromLater?: boolean | undefined;
  /** The cluster's time when its method sent it. Senders before 0.5.0 leave it out. */
  readonly sentAt?: number;
  /** As KEYSPACE:NAME, for the receiver's recent calls. */
  readonly sender?: string | undefined;
  readonly onBehalfOf?: string | undefined;
}

/** `done` and `refused` are final: every repetition gets the same, until it is acknowledged. */
export type Receipt =
  | { readonly kind: "done" }
  /** `isLast`: no later message of the channel has run. Receivers up to 1.4.0 leave it out. */
  | { readonly kind: "refused"; readonly error: ErrorRecord; readonly isLast?: boolean }
  | { readonly kind: "too-old"; readonly horizon: number };

/** A message's arguments. */
export interface Encoded {
  readonly args: string;
  /**
   * The signature of the code that sent it (releases/SPEC.md). It is stored, since other code may deliver the
   * message.
   */
  readonly signature?: string | undefined;
}

export interface Receiver {
  /** The keyspace's name in the catalog. */
  readonly keyspace: string;
  /** Present if the sender's own program runs the messages, as for a replicated class. */
  readonly runsInSender?: true;
  /** Encodes a message's arguments. Throws for a name, a method or arguments that cannot work. */
  encode(object: string, method: string, args: readonly unknown[]): Encoded;
  /** The signature that this program gives its messages for the method. */
  signatureOf(method: string): string | undefined;
  /**
   * Runs the message unless it has run, however long ago. Several of a channel may be open at once, begun in
   * their order. A rejection means "repeat it later", whether or not it has run.
   */
  deliver(object: string, delivery: Delivery, signal?: AbortSignalLike): Promise<Receipt>;
  /** Lets the object forget the origin, and raise its horizon to the stamp. May be repeated. */
  release(object: string, channel: ChannelIdentity): Promise<void>;
}
