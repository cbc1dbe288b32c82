/** Rebuilds a shipping replica's durable state from its records. */
import { invariant, unreachable } from "../../core/assert.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import type { LogEntry } from "../../core/replication/ordered.ts";
import type { Run } from "./history.ts";
import type { ShippingRecord } from "./messages.ts";

export interface ShippingRecovered {
  readonly term: number;
  /** The last compacted index, and the term history up to it. `needsSnapshot`: the replica has no state. */
  readonly start: {
    readonly index: LogIndex;
    readonly runs: readonly Run[];
    readonly needsSnapshot: boolean;
  };
  /** The log after `start`. */
  readonly entries: readonly LogEntry[];
  /** A snapshot has replaced the state, and its `log-start` record is still to be written. */
  readonly isInstalled: boolean;
  /** The host's state includes everything up to here. */
  readonly applied: LogIndex;
  /** See questions.ts. */
  readonly incarnation: number;
}

/**
 * Replays records in the order in which they were persisted. They may start anywhere in the replica's
 * history, provided a checkpoint follows. `applied` is the current index of the host's state. Throws
 * `InvariantError` if the records leave a gap.
 */
export function recover(records: readonly ShippingRecord[], applied: LogIndex): ShippingRecovered {
  let term = 0;
  let start: ShippingRecovered["start"] = { index: 0, runs: [], needsSnapshot: false };
  let entries: LogEntry[] = [];
  let announced: { readonly index: LogIndex; readonly runs: readonly Run[] } | null = null;
  let gap: string | null = null;
  let incarnation = 0;
  for (const record of records) {
    switch (record.type) {
      case "term":
        invariant(record.term >= term, `the term goes back from ${term} to ${record.term}`);
        term = record.term;
        break;
      case "entries": {
        const keep = record.start - start.index - 1;
        invariant(keep >= 0, `entries from ${record.start} in a log that starts after ${start.index}`);
        gap =
          keep > entries.length ? `entries from ${record.start} after ${start.index + entries.length}` : null;
        if (gap !== null) entries = [];
        else {
          entries.length = keep;
          for (const entry of record.entries) entries.push(entry);
        }
        announced = null;
        break;
      }
      case "log-start": {
        const drop = record.index - start.index;
        const last = drop === 0 ? start.runs.at(-1)?.term : entries[drop - 1]?.term;
        const keeps =
          !record.needsSnapshot && !start.needsSnapshot && gap === null && last === record.runs.at(-1)?.term;
        entries = keeps && drop >= 0 ? entries.slice(drop) : [];
        gap = null;
        start = { index: record.index, runs: record.runs, needsSnapshot: record.needsSnapshot };
        announced = null;
        break;
      }
      case "installing":
        announced = record;
        break;
      case "incarnation":
        incarnation = record.incarnation;
        break;
      default:
        unreachable(record);
    }
  }
  invariant(gap === null, `gap in the log: ${gap}`);
  const isInstalled = announced !== null && applied >= announced.index;
  if (isInstalled) {
    start = { index: announced!.index, runs: announced!.runs, needsSnapshot: false };
    entries = [];
  }
  return { term, start, entries, isInstalled, applied, incarnation };
}
