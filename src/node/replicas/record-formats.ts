/**
 * The formats in which replication protocols write to the node's log. A record's first byte identifies its
 * protocol, because a starting node has to read its log before it has the catalog, which says how each
 * keyspace is replicated.
 */
import { InvariantError } from "../../core/assert.ts";
import { CodecError } from "../../core/bytes.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import { FIRST_MERGING_RECORD } from "../../core/replication/merging.ts";
import { activeCodec, FIRST_ACTIVE_RECORD } from "../../protocols/active/index.ts";
import { chainCodec, FIRST_CHAIN_RECORD } from "../../protocols/chain/index.ts";
import { gossipCodec } from "../../protocols/gossip/index.ts";
import type { ShippingRecord } from "../../protocols/log-shipping/messages.ts";
import { recover as recoverShippedLog } from "../../protocols/log-shipping/recovery.ts";
import { recover as recoverMerging } from "../../protocols/merging/index.ts";
import { FIRST_PAXOS_RECORD, paxosCodec } from "../../protocols/paxos/codec.ts";
import { unapplied } from "../../protocols/paxos/journal.ts";
import { FIRST_PRIMARY_RECORD, primaryCodec } from "../../protocols/primary/index.ts";
import { raftCodec } from "../../protocols/raft/codec.ts";
import { recover as recoverRaft } from "../../protocols/raft/recovery.ts";

/** Data found missing: the state store's newest writes, or the log's oldest segments. */
export interface Gap {
  readonly lost: "writes" | "segments";
  readonly why: string;
}

export interface RecordFormat {
  /** Records begin with a byte from `first` to `last`. */
  readonly first: number;
  readonly last: number;
  /**
   * Whether its groups know their members from their own records, and can run before the catalog is known.
   */
  readonly standsAlone: boolean;
  /**
   * Checks one group's records against a state store that has applied up to `reached`. Returns null if they
   * fit. Throws `CodecError`.
   */
  gap(records: readonly Uint8Array[], reached: LogIndex): Gap | null;
}

export const RAFT_RECORDS: RecordFormat = {
  first: 0x00,
  last: 0x0f,
  standsAlone: true,
  gap(records, reached) {
    try {
      const { start } = recoverRaft(records.map((bytes) => raftCodec.decodeRecord(bytes)));
      return start.index > reached
        ? { lost: "writes", why: `the log begins after entry ${start.index}` }
        : null;
    } catch (error) {
      // What it finds wrong with its own records has nothing to do with the store.
      return { lost: "segments", why: problemOf(error) };
    }
  },
};

export interface ShippingRecordCodec {
  decodeRecord(bytes: Uint8Array): ShippingRecord;
}

/** The record format of a protocol under views. */
const shippingRecords = (first: number, codec: ShippingRecordCodec): RecordFormat => ({
  first,
  last: first + 0x0f,
  standsAlone: false,
  gap(records, reached) {
    try {
      const log = records.map((bytes) => codec.decodeRecord(bytes));
      const { start } = recoverShippedLog(log, reached);
      return start.index > reached && !start.needsSnapshot
        ? { lost: "writes", why: `the log begins after entry ${start.index}` }
        : null;
    } catch (error) {
      return { lost: "segments", why: problemOf(error) };
    }
  },
});

export const PRIMARY_RECORDS = shippingRecords(FIRST_PRIMARY_RECORD, primaryCodec);
export const CHAIN_RECORDS = shippingRecords(FIRST_CHAIN_RECORD, chainCodec);
export const ACTIVE_RECORDS = shippingRecords(FIRST_ACTIVE_RECORD, activeCodec);

export const MERGING_RECORDS: RecordFormat = {
  first: FIRST_MERGING_RECORD,
  last: FIRST_MERGING_RECORD + 0x0f,
  standsAlone: false,
  gap(records, reached) {
    try {
      recoverMerging(
        records.map((bytes) => gossipCodec.decodeRecord(bytes)),
        reached,
      );
      return null;
    } catch (error) {
      return { lost: "writes", why: problemOf(error) };
    }
  },
};

export const PAXOS_RECORDS: RecordFormat = {
  first: FIRST_PAXOS_RECORD,
  last: FIRST_PAXOS_RECORD + 0x0f,
  standsAlone: false,
  gap(records, reached) {
    const log = records.map((bytes) => paxosCodec.decodeRecord(bytes));
    try {
      unapplied(log, reached);
      return null;
    } catch (error) {
      return { lost: log[0]?.type === "base" ? "writes" : "segments", why: problemOf(error) };
    }
  },
};

export const NO_RECORDS: RecordFormat = { first: 0, last: -1, standsAlone: false, gap: () => null };

const FORMATS = [
  RAFT_RECORDS,
  PRIMARY_RECORDS,
  CHAIN_RECORDS,
  ACTIVE_RECORDS,
  MERGING_RECORDS,
  PAXOS_RECORDS,
];

/** The format of a group's records, which all share one. */
export function formatOf([first]: readonly Uint8Array[]): RecordFormat {
  const byte = first?.[0] ?? -1;
  const format = FORMATS.find((each) => byte >= each.first && byte <= each.last);
  if (format === undefined) throw new CodecError(`no known protocol writes records that begin with ${byte}`);
  return format;
}

function problemOf(error: unknown): string {
  if (error instanceof InvariantError) return error.message;
  throw error;
}
