/**
 * The encoding of messages between nodes, inside the transport's frames. The first byte gives the kind:
 *
 *   protocol     a message of a group's protocol machine; after a migration, with its protocol generation
 *   requests     operations forwarded to where they are decided: all of one turn for that peer
 *   responses    their outcomes, likewise
 *   admin, admin-result   catalog requests, as JSON: rare, and easier to read in a capture
 *   membership   failure detection: a message of src/protocols/swim
 *   channel      publish/subscribe: a message of src/protocols/broadcast, and its guarantee
 *   load         the sender's event-loop lag
 *   saturated    the sender's event loop has no time to spare (loads.ts)
 *   room         the sender's free disk space, while it is near its reserve
 *   disk         the sender's speed (cluster/slow/slow-nodes.ts), as JSON
 *   clock        clock readings (cluster/cluster-clock.ts), as JSON
 *   echo         pings that measure round trips (round-trips.ts), as JSON
 *   marks        how far nodes have written their logs (rollback/SPEC.md), as JSON
 *   relay        a packet between a caller and a server of objects (call-relay/SPEC.md)
 *   locations    where such servers are connected (call-relay/locations.ts), as JSON
 *   comparison   replica comparison (cluster/comparison.ts), as JSON
 *   quarantine   requests that harm processes (quarantine/messages.ts), as JSON
 *   lease        leases for serving in the views of groups (views/leases.ts), as JSON
 *
 * Requests and outcomes carry the requester's epoch, a random number chosen at process start. A restarted
 * node numbers its requests anew, and must not mistake a late outcome for an earlier incarnation for a new
 * one.
 */
import { decodeRequest, encodeRequest, type NumberedRequest } from "../../../api/request.ts";
import { ByteReader, ByteWriter, CodecError, parseJson } from "../../../core/bytes.ts";
import { decodeReply, encodeReply } from "../../../core/encoding/reply-codec.ts";
import { ERRORS, type ErrorCode } from "../../../core/errors.ts";
import { type Bytes, Pieces } from "../../../core/encoding/pieces.ts";
import { type GroupId, type NodeId, groupId, nodeId } from "../../../core/ids.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { decodeSeen, encodeSeen, type Seen } from "../../../core/replication/seen.ts";
import type { Reply } from "../../../core/reply.ts";
import type { Operation } from "../../../data/engine/log/batch.ts";
import { decodeOperation, encodeOperation } from "../../../data/shard/batch-codec.ts";

const KIND = {
  protocol: 1,
  requests: 2,
  responses: 3,
  admin: 4,
  adminResult: 5,
  membership: 6,
  channel: 7,
  load: 8,
  comparison: 9,
  lease: 10,
  protocolOfEra: 11,
  quarantine: 30,
  clock: 38,
  room: 40,
  disk: 41,
  echo: 47,
  marks: 53,
  relay: 54,
  locations: 55,
  saturated: 56,
} as const;

/** Taken apart by src/node/network/mesh, before the node sees it. */
export const MESH_FRAME = 20;

/** Whether the frame's senders retransmit what matters and tolerate reordering. */
export const toleratesLoss = (frame: Uint8Array): boolean =>
  frame[0] === KIND.protocol ||
  frame[0] === KIND.protocolOfEra ||
  frame[0] === KIND.membership ||
  frame[0] === KIND.load ||
  frame[0] === KIND.saturated ||
  frame[0] === KIND.clock ||
  frame[0] === KIND.room ||
  frame[0] === KIND.disk ||
  frame[0] === KIND.echo ||
  frame[0] === KIND.marks ||
  // A crashing process's last message cannot wait for a handshake.
  frame[0] === KIND.quarantine ||
  frame[0] === KIND.lease;

export interface RoomReport {
  /** Above the reserve; 0 below it. */
  readonly bytes: number;
  /** It goes on applying entries that it cannot store, and holds more of them in memory than it should. */
  readonly isOverloaded: boolean;
}

/** A request on its way to another node. */
export type ForwardedRequest = NumberedRequest<Operation>;

export type ForwardedOutcome =
  /** `seen` is the state that the reply reflects. */
  | { readonly ok: true; readonly reply: Reply; readonly seen: Seen }
  | {
      readonly ok: false;
      readonly error: ErrorCode;
      readonly detail: string;
      readonly leader: NodeId | null;
    };

export interface ForwardedResponse {
  readonly id: number;
  /** Null: the request takes long and advances, and its outcome will follow. */
  readonly outcome: ForwardedOutcome | null;
}

export interface RelayedPacket {
  readonly keyspace: string;
  readonly from: string;
  readonly to: string;
  readonly body: Uint8Array;
}

type JsonKind = "clock" | "disk" | "marks" | "echo" | "comparison" | "lease" | "quarantine" | "locations";

