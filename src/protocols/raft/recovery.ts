/** Rebuilds a replica's durable state from its records, and creates the initial records of a new group. */
import { invariant, unreachable } from "../../core/assert.ts";
import type { NodeId } from "../../core/ids.ts";
import type { LogIndex, Millis } from "../../core/replication/machine.ts";
import { membersProblem } from "../ordered/members.ts";
import { NO_CONFIGURATION } from "./configuration.ts";
import type { Configuration } from "./configuration.ts";
import type { Entry, RaftRecord } from "./messages.ts";

export interface RaftRecovered {
  readonly hardState: { readonly term: number; readonly vote: NodeId | null; readonly incarnation: number };
  /** The last index that is no longer in the log, its term, and the configuration in force there. */
  readonly start: { readonly index: LogIndex; readonly term: number; readonly configuration: Configuration };
  /** The log after `start`. */
  readonly entries: readonly Entry[];
  /**
   * The host's state includes everything up to here; 0 if it cannot tell. It may be ahead of the log: a crash
   * between a snapshot's installation and the record of it. With it the replica never asks the host to go
   * back.
   */
  readonly applied?: LogIndex;
  /** The longest that a promise of the previous process may still last (promises.ts). Default 0. */
  readonly promiseLength?: Millis;
}

/**
 * The initial records, identical for all founding replicas of a group. A replica without them is *passive*:
 * it accepts entries and votes, but never campaigns until a leader has sent it the configuration. `index` is
 * that of the state which all founders already have.
 */
export function bootstrap(configuration: Configuration, index: LogIndex = 0): readonly RaftRecord[] {
  invariant(membersProblem(configuration) === null, membersProblem(configuration) ?? "");
  return [{ type: "log-start", index, term: 0, configuration }];
}

/**
 * Replays records in the order in which they were persisted. They may start anywhere in the replica's
 * history, provided a checkpoint follows. Throws `InvariantError` if they leave a gap.
 */
export function recover(records: readonly RaftRecord[]): RaftRecovered {
  let hardState: RaftRecovered["hardState"] = { term: 0, vote: null, incarnation: 0 };
  let start: RaftRecovered["start"] = { index: 0, term: 0, configuration: NO_CONFIGURATION };
  let entries: Entry[] = [];
  let gap: string | null = null;
  let promiseLength = 0;
  for (const record of records) {
    switch (record.type) {
      case "hard-state":
        invariant(record.term >= hardState.term, `term goes back from ${hardState.term} to ${record.term}`);
        hardState = { term: record.term, vote: record.vote, incarnation: record.incarnation };
        break;
      case "promise":
        promiseLength = record.length;
        break;
      case "entries": {
        const keep = record.start - start.index - 1;
        invariant(keep >= 0, `entries from ${record.start} in a log that starts after ${start.index}`);
        if (keep > entries.length) {
          gap = `entries from ${record.start} after ${start.index + entries.length}`;
          entries = [];
        } else {
          gap = null;
          entries.length = keep;
          for (const entry of record.entries) entries.push(entry);
        }
        break;
      }
      case "log-start": {
        if (record.index < start.index) break;
        const drop = record.index - start.index;
        const term = drop === 0 ? start.term : entries[drop - 1]?.term;
        entries = gap === null && term === record.term ? entries.slice(drop) : [];
        gap = null;
        start = { index: record.index, term: record.term, configuration: record.configuration };
        break;
      }
      default:
        unreachable(record);
    }
  }
  invariant(gap === null, `gap in the log: ${gap}`);
  return { hardState, start, entries, ...(promiseLength > 0 && { promiseLength }) };
}
