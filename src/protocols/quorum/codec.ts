/**
 * Binary encoding of quorum messages and records. The parts common to all merging protocols are in
 * `merging/codec.ts`.
 */
import { readHash, writeHash } from "../../core/merkle/codec.ts";
import { unreachable } from "../../core/assert.ts";
import { type ByteReader, type ByteWriter, CodecError } from "../../core/bytes.ts";
import { checkedNodeId, readFlag, writeFlag } from "../../core/encoding/fields.ts";
import { mergingCodec } from "../merging/codec.ts";
import type { MergingCodec } from "../merging/codec.ts";
import type { QuorumMessage as OwnMessage } from "./messages.ts";
import type { QuorumMessage } from "./quorum.ts";

/** Message tags. Never reuse one: they are sent between versions during an upgrade. */
const KIND = {
  store: 32,
  hint: 33,
  stored: 34,
  refused: 35,
  examine: 36,
  examined: 37,
  repair: 38,
  "ask-epoch": 39,
  epoch: 40,
} as const satisfies Record<OwnMessage["type"], number>;

export const quorumCodec: MergingCodec<QuorumMessage> = mergingCodec(writeOwn, readOwn);

function writeOwn(w: ByteWriter, m: OwnMessage): void {
  w.u8(KIND[m.type]);
  switch (m.type) {
    case "store":
      w.varint(m.id);
      w.bytes(m.delta);
      return;
    case "hint":
      w.varint(m.id);
      w.varint(m.for);
      w.bytes(m.delta);
      return;
    case "stored":
      w.varint(m.id);
      if (m.epoch !== undefined) w.varint(m.epoch);
      return;
    case "refused":
      w.varint(m.id);
      return;
    case "examine":
      w.varint(m.id);
      w.bytes(m.reading);
      writeHash(w, m.digest);
      return;
    case "examined":
      w.varint(m.id);
      writeFlag(w, m.delta !== null);
      if (m.delta !== null) w.bytes(m.delta);
      if (m.epoch !== undefined) w.varint(m.epoch);
      return;
    case "repair":
      w.bytes(m.delta);
      return;
    case "ask-epoch":
      return;
    case "epoch":
      w.varint(m.epoch);
      return;
    default:
      unreachable(m);
  }
}

function readOwn(r: ByteReader, kind: number): OwnMessage {
  switch (kind) {
    case KIND.store:
      return { type: "store", id: r.varint(), delta: r.bytes() };
    case KIND.hint:
      return { type: "hint", id: r.varint(), for: checkedNodeId(r.varint()), delta: r.bytes() };
    case KIND.stored: {
      const id = r.varint();
      return r.remaining === 0 ? { type: "stored", id } : { type: "stored", id, epoch: readStamp(r) };
    }
    case KIND.refused:
      return { type: "refused", id: r.varint() };
    case KIND.examine:
      return { type: "examine", id: r.varint(), reading: r.bytes(), digest: readHash(r) };
    case KIND.examined: {
      const id = r.varint();
      const delta = readFlag(r) ? r.bytes() : null;
      return r.remaining === 0
        ? { type: "examined", id, delta }
        : { type: "examined", id, delta, epoch: readStamp(r) };
    }
    case KIND.repair:
      return { type: "repair", delta: r.bytes() };
    case KIND["ask-epoch"]:
      return { type: "ask-epoch" };
    case KIND.epoch:
      return { type: "epoch", epoch: r.varint() };
    default:
      throw new CodecError(`no kind of message: ${kind}`);
  }
}

/** An answer in epoch 0 ends before this field. */
function readStamp(r: ByteReader): number {
  const epoch = r.varint();
  if (epoch === 0) throw new CodecError("an answer that names epoch 0");
  return epoch;
}
