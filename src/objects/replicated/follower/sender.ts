/** Sends a copy's calls, one entry at a time, and acknowledges them once they are settled. */
import { isTransient } from "../../../client/watch/waiting.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { outdated } from "../errors.ts";
import { type Pending, type Recorded, takenOver } from "../replica/pending.ts";
import { type Answer, hasOnlyDigests } from "../replica/run.ts";
import type { RunningCopy, CopySetup } from "../replica/setup.ts";
import { identified } from "../storage/replies.ts";
import { isFull, type Outgoing } from "../storage/store.ts";
import { type Batch, type CallQueue, type PendingCall, statedRun } from "./call-queue.ts";
import { Trials } from "./trial.ts";
import type { Upkeep } from "./upkeep.ts";

/** How long a call whose outcome is unknown waits for the log to tell. */
const LAST_LOOK_MS = 1000;
const RETRY_MS = 500;

const ignore = (): void => undefined;

export class CallSender<T extends object> {
  readonly #setup: CopySetup<T>;
  readonly #host: RunningCopy<T>;
  readonly #queue: CallQueue;
  readonly #upkeep: Upkeep<T>;
  readonly #trials: Trials<T>;
  #sending: Promise<void> | null = null;
  /** The snapshot that has to be stored before the settled batch is acknowledged. */
  #securing: Promise<void> | null = null;
  #wake = ignore;

  constructor(setup: CopySetup<T>, host: RunningCopy<T>, queue: CallQueue, upkeep: Upkeep<T>) {
    this.#setup = setup;
    this.#host = host;
    this.#queue = queue;
    this.#upkeep = upkeep;
    this.#trials = new Trials(setup, host, queue);
  }

  /** Throws `overloaded`. */
  add(call: PendingCall): void {
    this.#queue.add(call);
    this.#sending ??= this.#send();
  }

  /** Resolves when no call is open. None is tried again after `deadline`. */
  async drain(deadline: Millis): Promise<void> {
    const { sent, waiting } = this.#queue;
    for (const call of [...(sent?.calls ?? []), ...waiting])
      call.deadline = Math.min(call.deadline, deadline);
    await this.#sending;
  }

  /** `isSkipped`: no copy will run the sent calls, even if they reach the log. */
  stop(error: Error, isSkipped: boolean): void {
    if (this.#queue.sent !== null && this.#host.replica.isOverwritten) this.#queue.sent.answers = null;
    const isInDoubt = !isSkipped && (this.#queue.sent?.attempts ?? 0) > 0;
    this.#finish(isInDoubt ? inDoubt(error) : error);
    this.#queue.rejectWaiting(Infinity, () => error);
  }

  onSettled(
    { id, entry: { sequence }, lastCall }: Pending,
    answers: readonly Answer[],
    recorded: Recorded | undefined,
  ): void {
    const batch = this.#queue.sent;
    if (batch?.sequence !== sequence || batch.calls.length !== answers.length || batch.answers !== null)
      return;
    this.#trials.onSettled(lastCall);
    const isOwn = recorded?.writer === this.#setup.writer;
    batch.answers = (isOwn && statedRun(batch, id, recorded.effects[0])?.steps) || answers;
    if (recorded !== undefined && hasOnlyDigests(recorded.effects)) this.#securing = this.#secure(batch);
    else this.#finish();
  }

  /** Stores the snapshot that a copy with other code needs to follow the calls, and acknowledges them. Never rejects. */
  async #secure(batch: Batch): Promise<void> {
    const { replica } = this.#host;
    // Not within the copy's handling of an entry.
    await Promise.resolve();
    try {
      await this.#upkeep.store();
    } catch (error) {
      this.#host.warn(error);
    }
    if (this.#queue.sent !== batch) return;
    if (replica.isOverwritten) batch.answers = null;
    this.#finish(batch.answers ?? inDoubt(new Error("a snapshot with another state was stored meanwhile.")));
    this.#host.show();
  }

  #finish(error?: unknown): void {
    this.#queue.finish(error);
    this.#wake();
  }

  async #send(): Promise<void> {
    const { driver, store } = this.#setup;
    const queue = this.#queue;
    do {
      // Gathers the calls of this turn, also those that the outcomes of the last batch lead to.
      await store.appends.turn();
      queue.rejectWaiting(driver.clock.now(), notSent);
      if (queue.waiting.length > 0) await this.#deliver(queue.take(store.maxEntryBytes));
      this.#host.show();
    } while (queue.waiting.length > 0);
    this.#sending = null;
  }

