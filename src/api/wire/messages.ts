/**
 * The messages between a typed client and a node after `KVORUM ATTACH`, one per frame. Replies arrive
 * in any order; the client chooses the numbers that match them to requests.
 *
 * ```
 * client: request | topology | admin           node: reply | topology | admin-result
 *         watch | watch-more | unwatch               watch-start | watch-events | watch-end
 *         channels | relay                           channels | relay
 * ```
 */
import { ByteReader, ByteWriter, CodecError, parseJson } from "../../core/bytes.ts";
import { decodeReply, encodeReply } from "../../core/encoding/reply-codec.ts";
import { type ErrorCode, ERRORS } from "../../core/errors.ts";
import { type GroupId, groupId, type NodeId, nodeId } from "../../core/ids.ts";
import { homeOfShard, type Layout } from "../../core/placement/layout.ts";
import type { Site } from "../../core/replication/mesh.ts";
import { decodeSeen, encodeSeen, type Seen } from "../../core/replication/seen.ts";
import type { Reply } from "../../core/reply.ts";
import type { AdminResult } from "../admin.ts";
import type { KeyspaceInfo } from "../keyspaces.ts";
import { encodeWireOperation, type WireOperation } from "../operation.ts";
import { decodeRequest, encodeRequest, type NumberedRequest } from "../request.ts";
import type { CatalogState, FasterNodes } from "../transport.ts";
import type { WatchEvent } from "../watch.ts";
import { decodeEvents, encodeEvents } from "./watch-events.ts";

/** The version that `KVORUM ATTACH` must name. Increased when messages change incompatibly. */
export const WIRE_VERSION = 1;

/** A node, and where its RESP port is: attached connections begin there. */
export interface TopologyNode extends Site {
  readonly id: NodeId;
  readonly name: string;
  readonly resp: string;
}

export interface WireTopology {
  /** The node that answers; null while it founds or joins a cluster. */
  readonly self: NodeId | null;
  readonly nodes: readonly TopologyNode[];
  readonly keyspaces: readonly KeyspaceInfo[];
  /** Identifies the cluster (`clusterTag`). Absent while the node founds or joins one. */
  readonly cluster?: number;
  /** Without it, a client of 1.4.0 sends no `traceparent`. */
  readonly takesTraces?: boolean;
  /** The version that all nodes have committed to. Nodes before 0.3.0 omit it, and the client refuses them. */
  readonly clusterVersion?: number | undefined;
  readonly catalog?: CatalogState | undefined;
  /** After a change, a node follows the client's next message with a topology. */
  readonly fasterNodes?: FasterNodes | undefined;
}

export type ClientMessage<Operation = WireOperation> =
  | { readonly type: "request"; readonly request: NumberedRequest<Operation> }
  | { readonly type: "topology" }
  | { readonly type: "confirm-topology" }
  | { readonly type: "admin"; readonly id: number; readonly request: unknown }
  | {
      readonly type: "watch";
      /** The watch id, chosen by the client and used in all messages about this watch. */
      readonly number: number;
      readonly group: GroupId;
      /** Events begin after this revision; null: from now on. */
      readonly from: number | null;
      /** The prefix in internal form: outside the default keyspace it includes the keyspace name. */
      readonly prefix: Uint8Array;
      /** Only for keyspaces that are placed by range. */
      readonly crossings?: boolean;
      /** As in `WatchOptions`. Sent only for keyspaces that were resharded. */
      readonly shards?: number;
    }
  /** The client has consumed a page of events, so the node may send the next. */
  | { readonly type: "watch-more"; readonly number: number }
  /** Events already in flight still arrive. */
  | { readonly type: "unwatch"; readonly number: number }
  | ChannelsMessage
  | RelayMessage;

/** In both directions: `channel-messages.ts` has the body. */
interface ChannelsMessage {
  readonly type: "channels";
  readonly body: Uint8Array;
}

/** In both directions: `relay-messages.ts` has the body. An empty one closes the link. */
interface RelayMessage {
  readonly type: "relay";
  /** Chosen by the client. */
  readonly link: number;
  readonly body: Uint8Array;
}

export type NodeMessage =
  | RelayMessage
  | ChannelsMessage
  | {
      readonly type: "reply";
      readonly id: number;
      readonly reply: Reply;
      /** The group's leader, or a node closer to it than the responder, if known. */
      readonly leader: NodeId | null;
      /** The shard's state that the reply reflects, at least. */
      readonly seen: Seen;
    }
  | { readonly type: "topology"; readonly topology: WireTopology }
  | { readonly type: "admin-result"; readonly id: number; readonly result: AdminResult }
  /** Sent once, before any event. Events begin after this revision. */
  | { readonly type: "watch-start"; readonly number: number; readonly revision: number }
  /** A page that completes all events up to `upTo`. No further page is sent before `watch-more`. */
  | {
      readonly type: "watch-events";
      readonly number: number;
      readonly upTo: number;
      readonly events: readonly WatchEvent[];
    }
  /** The last message of the watch; from where to go on as in `WatchListener.onEnd`. */
  | {
      readonly type: "watch-end";
      readonly number: number;
      readonly code: ErrorCode;
      readonly detail: string;
      readonly resumeFrom: number | null;
    };

