/**
 * `identity.json` records which node owns this data directory. It is written on first use and on joining a
 * cluster. It has a checksum, because one corrupted digit would turn this node into another.
 */
import { nodeId } from "../../core/ids.ts";
import type { NodeId } from "../../core/ids.ts";
import { DiskError, PEER_VERSION } from "../../core/world.ts";
import type { Disk, Done } from "../../core/world.ts";
import { decodeChecked, encodeChecked } from "./checked-json.ts";

export interface DirectoryIdentity {
  /** The node's name. */
  readonly name: string;
  /** 32 hex digits, drawn at the first start: tells this directory from every other one. */
  readonly instance: string;
  /** 32 hex digits; null while the node belongs to no cluster. */
  readonly cluster: string | null;
  readonly node: NodeId | null;
  /** The log and the state may contain anything defined by this peer protocol version. */
  readonly peerVersion?: number;
}

/** Additional fields are returned unchanged, for the caller to validate. */
export type StoredIdentity = DirectoryIdentity & { readonly [field: string]: unknown };

const PATH = "identity.json";
/**
 * The newest format. A file's format is its `peerVersion`, or 1 without one. Every release rejects a higher
 * format before touching anything.
 */
const FORMAT = PEER_VERSION;

/**
 * Null when the directory has none: it was never used. A file without a checksum, as Kvorum 0.1.0 wrote it,
 * gets one.
 */
export function readIdentity(disk: Disk, done: Done<StoredIdentity | null>): void {
  disk.readAll(PATH, (error, bytes) => {
    if (error !== null) {
      if (error.kind === "missing") done(null, null);
      else done(error);
      return;
    }
    const reading = decodeChecked(bytes!);
    const identity = reading.type === "damaged" ? damaged(reading.why) : parse(reading.fields);
    if (identity instanceof DiskError) done(identity);
    else if (reading.type === "fields" && reading.isChecked) done(null, identity);
    else {
      writeIdentity(disk, identity, (writeError) => {
        if (writeError === null || writeError.kind === "full") done(null, identity);
        else done(writeError);
      });
    }
  });
}

/** Durable when done. All fields of `identity` are written; they are plain data. */
export function writeIdentity(disk: Disk, identity: DirectoryIdentity, done: Done): void {
  const { peerVersion: format = 1, ...rest } = identity;
  disk.replace(PATH, encodeChecked({ format, ...rest }), done);
}

/** Why a node of that name, in that cluster if it is known, must not use this directory; null when it may. */
export function checkIdentity(
  identity: DirectoryIdentity,
  expected: { readonly name: string; readonly cluster?: string | undefined },
): DiskError | null {
  if (identity.name !== expected.name) {
    return foreign(
      `the data directory belongs to node "${identity.name}", not to "${expected.name}". ` +
        "Start the node under that name, or give it a directory of its own.",
    );
  }
  const { cluster } = expected;
  if (cluster !== undefined && identity.cluster !== null && !identity.cluster.startsWith(cluster)) {
    return foreign(
      `the data directory belongs to cluster ${identity.cluster}, not to ${cluster}. ` +
        `If that is the right cluster, as after \`kvorum recover\`, set clusterId to ${identity.cluster}. ` +
        "If not, dataDir names the wrong directory. Keep it, since it may hold the only copy of its data.",
    );
  }
  return null;
}

const foreign = (detail: string): DiskError => new DiskError("foreign", PATH, detail);
const damaged = (detail: string): DiskError => new DiskError("corrupt", PATH, detail);

function parse(object: Readonly<Record<string, unknown>>): StoredIdentity | DiskError {
  const { format, name, instance, cluster, node } = object;
  if (typeof format === "number" && format > FORMAT) {
    return foreign(
      `written by a newer Kvorum (format ${format}; this version knows ${FORMAT}). ` +
        "Start that version, or move the data directory away.",
    );
  }
  const wrong = (field: string, expected: string): DiskError =>
    damaged(`"${field}" is ${JSON.stringify(object[field])}, ${expected} is expected`);
  if (typeof format !== "number" || !Number.isInteger(format) || format < 1)
    return wrong("format", `1 to ${FORMAT}`);
  if (typeof name !== "string" || name === "") return wrong("name", "a name");
  if (!isHex(instance)) return wrong("instance", "a string of 32 hex digits");
  if (cluster !== null && !isHex(cluster)) return wrong("cluster", "a string of 32 hex digits, or null");
  if (node !== null && !isNodeId(node)) return wrong("node", "an id, or null");
  const { format: _, ...rest } = object;
  return {
    ...rest,
    ...(format === 1 ? {} : { peerVersion: format }),
    name,
    instance,
    cluster,
    node: node === null ? null : nodeId(node),
  };
}

const isHex = (value: unknown): value is string => typeof value === "string" && /^[0-9a-f]{32}$/.test(value);

const isNodeId = (value: unknown): value is number =>
  Number.isInteger(value) && (value as number) > 0 && (value as number) < 2 ** 32;