export type PeerFrame =
  | ({ readonly kind: "relay" } & RelayedPacket)
  | {
      readonly kind: "protocol";
      readonly group: GroupId;
      readonly message: Uint8Array;
      readonly era?: number;
    }
  | { readonly kind: "requests"; readonly epoch: number; readonly requests: readonly ForwardedRequest[] }
  | { readonly kind: "responses"; readonly epoch: number; readonly responses: readonly ForwardedResponse[] }
  | { readonly kind: "admin"; readonly epoch: number; readonly id: number; readonly request: unknown }
  | { readonly kind: "admin-result"; readonly epoch: number; readonly id: number; readonly result: unknown }
  | { readonly kind: "membership"; readonly message: Uint8Array }
  | { readonly kind: "channel"; readonly guarantee: number; readonly message: Uint8Array }
  | { readonly kind: "load"; readonly lag: Millis }
  | { readonly kind: "saturated" }
  | { readonly kind: "room"; readonly report: RoomReport }
  | {
      readonly kind: JsonKind;
      readonly message: unknown;
    };

/** The header that precedes a message of the group in its frame. */
export function protocolFrameStart(group: GroupId, era = 0): Uint8Array {
  const w = new ByteWriter(16);
  w.u8(era === 0 ? KIND.protocol : KIND.protocolOfEra);
  w.varint(group);
  if (era !== 0) w.varint(era);
  return w.finish();
}

export function encodeMembershipFrame(message: Uint8Array): Uint8Array {
  const frame = new Uint8Array(1 + message.length);
  frame[0] = KIND.membership;
  frame.set(message, 1);
  return frame;
}

/** `guarantee`: below 256. */
export function encodeChannelFrame(guarantee: number, message: Bytes): Bytes {
  if (message instanceof Pieces)
    return new Pieces([Uint8Array.of(KIND.channel, guarantee), ...message.parts]);
  const frame = new Uint8Array(2 + message.length);
  frame[0] = KIND.channel;
  frame[1] = guarantee;
  frame.set(message, 2);
  return frame;
}

const relayWriter = new ByteWriter(8192, { slabs: true });

export function encodeRelayFrame({ keyspace, from, to, body }: RelayedPacket): Uint8Array {
  relayWriter.u8(KIND.relay);
  relayWriter.binary(keyspace);
  relayWriter.binary(from);
  relayWriter.binary(to);
  relayWriter.raw(body);
  return relayWriter.finish();
}

/** `lag`: whole milliseconds. */
export function encodeLoadFrame(lag: Millis): Uint8Array {
  const writer = new ByteWriter(8);
  writer.u8(KIND.load);
  writer.varint(lag);
  return writer.finish();
}

export const SATURATED_FRAME: Uint8Array = Uint8Array.of(KIND.saturated);

export function encodeRoomFrame({ bytes, isOverloaded }: RoomReport): Uint8Array {
  const writer = new ByteWriter(16);
  writer.u8(KIND.room);
  writer.varint(bytes);
  writer.u8(Number(isOverloaded));
  return writer.finish();
}

export function encodeJsonFrame(kind: JsonKind, message: unknown): Uint8Array {
  const writer = new ByteWriter();
  writer.u8(KIND[kind]);
  writer.raw(encoder.encode(JSON.stringify(message)));
  return writer.finish();
}

const isWarning = (frame: Uint8Array): boolean => frame[0] === KIND.quarantine;

/**
 * A crashing node sends its warning after the message that commits the fatal entry; it must be handled first.
 */
export const warningsFirst = (frames: readonly Uint8Array[]): readonly Uint8Array[] =>
  frames.some(isWarning)
    ? [...frames.filter(isWarning), ...frames.filter((frame) => !isWarning(frame))]
    : frames;

/** Collects the requests of one turn for one peer. */
export class RequestFrameBuilder {
  readonly #epoch: number;
  readonly #writer = new ByteWriter(1024, { slabs: true });

  constructor(epoch: number) {
    this.#epoch = epoch;
  }

  add(request: ForwardedRequest): void {
    const writer = this.#writer;
    if (writer.length === 0) {
      writer.u8(KIND.requests);
      writer.u32(this.#epoch);
    }
    encodeRequest(writer, request, encodeOperation);
  }

  get length(): number {
    return this.#writer.length;
  }

  finish(): Uint8Array {
    return this.#writer.finish();
  }
}

const ERROR_CODES = Object.keys(ERRORS) as readonly ErrorCode[];

/** Collects the outcomes of one turn for one peer; `epoch` is the asking process'. */
export class ResponseFrameBuilder {
  readonly epoch: number;
  readonly #writer = new ByteWriter(1024, { slabs: true });

  constructor(epoch: number) {
    this.epoch = epoch;
  }

  add(response: ForwardedResponse): void {
    const writer = this.#writer;
    const { id, outcome } = response;
    if (writer.length === 0) {
      writer.u8(KIND.responses);
      writer.u32(this.epoch);
    }
    writer.varint(id);
    if (outcome === null) writer.u8(2);
    else if (outcome.ok) {
      writer.u8(0);
      encodeSeen(writer, outcome.seen);
      encodeReply(writer, outcome.reply);
    } else {
      writer.u8(1);
      writer.bytes(encoder.encode(outcome.error));
      writer.bytes(encoder.encode(outcome.detail));
      writer.varint(outcome.leader ?? 0);
    }
  }

