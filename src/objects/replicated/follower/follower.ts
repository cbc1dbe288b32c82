/**
 * Runs one copy: keeps its replica current, and shows it.
 *
 * Entries arrive in three ways: pushed by a watch, in the reply to an append, and by reads. Each way applies
 * only what continues the replica. A gap is closed by a read, or, if the log no longer has the replica's last
 * entry, by loading the object again.
 */
import type { CallTag } from "../../../api/objects/effects.ts";
import { BEGINNING, type LinkedEntry, precedes } from "../../../api/types/stream/linked.ts";
import { closedError } from "../../../client/errors.ts";
import { inCleanContext, notifyLater } from "../../../client/process/contexts.ts";
import { ListenerTurns } from "../../../client/listener-turns.ts";
import { notify, readable } from "../../../client/user-code.ts";
import type { LiveStatus } from "../../../client/watch/status.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { StateOf } from "../../classes/types.ts";
import { type CallContext, callContext } from "../../state/calls/call-context.ts";
import { codeOf, copyClosed, deleted, errorFrom, MissingState, outdated, refuseAsUnsent } from "../errors.ts";
import { load } from "../replica/loading.ts";
import type { Replica, ReplicaOwner } from "../replica/replica.ts";
import type { Answer } from "../replica/run.ts";
import type { Appending, RunningCopy, CopySetup } from "../replica/setup.ts";
import type { LogWatches } from "../storage/log-watches.ts";
import { identified } from "../storage/replies.ts";
import { isConflict, type Outgoing } from "../storage/store.ts";
import { CallQueue } from "./call-queue.ts";
import { Display } from "./display.ts";
import { Divergence, type DivergenceListener } from "./divergence.ts";
import { EffectsRecorder } from "./recorder.ts";
import { CallSender } from "./sender.ts";
import type { CallTelemetry } from "./telemetry.ts";
import { Upkeep, type UpkeepOptions } from "./upkeep.ts";

export interface FollowerOptions extends UpkeepOptions {
  readonly onError: (error: Error) => void;
  readonly onDiverged: DivergenceListener | undefined;
  readonly telemetry: CallTelemetry;
  /** For the client's own use: a deleted object begins anew, and closing leaves no snapshot. */
  readonly isShared: boolean;
}

export interface Request {
  readonly method: string;
  readonly args: string;
  readonly tag: CallTag | null;
  readonly timeout: Millis;
  readonly isOptimistic: boolean;
}

/** A copy that may only read leaves upkeep to others. The other causes pass, or become the copy's error. */
const EXPECTED_CODES = ["conflict", "forbidden", "aborted", "outdated", "deleted", "unknown-keyspace"];

const POLL_MS = 100;

const ignore = (): void => undefined;

export class Follower<T extends object> implements RunningCopy<T> {
  readonly listeners = new Set<() => void>();
  readonly upkeep: Upkeep<T>;
  replica!: Replica<T>;
  /** Why the copy does not follow its object; null while it does. */
  error: Error | null = null;
  status: LiveStatus = "connecting";
  /** Grows whenever `state`, `status` or `error` changes. */
  revision = 0;
  /** The version that the object had when it was opened. */
  firstVersion = 0;
  readonly #setup: CopySetup<T>;
  readonly #options: FollowerOptions;
  readonly #turns = new ListenerTurns();
  readonly #queue = new CallQueue();
  readonly #display: Display<T>;
  readonly #recorder: EffectsRecorder<T>;
  readonly #sender: CallSender<T>;
  readonly #divergence: Divergence;
  readonly #owner: ReplicaOwner;
  #shownChanges = 0;
  #needsLoad = false;
  /** While a replica is loaded: the outcomes that it finds, which must wait until its state is shown. */
  #loading: Parameters<ReplicaOwner["onSettled"]>[] | null = null;
  #reading: Promise<void> = Promise.resolve();
  #nextRead: Promise<void> | null = null;
  readonly #appending: Promise<unknown>[] = [];
  /** The error of the last read, unless it is transient. A later read may succeed, as after a restore. */
  #problem: Error | null = null;
  #isWatched = true;
  #hasExisted = false;
  #deleted: Error | null = null;
  #stopped: Error | null = null;
  #closing: Promise<void> | null = null;
  #release = ignore;

