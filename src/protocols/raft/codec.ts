/** Messages and records as bytes, in the frame of ../ordered/codec.ts. */
import { unreachable } from "../../core/assert.ts";
import { type ByteReader, type ByteWriter, CodecError } from "../../core/bytes.ts";
import { checkedNodeId, readFlag, writeFlag } from "../../core/encoding/fields.ts";
import type { Codec } from "../../core/replication/machine.ts";
import { codecOf } from "../ordered/codec.ts";
import { readEntries, readMembers, writeEntries, writeMembers } from "../ordered/entries.ts";
import { readChunk, readSnapshotId, writeChunk, writeSnapshotId } from "../ordered/snapshots.ts";
import type { RaftMessage, RaftRecord, RaftVocabulary } from "./messages.ts";

const MESSAGE_KIND = {
  "vote-request": 1,
  "vote-response": 2,
  append: 3,
  "append-accepted": 4,
  "append-rejected": 5,
  heartbeat: 6,
  "heartbeat-response": 7,
  commit: 8,
  "stale-term": 9,
  "timeout-now": 10,
  "read-index": 11,
  "read-index-response": 12,
  snapshot: 13,
  "snapshot-response": 14,
  sleep: 15,
  asleep: 16,
  "promise-request": 17,
  promise: 18,
} as const satisfies Record<RaftMessage["type"], number>;

const RECORD_KIND = { "hard-state": 1, entries: 2, "log-start": 3, promise: 4 } as const satisfies Record<
  RaftRecord["type"],
  number
>;

/** In place of the flag `granted`: a granted vote, followed by `promised`. */
const GRANTED_WITH_PROMISE = 2;

export const raftCodec: Codec<RaftVocabulary> = codecOf({
  messageKinds: MESSAGE_KIND,
  recordKinds: RECORD_KIND,
  writeMessage,
  readMessage,
  writeRecord,
  readRecord,
});

function writeMessage(w: ByteWriter, m: RaftMessage): void {
  switch (m.type) {
    case "append":
      w.varint(m.round);
      w.varint(m.prevIndex);
      w.varint(m.prevTerm);
      w.varint(m.commit);
      writeEntries(w, m.entries);
      return;
    case "append-accepted":
      w.varint(m.round);
      w.varint(m.match);
      return;
    case "append-rejected":
      w.varint(m.round);
      w.varint(m.prevIndex);
      w.varint(m.hintIndex);
      w.varint(m.hintTerm);
      return;
    case "heartbeat":
      w.varint(m.round);
      w.varint(m.commit);
      return;
    case "heartbeat-response":
      w.varint(m.round);
      w.varint(m.matched);
      w.varint(m.durable);
      return;
    case "commit":
      w.varint(m.commit);
      return;
    case "sleep":
      w.varint(m.round);
      w.varint(m.commit);
      return;
    case "asleep":
      w.varint(m.round);
      return;
    case "vote-request":
      writeFlag(w, m.pre);
      writeFlag(w, m.transfer);
      w.varint(m.lastIndex);
      w.varint(m.lastTerm);
      return;
    case "vote-response":
      writeFlag(w, m.pre);
      if (m.promised === undefined) writeFlag(w, m.granted);
      else {
        w.u8(GRANTED_WITH_PROMISE);
        w.varint(m.promised);
      }
      return;
    case "promise-request":
      w.varint(m.length);
      w.varint(m.until);
      return;
    case "promise":
      w.varint(m.until);
      return;
    case "stale-term":
    case "timeout-now":
      return;
    case "read-index":
      w.varint(m.incarnation);
      w.varint(m.read);
      writeFlag(w, m.lease);
      return;
    case "read-index-response":
      w.varint(m.incarnation);
      w.varint(m.read);
      writeFlag(w, m.index !== null);
      if (m.index !== null) w.varint(m.index);
      return;
    case "snapshot":
      writeSnapshotId(w, m.snapshot);
      w.varint(m.snapshotTerm);
      writeMembers(w, m.configuration);
      writeChunk(w, m.chunk);
      return;
    case "snapshot-response":
      writeSnapshotId(w, m.snapshot);
      w.bytes(m.cursor);
      return;
    default:
      unreachable(m);
  }
}

