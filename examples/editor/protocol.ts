/** What a tab and a document's owner say to each other: one byte for the kind, then the body. */

/** The tab's first message, with its state vector. The owner answers with an `UPDATE`, then a `HELLO` with a `Welcome` as JSON. */
export const HELLO = 0;
/** A Yjs update. A tab sends its next one when the last is `SAVED`. */
export const UPDATE = 1;
export const SAVED = 2;
/** Names and cursors, which are not stored. */
export const AWARENESS = 3;
/** From the owner: a connection that is cut just falls silent, and pages do not see WebSocket pings. */
export const BEAT = 4;
export const BEAT_MS = 1000;

export interface Welcome {
  readonly owner: string;
  readonly token: number;
}

/** Of a document as Yjs encodes it, chat included. */
export const MAX_BYTES = 4 * 2 ** 20;
export const MAX_NAME_LENGTH = 100;

/** WebSocket close codes. */
export const TOO_LARGE = 1009;
export const TRY_AGAIN = 1013;

export function message(kind: number, body: Uint8Array = new Uint8Array()): Uint8Array {
  const bytes = new Uint8Array(1 + body.length);
  bytes[0] = kind;
  bytes.set(body, 1);
  return bytes;
}
