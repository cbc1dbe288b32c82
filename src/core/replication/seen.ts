/**
 * A session's progress in one shard, which gives it read-your-writes and monotonic reads at any replica. In
 * an ordered keyspace it is a log position (0: nothing). In a merging one it is the set of events seen, as
 * bytes that are opaque to clients (empty: nothing).
 *
 * A position is the log index plus the floor of the shard's history (data/shard/new-history.ts). So a former
 * primary, whose log is long with lost writes, is behind every position of the history that replaced its own.
 */
import type { ByteReader, ByteWriter } from "../bytes.ts";
import type { LogIndex } from "./machine.ts";

export type Seen = LogIndex | Uint8Array;

/**
 * Sent to typed clients in place of a position when the answer is not from the shard that they named, in a
 * keyspace whose slots move. A client that sends it back knows no resharding, and is refused
 * (src/data/shard/ranges/SPEC.md, R10).
 */
export const SEEN_ELSEWHERE = 2 ** 52;

/** The log position; 0 if the session's progress is that of a merging keyspace. */
export const indexOf = (seen: Seen): LogIndex => (typeof seen === "number" ? seen : 0);

/** The events that a merging replica must have, or null if the request belongs to no session. */
export const eventsOf = (seen: Seen): Uint8Array | null => (typeof seen === "number" ? null : seen);

export function encodeSeen(writer: ByteWriter, seen: Seen): void {
  if (typeof seen === "number") {
    writer.varint(seen + 1);
  } else {
    writer.varint(0);
    writer.bytes(seen);
  }
}

/** Throws `CodecError`. */
export function decodeSeen(reader: ByteReader): Seen {
  const index = reader.varint();
  return index === 0 ? reader.bytes() : index - 1;
}