const CLIENT = {
  request: 1,
  topology: 2,
  admin: 3,
  watch: 4,
  watchMore: 5,
  unwatch: 6,
  channels: 7,
  confirmTopology: 8,
  relay: 9,
} as const;
const NODE = {
  reply: 1,
  topology: 2,
  adminResult: 3,
  watchStart: 4,
  watchEvents: 5,
  watchEnd: 6,
  channels: 7,
  relay: 8,
} as const;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

const sharedWriter = new ByteWriter(1024, { slabs: true });

function emptyWriter(): ByteWriter {
  // Discard what a message that failed to encode has left in the writer.
  if (sharedWriter.length > 0) sharedWriter.finish();
  return sharedWriter;
}

export function encodeClientMessage(message: ClientMessage): Uint8Array {
  const writer = emptyWriter();
  switch (message.type) {
    case "request":
      writer.u8(CLIENT.request);
      encodeRequest(writer, message.request, encodeWireOperation);
      break;
    case "topology":
      writer.u8(CLIENT.topology);
      break;
    case "confirm-topology":
      writer.u8(CLIENT.confirmTopology);
      break;
    case "admin":
      writer.u8(CLIENT.admin);
      writer.varint(message.id);
      writeJson(writer, message.request);
      break;
    case "watch":
      writer.u8(CLIENT.watch);
      writer.varint(message.number);
      writer.varint(message.group);
      writeOptional(writer, message.from);
      writer.bytes(message.prefix);
      if (message.crossings === true) writer.u8(1);
      if (message.crossings === true && (message.shards ?? 0) > 0) writer.varint(message.shards!);
      break;
    case "channels":
      writer.u8(CLIENT.channels);
      writer.bytes(message.body);
      break;
    case "relay":
      writer.u8(CLIENT.relay);
      writer.varint(message.link);
      writer.bytes(message.body);
      break;
    case "watch-more":
      writer.u8(CLIENT.watchMore);
      writer.varint(message.number);
      break;
    case "unwatch":
      writer.u8(CLIENT.unwatch);
      writer.varint(message.number);
      break;
  }
  return writer.finish();
}

/**
 * Throws `CodecError` on anything malformed. Keys and values are views of the frame. The node supplies
 * `readOperation`, because only it has the table of commands.
 */
export function decodeClientMessage<Operation>(
  frame: Uint8Array,
  readOperation: (reader: ByteReader) => Operation,
): ClientMessage<Operation> {
  const reader = new ByteReader(frame);
  const message = decodeClient(reader, readOperation);
  reader.end();
  return message;
}

/** A frame's kind, and the longest varint. */
const REQUEST_START_BYTES = 9;

/** The id of the request that `start` begins. Null for another message, or if too little of it has arrived. */
export function requestIdOf(start: Uint8Array): number | null {
  const reader = new ByteReader(start);
  return start.length >= REQUEST_START_BYTES && reader.u8() === CLIENT.request ? reader.varint() : null;
}

/** As over HTTP. Its JSON takes many times as much of the heap. */
const MAX_ADMIN_BYTES = 65_536;

function decodeClient<Operation>(
  reader: ByteReader,
  readOperation: (reader: ByteReader) => Operation,
): ClientMessage<Operation> {
  const kind = reader.u8();
  switch (kind) {
    case CLIENT.request:
      return { type: "request", request: decodeRequest(reader, readOperation) };
    case CLIENT.topology:
      return { type: "topology" };
    case CLIENT.confirmTopology:
      return { type: "confirm-topology" };
    case CLIENT.admin:
      if (reader.remaining > MAX_ADMIN_BYTES)
        throw new CodecError(`an administrative request of over ${MAX_ADMIN_BYTES} bytes`);
      return { type: "admin", id: reader.varint(), request: readJson(reader) };
    case CLIENT.watch: {
      const number = reader.varint();
      const group = groupId(reader.varint());
      const from = readOptional(reader);
      const prefix = reader.bytes();
      return {
        type: "watch",
        number,
        group,
        from,
        prefix,
        ...(reader.remaining > 0 && { crossings: reader.u8() === 1 }),
        ...(reader.remaining > 0 && { shards: reader.varint() }),
      };
    }
    case CLIENT.relay:
      return { type: "relay", link: reader.varint(), body: reader.bytes() };
    case CLIENT.channels:
      return { type: "channels", body: reader.bytes() };
    case CLIENT.watchMore:
      return { type: "watch-more", number: reader.varint() };
    case CLIENT.unwatch:
      return { type: "unwatch", number: reader.varint() };
    default:
      throw new CodecError(`unknown kind ${kind} of a client's message`);
  }
}

