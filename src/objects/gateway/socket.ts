/** A page's connection as the gateway sees it: a WebSocket, a series of HTTP requests, or a simulated line. */
import type { Failure } from "../protocol/messages.ts";

export interface PageSocket {
  send(frame: string): void;
  /** Ends the connection after what was sent, or within a few seconds. */
  close(): void;
  /** The bytes that were sent and are still in this process. */
  readonly bufferedAmount: number;
}

/** What the owner of a socket tells the gateway. */
export interface SocketListener {
  onFrame(frame: string): void;
  /** `bufferedAmount` has fallen. Without this, the gateway looks at each `pong` and once a second. */
  onDrain(): void;
  onClose(): void;
}

/** What the owner of an HTTP response tells the gateway, which writes to it as to a socket. */
export type ResponseListener = Omit<SocketListener, "onFrame">;

/** The HTTP request with which a connection began. */
export interface Handshake {
  readonly url: string;
  /** By their names in lower case. */
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly address?: string | undefined;
  /** It came over TLS. */
  readonly isSecure?: boolean;
}

export interface Acceptor {
  /** Why a connection with this handshake is not accepted, or null. */
  refusalOf(handshake: Handshake): Failure | null;
  accept(socket: PageSocket, handshake: Handshake): SocketListener;
}
