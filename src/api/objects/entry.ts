/**
 * The entries of the log of a replicated object (src/objects/replicated/SPEC.md). Anybody may have written
 * one, so decoding checks everything.
 */
import { detailsOf, type EntryDetails, markChecked, unmarkChecked, withDetails } from "./entry-details.ts";
import { isCount, isList, isText, MAX_CALLS_PER_ENTRY, parseArray } from "./effects.ts";
import { REPLICATED_FORMAT } from "./replicated.ts";

/**
 * - `calls`: calls, or only a report. A higher version than the object's takes effect here.
 * - `claim`: found in logs of release 0.3.0, and has no effect.
 * - `snapshot`: written together with a snapshot, which ends with the last call of the report.
 * - `request`: a copy that cannot run the log waits for a snapshot.
 */
const KINDS = ["calls", "claim", "snapshot", "request"] as const;

export type EntryKind = (typeof KINDS)[number];

/** The digests that a copy had after consecutive calls. Calls are numbered from 1. */
export interface Report {
  readonly first: number;
  readonly digests: readonly number[];
}

export const NO_REPORT: Report = { first: 1, digests: [] };

export const lastCallOf = ({ first, digests }: Report): number => first + digests.length - 1;

export interface Entry extends EntryDetails {
  readonly kind: EntryKind;
  /** The version of the writer's class. */
  readonly version: number;
  /** The random name of the copy that wrote it. */
  readonly writer: string;
  /** Rises with each of the writer's entries that have calls; 0 in the others. */
  readonly sequence: number;
  readonly report: Report;
  /** A method, its encoded arguments, the next method, and so on. */
  readonly calls: readonly string[];
}

const MAX_DIGESTS_PER_REPORT = 1000;
const MAX_WRITER_LENGTH = 32;

export function encodeEntry(entry: Entry): Uint8Array {
  const { kind, version, writer, sequence, report } = entry;
  const calls = markChecked(entry.calls, entry);
  const parts = [REPLICATED_FORMAT, kind, version, writer, sequence, report.first, report.digests, calls];
  return withDetails(parts, entry);
}

/** Returns null for a malformed entry, which every copy skips. */
export function decodeEntry(bytes: Uint8Array): Entry | null {
  // Spares the entries of effects, which begin with `[2`, a second parse.
  if (bytes[1] === 0x32) return null;
  const parts = parseArray(bytes);
  const [format, kind, version, writer, sequence, first, digests, calls] = parts as unknown[];
  const isValid =
    format === REPLICATED_FORMAT &&
    KINDS.includes(kind as EntryKind) &&
    isCount(version) &&
    version > 0 &&
    isText(writer) &&
    writer.length <= MAX_WRITER_LENGTH &&
    isCount(sequence) &&
    isCount(first) &&
    first > 0 &&
    isList(digests, MAX_DIGESTS_PER_REPORT, isCount) &&
    isList(calls, kind === "calls" ? 2 * MAX_CALLS_PER_ENTRY : 0, isText) &&
    calls.length % 2 === 0;
  if (!isValid) return null;
  const details = detailsOf(bytes, parts);
  return (
    details && {
      kind: kind as EntryKind,
      version,
      writer,
      sequence,
      report: { first, digests },
      calls: unmarkChecked(calls, details),
      ...details,
    }
  );
}
