/** The keys of replicated objects, and the summary that operators see (src/objects/replicated/SPEC.md). */
import { KvorumError } from "../../core/errors.ts";
import { type Call, call } from "../types/call.ts";
import { bytesOf, orNull } from "../types/replies.ts";
import { isEntryId } from "../types/stream/linked.ts";
import { isCount } from "./effects.ts";
import { laterFormat } from "./later-format.ts";

/** All keys here lack the prefix of their keyspace, and begin with this. */
export const REPLICATED_PREFIX = "replicated/{";
const LOG_SUFFIX = "}/log";

/** The stream of the object's calls. The object exists as long as this key does. */
export const logKey = (name: string): string => `${REPLICATED_PREFIX}${name}${LOG_SUFFIX}`;
/** A string with the newest entry. Its key begins with that of the log, so that one watch covers both. */
export const latestKey = (name: string): string => `${logKey(name)}/latest`;
/** A hash with the summary and the pieces of the state. */
export const snapshotKey = (name: string): string => `${REPLICATED_PREFIX}${name}}/snapshot`;
/** The earlier snapshots from which `repair` can run the calls again. */
export type Kept = "older" | "newer";
export const keptKey = (name: string, which: Kept): string => `${snapshotKey(name)}/${which}`;

/** The name of the object whose log has this key; null for any other key. */
export const replicatedName = (key: string): string | null =>
  key.startsWith(REPLICATED_PREFIX) && key.endsWith(LOG_SUFFIX)
    ? key.slice(REPLICATED_PREFIX.length, -LOG_SUFFIX.length)
    : null;

export const REPLICATED_FORMAT = 1;
export const SUMMARY_FIELD = "summary";

/** The length of a part of the log. */
export interface LogSpan {
  readonly calls: number;
  readonly entries: number;
  readonly bytes: number;
}

/** The object as of its snapshot. The log may have later calls. */
export interface ReplicatedSummary {
  readonly format: number;
  /** The version of the class that the state belongs to. */
  readonly version: number;
  /** Bytes of the state. */
  readonly size: number;
  /** Calls that have run, including those that threw. */
  readonly calls: number;
  /** The id of the last entry of the log that the snapshot contains. */
  readonly entry: string;
  /** The digest after the last call, as entries report it. Absent before the first call. */
  readonly digest?: number | undefined;
  /** At least so much log lies between the newer kept snapshot, or the first entry, and this one. */
  readonly sinceKept: LogSpan;
}

function parse(bytes: Uint8Array): Partial<ReplicatedSummary> | null {
  try {
    return JSON.parse(new TextDecoder().decode(bytes)) as Partial<ReplicatedSummary> | null;
  } catch {
    return null;
  }
}

/** Throws `contradiction` for a format of a later release, and `invalid-value` for anything else. */
export function summaryOf(bytes: Uint8Array): ReplicatedSummary {
  const summary = parse(bytes);
  const { format = 0, version, size, calls, entry, digest = 0, sinceKept } = summary ?? {};
  if (format > REPLICATED_FORMAT) throw laterFormat("object", format, REPLICATED_FORMAT);
  const span = [sinceKept?.calls, sinceKept?.entries, sinceKept?.bytes];
  if (
    format === REPLICATED_FORMAT &&
    [version, size, calls, digest, ...span].every(isCount) &&
    isEntryId(entry)
  )
    return summary as ReplicatedSummary;
  throw new KvorumError("invalid-value", "The summary of the object's snapshot is malformed.");
}

/** A read of `snapshotKey(name)`. Answers null before the first snapshot. `XLEN` gives the log's length. */
export const replicatedSummary = (): Call<ReplicatedSummary | null, "hget"> =>
  call(
    "hget",
    [SUMMARY_FIELD],
    orNull((reply) => summaryOf(bytesOf(reply))),
  );
