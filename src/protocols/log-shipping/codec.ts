/** Binary encoding of log shipping's messages and records. Protocols add their own kinds. */
import { unreachable } from "../../core/assert.ts";
import { type ByteReader, type ByteWriter, CodecError } from "../../core/bytes.ts";
import { readCount, readFlag, writeFlag } from "../../core/encoding/fields.ts";
import type { Codec } from "../../core/replication/machine.ts";
import type { LogEntry } from "../../core/replication/ordered.ts";
import { codecOf, type Kinds } from "../ordered/codec.ts";
import { readEntries, writeEntries } from "../ordered/entries.ts";
import { readChunk, readSnapshotId, writeChunk, writeSnapshotId } from "../ordered/snapshots.ts";
import type { Run } from "./history.ts";
import type { ShippingMessage, ShippingRecord, ShippingVocabulary } from "./messages.ts";

/** 1 to 3, 0x40 and 0x43 to 0x7f are free for protocols. */
export const SHIPPING_MESSAGES = {
  follow: 4,
  append: 5,
  have: 6,
  lost: 7,
  snapshot: 8,
  "snapshot-response": 9,
  stale: 10,
  question: 0x41,
  answer: 0x42,
} as const satisfies Kinds<ShippingMessage>;

/** Offsets from the protocol's first record tag. 8 to 14 are free for protocols. */
const RECORDS = {
  term: 0,
  entries: 1,
  "log-start": 2,
  installing: 3,
  incarnation: 15,
} as const satisfies Kinds<ShippingRecord>;

/** The codec of a protocol that ships its log. `first`: the byte at which the kinds of its records begin. */
export const shippingCodec = <M extends { readonly type: string; readonly term: number }>(
  first: number,
  messageKinds: Kinds<ShippingMessage | M>,
  writeMessage: (w: ByteWriter, message: ShippingMessage | M) => void,
  readMessage: (r: ByteReader, kind: number, term: number) => ShippingMessage | M,
): Codec<ShippingVocabulary<M>> =>
  codecOf<ShippingVocabulary<M>>({
    messageKinds,
    recordKinds: {
      term: first + RECORDS.term,
      entries: first + RECORDS.entries,
      "log-start": first + RECORDS["log-start"],
      installing: first + RECORDS.installing,
      incarnation: first + RECORDS.incarnation,
    },
    writeMessage,
    readMessage,
    writeRecord,
    readRecord: (r, kind) => readRecord(r, kind, first),
  });

/** The minimum encoded size of a run, used to bound a count before allocating. */
const MIN_RUN_BYTES = 2;

export function writeShippingMessage(w: ByteWriter, m: ShippingMessage): void {
  switch (m.type) {
    case "lost":
    case "stale":
      return;
    case "follow":
      w.varint(m.round);
      writeRuns(w, m.runs);
      return;
    case "append":
      w.varint(m.prevIndex);
      w.varint(m.prevTerm);
      w.varint(m.commit);
      writeEntries(w, m.entries);
      return;
    case "have":
      w.varint(m.round);
      w.varint(m.match);
      w.varint(m.last);
      w.varint(m.commit);
      writeFlag(w, m.needsSnapshot);
      return;
    case "snapshot":
      writeSnapshotId(w, m.snapshot);
      writeRuns(w, m.runs);
      writeChunk(w, m.chunk);
      return;
    case "snapshot-response":
      writeSnapshotId(w, m.snapshot);
      w.bytes(m.cursor);
      return;
    case "question":
    case "answer":
      w.varint(m.incarnation);
      w.varint(m.question);
      if (m.type === "answer") w.varint(m.commit);
      return;
    default:
      unreachable(m);
  }
}

