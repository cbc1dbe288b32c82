/** Messages, records and slots as bytes. Decoding throws `CodecError`, and returns views. */
import { ByteReader, ByteWriter, CodecError } from "../../core/bytes.ts";
import { checkedNodeId, readFlag, readList, writeFlag, writeList } from "../../core/encoding/fields.ts";
import { type NodeId, nodeId } from "../../core/ids.ts";
import { everyAcceptor, NEVER } from "../../core/replication/per-key.ts";
import type { Ballot } from "./ballot.ts";
import type { Change, Entry, Floor, Message, Part, Slot, Standing, Value } from "./messages.ts";

export const FIRST_PAXOS_RECORD = 0x40;
/**
 * No other protocol's message starts with this byte: a node without a replica looks for quorum hints in every
 * message.
 */
const MESSAGE = 0x4f;

/** The position is the number on the wire and on disk. */
const BODIES = [
  "read",
  "prepare",
  "accept",
  "inspect",
  "forget",
  "list",
  "holding",
  "listing",
  "accepted",
  "refused",
] as const;
const CHANGES = ["put", "promise", "delete", "clear"] as const;
const ENTRIES = ["base", "changes"] as const;

function readKind<T>(r: ByteReader, kinds: readonly T[], first = 0): T {
  const byte = r.u8();
  const kind = kinds[byte - first];
  if (kind === undefined) throw new CodecError(`${byte} stands for none of ${kinds.join(", ")}`);
  return kind;
}

/** `NEVER`, the usual one, takes a single byte. */
const writeTime = (w: ByteWriter, time: number): void => w.varint(time >= NEVER ? 0 : time + 1);

function readTime(r: ByteReader): number {
  const stored = r.varint();
  return stored === 0 ? NEVER : stored - 1;
}

function writeBallot(w: ByteWriter, { round, node, incarnation }: Ballot): void {
  w.varint(round);
  w.varint(node);
  w.u32(incarnation);
}

const readBallot = (r: ByteReader): Ballot => ({
  round: r.varint(),
  node: nodeId(r.varint()),
  incarnation: r.u32(),
});

function writeFloor(w: ByteWriter, { round, version, session }: Floor): void {
  w.varint(round);
  w.varint(version);
  w.varint(session);
}

const readFloor = (r: ByteReader): Floor => ({ round: r.varint(), version: r.varint(), session: r.varint() });

function writeValue(w: ByteWriter, { content, marks, horizon }: Value): void {
  w.bytes(content.bytes);
  writeTime(w, content.expires);
  writeTime(w, content.due);
  w.varint(content.version);
  w.varint(content.session);
  writeList(w, marks, writeBallot);
  w.varint(horizon);
}

const readValue = (r: ByteReader): Value => ({
  content: {
    bytes: r.bytes(),
    expires: readTime(r),
    due: readTime(r),
    version: r.varint(),
    session: r.varint(),
  },
  marks: readList(r, readBallot),
  horizon: r.varint(),
});

function writeAccepted(w: ByteWriter, { accepted, value }: Pick<Slot, "accepted" | "value">): void {
  writeBallot(w, accepted);
  writeFlag(w, value !== null);
  if (value !== null) writeValue(w, value);
}

export function writeSlot(w: ByteWriter, slot: Slot): void {
  writeBallot(w, slot.promised);
  writeAccepted(w, slot);
  writeTime(w, slot.due);
}

export const readSlot = (r: ByteReader): Slot => ({
  promised: readBallot(r),
  accepted: readBallot(r),
  value: readFlag(r) ? readValue(r) : null,
  due: readTime(r),
});

function writePart(w: ByteWriter, { incarnation, id, body }: Part): void {
  w.u32(incarnation);
  w.varint(id);
  w.u8(BODIES.indexOf(body.type));
  if ("key" in body) w.binary(body.key);
  if ("ballot" in body) writeBallot(w, body.ballot);
  switch (body.type) {
    case "read":
    case "prepare":
      return writeBallot(w, body.have);
    case "accept":
      return writeValue(w, body.value);
    case "list":
      w.binary(body.from);
      return w.varint(body.limit);
    case "holding":
      return writeAccepted(w, body);
    case "listing":
      writeList(w, body.slots, (_, { key, accepted, expires }) => {
        w.binary(key);
        writeBallot(w, accepted);
        writeTime(w, expires);
      });
      return writeFlag(w, body.more);
    case "refused":
      return writeBallot(w, body.promised);
    case "inspect":
    case "forget":
    case "accepted":
      return;
  }
}

