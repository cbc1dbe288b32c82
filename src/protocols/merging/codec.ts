/**
 * Binary encoding of the messages and records common to all merging protocols: a tag byte, then the fields in
 * the order of `messages.ts`. Numbers are varints and payloads are length-prefixed. Decoded payloads are
 * views of the frame, not copies. Malformed input throws `CodecError`.
 */
import {
  readAscending,
  readFamilies,
  readHash,
  readShape,
  writeAscending,
  writeFamilies,
  writeHash,
  writeShape,
} from "../../core/merkle/codec.ts";
import { unreachable } from "../../core/assert.ts";
import { ByteReader, ByteWriter, CodecError } from "../../core/bytes.ts";
import { readCount, readFlag, readWhole, writeFlag, writeNumbers } from "../../core/encoding/fields.ts";
import { replicaId } from "../../core/ids.ts";
import type { ReplicaId } from "../../core/ids.ts";
import { FIRST_MERGING_RECORD } from "../../core/replication/merging.ts";
import type { SharedMessage } from "./messages.ts";
import type { EntryKind, MergingRecord } from "./records.ts";

/**
 * Tags. Never reuse one: they are stored on disk and sent between versions. Protocol-specific tags start at
 * 32.
 */
const KIND = {
  compare: 1,
  same: 2,
  families: 3,
  ask: 4,
  fetch: 5,
  leaves: 6,
  push: 7,
  pushed: 8,
  handover: 9,
  taken: 10,
} as const satisfies Record<SharedMessage["type"], number>;

/** Decoding throws `CodecError` on anything malformed. */
export interface MergingCodec<M> {
  encodeMessage(message: M, before?: Uint8Array): Uint8Array;
  decodeMessage(bytes: Uint8Array): M;
  encodeRecord(record: MergingRecord): Uint8Array;
  decodeRecord(bytes: Uint8Array): MergingRecord;
}

/**
 * Builds a protocol's codec from the writer of its own messages, which writes the tag, and their reader,
 * which starts after the tag.
 */
export function mergingCodec<Own extends { readonly type: string }>(
  write: (w: ByteWriter, message: Own) => void,
  read: (r: ByteReader, kind: number) => Own,
): MergingCodec<Own | SharedMessage> {
  // Messages and records are sent and written soon.
  const writer = new ByteWriter(1024, { slabs: true });
  return {
    encodeMessage(message, before) {
      if (before !== undefined) writer.raw(before);
      if (isSharedMessage(message)) writeSharedMessage(writer, message);
      else write(writer, message);
      return writer.finish();
    },
    decodeMessage(bytes) {
      const reader = new ByteReader(bytes);
      const kind = reader.u8();
      const message = readSharedMessage(reader, kind) ?? read(reader, kind);
      reader.end();
      return message;
    },
    encodeRecord: encodeMergingRecord,
    decodeRecord: decodeMergingRecord,
  };
}

const BORN = FIRST_MERGING_RECORD;
const READY = FIRST_MERGING_RECORD + 1;
const ENTRY_KIND = {
  command: FIRST_MERGING_RECORD + 2,
  merge: FIRST_MERGING_RECORD + 3,
  adopt: FIRST_MERGING_RECORD + 4,
} as const satisfies Record<EntryKind, number>;
const EPOCH = FIRST_MERGING_RECORD + 5;

export function isSharedMessage(message: { readonly type: string }): message is SharedMessage {
  return message.type in KIND;
}

export function writeSharedMessage(w: ByteWriter, m: SharedMessage): void {
  w.u8(KIND[m.type]);
  w.varint(m.session);
  switch (m.type) {
    case "compare":
      writeShape(w, m.shape);
      writeHash(w, m.root);
      return;
    case "same":
      w.varint(m.source);
      writeFlag(w, m.ready);
      writeHash(w, m.root);
      w.bytes(m.context);
      return;
    case "families":
      w.varint(m.source);
      writeFlag(w, m.ready);
      writeFlag(w, m.context !== null);
      if (m.context !== null) w.bytes(m.context);
      writeFamilies(w, m.families);
      return;
    case "ask":
      writeAscending(w, m.parents);
      return;
    case "fetch":
      writeNumbers(w, m.leaves);
      return;
    case "leaves":
      w.varint(m.source);
      writeNumbers(w, m.leaves);
      w.bytes(m.delta);
      return;
    case "push":
      w.bytes(m.delta);
      return;
    case "pushed":
      w.varint(m.source);
      writeFlag(w, m.taken);
      return;
    case "handover":
      w.varint(m.number);
      w.varint(m.to === null ? 0 : m.to);
      w.bytes(m.delta);
      writeFlag(w, m.last !== null);
      if (m.last === null) return;
      w.bytes(m.last.context);
      writeFlag(w, m.last.ready);
      return;
    case "taken":
      w.varint(m.number);
      w.varint(m.source);
      writeFlag(w, m.taken);
      return;
    default:
      unreachable(m);
  }
}

