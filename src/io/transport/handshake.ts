/**
 * The handshake between peers. The dialler's first packet is a `hello`; the acceptor answers `welcome` or
 * `refused`. Later versions may append fields to each, so trailing bytes are ignored.
 */
import { binaryBytes, binaryString, ByteReader, ByteWriter, CodecError } from "../../core/bytes.ts";
import { nodeId, type NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import type { Peer, PeerIdentity } from "../../core/world.ts";

/** A handshake is never longer. */
export const MAX_HANDSHAKE_BYTES = 4096;

export interface Versions {
  readonly min: number;
  readonly max: number;
}

/**
 * Identifies one run of a process. A changed incarnation means that the peer restarted, even if the old
 * connection looks healthy.
 */
export type Incarnation = string;

export interface Hello extends PeerIdentity {
  readonly versions: Versions;
  /** The node that the dialler believes to be at this address. */
  readonly target: NodeId;
  readonly incarnation: Incarnation;
  /** The sender's heartbeat interval, in milliseconds. */
  readonly heartbeatInterval: Millis;
}

export interface Welcome extends PeerIdentity {
  readonly version: number;
  readonly incarnation: Incarnation;
  readonly heartbeatInterval: Millis;
}

export const UPGRADE_STEP =
  "A cluster from before 1.3.0 upgrades through 1.4.0 first, or stops all nodes and starts the new version on each";

/** Reasons for rejecting a peer, worded for the rejected node's log. */
export const REFUSALS = {
  version: `it speaks other protocol versions than this node: upgrade the older of the two. ${UPGRADE_STEP}`,
  "not-ready": "it does not belong to a cluster yet",
  "wrong-cluster": "it belongs to another cluster: check the address",
  "wrong-node": "another node listens at this address: check the address",
  "unknown-node": "it does not know this node as a member of the cluster (yet)",
  "wrong-directory": "it knows this node with another data directory",
  supplanted: "another process runs as this node",
} as const;

export type Refusal = keyof typeof REFUSALS;

export function encodeHello(hello: Hello): Uint8Array {
  const out = new ByteWriter(128);
  out.u8(hello.versions.min);
  out.u8(hello.versions.max);
  out.binary(hello.cluster);
  out.u32(hello.node);
  out.u32(hello.target);
  out.binary(hello.incarnation);
  out.u32(Math.ceil(hello.heartbeatInterval));
  out.binary(hello.instance ?? "");
  out.binary(binaryString(new TextEncoder().encode(hello.address?.host ?? "")));
  out.u32(hello.address?.port ?? 0);
  return out.finish();
}

export function decodeHello(body: Uint8Array): Hello {
  const read = new ByteReader(body);
  const versions = { min: read.u8(), max: read.u8() };
  const hello = {
    versions,
    cluster: read.binary(),
    node: nodeId(read.u32()),
    target: nodeId(read.u32()),
    incarnation: read.binary(),
    heartbeatInterval: read.u32(),
  };
  if (read.remaining === 0) return hello; // of a version that did not say where it is
  const instance = read.binary();
  const address = { host: new TextDecoder().decode(binaryBytes(read.binary())), port: read.u32() };
  if (address.port > 65_535) throw new CodecError(`${address.port} is no port`);
  return {
    ...hello,
    ...(instance === "" ? {} : { instance }),
    ...(address.host === "" ? {} : { address }),
  };
}

export function encodeWelcome(welcome: Welcome): Uint8Array {
  const out = new ByteWriter(128);
  out.u8(welcome.version);
  out.binary(welcome.cluster);
  out.u32(welcome.node);
  out.binary(welcome.incarnation);
  out.u32(Math.ceil(welcome.heartbeatInterval));
  return out.finish();
}

export function decodeWelcome(body: Uint8Array): Welcome {
  const read = new ByteReader(body);
  return {
    version: read.u8(),
    cluster: read.binary(),
    node: nodeId(read.u32()),
    incarnation: read.binary(),
    heartbeatInterval: read.u32(),
  };
}

export function encodeRefusal(refusal: Refusal): Uint8Array {
  const out = new ByteWriter(32);
  out.binary(refusal);
  return out.finish();
}

/** Null: a reason that this version does not know. */
export function decodeRefusal(body: Uint8Array): Refusal | null {
  const refusal = new ByteReader(body).binary();
  return Object.hasOwn(REFUSALS, refusal) ? (refusal as Refusal) : null;
}

/** Describes a refusal for the log. An unknown reason is not echoed, as it is untrusted input. */
export const describeRefusal = (refusal: Refusal | null): string =>
  `it refuses this node: ${refusal === null ? "for a reason that this version does not know" : REFUSALS[refusal]}`;

/** The highest version that both speak; null when there is none. */
export function commonVersion(ours: Versions, theirs: Versions): number | null {
  const version = Math.min(ours.max, theirs.max);
  return version >= Math.max(ours.min, theirs.min) ? version : null;
}

/** The acceptor's decision on a `hello`. */
export function judge(
  hello: Hello,
  own: PeerIdentity | null,
  versions: Versions,
  member: (node: NodeId) => Pick<Peer, "instance"> | undefined,
): Refusal | null {
  if (commonVersion(versions, hello.versions) === null) return "version";
  if (own === null) return "not-ready";
  if (hello.cluster !== own.cluster) return "wrong-cluster";
  if (hello.target !== own.node) return "wrong-node";
  const known = member(hello.node);
  if (known === undefined) return "unknown-node";
  const { instance } = hello;
  if (instance !== undefined && known.instance !== undefined && instance !== known.instance)
    return "wrong-directory";
  return null;
}

/** A `call` or an `answer`. The caller's versions and timeout precede the request. */
export interface CallPacket {
  readonly versions: Versions;
  readonly timeout: Millis;
  readonly request: Uint8Array;
}

/** What a call's packet has beyond the request. */
export const CALL_HEADER_BYTES = 6;

export function encodeCall(call: CallPacket): Uint8Array {
  const out = new ByteWriter(CALL_HEADER_BYTES + call.request.length);
  out.u8(call.versions.min);
  out.u8(call.versions.max);
  out.u32(Math.ceil(call.timeout));
  out.raw(call.request);
  return out.finish();
}

export function decodeCall(body: Uint8Array): CallPacket {
  if (body.length < CALL_HEADER_BYTES) throw new CodecError("a call is cut off");
  const read = new ByteReader(body);
  const versions = { min: read.u8(), max: read.u8() };
  return { versions, timeout: read.u32(), request: read.raw(read.remaining) };
}
