/**
 * Reads the logs of ordered protocols for recovery: picks the best copy, and builds the start of a new log.
 */
import { type Bytes, joined } from "../../../core/encoding/pieces.ts";
import type { LogIndex } from "../../../core/replication/machine.ts";
import type { LogEntry } from "../../../core/replication/ordered.ts";
import type { Replication } from "../../../core/replication/replications.ts";
import { activeCodec } from "../../../protocols/active/index.ts";
import { chainCodec } from "../../../protocols/chain/index.ts";
import type { ShippingRecord } from "../../../protocols/log-shipping/messages.ts";
import { recover as recoverShippedLog } from "../../../protocols/log-shipping/recovery.ts";
import { nextTerm } from "../../../protocols/log-shipping/terms.ts";
import { primaryCodec } from "../../../protocols/primary/index.ts";
import { raftCodec } from "../../../protocols/raft/codec.ts";
import { configuration } from "../../../protocols/raft/configuration.ts";
import { recover as recoverRaft } from "../../../protocols/raft/recovery.ts";
import { PROTOCOLS } from "../../replicas/protocols.ts";
import { formatOf } from "../../replicas/record-formats.ts";
import type { NewReplica } from "./salvaged.ts";
import type { Copy } from "./survivor.ts";

interface Reading {
  /** The entries follow this index, which is of this term. */
  readonly start: LogIndex;
  readonly startTerm: number;
  readonly entries: readonly LogEntry[];
  /** Entries up to here are known to be committed. */
  readonly committed: LogIndex;
}

interface LogFormat {
  /** Returns null if the replica has no state. */
  read(log: readonly Uint8Array[], applied: LogIndex): Reading | null;
  first(replica: NewReplica): readonly Bytes[];
}

const RAFT: LogFormat = {
  read(log, applied) {
    const { start, entries } = recoverRaft(log.map((bytes) => raftCodec.decodeRecord(bytes)));
    return { start: start.index, startTerm: start.term, entries, committed: applied };
  },
  first: ({ node, floor }) => [
    raftCodec.encodeRecord({ type: "hard-state", term: 1, vote: null, incarnation: 0 }),
    raftCodec.encodeRecord({
      type: "log-start",
      index: floor,
      term: 1,
      configuration: configuration([node]),
    }),
  ],
};

const underViews = (codec: {
  encodeRecord(record: ShippingRecord): Bytes;
  decodeRecord(bytes: Uint8Array): ShippingRecord;
}): LogFormat => ({
  read(log, applied) {
    const { start, entries } = recoverShippedLog(
      log.map((bytes) => codec.decodeRecord(bytes)),
      applied,
    );
    // A deposed primary may have applied what the group went on without.
    return start.needsSnapshot
      ? null
      : { start: start.index, startTerm: start.runs.at(-1)?.term ?? 0, entries, committed: 0 };
  },
  first({ floor }) {
    const term = nextTerm(0, 1);
    return [
      codec.encodeRecord({ type: "term", term }),
      codec.encodeRecord({
        type: "log-start",
        index: floor,
        runs: [{ term, last: floor }],
        needsSnapshot: false,
      }),
    ];
  },
});

const FORMATS = new Map([
  [PROTOCOLS.raft.format, RAFT],
  [PROTOCOLS.primary.format, underViews(primaryCodec)],
  [PROTOCOLS.chain.format, underViews(chainCodec)],
  [PROTOCOLS.active.format, underViews(activeCodec)],
]);

export const firstLog = (replication: Replication, replica: NewReplica): readonly Uint8Array[] =>
  FORMATS.get(PROTOCOLS[replication].format)!.first(replica).map(joined);

export interface OrderedCopy extends Copy {
  readonly start: LogIndex;
  readonly last: LogIndex;
  /** All that the log still has, applied or not. */
  readonly commands: readonly { readonly index: LogIndex; readonly command: Uint8Array }[];
}

/** The copy that would win an election: the latest protocol generation and term, then the longest log. */
export function bestCopy(copies: readonly Copy[]): OrderedCopy | undefined {
  const read = copies.flatMap((copy) => {
    const applied = copy.offline.records.appliedIndex;
    // Around a migration, the catalog may name another protocol.
    const reading = FORMATS.get(formatOf(copy.log))!.read(copy.log, applied);
    if (reading === null) return [];
    const { start, startTerm, entries, committed } = reading;
    const commands = entries.flatMap((entry, at) =>
      entry.kind === "command" ? { index: start + 1 + at, command: entry.command } : [],
    );
    // The state may be ahead of the log.
    const last = Math.max(applied, start + entries.length);
    return { ...copy, start, last, commands, committed, term: entries.at(-1)?.term ?? startTerm };
  });
  const committed = Math.max(...read.map((copy) => copy.committed));
  // A new replica may know the latest protocol generation but have no entries yet.
  const least = Math.max(committed, Number(read.some(({ last }) => last > 0)));
  return read
    .filter(({ last }) => last >= least)
    .sort((a, b) => b.era - a.era || b.term - a.term || b.last - a.last)[0];
}
