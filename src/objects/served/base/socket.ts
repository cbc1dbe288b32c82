/** A WebSocket as methods use it. What it would refuse after the commit is refused when a method asks for it. */
import { KvorumError } from "../../../core/errors.ts";
import { utf8Length } from "../../state/values/storable.ts";

export type Message = string | Uint8Array;

/** The request that opened a WebSocket. Node's `IncomingMessage` fits. */
export interface SocketRequest {
  readonly url?: string | undefined;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
}

/** A WebSocket, as the methods of its object have it. It cannot be stored in the state, but its `id` can. */
export interface ObjectSocket {
  readonly id: string;
  /** The path and query of its request. In an `onClose` at another server, `token` and the like are empty. */
  readonly url: string;
  /** In an `onClose` that runs at another server, they lack cookies and other credentials. */
  readonly headers: SocketRequest["headers"];
  /** Sends the message when the running call commits. */
  send(message: Message): void;
  /**
   * Closes the socket when the running call commits. Throws for a code that may not be sent, or a reason above 123
   * bytes.
   */
  close(code?: number, reason?: string): void;
}

/** RFC 6455, section 5.5: a control frame has 125 bytes, of which the code takes two. */
const MAX_REASON_BYTES = 123;

export function checkMessage(message: unknown): void {
  if (typeof message !== "string" && !ArrayBuffer.isView(message))
    throw new KvorumError("bad-request", "A message is a string or a Uint8Array. Use JSON.stringify.");
}

export function checkClose(code: number, reason: unknown): void {
  const isIn = (first: number, last: number): boolean =>
    Number.isInteger(code) && code >= first && code <= last;
  if (!isIn(1000, 1003) && !isIn(1007, 1014) && !isIn(3000, 4999))
    throw new KvorumError(
      "bad-request",
      `A socket closes with a code from 1000 to 1003, 1007 to 1014 or 3000 to 4999, not ${String(code)}.`,
    );
  const bytes =
    typeof reason === "string" ? utf8Length(reason) : reason instanceof Uint8Array ? reason.length : Infinity;
  if (bytes > MAX_REASON_BYTES)
    throw new KvorumError(
      "bad-request",
      `The reason for closing a socket is a text of at most ${MAX_REASON_BYTES} bytes. Send anything else as a message first.`,
    );
}