  get length(): number {
    return this.#writer.length;
  }

  finish(): Uint8Array {
    return this.#writer.finish();
  }
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function encodeAdminFrame(
  kind: "admin" | "admin-result",
  epoch: number,
  id: number,
  body: unknown,
): Uint8Array {
  const writer = new ByteWriter();
  writer.u8(kind === "admin" ? KIND.admin : KIND.adminResult);
  writer.u32(epoch);
  writer.varint(id);
  writer.bytes(encoder.encode(JSON.stringify(body)));
  return writer.finish();
}

/** V8 keeps arrays of up to so many bytes in its own heap: such a copy is far cheaper than a view. */
const ON_HEAP_BYTES = 64;

/** Throws `CodecError` on anything malformed. */
export function decodePeerFrame(bytes: Uint8Array): PeerFrame {
  if (bytes[0] === KIND.protocol && bytes.length > 1 && bytes[1]! < 0x80) {
    // Fast path for the most frequent frames: protocol messages of groups below 128.
    const message = bytes.length <= ON_HEAP_BYTES ? bytes.slice(2) : bytes.subarray(2);
    return { kind: "protocol", group: groupId(bytes[1]!), message };
  }
  const reader = new ByteReader(bytes);
  const kind = reader.u8();
  switch (kind) {
    case KIND.protocol: {
      const group = groupId(reader.varint());
      return { kind: "protocol", group, message: reader.raw(reader.remaining) };
    }
    case KIND.protocolOfEra: {
      const group = groupId(reader.varint());
      const era = reader.varint();
      return { kind: "protocol", group, era, message: reader.raw(reader.remaining) };
    }
    case KIND.requests: {
      const epoch = reader.u32();
      const requests: ForwardedRequest[] = [];
      while (reader.remaining > 0) requests.push(decodeRequest(reader, decodeOperation));
      return { kind: "requests", epoch, requests };
    }
    case KIND.responses: {
      const epoch = reader.u32();
      const responses: ForwardedResponse[] = [];
      while (reader.remaining > 0) responses.push({ id: reader.varint(), outcome: decodeOutcome(reader) });
      return { kind: "responses", epoch, responses };
    }
    case KIND.admin:
    case KIND.adminResult: {
      const epoch = reader.u32();
      const id = reader.varint();
      const body = parseJson(decoder.decode(reader.bytes()));
      reader.end();
      return kind === KIND.admin
        ? { kind: "admin", epoch, id, request: body }
        : { kind: "admin-result", epoch, id, result: body };
    }
    case KIND.membership:
      return { kind: "membership", message: reader.raw(reader.remaining) };
    case KIND.channel:
      return { kind: "channel", guarantee: reader.u8(), message: reader.raw(reader.remaining) };
    case KIND.relay: {
      const [keyspace, from, to] = [reader.binary(), reader.binary(), reader.binary()];
      return { kind: "relay", keyspace, from, to, body: reader.raw(reader.remaining) };
    }
    case KIND.locations:
      return { kind: "locations", message: parseJson(decoder.decode(reader.raw(reader.remaining))) };
    case KIND.load: {
      const lag = reader.varint();
      reader.end();
      return { kind: "load", lag };
    }
    case KIND.saturated:
      reader.end();
      return { kind: "saturated" };
    case KIND.clock:
      return { kind: "clock", message: parseJson(decoder.decode(reader.raw(reader.remaining))) };
    case KIND.marks:
      return { kind: "marks", message: parseJson(decoder.decode(reader.raw(reader.remaining))) };
    case KIND.echo:
      return { kind: "echo", message: parseJson(decoder.decode(reader.raw(reader.remaining))) };
    case KIND.disk:
      return { kind: "disk", message: parseJson(decoder.decode(reader.raw(reader.remaining))) };
    case KIND.room: {
      const report = { bytes: reader.varint(), isOverloaded: reader.u8() === 1 };
      reader.end();
      return { kind: "room", report };
    }
    case KIND.quarantine:
      return { kind: "quarantine", message: parseJson(decoder.decode(reader.raw(reader.remaining))) };
    case KIND.comparison:
      return { kind: "comparison", message: parseJson(decoder.decode(reader.raw(reader.remaining))) };
    case KIND.lease:
      return { kind: "lease", message: parseJson(decoder.decode(reader.raw(reader.remaining))) };
    default:
      throw new CodecError(`unknown frame kind ${kind}`);
  }
}

function decodeOutcome(reader: ByteReader): ForwardedOutcome | null {
  const status = reader.u8();
  if (status === 2) return null;
  if (status === 0) {
    const seen = decodeSeen(reader);
    return { ok: true, seen, reply: decodeReply(reader) };
  }
  if (status !== 1) throw new CodecError(`unknown outcome ${status}`);
  const code = decoder.decode(reader.bytes());
  const detail = decoder.decode(reader.bytes());
  const leader = reader.varint();
  const error = ERROR_CODES.find((known) => known === code) ?? "internal";
  return { ok: false, error, detail, leader: leader === 0 ? null : nodeId(leader) };
}
