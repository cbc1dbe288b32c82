/** Before version 6, a blocked XREADGROUP whose stream or group is gone gets the errors of Redis 7.0. */
import { Failure } from "../../../../core/reply.ts";
import { refuse } from "../../../engine/refusal.ts";
import { Group } from "../group.ts";
import type { Streams } from "../stream.ts";

export function groupOfBlocked(streams: Streams, key: Uint8Array, name: Uint8Array): Group {
  const stream = streams.find(key);
  if (stream instanceof Failure || !stream.exists)
    refuse(new Failure("UNBLOCKED the stream key no longer exists"));
  return (
    Group.find(stream, name) ??
    refuse(new Failure("NOGROUP the consumer group this client was blocked on no longer exists"))
  );
}
