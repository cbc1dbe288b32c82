/**
 * Replies of directory commands. Each object is a map with the same field names for Redis clients, typed
 * clients and HTTP.
 */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { Double, MapReply, type Reply } from "../../../core/reply.ts";
import type { DirectorySettings, ServerStatus, Total } from "./limits.ts";

interface Endpoint {
  readonly name: string;
  readonly url: string;
  /** Empty if it has none. */
  readonly zone: string;
  /** A new number each time the server joins. */
  readonly lease: number;
}

/** A server as the owner of one key. Plain data. */
export interface Owner extends Endpoint {
  /** The fencing token, and the version of the look-up. It increases with each owner of a key. */
  readonly token: number;
  /** The key has several owners, which only read. */
  readonly shared: boolean;
}

export interface Placement {
  readonly key: string;
  readonly owners: readonly Owner[];
  /** An owner has been told to hand it over. */
  readonly moving: boolean;
  /** For a served object without an entry: the server that holds its bucket, and so may have it loaded. */
  readonly holder?: string | undefined;
}

export interface Placements {
  readonly version: number;
  readonly keys: readonly Placement[];
}

export interface PlacementPage {
  readonly keys: readonly Placement[];
  readonly cursor: string | null;
}

export interface DirectoryServer extends Endpoint {
  readonly weight: number;
  readonly status: ServerStatus;
}

export interface Changes extends Placements {
  /** Where to go on; below `version` while there is more. */
  readonly cursor: number;
  /** The changes since the given cursor are not known: drop what is older than `version`. */
  readonly reset: boolean;
  /** All of them, if they have changed. */
  readonly servers: readonly DirectoryServer[] | null;
  readonly dueIn: number;
}

export interface Lease {
  readonly lease: number;
  /** Milliseconds for which it holds, counted from when the request was sent. */
  readonly ttl: number;
  /** The cursor of the server's last order. */
  readonly latest: number;
}

export interface Released {
  /** How many of the keys the server still had. */
  readonly released: number;
  /** The most orders that any server which is up has yet to confirm. */
  readonly backlog: number;
}

export interface Order {
  readonly action: "acquire" | "release";
  readonly key: string;
  readonly token: number;
  /** More than 1: the key is shared. */
  readonly owners: number;
  readonly state: Uint8Array | null;
}

export interface BucketStatus {
  /** A new number each time the bucket is opened. */
  readonly token: number;
  /** Unless it is open, its keys have to get entries (`closing`), or be given up (`dropping`). */
  readonly phase: "open" | "closing" | "dropping";
  /** How many implicit keys its holder has last reported. */
  readonly keys: number;
}

export interface Orders {
  readonly cursor: number;
  readonly status: ServerStatus;
  readonly orders: readonly Order[];
  /** Milliseconds until a write may find that another server's lease has ended. */
  readonly dueIn: number;
  /** Present while the server holds its bucket. */
  readonly bucket?: BucketStatus;
}

export interface Acquired extends Orders {
  /** Orders with a higher token are for keys that had no owner until this command. */
  readonly assignedAfter: number;
  readonly hasBuckets?: true;
}

export interface Implicit extends Orders {
  /** For each key, whether the server may own it without an entry. */
  readonly granted: readonly boolean[];
  /** For those ownerships. No earlier one has a higher token, and every later entry does. */
  readonly token: number;
  /** The keys may have an owner that has only just stopped, or has lost its lease and is still at work. */
  readonly isTakingOver: boolean;
}

export interface ServerInfo extends DirectoryServer {
  readonly keys: number;
  /** For a busy server of objects: how many of its `keys` have no entry, as of its last renewal. */
  readonly implicit?: number | undefined;
  readonly load: number;
  /** Milliseconds left of the server's lease. */
  readonly ttl: number;
  /** The weight of the reports against it. */
  readonly suspicion: number;
}

export interface DirectoryInfo {
  readonly version: number;
  readonly keys: number;
  /** Keys that a move or a rebalancing has yet to bring to their next owner. */
  readonly moving: number;
  /** States that wait for a server to come up. */
  readonly parked: number;
  readonly servers: readonly ServerInfo[];
  readonly settings: DirectorySettings;
  readonly totals: Readonly<Record<Total, number>>;
}

const FIELD_NAMES = /* @__PURE__ */ new Map<string, Uint8Array>();

function fieldName(name: string): Uint8Array {
  if (!FIELD_NAMES.has(name)) FIELD_NAMES.set(name, binaryBytes(name));
  return FIELD_NAMES.get(name)!;
}

/** Its texts are binary strings. */
export function toReply(value: unknown): Reply {
  if (typeof value === "string") return binaryBytes(value);
  if (typeof value === "number") return Number.isSafeInteger(value) ? value : new Double(value);
  if (value === null || typeof value === "boolean" || value instanceof Uint8Array) return value;
  if (Array.isArray(value)) return value.map(toReply);
  return new MapReply(
    Object.entries(value as object).map(([name, field]) => [fieldName(name), toReply(field)]),
  );
}

const decoder = /* @__PURE__ */ new TextDecoder("utf-8", { ignoreBOM: true });

/** All bytes but those of a `state` are text. */
export function fromReply(reply: Reply): unknown {
  if (reply instanceof Uint8Array) return decoder.decode(reply);
  if (reply instanceof Double) return reply.value;
  if (Array.isArray(reply)) return reply.map(fromReply);
  if (!(reply instanceof MapReply)) return reply;
  const fields: Record<string, unknown> = {};
  for (const [bytes, value] of reply.pairs) {
    const name = binaryString(bytes as Uint8Array);
    fields[name] = name === "state" ? value : fromReply(value);
  }
  return fields;
}
