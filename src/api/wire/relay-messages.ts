/**
 * The messages between a node and one caller or server of objects (src/node/network/call-relay/SPEC.md).
 *
 * ```
 * packet, returned = kind u8 | node varint | address | body          all others = 0 | JSON
 * ```
 */
import { ByteReader, ByteWriter, CodecError, parseJson } from "../../core/bytes.ts";
import type { ErrorCode } from "../../core/errors.ts";
import type { Millis } from "../../core/replication/machine.ts";

/** In place of a packet's node: the recipient is a server, which nodes find by its name. */
export const TO_SERVER = 0;

/** The size of a packet's body. */
export const MAX_PACKET_BYTES = 64 * 1024;

/** When nodes are to take a server for dead. */
export interface Timeouts {
  /** Without a heartbeat, if another server is up. */
  readonly silence: Millis;
  /** Without a heartbeat, otherwise. */
  readonly silenceAlone: Millis;
  /** After its connection has closed. */
  readonly reconnect: Millis;
}

/** The first message of a link, repeated as its heartbeat. */
export interface Hello {
  readonly type: "hello";
  readonly keyspace: string;
  readonly name: string;
  /** Counts the sender's links, so that nodes can tell which is the latest. */
  readonly generation: number;
  /** Null for a caller. */
  readonly timeouts: Timeouts | null;
}

/** `node` and `address` are the recipient's on the way to a node, and the sender's on the way from it. */
interface Packet<Type> {
  readonly type: Type;
  readonly node: number;
  readonly address: string;
  readonly body: Uint8Array;
}

export type RelayRequest =
  | Hello
  | Packet<"packet">
  /** These servers have leases, which are to end unless the servers are connected. */
  | { readonly type: "expect"; readonly servers: readonly string[] };

export type RelayNotice =
  /** Answers each `hello`, with the cluster's time and the address by which others know the sender. */
  | { readonly type: "welcome"; readonly address: string; readonly time: number; readonly isCutOff: boolean }
  | Packet<"packet">
  /** A packet that has certainly not reached the server `address`. */
  | Packet<"returned">
  /** The server has lost or changed its connection, so packets to and from it may be lost. */
  | { readonly type: "moved"; readonly server: string }
  /** The last message of a link. */
  | { readonly type: "end"; readonly code: ErrorCode; readonly detail: string };

/** The address of a caller who has only the role `call` begins with the user. No name has a slash. */
export const addressOf = (name: string, user: string | null): string =>
  user === null ? name : `${user}/${name}`;

export function userOf(address: string): string | null {
  const slash = address.indexOf("/");
  return slash < 0 ? null : address.slice(0, slash);
}

const KINDS = ["json", "packet", "returned"] as const;
const NAME = /^[\w.:@-]{1,128}$/;

const writer = /* @__PURE__ */ new ByteWriter(8192, { slabs: true });
const encoder = /* @__PURE__ */ new TextEncoder();
const decoder = /* @__PURE__ */ new TextDecoder();

export function encodeRelayMessage(message: RelayRequest | RelayNotice): Uint8Array {
  if (message.type === "packet" || message.type === "returned") {
    writer.u8(KINDS.indexOf(message.type));
    writer.varint(message.node);
    writer.binary(message.address);
    writer.raw(message.body);
  } else {
    writer.u8(KINDS.indexOf("json"));
    writer.raw(encoder.encode(JSON.stringify(message)));
  }
  return writer.finish();
}

function decode(bytes: Uint8Array): unknown {
  const reader = new ByteReader(bytes);
  const type = KINDS[reader.u8()];
  if (type === undefined) throw new CodecError("unknown kind of a message of the relay");
  if (type !== "json")
    return { type, node: reader.varint(), address: reader.binary(), body: reader.raw(reader.remaining) };
  return parseJson(decoder.decode(reader.raw(reader.remaining)));
}

/** Throws `CodecError`. */
export const decodeRelayNotice = (bytes: Uint8Array): RelayNotice => decode(bytes) as RelayNotice;

/** Throws `CodecError` on anything malformed. */
export function decodeRelayRequest(bytes: Uint8Array): RelayRequest {
  const request = bytes.length > 4 * MAX_PACKET_BYTES ? null : (decode(bytes) as RelayRequest | null);
  if (request === null || !isWellFormed(request)) throw new CodecError("a malformed message for the relay");
  return request;
}

const isName = (name: unknown): boolean => typeof name === "string" && NAME.test(name);

function isWellFormed(request: RelayRequest): boolean {
  switch (request.type) {
    case "packet": {
      const { node, address, body } = request;
      return (
        body instanceof Uint8Array &&
        body.length <= MAX_PACKET_BYTES &&
        (node !== TO_SERVER || isName(address))
      );
    }
    case "expect":
      return Array.isArray(request.servers) && request.servers.every(isName);
    case "hello": {
      const { keyspace, name, generation, timeouts } = request;
      const times = timeouts === null ? [] : [timeouts?.silence, timeouts?.silenceAlone, timeouts?.reconnect];
      return isName(keyspace) && isName(name) && [generation, ...times].every(Number.isFinite);
    }
    default:
      return false;
  }
}
