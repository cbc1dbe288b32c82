/** What a copy does besides calls: it writes snapshots, and upgrades its object. */
import { encodeEntry } from "../../../api/objects/entry.ts";
import { precedes } from "../../../api/types/stream/linked.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { codeOf } from "../errors.ts";
import { type RunningCopy, noticeOf, type CopySetup } from "../replica/setup.ts";
import { isConflict } from "../storage/store.ts";
import type { EffectsRecorder } from "./recorder.ts";
import { type IdleBudget, idleDelay, SMALL_STATE_BYTES, urgency, writeSnapshot } from "./snapshots.ts";
import { NamedTimers } from "./timers.ts";

export interface UpkeepOptions {
  readonly timeout: Millis;
  readonly snapshotEvery: number;
  readonly budget: IdleBudget;
}

/** Copies that step in for another one spread their attempts over this time. */
const SPREAD_MS = 500;
/** The share of that time which they leave to the last caller. */
const FIRST_TURN = 0.2;
/** A busy object would otherwise get dozens of snapshots a second. */
const MIN_INTERVAL_MS = 200;
const PAUSE_MS = 5000;
const FORBIDDEN_PAUSE_MS = 600_000;
/** Settling may take a takeover, whatever the timeout of calls is. */
const MIN_SETTLE_MS = 5000;
const MAX_ATTEMPTS = 3;

export class Upkeep<T extends object> {
  readonly #setup: CopySetup<T>;
  readonly #host: RunningCopy<T>;
  readonly #recorder: EffectsRecorder<T>;
  readonly #options: UpkeepOptions;
  readonly #timers: NamedTimers<"idle" | "snapshot" | "pause">;
  #calls = 0;
  #lastCallAt: Millis = 0;
  #wasDue = false;
  /** How often calls have paused for long enough to deserve a snapshot. */
  #pauses = 0;
  #working: Promise<void> | null = null;
  #isRunning = false;

  constructor(
    setup: CopySetup<T>,
    host: RunningCopy<T>,
    recorder: EffectsRecorder<T>,
    options: UpkeepOptions,
  ) {
    this.#setup = setup;
    this.#host = host;
    this.#recorder = recorder;
    this.#options = options;
    this.#timers = new NamedTimers(setup.driver);
  }

