/** A client as the target of what it has not asked for: messages, invalidations and lines of MONITOR. */
import type { Access } from "../security/access.ts";
import type { Subscriber } from "./subscriber.ts";
import type { Output, Pushes, RespVersion } from "./writer.ts";

export interface Recipient {
  /** What the client may do now; null: it has to log in first. */
  readonly access: Access | null;
  /** Whether the client has sent QUIT or closed its end. */
  readonly isLeaving: boolean;
  /** The client's subscriptions. */
  readonly subscriber: Subscriber;
  version: RespVersion;
  /**
   * Sends a subscription message after the pending replies. A client that falls too far behind is
   * disconnected.
   */
  hear(message: Output): void;
  /** Sends the message to `target` after the replies of all of this client's reads that have started. */
  pushAfterReads(message: Pushes, target: Recipient): void;
  /** Disconnects at once. */
  kill(reason: string): void;
}
