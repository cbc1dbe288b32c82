/** The number that a node gives a write without an envelope, so that it can retry it (`state/node-sessions.ts`). */
import type { ByteReader, ByteWriter } from "../../../core/bytes.ts";

/** A write's position in a node's session at one shard. Only nodes send these. */
export interface Serial {
  readonly node: number;
  /** Tells the node's processes apart; below 2^32. */
  readonly epoch: number;
  /** From 1 on; one number for one write, however often it is sent. */
  readonly sequence: number;
  /** The write may be applied only after this one. The node has finished or abandoned those in between. */
  readonly after: number;
  /** The node waits for no number below. */
  readonly acknowledged: number;
}

export function encodeSerial(
  writer: ByteWriter,
  { node, epoch, sequence, after, acknowledged }: Serial,
): void {
  writer.varint(node);
  writer.u32(epoch);
  writer.varint(sequence);
  writer.varint(sequence - after);
  writer.varint(sequence - acknowledged);
}

export function decodeSerial(reader: ByteReader): Serial {
  const node = reader.varint();
  const epoch = reader.u32();
  const sequence = reader.varint();
  return {
    node,
    epoch,
    sequence,
    after: sequence - reader.varint(),
    acknowledged: sequence - reader.varint(),
  };
}
