/**
 * The sender's view of one receiver's replication progress.
 *
 *  probe ──`have`──▶ replicate    replicate: entries are pipelined, `next` runs ahead of the answers
 *            │    ▲               snapshot: the peer needs compacted entries, or has no state
 *            ▼    │
 *           snapshot
 */
import type { LogIndex, Millis } from "../../core/replication/machine.ts";
import { Inflight } from "../ordered/inflight.ts";
import type { SnapshotSender } from "../ordered/snapshot-sender.ts";

export class ReceiverProgress {
  state: "probe" | "replicate" | "snapshot" = "probe";
  /** The highest index known to match our log and to be durable at the peer. */
  match: LogIndex = 0;
  /** The first entry of the next message. */
  next: LogIndex = 1;
  readonly inflight = new Inflight();
  /** The commit index that it was sent last, and the one that it has confirmed. */
  sentCommit: LogIndex = 0;
  commit: LogIndex = 0;
  /** The round of the last `follow`. No other probe is needed while it is unanswered. */
  round = 0;
  answeredRound = 0;
  askedAt: Millis = 0;
  /** The last index sent before that `follow`. If the answer shows less, a message was lost. */
  sentBefore: LogIndex = 0;
  /** The round in which `match` was learnt. */
  matchedIn = 0;
  /** Retries since it was last heard. */
  silence = 0;
  /** Retries since the peer last made progress. It may still answer, for example when its disk hangs. */
  stalls = 0;
  transfer: SnapshotSender | null = null;
}