export function encodeNodeMessage(message: NodeMessage): Uint8Array {
  const writer = emptyWriter();
  switch (message.type) {
    case "reply":
      writer.u8(NODE.reply);
      writer.varint(message.id);
      writer.varint(message.leader ?? 0);
      encodeSeen(writer, message.seen);
      encodeReply(writer, message.reply);
      break;
    case "topology":
      writer.u8(NODE.topology);
      writeJson(writer, {
        ...message.topology,
        keyspaces: message.topology.keyspaces.map(asBeforeResharding),
      });
      break;
    case "admin-result":
      writer.u8(NODE.adminResult);
      writer.varint(message.id);
      writeJson(writer, message.result);
      break;
    case "channels":
      writer.u8(NODE.channels);
      writer.bytes(message.body);
      break;
    case "relay":
      writer.u8(NODE.relay);
      writer.varint(message.link);
      writer.bytes(message.body);
      break;
    case "watch-start":
      writer.u8(NODE.watchStart);
      writer.varint(message.number);
      writer.varint(message.revision);
      break;
    case "watch-events":
      writer.u8(NODE.watchEvents);
      writer.varint(message.number);
      writer.varint(message.upTo);
      encodeEvents(writer, message.events);
      break;
    case "watch-end":
      writer.u8(NODE.watchEnd);
      writer.varint(message.number);
      writer.bytes(encoder.encode(message.code));
      writer.bytes(encoder.encode(message.detail));
      writeOptional(writer, message.resumeFrom);
      break;
  }
  return writer.finish();
}

/** Throws `CodecError` on anything malformed. */
export function decodeNodeMessage(frame: Uint8Array): NodeMessage {
  const reader = new ByteReader(frame);
  const message = decodeNode(reader);
  reader.end();
  return message;
}

function decodeNode(reader: ByteReader): NodeMessage {
  const kind = reader.u8();
  switch (kind) {
    case NODE.reply: {
      const id = reader.varint();
      const leader = reader.varint();
      const seen = decodeSeen(reader);
      return {
        type: "reply",
        id,
        leader: leader === 0 ? null : nodeId(leader),
        seen,
        reply: decodeReply(reader),
      };
    }
    case NODE.topology: {
      const topology = readJson(reader) as WireTopology;
      return { type: "topology", topology: { ...topology, keyspaces: topology.keyspaces.map(asResharded) } };
    }
    case NODE.adminResult:
      return { type: "admin-result", id: reader.varint(), result: readJson(reader) as AdminResult };
    case NODE.relay:
      return { type: "relay", link: reader.varint(), body: reader.bytes() };
    case NODE.channels:
      return { type: "channels", body: reader.bytes() };
    case NODE.watchStart:
      return { type: "watch-start", number: reader.varint(), revision: reader.varint() };
    case NODE.watchEvents: {
      const number = reader.varint();
      const upTo = reader.varint();
      return { type: "watch-events", number, upTo, events: decodeEvents(reader) };
    }
    case NODE.watchEnd: {
      const number = reader.varint();
      const code = readCode(reader);
      const detail = decoder.decode(reader.bytes());
      return { type: "watch-end", number, code, detail, resumeFrom: readOptional(reader) };
    }
    default:
      throw new CodecError(`unknown kind ${kind} of a node's message`);
  }
}

/** A number from 0 on, or null. */
function writeOptional(writer: ByteWriter, value: number | null): void {
  writer.varint(value === null ? 0 : value + 1);
}

function readOptional(reader: ByteReader): number | null {
  const value = reader.varint();
  return value === 0 ? null : value - 1;
}

function readCode(reader: ByteReader): ErrorCode {
  const code = decoder.decode(reader.bytes());
  if (!Object.hasOwn(ERRORS, code)) throw new CodecError(`unknown code ${code}`);
  return code as ErrorCode;
}

function writeJson(writer: ByteWriter, value: unknown): void {
  writer.bytes(encoder.encode(JSON.stringify(value)));
}

function readJson(reader: ByteReader): unknown {
  return parseJson(decoder.decode(reader.bytes()));
}

// A resharded keyspace as a topology carries it.

type SentKeyspace = KeyspaceInfo & { readonly resharded?: Partial<KeyspaceInfo> };

/**
 * The outer fields show the shards that the keyspace began with, and `resharded` the present ones
 * (src/data/shard/ranges/SPEC.md, R7).
 */
function asBeforeResharding(keyspace: KeyspaceInfo): SentKeyspace {
  const { layout, ...rest } = keyspace;
  if (layout?.homes === undefined) return keyspace;
  const { homes } = layout;
  const { shards, shardList } = keyspace;
  return {
    ...rest,
    ...(layout.bySlot !== true && { layout: amongHomes(layout) }),
    shards: homes,
    shardList: shardList.slice(0, homes),
    resharded: { shards, shardList, layout },
  };
}

const amongHomes = (layout: Layout): Layout => ({
  ...layout,
  ranges: layout.ranges.map(({ from, shard }) => ({ from, shard: homeOfShard(layout, shard) })),
  move: null,
});

const asResharded = ({ resharded, ...keyspace }: SentKeyspace): KeyspaceInfo => ({
  ...keyspace,
  ...resharded,
});