  constructor(setup: CopySetup<T>, options: FollowerOptions) {
    this.#setup = setup;
    this.#options = options;
    this.#display = new Display(setup, this.#queue);
    this.#recorder = new EffectsRecorder(setup, this, this.#queue);
    this.upkeep = new Upkeep(setup, this, this.#recorder, options);
    this.#sender = new CallSender(setup, this, this.#queue, this.upkeep);
    this.#divergence = new Divergence(setup.store.name, options.onDiverged);
    this.#owner = {
      writer: setup.writer,
      onSettled: (...settled) => {
        if (this.#loading === null) this.#sender.onSettled(...settled);
        else this.#loading.push(settled);
      },
      onDiverged: (...call) => {
        // Calls from before the copy was opened are expected to be those of earlier code.
        if (this.status !== "connecting") this.#divergence.onCall(...call);
      },
    };
  }

  get state(): StateOf<T> {
    this.#undoTentativeRuns();
    return this.#display.state.view;
  }

  /** The calls and replies that belong to `state`. */
  get shown(): Pick<Replica<T>["runner"], "calls" | "replies"> {
    this.#undoTentativeRuns();
    return this.replica.runner;
  }

  /** Whether the replica has calls of this copy that are not acknowledged yet. */
  get isAhead(): boolean {
    const { sent } = this.#queue;
    return sent !== null && this.replica.writers.has(this.#setup.writer, sent.sequence) === true;
  }

  async open(watches: LogWatches): Promise<void> {
    const { driver, store } = this.#setup;
    this.replica = await load(this.#setup, this.#owner);
    this.firstVersion = this.replica.settledVersion || this.replica.version;
    if (driver.closed) throw closedError();
    this.#display.show(this.replica, false);
    const forget = driver.onClose(() => this.#stop(closedError()));
    const unfollow = watches.follow(store, {
      push: (entry) => this.#push(entry),
      read: () => this.#catchUp(),
      onStatus: (isWatched) => {
        this.#isWatched = isWatched;
        this.show();
      },
    });
    this.#release = () => {
      forget();
      unfollow();
    };
    this.show();
    await this.upkeep.start(this.#display.addsFields).catch((error: unknown) => {
      const cause = this.error ?? error;
      this.#stop(copyClosed());
      throw cause;
    });
    if (this.#stopped !== null) throw this.#stopped;
  }

  call(request: Request): Promise<Answer> {
    const send = (traceparent: string | undefined): Promise<Answer> => this.#call(request, traceparent);
    return this.#options.telemetry.measure(this.#setup.store.name, request.method, send);
  }

  #call(
    { method, args, tag, timeout, isOptimistic }: Request,
    traceparent: string | undefined,
  ): Promise<Answer> {
    return new Promise((resolve, reject) => {
      if (this.#stopped !== null || this.#closing !== null) throw this.#stopped ?? copyClosed();
      const outcome =
        tag && this.replica.runner.replies.find(identified(tag[0], method, args), this.replica.time);
      if (outcome) return resolve({ outcome, isSkipped: true });
      const predicted = isOptimistic ? this.#prediction() : null;
      const deadline = this.#setup.driver.clock.now() + timeout;
      const call = { method, args, tag, predicted, traceparent, deadline, resolve, reject };
      this.#sender.add(call);
      if (isOptimistic && this.error === null && this.#display.predict(call)) this.#notify();
    });
  }

  async sync(): Promise<void> {
    await this.#catchUp();
    if (this.error !== null) throw this.error;
  }

  /** For linearizable reads. A replica that is behind goes on, or stops, once the earlier entries are settled. */
  async syncState(): Promise<void> {
    const { driver, store, classes } = this.#setup;
    const deadline = driver.clock.now() + this.#options.timeout;
    for (await this.sync(); this.replica.isBehind; await this.sync()) {
      const [{ version }, [own]] = [this.replica, classes];
      if (version > own.version) throw outdated(store.name, version, own.version);
      if (driver.clock.now() >= deadline) throw new KvorumError("timeout");
      await driver.sleep(POLL_MS);
    }
  }

  close(): Promise<void> {
    return (this.#closing ??= (async () => {
      await this.#sender.drain(this.#setup.driver.clock.now() + this.#options.timeout);
      if (this.error === null) await this.upkeep.finish(this.#options.isShared);
      this.#stop(copyClosed());
    })());
  }

  async append(encode: () => Outgoing | null, { isForced = true, onRefused }: Appending = {}): Promise<void> {
    const { driver, store } = this.#setup;
    const deadline = driver.clock.now() + this.#options.timeout;
    for (let mustRead = !this.#isWatched; ; mustRead = true) {
      if (mustRead || this.#needsLoad || this.error !== null) await this.sync().catch(refuseAsUnsent);
      if (driver.clock.now() >= deadline)
        throw new KvorumError("overloaded", `This copy does not catch up with the log of "${store.name}".`);
      // A copy that has stopped since the read has told its callers that nothing was sent.
      if (this.#needsLoad || this.error !== null) continue;
      const { replica } = this;
      const after = replica.id;
      const value = encode();
      if (value === null) return;
      const appended = store
        .append(after, value, isForced)
        .then((entries) => this.#take(replica, after, entries));
      this.#appending.push(appended);
      try {
        await appended;
        if (this.#needsLoad) this.#catchUp().catch(ignore);
        return;
      } catch (error) {
        if (!isConflict(error)) throw error;
        onRefused?.();
      } finally {
        void this.#appending.splice(this.#appending.indexOf(appended), 1);
      }
    }
  }

  bare<R>(work: () => R): R {
    this.#display.clear();
    try {
      return work();
    } catch (error) {
      // The work may have stopped halfway.
      this.#needsLoad = true;
      throw error;
    } finally {
      this.#display.show(this.replica, this.error === null);
    }
  }

  show(): void {
    if (this.#divergence.error !== null && this.#stopped === null) return this.#stop(this.#divergence.error);
    const { replica, error, status } = this;
    const exists = replica.id !== BEGINNING;
    this.#hasExisted ||= exists && !this.#options.isShared;
    this.#deleted = this.#hasExisted && !exists ? (this.#deleted ?? deleted(this.#setup.store.name)) : null;
    try {
      this.#display.show(replica, (this.#stopped ?? this.#problem ?? this.#deleted) === null);
    } catch (failure) {
      if (this.#stopped === null) return this.#stop(errorFrom(failure));
    }
    this.error = this.#stopped ?? this.#problem ?? this.#deleted;
    this.status = this.#stopped ? "closed" : this.#isWatched && !this.#problem ? "live" : "offline";
    if (this.error === null && !this.#needsLoad) {
      this.#recorder.review();
      this.upkeep.review();
    }
    if (this.error !== null && this.error !== error && codeOf(this.error) !== "aborted")
      this.#tell(this.error);
    // A page that got the effect of its call before the outcome would show it twice, with its prediction.
    const hasChanged =
      this.#display.changes !== this.#shownChanges && !(this.#options.isShared && this.isAhead);
    if (hasChanged || this.error !== error || this.status !== status) this.#notify();
  }

  warn(error: unknown): void {
    const isExpected = isTransient(error) || EXPECTED_CODES.includes(codeOf(error) ?? "");
    if (!isExpected && error !== this.error) this.#tell(error);
  }

  #undoTentativeRuns(): void {
    if (this.replica.hasTentativeRuns) this.bare(() => this.replica.undoTentativeRuns());
  }

  #push(entry: LinkedEntry): boolean {
    if (this.#loading !== null) return false;
    const { id } = this.replica;
    if (entry.previous !== id) return entry.id === id || precedes(entry.id, id);
    this.#take(this.replica, id, [entry]);
    return !this.#needsLoad;
  }

  /** Applies what is new among the entries after `after`. Returns whether the replica has all of them now. */
  #take(replica: Replica<T>, after: string, entries: readonly LinkedEntry[]): boolean {
    if (replica !== this.replica || this.#needsLoad || this.#stopped !== null) return false;
    const known = replica.id === after ? 0 : entries.findIndex(({ id }) => id === replica.id) + 1;
    if (known === 0 && replica.id !== after) return precedes(entries.at(-1)?.id ?? after, replica.id);
    if (known === entries.length) return true;
    this.#display.clear();
    try {
      for (let at = known; at < entries.length && !replica.isSuperseded; at++) replica.apply(entries[at]!);
    } catch {
      // Loading finds a way around the entry, or reports it.
      this.#needsLoad = true;
    }
    const { obstacle } = replica;
    if (replica.isOverwritten) this.#divergence.onOverwritten();
    if (codeOf(obstacle) === "outdated" && !(obstacle instanceof MissingState)) {
      // Unless the sent calls are before the new version's first entry, every copy skips them.
      this.#stop(obstacle!, !this.isAhead);
    }
    this.#needsLoad ||= obstacle !== null || replica.isSuperseded;
    this.show();
    return true;
  }

  /** Resolves once the replica has all entries that the log had when this was called. */
  #catchUp(): Promise<void> {
    return (this.#nextRead ??= this.#reading.then(() => {
      this.#nextRead = null;
      const read = this.#read();
      this.#reading = read.catch(ignore);
      return read;
    }));
  }

  async #read(): Promise<void> {
    try {
      for (let isDone = false; !isDone && this.#stopped === null;)
        isDone = this.#needsLoad ? await this.#load() : await this.#readPage();
      this.#problem = null;
    } catch (failure) {
      const error = errorFrom(failure);
      const code = codeOf(error);
      if (code === "outdated") this.#stop(error);
      else if (!isTransient(error) && code !== "wrong-shard" && error.message !== this.#problem?.message)
        this.#problem = error;
      throw error;
    } finally {
      this.show();
    }
  }

  async #readPage(): Promise<boolean> {
    const { replica } = this;
    const after = replica.id;
    const page = await this.#setup.store.entriesAfter(after);
    if (page !== null) return this.#take(replica, after, page.entries) && page.isLast && !this.#needsLoad;
    // The reply to an append has all entries up to its calls, and so their outcomes. A snapshot does not.
    await Promise.allSettled(this.#appending);
    this.#needsLoad ||= replica.id === after;
    return false;
  }

  async #load(): Promise<true> {
    await Promise.allSettled(this.#appending);
    const found: Parameters<ReplicaOwner["onSettled"]>[] = (this.#loading = []);
    try {
      const replica = await load(this.#setup, this.#owner);
      if (this.#stopped !== null) return true;
      this.#display.clear();
      this.replica = replica;
      this.#needsLoad = false;
      this.#problem = null;
    } finally {
      this.#loading = null;
    }
    for (const settled of found) this.#sender.onSettled(...settled);
    this.show();
    return true;
  }

  /** Each prediction of a call gets the same time and random numbers, so that a rebase does not flicker. */
  #prediction(): () => CallContext {
    const { driver, store } = this.#setup;
    const [now, seed] = [Math.floor(driver.clock.wall?.() ?? this.replica.time), driver.random.next()];
    return () => callContext(store.name, now, seed);
  }

  #notify(): void {
    this.#shownChanges = this.#display.changes;
    this.revision++;
    const report = (error: unknown): void => this.#tell(error);
    this.#turns.tell(this.listeners, (listener) => inCleanContext(() => notify(listener, report)));
  }

  /** Later, so that the handler does not find the copy between two steps. */
  #tell(error: unknown): void {
    notifyLater(() => this.#options.onError(errorFrom(readable(error))));
  }

  #stop(error: Error, areCallsSkipped = false): void {
    if (this.#stopped !== null) return;
    this.#stopped = error;
    this.#release();
    this.upkeep.stop();
    this.#recorder.stop();
    this.#sender.stop(error, areCallsSkipped);
    this.show();
  }
}