function readBody(r: ByteReader): Part["body"] {
  const type = readKind(r, BODIES);
  switch (type) {
    case "read":
      return { type, key: r.binary(), have: readBallot(r) };
    case "prepare":
      return { type, key: r.binary(), ballot: readBallot(r), have: readBallot(r) };
    case "accept":
      return { type, key: r.binary(), ballot: readBallot(r), value: readValue(r) };
    case "inspect":
      return { type, key: r.binary() };
    case "forget":
      return { type, key: r.binary(), ballot: readBallot(r) };
    case "list":
      return { type, from: r.binary(), limit: r.varint() };
    case "holding":
      return { type, accepted: readBallot(r), value: readFlag(r) ? readValue(r) : null };
    case "listing": {
      const slots = readList(r, () => ({ key: r.binary(), accepted: readBallot(r), expires: readTime(r) }));
      return { type, slots, more: readFlag(r) };
    }
    case "accepted":
      return { type };
    case "refused":
      return { type, promised: readBallot(r) };
  }
}

function writeChange(w: ByteWriter, change: Change): void {
  w.u8(CHANGES.indexOf(change.type));
  if (change.type !== "clear") w.binary(change.key);
  if (change.type === "put") writeSlot(w, change.slot);
  if (change.type === "promise") writeBallot(w, change.ballot);
}

function readChange(r: ByteReader): Change {
  const type = readKind(r, CHANGES);
  if (type === "clear") return { type };
  const key = r.binary();
  if (type === "delete") return { type, key };
  return type === "put" ? { type, key, slot: readSlot(r) } : { type, key, ballot: readBallot(r) };
}

function writeStanding(w: ByteWriter, { acceptors, floor, round }: Standing): void {
  w.varint(acceptors.epoch);
  for (const nodes of [acceptors.members, acceptors.next ?? []])
    writeList(w, nodes, (_, node) => w.varint(node));
  for (const node of everyAcceptor(acceptors)) w.varint(acceptors.joined[node]!);
  writeFloor(w, floor);
  w.varint(round);
}

function readStanding(r: ByteReader): Standing {
  const nodes = (): NodeId[] => readList(r, () => checkedNodeId(r.varint()));
  const [epoch, members, coming] = [r.varint(), nodes(), nodes()];
  const next = coming.length === 0 ? null : coming;
  const joined = Object.fromEntries(everyAcceptor({ members, next }).map((node) => [node, r.varint()]));
  return { acceptors: { epoch, members, next, joined }, floor: readFloor(r), round: r.varint() };
}

/** A shared writer: frames and the log copy its output or release it soon. */
const writer = new ByteWriter(1024, { slabs: true });

export const paxosCodec = {
  encodeMessage({ epoch, floor, parts }: Message, before?: Uint8Array): Uint8Array {
    if (before !== undefined) writer.raw(before);
    writer.u8(MESSAGE);
    writer.varint(epoch);
    writeFloor(writer, floor);
    writeList(writer, parts, writePart);
    return writer.finish();
  },

  decodeMessage(bytes: Uint8Array): Message {
    const r = new ByteReader(bytes);
    if (r.u8() !== MESSAGE) throw new CodecError("not a message of paxos");
    const message = {
      epoch: r.varint(),
      floor: readFloor(r),
      parts: readList(r, () => ({ incarnation: r.u32(), id: r.varint(), body: readBody(r) })),
    };
    r.end();
    return message;
  },

  encodeRecord({ type, index, standing, changes }: Entry): Uint8Array {
    writer.u8(FIRST_PAXOS_RECORD + ENTRIES.indexOf(type));
    writer.varint(index);
    writeStanding(writer, standing);
    writeList(writer, changes, writeChange);
    return writer.finish();
  },

  decodeRecord(bytes: Uint8Array): Entry {
    const r = new ByteReader(bytes);
    const type = readKind(r, ENTRIES, FIRST_PAXOS_RECORD);
    const entry = { type, index: r.varint(), standing: readStanding(r), changes: readList(r, readChange) };
    r.end();
    return entry;
  },
};