  /** Ends the batch, or takes it back. Never rejects. */
  async #deliver(batch: Batch): Promise<void> {
    const queue = this.#queue;
    const { replica } = this.#host;
    for (let isFirst = true; queue.sent === batch; isFirst = false) {
      try {
        if (batch.answers !== null) await this.#securing;
        else if (isFirst) await this.#append(batch);
        else await this.#pursue(batch, replica);
      } catch (error) {
        if (queue.sent === batch && batch.answers === null) await this.#onFailure(batch, error);
      }
    }
  }

  /** Takes the next step for a batch that has been sent. `first` is the replica from which it was. */
  async #pursue(batch: Batch, first: object): Promise<void> {
    const { writer, driver, store, classes } = this.#setup;
    const host = this.#host;
    const isOpen = (): boolean => this.#queue.sent === batch && batch.answers === null;
    const isPending = (): boolean =>
      host.replica.pending.some(({ entry }) => entry.writer === writer && entry.sequence === batch.sequence);
    if (isPending()) await this.#pause(RETRY_MS);
    if (isOpen()) await host.sync();
    if (!isOpen()) return;
    const isInLog = host.replica.writers.has(writer, batch.sequence);
    if (!isPending() && isInLog === true) return this.#recall(batch);
    if (batch.calls.every(({ deadline }) => deadline + LAST_LOOK_MS <= driver.clock.now()))
      return this.#finish(new KvorumError("timeout", "The call was sent, but was not settled in time."));
    if (isPending()) return;
    const [{ version }, own] = [host.replica, classes[0].version];
    if (isInLog === null && host.replica !== first)
      this.#finish(inDoubt(new Error("the object has had too many callers since to tell whether it ran.")));
    // Every copy skips the entry, although this one stops only once the earlier calls are settled.
    else if (version > own) this.#finish(outdated(store.name, version, own));
    else await this.#append(batch);
  }

  /** For calls that this copy knows only from a snapshot. */
  #recall(batch: Batch): void {
    const { runner, time } = this.#host.replica;
    batch.answers = batch.calls.map(({ tag, method, args }, at) => {
      const call = tag ? identified(tag[0], method, args) : takenOver(this.#setup.writer, batch.sequence, at);
      const outcome = runner.replies.find(call, time) ?? null;
      return { outcome, isSkipped: outcome === null };
    });
    this.#finish();
  }

  async #append(batch: Batch, isForced = false, mayCompact = true): Promise<void> {
    const { attempts } = batch;
    const onRefused = (): void => void (batch.attempts = attempts);
    const encode = (): Outgoing | null => {
      if (this.#queue.sent !== batch || batch.answers !== null) return null;
      const outgoing = this.#trials.encode(batch);
      batch.attempts++;
      return outgoing;
    };
    try {
      await this.#host.append(encode, { isForced, onRefused });
    } catch (error) {
      const wasSent = batch.attempts > attempts;
      if (error instanceof KvorumError && error.definite) onRefused();
      if (!wasSent || !isFull(error) || !mayCompact) throw error;
      await this.#appendWhenFull(batch);
    }
  }

  /** A full keyspace takes calls that do not grow the state, and the object gives up its log. */
  async #appendWhenFull(batch: Batch): Promise<void> {
    const compact = (): Promise<void> => this.#upkeep.compact().catch((error) => this.#host.warn(error));
    await this.#host.sync();
    const grows = this.#trials.grows(batch);
    if (grows) await compact();
    await this.#append(batch, !grows, false);
    if (!grows) await compact();
  }

  async #onFailure(batch: Batch, error: unknown): Promise<void> {
    const { driver } = this.#setup;
    const queue = this.#queue;
    const isLate = ({ deadline }: PendingCall): boolean => deadline <= driver.clock.now() + RETRY_MS;
    if (batch.attempts === 0) {
      if (!isTransient(error)) return this.#finish(error);
      queue.takeBack();
      queue.rejectWaiting(driver.clock.now() + RETRY_MS, () => error);
    } else {
      const reason = error instanceof KvorumError && !error.definite ? error : inDoubt(error as Error);
      if (!isTransient(error) || batch.calls.some(isLate))
        await Promise.race([this.#host.sync().catch(ignore), this.#pause(LAST_LOOK_MS)]);
      if (queue.sent !== batch || batch.answers !== null) return;
      if (!isTransient(error) || batch.calls.every(isLate)) return this.#finish(reason);
      // The entry goes on for the calls that have more time.
      for (const call of batch.calls.filter(isLate)) call.reject(reason);
      queue.rejectWaiting(driver.clock.now(), notSent);
    }
    this.#host.show();
    if (queue.sent !== null || queue.waiting.length > 0) await this.#pause(RETRY_MS * driver.random.next());
  }

  /** Ends early when the batch does. */
  #pause(delay: Millis): Promise<void> {
    this.#wake();
    return new Promise((resolve) => {
      const timer = this.#setup.driver.clock.setTimer(delay, () => this.#wake());
      this.#wake = () => {
        this.#wake = ignore;
        timer.cancel();
        resolve();
      };
    });
  }
}

const notSent = (): KvorumError =>
  new KvorumError(
    "overloaded",
    "The call was not sent, because earlier calls of its copy took all its time.",
  );

const inDoubt = ({ message }: Error): KvorumError =>
  new KvorumError("unknown", `The call was sent, but its outcome is not known: ${message}`);
