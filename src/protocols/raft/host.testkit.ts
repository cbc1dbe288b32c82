/** Raft on the host for tests. */
import type { NodeId } from "../../core/ids.ts";
import { type HostEvents as Events, OrderedHost } from "../ordered/host.testkit.ts";
import { raftCodec } from "./codec.ts";
import type { Configuration } from "./configuration.ts";
import type { RaftRecord, RaftVocabulary } from "./messages.ts";
import type { RaftOptions } from "./options.ts";
import { Raft } from "./raft.ts";
import { recover } from "./recovery.ts";

export { bytes, entryLine, text } from "../ordered/host.testkit.ts";

export type HostEvents = Events<RaftVocabulary>;

export class TestHost extends OrderedHost<RaftVocabulary> {
  readonly options: RaftOptions;

  constructor(options: RaftOptions, founding: readonly RaftRecord[], events: HostEvents, linesPerChunk = 4) {
    const open = (records: readonly RaftRecord[], applied: number): Raft =>
      new Raft(options, { ...recover(records), applied });
    super(options.id, { codec: raftCodec, open }, founding, events, linesPerChunk);
    this.options = options;
  }

  get raft(): Raft | null {
    return this.machine as Raft | null;
  }
}

/** Options for tests: short times, small windows, so that limits are met. */
export function testOptions(id: NodeId, changes: Partial<RaftOptions> = {}): RaftOptions {
  return {
    id,
    electionTimeoutMin: 150,
    electionTimeoutMax: 300,
    heartbeatInterval: 30,
    commitDelay: 0,
    deferralDelay: 0,
    sleepAfter: Infinity,
    maxActiveGroups: 1,
    maxClockDrift: 0.1,
    lease: true,
    preVote: true,
    checkQuorum: true,
    maxInflightMessages: 4,
    maxInflightBytes: 1024,
    maxMessageBytes: 200,
    maxUncommittedBytes: 4096,
    maxPendingReads: 64,
    ...changes,
  };
}

export const founding = (configuration: Configuration): readonly RaftRecord[] => [
  { type: "log-start", index: 0, term: 0, configuration },
];