export function readShippingMessage(r: ByteReader, kind: number, term: number): ShippingMessage {
  switch (kind) {
    case SHIPPING_MESSAGES.follow:
      return { type: "follow", term, round: r.varint(), runs: readRuns(r, term) };
    case SHIPPING_MESSAGES.append: {
      const [prevIndex, prevTerm, commit] = [r.varint(), r.varint(), r.varint()];
      return { type: "append", term, prevIndex, prevTerm, commit, entries: readCommands(r, prevTerm, term) };
    }
    case SHIPPING_MESSAGES.have: {
      const [round, match, last, commit] = [r.varint(), r.varint(), r.varint(), r.varint()];
      if (match > last) throw new CodecError(`durable up to ${match} in a log that ends at ${last}`);
      return { type: "have", term, round, match, last, commit, needsSnapshot: readFlag(r) };
    }
    case SHIPPING_MESSAGES.lost:
      return { type: "lost", term };
    case SHIPPING_MESSAGES.snapshot: {
      const snapshot = readSnapshotId(r);
      const runs = readRuns(r, term);
      checkEnd(runs, snapshot.index);
      return { type: "snapshot", term, snapshot, runs, chunk: readChunk(r) };
    }
    case SHIPPING_MESSAGES["snapshot-response"]:
      return { type: "snapshot-response", term, snapshot: readSnapshotId(r), cursor: r.bytes() };
    case SHIPPING_MESSAGES.stale:
      return { type: "stale", term };
    case SHIPPING_MESSAGES.question:
      return { type: "question", term, incarnation: r.varint(), question: r.varint() };
    case SHIPPING_MESSAGES.answer:
      return { type: "answer", term, incarnation: r.varint(), question: r.varint(), commit: r.varint() };
    default:
      throw new CodecError(`no kind of message: ${kind}`);
  }
}

function writeRecord(w: ByteWriter, record: ShippingRecord): void {
  switch (record.type) {
    case "term":
      w.varint(record.term);
      return;
    case "entries":
      w.varint(record.start);
      writeEntries(w, record.entries);
      return;
    case "log-start":
      w.varint(record.index);
      writeRuns(w, record.runs);
      writeFlag(w, record.needsSnapshot);
      return;
    case "installing":
      w.varint(record.index);
      writeRuns(w, record.runs);
      return;
    case "incarnation":
      w.varint(record.incarnation);
      return;
    default:
      unreachable(record);
  }
}

function readRecord(r: ByteReader, kind: number, first: number): ShippingRecord {
  switch (kind - first) {
    case RECORDS.term:
      return { type: "term", term: r.varint() };
    case RECORDS.entries: {
      const start = r.varint();
      if (start === 0) throw new CodecError("entries start at index 0");
      return { type: "entries", start, entries: readCommands(r, 0, Number.MAX_SAFE_INTEGER) };
    }
    case RECORDS["log-start"]: {
      const { index, runs } = readStart(r);
      return { type: "log-start", index, runs, needsSnapshot: readFlag(r) };
    }
    case RECORDS.installing:
      return { type: "installing", ...readStart(r) };
    case RECORDS.incarnation:
      return { type: "incarnation", incarnation: r.varint() };
    default:
      throw new CodecError(`no kind of record: ${kind}`);
  }
}

function readStart(r: ByteReader): { readonly index: number; readonly runs: readonly Run[] } {
  const index = r.varint();
  const runs = readRuns(r, Number.MAX_SAFE_INTEGER);
  checkEnd(runs, index);
  return { index, runs };
}

function checkEnd(runs: readonly Run[], index: number): void {
  const end = runs.at(-1)?.last ?? 0;
  if (end !== index) throw new CodecError(`a history up to ${end} of a log up to ${index}`);
}

/** Rejects configuration entries: under views, membership is not in the log. */
function readCommands(r: ByteReader, fromTerm: number, toTerm: number): readonly LogEntry[] {
  const entries = readEntries(r, fromTerm, toTerm);
  if (entries.some(({ kind }) => kind === "configuration"))
    throw new CodecError("a configuration in a log under views");
  return entries;
}

function writeRuns(w: ByteWriter, runs: readonly Run[]): void {
  w.varint(runs.length);
  for (const run of runs) {
    w.varint(run.term);
    w.varint(run.last);
  }
}

function readRuns(r: ByteReader, upTo: number): readonly Run[] {
  const count = readCount(r, "runs", MIN_RUN_BYTES);
  const runs: Run[] = [];
  let before: Run = { term: 0, last: 0 };
  for (let left = count; left > 0; left--) {
    const run = { term: r.varint(), last: r.varint() };
    if (run.term <= before.term || run.last <= before.last || run.term > upTo) {
      throw new CodecError(
        `a run of term ${run.term} up to ${run.last} after ${before.term}, ${before.last}`,
      );
    }
    runs.push(run);
    before = run;
  }
  return runs;
}
