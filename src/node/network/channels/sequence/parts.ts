/**
 * The body of a batch. It stays encoded until it is delivered, so that a node's tail takes little of the heap.
 *
 *   body = part… or piece
 *   head = messages varint | flags u8 | (if of a shard:) group, number, previous varint
 *   part = head | (channel bytes, message bytes)…
 *   piece = head | a stretch of an encoded part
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

/** It repeats the head of its part, so that a node without the earlier pieces knows what it misses. */
export interface Piece {
  readonly count: number;
  readonly shard: ShardNumber | null;
  readonly isFirst: boolean;
  readonly isLast: boolean;
  readonly bytes: Uint8Array;
}

const FLAG = { shard: 1, piece: 2, first: 4, last: 8 } as const;
const MAX_HEAD_BYTES = 30;

export const NO_PARTS = new Uint8Array(0);

/** An upper bound. */
export function partBytes({ messages, shard }: Part): number {
  let bytes = shard === null ? 5 : MAX_HEAD_BYTES;
  for (const [channel, message] of messages) bytes += 8 + channel.length + message.length;
  return bytes;
}

function writeHead(writer: ByteWriter, count: number, shard: ShardNumber | null, flags: number): void {
  writer.varint(count);
  writer.u8(flags | (shard === null ? 0 : FLAG.shard));
  if (shard !== null) for (const each of [shard.group, shard.number, shard.previous]) writer.varint(each);
}

const readShard = (reader: ByteReader, flags: number): ShardNumber | null =>
  (flags & FLAG.shard) === 0
    ? null
    : { group: reader.varint(), number: reader.varint(), previous: reader.varint() };

export function encodePiece({ count, shard, isFirst, isLast, bytes }: Piece): Uint8Array {
  const writer = new ByteWriter(MAX_HEAD_BYTES + bytes.length);
  writeHead(writer, count, shard, FLAG.piece | (isFirst ? FLAG.first : 0) | (isLast ? FLAG.last : 0));
  writer.raw(bytes);
  return writer.finish();
}

/** Null: the body consists of whole parts. */
export function readPiece(body: Uint8Array): Piece | null {
  if (body.length === 0) return null;
  const reader = new ByteReader(body);
  const count = reader.varint();
  const flags = reader.u8();
  if ((flags & FLAG.piece) === 0) return null;
  return {
    count,
    shard: readShard(reader, flags),
    isFirst: (flags & FLAG.first) !== 0,
    isLast: (flags & FLAG.last) !== 0,
    bytes: reader.raw(reader.remaining),
  };
}

export function encodeParts(parts: readonly Part[], bytes: number): Uint8Array {
  const writer = new ByteWriter(bytes);
  for (const { messages, shard } of parts) {
    writeHead(writer, messages.length, shard, 0);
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
    const shard = readShard(reader, reader.u8());
    const isWanted = shard === null || admits(shard);
    if (isWanted && deliver !== undefined)
      for (let left = count; left > 0; left--) deliver(reader.bytes(), reader.bytes());
    else for (let left = 2 * count; left > 0; left--) reader.skip(reader.varint());
  }
}

/** Throws `CodecError` on what is malformed. */
export function checkBody(body: Uint8Array): void {
  if (readPiece(body) === null) readParts(body, () => false);
}
