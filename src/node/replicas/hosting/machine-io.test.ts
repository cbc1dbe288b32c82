import { expect, test } from "vitest";
import { LARGE_PAYLOAD_BYTES } from "../../../core/bytes.ts";
import { type Bytes, joined, partsOf } from "../../../core/encoding/pieces.ts";
import { groupId, nodeId, writeId } from "../../../core/ids.ts";
import { raftCodec } from "../../../protocols/raft/codec.ts";
import type { ReplicaHost } from "../host.ts";
import { MachineIo } from "./machine-io.ts";

test("a large command reaches the peers and the log without a copy", () => {
  const out: Bytes[] = [];
  const host = {
    frameStart: () => Uint8Array.of(9),
    send: (_to: unknown, frame: Bytes) => out.push(frame),
    persister: { add: (_sink: unknown, _id: unknown, records: readonly Bytes[]) => out.push(...records) },
  };
  const io = new MachineIo(groupId(1), host as unknown as ReplicaHost, raftCodec, () => undefined);
  const command = new Uint8Array(LARGE_PAYLOAD_BYTES).fill(7);
  const entries = [
    { kind: "command", term: 1, command },
    { kind: "noop", term: 1 },
  ];
  const message = { type: "append", term: 1, round: 0, prevIndex: 0, prevTerm: 0, commit: 0, entries };
  const record = { type: "entries", start: 1, entries };
  io.send(nodeId(2), message);
  io.persist(writeId(1), [record]);

  expect(out.map((bytes) => partsOf(bytes).includes(command))).toEqual([true, true]);
  expect(raftCodec.decodeMessage(joined(out[0]!).subarray(1))).toEqual(message);
  expect(raftCodec.decodeRecord(joined(out[1]!))).toEqual(record);
});