  /** Does what an object needs of a new copy. One that may only read leaves that to others. */
  async start(addsFields: boolean): Promise<void> {
    const { runner, pending, backlog } = this.#host.replica;
    this.#isRunning = true;
    try {
      if (this.#isOld) await this.#upgrade();
      else if (pending.some(({ entry }) => (entry.isOld ? addsFields : entry.writer === this.#setup.writer)))
        await this.#settle();
    } catch (error) {
      if (codeOf(error) !== "forbidden") throw error;
      this.#pause(error);
    }
    // Programs that open an object, call and leave are never there when a snapshot is due.
    const isLong = runner.version > 0 && backlog.entries >= 2 * this.#options.snapshotEvery;
    if (isLong && this.#urgency >= 1) await this.#work(() => this.store());
    this.review();
  }

  /** Called whenever the replica has applied entries, or was replaced. */
  review(): void {
    if (!this.#isRunning) return;
    const { replica } = this.#host;
    const hasCalled = replica.settledCalls !== this.#calls && this.#isLastCaller;
    this.#calls = replica.settledCalls;
    if (hasCalled) {
      this.#options.budget.earn();
      this.#lastCallAt = this.#setup.driver.clock.now();
      if (!this.#timers.has("idle")) this.#awaitIdle();
    }
    if (this.#timers.has("pause")) return;
    if (this.#isOld) void this.#work(() => this.#upgrade());
    // The copy whose call has made a snapshot due writes it.
    const { snapshotTime } = replica;
    const isDue = this.#urgency >= 1 && replica.time - snapshotTime >= MIN_INTERVAL_MS;
    if (isDue && !this.#wasDue && this.#isLastCaller) void this.#work(() => this.#write(false));
    this.#wasDue = isDue;
    if (this.#isOverdue && !this.#timers.has("snapshot"))
      this.#timers.after("snapshot", SPREAD_MS * (FIRST_TURN + this.#setup.driver.random.next()), () => {
        if (this.#host.replica.snapshotTime > snapshotTime) this.review();
        else if (this.#isOverdue) void this.#work(() => this.store());
      });
  }

  /** Leaves a snapshot where that is cheap, or asked for. Never rejects. */
  async finish(isThrifty: boolean): Promise<void> {
    await this.#working;
    const { backlog, size } = this.#host.replica;
    const isCheap = this.#isLastCaller && backlog.calls > 0 && size <= SMALL_STATE_BYTES;
    if ((isCheap && !isThrifty) || backlog.requested) await this.#work(() => this.#write(false));
  }

  stop(): void {
    this.#isRunning = false;
    this.#timers.stop();
  }

  /** Upgrades the object if need be, and stores a snapshot unless the last one has all calls. */
  async complete(): Promise<void> {
    await this.#working;
    if (this.#isOld) await this.#upgrade();
    const { backlog, pending } = this.#host.replica;
    if (backlog.calls > 0 || backlog.requested || pending.length > 0) await this.store();
  }

  /** Stores a snapshot with all entries that the copy has now. */
  async store(isCompact = false): Promise<void> {
    const { id } = this.#host.replica;
    await this.#settle();
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#write(isCompact, id);
      } catch (error) {
        if (!isConflict(error) || attempt === MAX_ATTEMPTS) throw error;
      }
    }
  }

  /** Replaces the log and the kept snapshots by one snapshot. */
  async compact(): Promise<void> {
    // A compact log has the last entry of its snapshot, and the marker.
    if ((await this.#setup.store.length()) > 2) await this.store(true);
  }

  get #isLastCaller(): boolean {
    return this.#host.replica.lastCaller === this.#setup.writer;
  }

  get #isOld(): boolean {
    const { version } = this.#host.replica;
    return version > 0 && version < this.#setup.classes[0].version;
  }

  get #urgency(): number {
    return urgency(this.#host.replica, this.#options.snapshotEvery);
  }

  /** Whether any copy should write a snapshot, and not only the last caller. */
  get #isOverdue(): boolean {
    return this.#host.replica.backlog.requested || this.#urgency >= 2;
  }

  #settle(): Promise<void> {
    return this.#recorder.settle(Math.max(MIN_SETTLE_MS, this.#options.timeout));
  }

  /** The copy shows the migrated state already, so the migration is known to work. */
  async #upgrade(): Promise<void> {
    const entry = noticeOf(this.#setup, "calls", this.#setup.classes[0].version);
    await this.#host.append(() => (this.#isOld ? { value: encodeEntry(entry) } : null));
    await this.#settle();
  }

  /** One timer serves a whole burst of calls. */
  #awaitIdle(): void {
    const calledAt = this.#lastCallAt;
    const due = calledAt + idleDelay(this.#host.replica.size, this.#pauses);
    this.#timers.after("idle", Math.max(0, due - this.#setup.driver.clock.now()), () => {
      if (!this.#isLastCaller || this.#host.replica.backlog.calls === 0) return;
      if (this.#lastCallAt > calledAt) return this.#awaitIdle();
      this.#pauses++;
      if (this.#options.budget.spend()) void this.#work(() => this.#write(false));
    });
  }

  /** Runs one task at a time, in the background. Never rejects. */
  #work(task: () => Promise<void>): Promise<void> | null {
    if (!this.#isRunning || this.#timers.has("pause")) return null;
    return (this.#working ??= task()
      .catch((error: unknown) => (isConflict(error) ? undefined : this.#pause(error)))
      .finally(() => {
        this.#working = null;
        this.review();
      }));
  }

  #pause(error: unknown): void {
    const delay = codeOf(error) === "forbidden" ? FORBIDDEN_PAUSE_MS : PAUSE_MS;
    this.#timers.after("pause", delay, () => this.review());
    this.#host.warn(error);
  }

  /** Writes nothing if the stored snapshot has the entry `needed`. */
  async #write(isCompact: boolean, needed = this.#host.replica.settledId): Promise<void> {
    const host = this.#host;
    const replaced = await this.#setup.store.replaced();
    // Only a copy that has met the marker of the stored snapshot may replace it.
    await host.sync();
    const isStored = replaced.summary !== null && !precedes(replaced.summary.entry, needed);
    if ((isStored && !isCompact) || host.replica.isSuperseded) return;
    const snapshot = host.bare(() => host.replica.snapshot());
    const { snapshotEvery } = this.#options;
    if (snapshot === null) return;
    await writeSnapshot(this.#setup, host.replica, snapshot, { replaced, snapshotEvery, isCompact });
    await host.sync();
  }
}
