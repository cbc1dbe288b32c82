/** What bounds the memory of large requests and replies, across all endpoints of a node. */
import { ReplyRoom } from "./reply-room.ts";
import { UploadTurns } from "./upload-turns.ts";

export interface Transfers {
  readonly uploads: UploadTurns;
  readonly replies: ReplyRoom;
}

export const transfersWithin = (maxBufferedBytes: number): Transfers => ({
  uploads: new UploadTurns(maxBufferedBytes),
  replies: new ReplyRoom(maxBufferedBytes),
});