/** Null when the kind is none of these. */
export function readSharedMessage(r: ByteReader, kind: number): SharedMessage | null {
  switch (kind) {
    case KIND.compare:
      return { type: "compare", session: r.varint(), shape: readShape(r), root: readHash(r) };
    case KIND.same: {
      const session = r.varint();
      const source = readReplica(r);
      const ready = readFlag(r);
      const root = readHash(r);
      return { type: "same", session, source, ready, root, context: r.bytes() };
    }
    case KIND.families: {
      const session = r.varint();
      const source = readReplica(r);
      const ready = readFlag(r);
      const context = readFlag(r) ? r.bytes() : null;
      return { type: "families", session, source, ready, context, families: readFamilies(r) };
    }
    case KIND.ask:
      return { type: "ask", session: r.varint(), parents: readAscending(r) };
    case KIND.fetch:
      return { type: "fetch", session: r.varint(), leaves: readNumbers(r) };
    case KIND.leaves: {
      const session = r.varint();
      const source = readReplica(r);
      const leaves = readNumbers(r);
      return { type: "leaves", session, source, leaves, delta: r.bytes() };
    }
    case KIND.push:
      return { type: "push", session: r.varint(), delta: r.bytes() };
    case KIND.pushed:
      return { type: "pushed", session: r.varint(), source: readReplica(r), taken: readFlag(r) };
    case KIND.handover: {
      const session = r.varint();
      const number = r.varint();
      const receiver = r.varint();
      const delta = r.bytes();
      const last = readFlag(r) ? { context: r.bytes(), ready: readFlag(r) } : null;
      const to = receiver === 0 ? null : replicaId(receiver);
      return { type: "handover", session, number, to, delta, last };
    }
    case KIND.taken:
      return {
        type: "taken",
        session: r.varint(),
        number: r.varint(),
        source: readReplica(r),
        taken: readFlag(r),
      };
    default:
      return null;
  }
}

const recordWriter = new ByteWriter(1024, { slabs: true });

export function encodeMergingRecord(record: MergingRecord): Uint8Array {
  const w = recordWriter;
  switch (record.type) {
    case "born":
      w.u8(BORN);
      w.varint(record.replica);
      writeFlag(w, record.founder);
      break;
    case "ready":
      w.u8(READY);
      break;
    case "epoch":
      w.u8(EPOCH);
      w.varint(record.epoch);
      break;
    case "entry":
      w.u8(ENTRY_KIND[record.kind]);
      w.varint(record.index);
      w.bytes(record.bytes);
      break;
    default:
      unreachable(record);
  }
  return w.finish();
}

export const decodeMergingRecord = (bytes: Uint8Array): MergingRecord => readWhole(bytes, readRecord);

function readRecord(r: ByteReader): MergingRecord {
  const kind = r.u8();
  if (kind === BORN) return { type: "born", replica: readReplica(r), founder: readFlag(r) };
  if (kind === READY) return { type: "ready" };
  if (kind === EPOCH) return { type: "epoch", epoch: r.varint() };
  const index = r.varint();
  if (index === 0) throw new CodecError("an entry with index 0");
  for (const name of ["command", "merge", "adopt"] as const)
    if (ENTRY_KIND[name] === kind) return { type: "entry", index, kind: name, bytes: r.bytes() };
  throw new CodecError(`no kind of record: ${kind}`);
}

function readReplica(r: ByteReader): ReplicaId {
  const replica = r.varint();
  if (replica === 0) throw new CodecError("no replica has the id 0");
  return replicaId(replica);
}

function readNumbers(r: ByteReader): readonly number[] {
  return Array.from({ length: readCount(r, "numbers") }, () => r.varint());
}
