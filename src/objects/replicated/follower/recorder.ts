/** Stores the effects of pending entries: a copy's own at once, and others' if they fall silent. */
import { type Effects, encodeEffectsEntry } from "../../../api/objects/effects.ts";
import { precedes, timeOf } from "../../../api/types/stream/linked.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { utf8Length } from "../../state/values/storable.ts";
import { codeOf } from "../errors.ts";
import type { Pending } from "../replica/pending.ts";
import { effectsOf } from "../replica/run.ts";
import { type RunningCopy, type CopySetup } from "../replica/setup.ts";
import type { Outgoing } from "../storage/store.ts";
import type { CallQueue } from "./call-queue.ts";
import { NamedTimers } from "./timers.ts";

/** How long a writer has to store its effects while others wait. Those who do not wait allow much more. */
const TAKEOVER_MS = 1000;
const BYSTANDER_MS = 5000;
const RETRY_MS = 200;
const POLL_MS = 10;
/** Around the effects of one entry: its id, or the writer's name. */
const FRAME_BYTES = 48;

export class EffectsRecorder<T extends object> {
  readonly #setup: CopySetup<T>;
  readonly #host: RunningCopy<T>;
  readonly #queue: CallQueue;
  readonly #timers: NamedTimers<"takeover" | "bystander" | "retry">;
  /** The writers of entries up to this time of the log have been silent for too long. */
  #overdue = -1;
  /** Entries up to this time of the log are to be settled, even if no call of this copy waits. */
  #wanted = -1;
  #isWriting = false;
  #refusal: unknown = null;
  #isStopped = false;

  constructor(setup: CopySetup<T>, host: RunningCopy<T>, queue: CallQueue) {
    this.#setup = setup;
    this.#host = host;
    this.#queue = queue;
    this.#timers = new NamedTimers(setup.driver);
  }

  /** Called whenever the replica has applied entries, or was replaced. */
  review(): void {
    const { pending, time } = this.#host.replica;
    if (pending.length === 0) return this.#timers.clear();
    const awaited = this.#awaited();
    const lastCurrent = awaited.length === 0 ? pending.findLast((item) => !item.entry.isOld) : undefined;
    if (lastCurrent !== undefined && this.#refusal === null)
      this.#timers.after("bystander", BYSTANDER_MS * (1 + this.#setup.driver.random.next()), () => {
        this.#wanted = Math.max(this.#wanted, timeOf(lastCurrent.id));
        this.review();
      });
    if (awaited.some((item) => !this.#isDue(item)))
      this.#timers.after("takeover", TAKEOVER_MS, () => {
        this.#overdue = time;
        this.review();
      });
    if (!this.#isWriting && !this.#timers.has("retry") && this.#due().length > 0) void this.#write();
  }

  /** Resolves once the entries that are pending now are settled. */
  async settle(timeout: Millis): Promise<void> {
    const { driver, store } = this.#setup;
    const { id, time } = this.#host.replica;
    const deadline = driver.clock.now() + timeout;
    this.#wanted = time;
    this.#refusal = null;
    this.review();
    while (precedes(this.#host.replica.settledId, id) && !this.#isStopped) {
      if (this.#refusal !== null) throw this.#refusal;
      if (driver.clock.now() >= deadline)
        throw new KvorumError("timeout", `The last calls of "${store.name}" were not settled in time.`);
      await driver.sleep(POLL_MS);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#timers.stop();
  }

  /** The pending entries up to the last one that this copy waits for. */
  #awaited(): Pending[] {
    const { pending } = this.#host.replica;
    const isAwaited = ({ id, entry }: Pending): boolean =>
      entry.writer === this.#setup.writer || timeOf(id) <= this.#wanted;
    return pending.slice(0, pending.findLastIndex(isAwaited) + 1);
  }

  #isDue(item: Pending): boolean {
    // Release 0.3.0 has stored no effects, so there is no writer to wait for.
    if (item.entry.writer === this.#setup.writer || item.entry.isOld) return true;
    const time = timeOf(item.id);
    // A writer whose effects did not count, since an earlier entry ran otherwise, needs time to store new ones.
    const since = item.records.size > 0 ? this.#host.replica.settledTime : time;
    return (
      Math.max(time, since) <= this.#overdue &&
      (item.records.size === 0 || item === this.#host.replica.pending[0])
    );
  }

  /** The entries whose effects this copy has to store now. Runs them if need be. */
  #due(): Pending[] {
    const { replica } = this.#host;
    const due = this.#awaited().filter((item) => this.#isDue(item));
    const last = due.at(-1);
    if (last?.lastRun === null) this.#host.bare(() => replica.runPending(replica.pending.indexOf(last) + 1));
    return due.filter(({ lastRun, records }) => lastRun !== null && !records.has(lastRun.base));
  }

  async #write(): Promise<void> {
    this.#isWriting = true;
    try {
      // Not within the copy's handling of an entry.
      await Promise.resolve();
      await this.#host.append(() => this.#encode());
    } catch (error) {
      this.#host.warn(error);
      if (codeOf(error) === "forbidden") [this.#refusal, this.#wanted] = [error, -1];
      this.#timers.after("retry", RETRY_MS, () => this.review());
    }
    this.#isWriting = false;
    if (!this.#isStopped) this.review();
  }

  #encode(): Outgoing | null {
    const { writer, store } = this.#setup;
    const due = this.#due();
    this.#takeOverOld(due);
    const all: [string, Effects][] = [];
    let room = store.maxEntryBytes - FRAME_BYTES;
    for (const item of due) {
      if (item.lastRun === null) break;
      const [effects, bytes] = this.#fitted(item, store.maxEntryBytes - FRAME_BYTES);
      if ((room -= bytes) < 0 && all.length > 0) break;
      all.push([item.id, effects]);
    }
    if (all.length === 0) return null;
    return {
      value: encodeEffectsEntry({ writer, effects: all }),
      traceparent: this.#queue.sent?.traceparent,
    };
  }

  /** Runs the first unconfirmed entry of release 0.3.0 again as this program's own, since no digest tells how it ran. */
  #takeOverOld(due: readonly Pending[]): void {
    const { replica } = this.#host;
    const item = due.find((each) => each.entry.isOld && !replica.oldEntries.confirm(each));
    if (item?.addsFields !== false) return;
    item.addsFields = true;
    this.#host.bare(() => replica.runPendingAgain());
  }

  /** The effects in as much detail as fits. */
  #fitted({ id, entry, lastRun }: Pending, room: number): [Effects, bytes: number] {
    const { writer } = this.#setup;
    const stated = entry.writer === writer ? this.#queue.stated(entry.sequence, id, lastRun!) : lastRun!;
    let fitted!: [Effects, number];
    for (const detail of ["all", "patches", "digests"] as const) {
      const effects = effectsOf(stated, entry, writer, detail);
      fitted = [effects, utf8Length(JSON.stringify(effects)) + FRAME_BYTES];
      if (fitted[1] <= room) break;
    }
    return fitted;
  }
}
