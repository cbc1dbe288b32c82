/** The frame transport (src/api/wire) under a link to one node. Implemented by TCP, TLS and WebSocket. */
import type { ErrorCode } from "../../core/errors.ts";

export interface SocketAddress {
  readonly host: string;
  readonly port: number;
}

/** Why a connection failed. `unauthenticated` is permanent. */
export interface LinkError {
  readonly code: Extract<
    ErrorCode,
    "unreachable" | "unauthenticated" | "forbidden" | "throttled" | "bad-request" | "upgrade-pending"
  >;
  readonly detail: string;
}

export interface ChannelOwner {
  /** Logged in: frames may be sent. */
  onAttached(): void;
  onFrame(frame: Uint8Array): void;
  /** The final callback. Without an earlier `onAttached`, it says why connecting failed. */
  onLost(code: LinkError["code"], detail: string): void;
}

export interface Channel {
  /** May be called only after `onAttached`. */
  send(frame: Uint8Array): void;
  /** Closes the channel, without further callbacks to its owner. */
  close(): void;
}

/** Returns at once, and calls its owner later. */
export type Dial = (address: SocketAddress, owner: ChannelOwner) => Channel;
