/**
 * How HTTP carries the frames of one connection, in order and once (../gateway/http/SPEC.md). The body of a POST is a
 * `RequestHead`, and then a frame on each line. The response is a `ResponseHead`, and then likewise.
 */

/** The content type of requests and responses. */
export const NDJSON = "application/x-ndjson";

/** A page adds parts of frames to a request until it has this many UTF-16 units. */
export const MAX_UPLOAD_LENGTH = 65_536;
/** A unit takes up to three bytes, and the last part goes beyond the limit. */
export const MAX_REQUEST_BYTES = 262_144;

export interface RequestHead {
  /** A random secret of 16 to 64 characters, new for each connection. */
  readonly key: string;
  /** From the first answer. A request without it opens the connection. */
  readonly home?: string | undefined;
  /**
   * - `listen`: the response has the frames after `received`, and stays open for further ones. Behind a proxy that
   *   buffers responses, it ends as soon as it has any.
   * - `poll`: likewise, but it ends at once.
   * - `send`: the response has no frames.
   * - `close`: likewise, and the connection ends.
   */
  readonly mode: "listen" | "poll" | "send" | "close";
  /** How many frames the page has sent before those of this request. */
  readonly sent: number;
  /** How many frames the page has got. */
  readonly received: number;
}

/** Confirms the frames of the request. */
export interface ResponseHead {
  /** The address of the gateway that has the connection. Absent if the connection has ended. */
  readonly home?: string;
}