function readMessage(r: ByteReader, kind: number, term: number): RaftMessage {
  switch (kind) {
    case MESSAGE_KIND.append: {
      const round = r.varint();
      const prevIndex = r.varint();
      const prevTerm = r.varint();
      const commit = r.varint();
      if (prevTerm > term) throw new CodecError(`append of term ${term} after term ${prevTerm}`);
      const entries = readEntries(r, prevTerm, term);
      return { type: "append", term, round, prevIndex, prevTerm, commit, entries };
    }
    case MESSAGE_KIND["append-accepted"]:
      return { type: "append-accepted", term, round: r.varint(), match: r.varint() };
    case MESSAGE_KIND["append-rejected"]: {
      const [round, prevIndex, hintIndex, hintTerm] = [r.varint(), r.varint(), r.varint(), r.varint()];
      return { type: "append-rejected", term, round, prevIndex, hintIndex, hintTerm };
    }
    case MESSAGE_KIND.heartbeat:
      return { type: "heartbeat", term, round: r.varint(), commit: r.varint() };
    case MESSAGE_KIND["heartbeat-response"]:
      return {
        type: "heartbeat-response",
        term,
        round: r.varint(),
        matched: r.varint(),
        durable: r.varint(),
      };
    case MESSAGE_KIND.commit:
      return { type: "commit", term, commit: r.varint() };
    case MESSAGE_KIND.sleep:
      return { type: "sleep", term, round: r.varint(), commit: r.varint() };
    case MESSAGE_KIND.asleep:
      return { type: "asleep", term, round: r.varint() };
    case MESSAGE_KIND["vote-request"]: {
      const pre = readFlag(r);
      const transfer = readFlag(r);
      return { type: "vote-request", term, pre, transfer, lastIndex: r.varint(), lastTerm: r.varint() };
    }
    case MESSAGE_KIND["vote-response"]: {
      const [pre, answer] = [readFlag(r), r.u8()];
      if (answer > GRANTED_WITH_PROMISE) throw new CodecError(`no answer to a vote request: ${answer}`);
      const vote = { type: "vote-response", term, pre, granted: answer > 0 } as const;
      return answer === GRANTED_WITH_PROMISE ? { ...vote, promised: r.varint() } : vote;
    }
    case MESSAGE_KIND["promise-request"]:
      return { type: "promise-request", term, length: r.varint(), until: r.varint() };
    case MESSAGE_KIND.promise:
      return { type: "promise", term, until: r.varint() };
    case MESSAGE_KIND["stale-term"]:
      return { type: "stale-term", term };
    case MESSAGE_KIND["timeout-now"]:
      return { type: "timeout-now", term };
    case MESSAGE_KIND["read-index"]:
      return { type: "read-index", term, incarnation: r.varint(), read: r.varint(), lease: readFlag(r) };
    case MESSAGE_KIND["read-index-response"]: {
      const [incarnation, read] = [r.varint(), r.varint()];
      return { type: "read-index-response", term, incarnation, read, index: readFlag(r) ? r.varint() : null };
    }
    case MESSAGE_KIND.snapshot: {
      const snapshot = readSnapshotId(r);
      const snapshotTerm = r.varint();
      const configuration = readMembers(r);
      const chunk = readChunk(r);
      if (snapshotTerm > term) throw new CodecError(`snapshot of term ${snapshotTerm} in term ${term}`);
      return { type: "snapshot", term, snapshot, snapshotTerm, configuration, chunk };
    }
    case MESSAGE_KIND["snapshot-response"]:
      return { type: "snapshot-response", term, snapshot: readSnapshotId(r), cursor: r.bytes() };
    default:
      throw new CodecError(`no kind of message: ${kind}`);
  }
}

function writeRecord(w: ByteWriter, record: RaftRecord): void {
  switch (record.type) {
    case "hard-state":
      w.varint(record.term);
      w.varint(record.vote ?? 0);
      w.varint(record.incarnation);
      return;
    case "promise":
      w.varint(record.length);
      return;
    case "entries":
      w.varint(record.start);
      writeEntries(w, record.entries);
      return;
    case "log-start":
      w.varint(record.index);
      w.varint(record.term);
      writeMembers(w, record.configuration);
      return;
    default:
      unreachable(record);
  }
}

function readRecord(r: ByteReader, kind: number): RaftRecord {
  switch (kind) {
    case RECORD_KIND["hard-state"]: {
      const term = r.varint();
      const vote = r.varint();
      return {
        type: "hard-state",
        term,
        vote: vote === 0 ? null : checkedNodeId(vote),
        incarnation: r.varint(),
      };
    }
    case RECORD_KIND.promise:
      return { type: "promise", length: r.varint() };
    case RECORD_KIND.entries: {
      const start = r.varint();
      if (start === 0) throw new CodecError("entries start at index 0");
      return { type: "entries", start, entries: readEntries(r, 0, Number.MAX_SAFE_INTEGER) };
    }
    case RECORD_KIND["log-start"]:
      return { type: "log-start", index: r.varint(), term: r.varint(), configuration: readMembers(r) };
    default:
      throw new CodecError(`no kind of record: ${kind}`);
  }
}
