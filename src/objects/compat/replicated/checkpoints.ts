/** Keeps copies of release 0.3.0 from overwriting this copy's calls, and settles theirs (../README.md). */
import { encodeEntry, type Report } from "../../../api/objects/entry.ts";
import { precedes } from "../../../api/types/stream/linked.ts";
import type { Batch, PendingCall } from "../../replicated/follower/call-queue.ts";
import { writeSnapshot } from "../../replicated/follower/snapshots.ts";
import { shortDigest } from "../../replicated/replica/digests.ts";
import type { Pending } from "../../replicated/replica/pending.ts";
import type { Replica } from "../../replicated/replica/replica.ts";
import type { Run } from "../../replicated/replica/run.ts";
import { type RunningCopy, noticeOf, type CopySetup } from "../../replicated/replica/setup.ts";
import type { OldCopies } from "./old-copies.ts";
import { storeReceipts } from "./receipts.ts";

const REPORT_MS = 400;
/** A busy one reports its digests by itself. After this time it is asked to. */
export const PROMPT_MS = 50;
/** Leaves such copies time for their calls between two holds. */
const HOLD_PAUSE_MS = 200;
const RECENT_HOLD_MS = 1000;
/** How often an entry is sent with its checkpoint, which only works if no other entry comes first. */
const MAX_PAIRED_ATTEMPTS = 3;

export class Checkpoints<T extends object> {
  readonly #setup: CopySetup<T>;
  readonly #host: RunningCopy<T>;
  readonly #storeSnapshot: () => Promise<void>;
  /** The methods whose calls a checkpoint has followed. */
  readonly #checked = new Set<string>();
  #isAnswering = false;

  constructor(setup: CopySetup<T>, host: RunningCopy<T>, storeSnapshot: () => Promise<void>) {
    this.#setup = setup;
    this.#host = host;
    this.#storeSnapshot = storeSnapshot;
  }

  /** One of them that loses the race for a snapshot ignores requests for seconds, so they go first. */
  get snapshotTurn(): number | null {
    return this.#old.arePresent ? 2 : null;
  }

  /** Stops those that have reported another digest for a settled call. */
  review(onError: (error: unknown) => void): void {
    if (this.#isAnswering || !this.#old.needCheckpoint) return;
    this.#isAnswering = true;
    void this.#append()
      .catch(onError)
      .then(() => (this.#isAnswering = false));
  }

  /** Has the nodes refuse their calls, which they then repeat, until this copy's next checkpoint. Never rejects. */
  beforeBatch(waiting: readonly PendingCall[]): Promise<void> | null {
    const { store, driver } = this.#setup;
    if (!this.#old.areCalling || !store.compat.takesPairs || !this.#hasUnchecked(waiting)) return null;
    const isRecent = this.#host.replica.time - this.#old.holdTime < RECENT_HOLD_MS;
    return isRecent ? driver.sleep(HOLD_PAUSE_MS).then(() => this.#setHold(true)) : this.#setHold(true);
  }

  /** Ends a hold whose calls have failed, or were covered by another copy's checkpoint. */
  afterBatch(): void {
    if (this.#old.isHolding) void this.#setHold(false);
  }

  /**
   * Such a copy reports the digest of its call with its next one, or after 250 ms if nobody else has called. A
   * call that lets it do so is settled sooner. Returns null if there is nothing to wait for.
   */
  beforeAppend(refusals = 0): Promise<void> | null {
    const [{ driver }, { replica }] = [this.#setup, this.#host];
    const last = replica.pending.at(-1);
    if (!last?.entry.isOld || !this.#mayPair(refusals)) return null;
    const end = driver.clock.now() + REPORT_MS;
    const isReported = () => Math.max(replica.compat.confirmed, replica.settledCalls) >= last.lastCall;
    return (async () => {
      while (!isReported() && driver.clock.now() < end) await driver.sleep(REPORT_MS / 40);
    })();
  }

  /** The checkpoint to append with a trial's calls, if that run is sure to count when its entry comes next. */
  pairedWith(batch: Batch, { steps }: Run, refusals: number): Uint8Array | undefined {
    const [{ pending, runner }, { store, classes }] = [this.#host.replica, this.#setup];
    if (!this.mustSecure(batch) || !this.#mayPair(refusals) || !store.compat.takesPairs) return undefined;
    if (!pending.every((item) => this.#old.confirm(item))) return undefined;
    const report = { first: runner.calls + steps.length, digests: [shortDigest(steps.at(-1)!.digest)] };
    return this.#encode(classes[0].version, report);
  }

  mustSecure({ calls }: Batch): boolean {
    return this.#old.arePresent || this.#hasUnchecked(calls);
  }

  /** Writes what they need to leave the batch's calls and replies intact. `replica` has settled it as `id`. */
  async secure(batch: Batch, id: string, replica: Replica<T>, hasSnapshot: boolean): Promise<void> {
    if (!hasSnapshot) await this.#append();
    for (const { method } of batch.calls) this.#checked.add(method);
    if (replica.compat.arePresent) await storeReceipts(this.#setup.store, id, batch.calls, batch.answers!);
  }

  get #old(): OldCopies {
    return this.#host.replica.compat;
  }

  #mayPair(refusals: number): boolean {
    return refusals < (this.#old.arePresent ? MAX_PAIRED_ATTEMPTS : 1);
  }

  #hasUnchecked(calls: readonly PendingCall[]): boolean {
    return calls.some(({ method }) => !this.#checked.has(method));
  }

  #encode(version: number, report: Report): Uint8Array {
    return encodeEntry({ ...noticeOf(this.#setup, "snapshot", version, report), isCheckpoint: true });
  }

  async #append(): Promise<void> {
    await this.#host.append(() => {
      const { version, digests, settledCalls, compat } = this.#host.replica;
      if (compat.checkedCalls >= settledCalls) return null;
      return { value: this.#encode(version, digests.reportOf(settledCalls)) };
    });
    // One of them may be writing a snapshot already, which fails only if another one comes first.
    if (this.#old.differences.length > 0) await this.#storeSnapshot();
  }

  async #setHold(isHold: boolean): Promise<void> {
    const encode = () => {
      const { version } = this.#host.replica;
      return version === 0
        ? null
        : { value: encodeEntry({ ...noticeOf(this.#setup, "calls", version), isHold }) };
    };
    await this.#host.append(encode).catch((error: unknown) => this.#host.warn(error));
  }
}

/** Runs their first unconfirmed entry again as this program's own, since no digest will tell how it ran. */
export function takeOverOld<T extends object>(host: RunningCopy<T>, due: readonly Pending[]): void {
  const item = due.find((each) => each.entry.isOld && !host.replica.compat.confirm(each));
  if (item?.addsFields !== false) return;
  item.addsFields = true;
  host.bare(() => host.replica.runPendingAgain());
}

/** For a replica that has stopped at an upgrade by release 0.3.0, which cannot read the effects in the log. */
export async function handOver<T extends object>(
  setup: CopySetup<T>,
  replica: Replica<T>,
  snapshotEvery: number,
): Promise<void> {
  const snapshot = replica.backlog.calls > 0 && replica.pending[0]!.entry.isOld ? replica.snapshot() : null;
  if (snapshot === null) return;
  const replaced = await setup.store.replaced();
  if (replaced.summary === null || precedes(replaced.summary.entry, snapshot.entry))
    await writeSnapshot(setup, replica, snapshot, { replaced, snapshotEvery, isCompact: false });
}
