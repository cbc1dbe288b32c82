/** What bounds the memory of large requests and replies, across all endpoints of a node. */
import { ReplyRoom } from "./reply-room.ts";
import { UploadTurns } from "./upload-turns.ts";

export interface Transfers {
  /** Of Redis and HTTP clients, which wait. */
  readonly uploads: UploadTurns;
  /** Of typed clients, which are refused: their connection also renews locks and leases, and must never wait. */
  readonly typedUploads: UploadTurns;
  readonly replies: ReplyRoom;
}

/** An upload is held several times on its way to the disk. Typed ones get more room, since a refused one is sent twice. */
export const transfersWithin = (maxBufferedBytes: number): Transfers => ({
  uploads: new UploadTurns(maxBufferedBytes / 8),
  typedUploads: new UploadTurns(maxBufferedBytes / 4),
  replies: new ReplyRoom(maxBufferedBytes),
});
