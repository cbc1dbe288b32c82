/**
 * The body of a batch. It stays encoded until it is delivered, so that a node's tail takes little of the heap.
 *
 *   part = messages varint | is of a shard u8 | (if so:) group, number, previous varint | (channel bytes, message bytes)…
 */
import { ByteReader, ByteWriter } from "../../../../core/bytes.ts";

export type ChannelMessage = readonly [channel: Uint8Array, message: Uint8Array];

/** Names the messages of one operation in a shard's log. */
export interface ShardNumber {
  readonly group: number;
  readonly number: number;
  /** The number before it; 0 if no subscriber can miss those messages. */
  readonly previous: number;
}

export interface Part {
  readonly messages: readonly ChannelMessage[];
  readonly shard: ShardNumber | null;
}

export const NO_PARTS = new Uint8Array(0);

/** An upper bound. */
export function partBytes({ messages, shard }: Part): number {
  let bytes = shard === null ? 5 : 30;
  for (const [channel, message] of messages) bytes += 8 + channel.length + message.length;
  return bytes;
}

export function encodeParts(parts: readonly Part[], bytes: number): Uint8Array {
  const writer = new ByteWriter(bytes);
  for (const { messages, shard } of parts) {
    writer.varint(messages.length);
    writer.u8(shard === null ? 0 : 1);
    if (shard !== null) for (const each of [shard.group, shard.number, shard.previous]) writer.varint(each);
    for (const [channel, message] of messages) {
      writer.bytes(channel);
      writer.bytes(message);
    }
  }
  return writer.finish();
}

/** `admits` decides whether the messages of a shard are passed to `deliver`. Without that, they are only skipped. */
export function readParts(
  body: Uint8Array,
  admits: (shard: ShardNumber) => boolean,
  deliver?: (channel: Uint8Array, message: Uint8Array) => void,
): void {
  const reader = new ByteReader(body);
  while (reader.remaining > 0) {
    const count = reader.varint();
    const isWanted =
      reader.u8() === 0 ||
      admits({ group: reader.varint(), number: reader.varint(), previous: reader.varint() });
    if (isWanted && deliver !== undefined)
      for (let left = count; left > 0; left--) deliver(reader.bytes(), reader.bytes());
    else for (let left = 2 * count; left > 0; left--) reader.skip(reader.varint());
  }
}

/** Throws `CodecError` on what is malformed. */
export const checkParts = (body: Uint8Array): void => readParts(body, () => false);
