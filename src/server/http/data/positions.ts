/**
 * The position of a keyspace watcher: one revision per shard. Its text form is the id of each event, with
 * which an interrupted watcher resumes on any node.
 */
import { ByteReader, ByteWriter, CodecError } from "../../../core/bytes.ts";
import { type GroupId, groupId } from "../../../core/ids.ts";

/**
 * Group numbers are never reused, so those of a dropped keyspace match nothing. The entry of the system
 * group, which is never watched, holds the cluster's tag. Older versions ignore it and do not write it.
 */
export type Positions = ReadonlyMap<GroupId, number>;

const FORMAT = 1;

export function formatPositions(positions: Positions): string {
  const writer = new ByteWriter(64);
  writer.u8(FORMAT);
  for (const [group, revision] of positions) {
    writer.varint(group);
    writer.varint(revision);
  }
  return Buffer.from(writer.finish()).toString("base64url");
}

/** Returns null if the text is not a valid position. */
export function parsePositions(text: string): Positions | null {
  if (!/^[A-Za-z0-9_-]+$/.test(text)) return null;
  const positions = new Map<GroupId, number>();
  try {
    const reader = new ByteReader(Buffer.from(text, "base64url"));
    if (reader.u8() !== FORMAT) return null;
    while (reader.remaining > 0) positions.set(groupId(reader.varint()), reader.varint());
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
  return positions;
}
