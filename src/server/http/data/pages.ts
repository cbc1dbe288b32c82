/**
 * Pagination. A cursor encodes where the next page starts, so the server keeps no state. An item that exists
 * throughout is listed exactly once, whichever node serves each page.
 */
import { malformed } from "./calls.ts";

/** The cursor of one collection. */
export const cursorOf = (from: Uint8Array | null): string | null =>
  from === null ? null : `e${Buffer.from(from).toString("base64url")}`;

export function fromCursor(cursor: string | undefined): Uint8Array {
  if (cursor === undefined) return new Uint8Array(0);
  const match = /^e([A-Za-z0-9_-]*)$/.exec(cursor);
  if (match === null) throw notACursor(cursor);
  return Buffer.from(match[1]!, "base64url");
}

export const notACursor = (cursor: string): Error =>
  malformed("cursor", `"${cursor.slice(0, 40)}" is not a cursor of this listing`);
