/**
 * Gathers commits into one write for each shard. Nodes pay far more for a log entry than for a commit in it, so
 * under load a batch also waits for the shard's earlier writes.
 */
import type { ClientDriver } from "../../../client/driver.ts";
import type { GroupId } from "../../../core/ids.ts";
import type { TimerHandle } from "../../../core/world.ts";

/** A session has to remember the reply. */
const MAX_BATCH_COMMITS = 256;
const MAX_BATCH_BYTES = 256 * 1024;
/** With fewer commits under way to its shard, a batch leaves at the end of the event loop's turn. */
const BUSY_COMMITS = 4;
/** So that a distant shard does not cost a second round trip. */
const MAX_WAIT_MS = 10;
/** Shards come and go as a keyspace is resharded, and each gets a lane. */
const MAX_LANES = 4096;

interface Lane<Commit> {
  waiting: Commit[];
  bytes: number;
  underWay: number;
  isDeferred: boolean;
  timer: TimerHandle | null;
}

export class CommitBatches<Commit extends { readonly key: Uint8Array; readonly bytes: number }> {
  readonly #driver: ClientDriver;
  readonly #write: (commits: readonly Commit[]) => Promise<void>;
  readonly #lanes = new Map<GroupId | null, Lane<Commit>>();

  constructor(driver: ClientDriver, write: (commits: readonly Commit[]) => Promise<void>) {
    this.#driver = driver;
    this.#write = write;
  }

  add(commit: Commit): void {
    const group = this.#driver.groupOfKey(commit.key);
    let lane = this.#lanes.get(group);
    if (lane === undefined) {
      lane = { waiting: [], bytes: 0, underWay: 0, isDeferred: false, timer: null };
      // Lanes in use still send what they hold.
      if (this.#lanes.size >= MAX_LANES) this.#lanes.clear();
      this.#lanes.set(group, lane);
    }
    lane.bytes += commit.bytes;
    if (lane.waiting.push(commit) === MAX_BATCH_COMMITS || lane.bytes >= MAX_BATCH_BYTES)
      void this.#send(lane);
    else this.#schedule(lane);
  }

  #schedule(lane: Lane<Commit>): void {
    if (lane.isDeferred || lane.waiting.length === 0) return;
    if (lane.underWay >= BUSY_COMMITS) {
      lane.timer ??= this.#driver.clock.setTimer(MAX_WAIT_MS, () => void this.#send(lane));
      return;
    }
    lane.isDeferred = true;
    this.#driver.defer(() => {
      lane.isDeferred = false;
      if (lane.waiting.length > 0) void this.#send(lane);
    });
  }

  async #send(lane: Lane<Commit>): Promise<void> {
    const commits = lane.waiting;
    lane.timer?.cancel();
    lane.timer = null;
    lane.waiting = [];
    lane.bytes = 0;
    lane.underWay += commits.length;
    await this.#write(commits);
    lane.underWay -= commits.length;
    this.#schedule(lane);
  }
}
