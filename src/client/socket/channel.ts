/** What a link needs of whatever carries it: frames (src/api/wire) to one node and back. TCP and TLS do, and a browser's WebSocket. */
import type { ErrorCode } from "../../core/errors.ts";

export interface SocketAddress {
  readonly host: string;
  readonly port: number;
}

/** Why there is no connection. `unauthenticated` will not pass by itself. */
export interface LinkError {
  readonly code: Extract<
    ErrorCode,
    "unreachable" | "unauthenticated" | "forbidden" | "throttled" | "bad-request"
  >;
  readonly detail: string;
}

export interface ChannelOwner {
  /** Logged in: frames may be sent. */
  onAttached(): void;
  onFrame(frame: Uint8Array): void;
  /** Nothing comes after that. Without `onAttached` before: why it never came to that. */
  onLost(code: LinkError["code"], detail: string): void;
}

export interface Channel {
  /** Only once it is attached. */
  send(frame: Uint8Array): void;
  /** Says nothing to the owner any more. */
  close(): void;
}

/** Returns at once, and calls its owner later. */
export type Dial = (address: SocketAddress, owner: ChannelOwner) => Channel;
