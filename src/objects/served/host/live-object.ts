/**
 * An object at its owner, for as long as the directory's token lasts. It loads the object, and moves its tasks
 * from the queue through the runner and the commit queue to their answers. Its memory and its ownership change
 * independently, since it may have to leave at any time. What lasts only as long as one load is in its `Activation`.
 *
 * ```
 *                        a task comes            claimed
 *   memory    unloaded ───────────────▶ loading ─────────▶ loaded, with an activation
 *                ▲                         │ failed           │ a commit failed, or another server has written
 *                └─────────────────────────┴──────────────────┘
 *
 *   ownership serving ── stop ──▶ leaving ── the last commit has ended ──▶ gone
 *                └── one of its own steps has thrown, or it stops while idle ──┘
 * ```
 */
import { AGAIN, type Answer, isFollowing, refusal } from "../../../api/objects/messages.ts";
import { NotMineError } from "../../../client/directory/errors.ts";
import { RETRY_MS } from "../../../client/directory/remote.ts";
import { isClosedKey } from "../../../client/machine/outcome.ts";
import { notify } from "../../../client/user-code.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { invariant } from "../../../core/assert.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import { recordOf, refusal as ofTheCall } from "../../state/errors.ts";
import type { WorkMemory } from "../background/runner.ts";
import { UNOWNED } from "../caller/targets.ts";
import { ComputedResults } from "../computed/results.ts";
import { CrashGuard } from "../crashes/crash-guard.ts";
import { PausedError } from "../owner/paused-error.ts";
import { failed, positioned } from "../network/answers.ts";
import { needsEntry } from "../owner/schedule-runner.ts";
import { ObjectSockets } from "../sockets/object-sockets.ts";
import type { SocketIndex } from "../sockets/socket-index.ts";
import type { ObjectSocket } from "../base/socket.ts";
import type { Backend } from "../base/backend.ts";
import { type CommitListener, CommitQueue, type Ended } from "../owner/commit-queue.ts";
import { type FirstRead, readFirst } from "../storage/first-read.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import { ObjectStore, OutdatedError } from "../owner/store.ts";
import type { OpenStreams } from "../streams/streams.ts";
import type { ObjectTables } from "../owner/tables/tables.ts";
import type { ReportThrottle } from "../../classes/telemetry/report-throttle.ts";
import type { HostServices, OwnedObject } from "../owner/owned-object.ts";
import { Activation } from "./activation.ts";
import { ObjectGrants } from "./grants.ts";
import { EMPTY_WEIGHT } from "../capacity/heap-estimate.ts";
import type { Resident } from "../capacity/memory.ts";
import { serveReads } from "./reads.ts";
import type { Run } from "../owner/run.ts";
import { TaskRunner } from "./runner.ts";
import { TaskQueue } from "../owner/task-queue.ts";
import { type CallTask, isUnawaited, methodOf, type Task } from "../owner/tasks.ts";
import { type Wait, WAITS } from "../owner/waits.ts";

/** The indexes wake an object several times a second. One that has failed to load waits this long. */
const RELOAD_PAUSE_MS = 10_000;
/** The same for one that a restore has closed. Its timers are late by at most this much afterwards. */
const CLOSED_PAUSE_MS = 3000;
const HAS_LEFT = "its object has left the server";

const NO_NEEDS = { slot: false, load: false, timer: false };

type Host = HostServices & {
  readonly loadReports: ReportThrottle;
  readonly socketIndex: SocketIndex;
  readonly streams: OpenStreams;
  isPinned(name: string): boolean;
  /** Gives up an object to free its memory, unless something pins it. */
  evict(object: LiveObject): boolean;
  onLoadRefused(object: LiveObject): void;
};

export class LiveObject implements OwnedObject, CommitListener, Resident {
  readonly name: string;
  readonly host: Host;
  readonly store: ObjectStore;
  readonly crashes: CrashGuard;
  /** Set shortly before the end of loading, while its parts resume their work. */
  activation: Activation | null = null;
  workMemory: WorkMemory | null = null;
  /** For the first load: the object had no owner, and this read may have run beside its assignment. */
  wasAsleep = false;
  earlyRead: Promise<FirstRead> | null = null;
  upkeepRefusedAt: Millis = -Infinity;
  weight = 0;
  previous: Resident | null = null;
  next: Resident | null = null;
  readonly #token: number;
  #queue: TaskQueue | null = null;
  #runner: TaskRunner | null = null;
  #commitQueue: CommitQueue | null = null;
  #connections: ObjectSockets | null = null;
  #grants: ObjectGrants | null = null;
  #isLoading = false;
  #ownership: "serving" | "leaving" | "gone" = "serving";
  /** The indexes do not load the object before this time. */
  #reloadAt: Millis | null = null;
  /** The only task of a commit that was refused, and the version of the hash that the commit expected. */
  #suspect: { readonly task: Task; readonly error: Error; readonly version: number } | null = null;
  /** Tells `stop` that the object has left. */
  #onGone: (() => void) | null = null;

  constructor(host: Host, name: string, token: number) {
    this.name = name;
    this.host = host;
    this.#token = token;
    this.crashes = new CrashGuard(this);
    this.store = new ObjectStore(host, name);
  }

  // These parts are made on first use, and `compact` drops them. Only an open task may keep one across an await.

  get queue(): TaskQueue {
    return (this.#queue ??= new TaskQueue(this));
  }

  get runner(): TaskRunner {
    return (this.#runner ??= new TaskRunner(this));
  }

  get commitQueue(): CommitQueue {
    return (this.#commitQueue ??= new CommitQueue(this.store, this));
  }

  get connections(): ObjectSockets {
    return (this.#connections ??= new ObjectSockets(this.host, this.name));
  }

  get grants(): ObjectGrants {
    return (this.#grants ??= new ObjectGrants(this));
  }

  get loaded(): LoadedState | null {
    return this.activation?.loaded ?? null;
  }

  get tables(): ObjectTables | null {
    return this.activation?.tables ?? null;
  }

  get waitingCalls(): number {
    return this.#queue?.waitingCalls ?? 0;
  }

  /** Whether background work runs, or an ending is about to. */
  get hasWorkToFinish(): boolean {
    const schedule = this.loaded?.schedule;
    return (
      this.activation?.background?.isRunning === true ||
      schedule?.timers.pendingEndings.some(({ name }) => !schedule.waiting.get("timer", name)) === true
    );
  }

  beginHeldWork(): void {
    this.guard(() => this.activation?.background?.beginRound());
  }

  /** Whether a load, a commit or a step of a trigger is under way. */
  get #isBusy(): boolean {
    return (
      this.#isLoading || this.#commitQueue?.isIdle === false || this.activation?.triggers?.hasTurn === true
    );
  }

  get isInUse(): boolean {
    return (this.#runner?.running ?? null) !== null || this.host.isPinned(this.name);
  }

  /** Work that only waits for a slot is stored, and the index brings the object back for it. */
  evict(): boolean {
    if (this.activation?.scheduled?.isFanningOut === true) return false;
    const hasTasks = this.#queue?.isIdle === false && this.#grants?.awaits("slot") !== true;
    return !hasTasks && !this.#isBusy && this.#grants?.has("slot") !== true && this.host.evict(this);
  }

  /** Without tasks, frees what the next one can make again with neither a read nor the class's code. */
  compact(): void {
    if (this.#queue?.isIdle === false || this.#isBusy || (this.#grants?.has("slot") && this.#needsSlot)) {
      // A read may end without another step of the object.
      if (this.#ownership === "serving") this.host.active.add(this);
      return;
    }
    this.#returnGrants();
    invariant(this.#grants?.isEmpty !== false, "An idle object has a grant.");
    this.#queue = this.#commitQueue = this.#grants = null;
    if (this.#runner?.running === null) this.#runner = null;
    if (this.#runner === null) this.activation?.compact();
    if (this.#connections?.isIdle) this.#connections = null;
    this.store.compact();
  }

  /** The bulkhead, through which work for this object starts. `task` is blamed if the step throws or rejects. */
  guard(step: () => unknown, task?: Task): void {
    notify(step, (error) => this.onBroken(error, task));
  }

  /** Any part may be halfway through a change. So none commits or answers again, and a new object takes over (SV4). */
  onBroken(cause: unknown, culprit = this.runner.running?.task): void {
    const { host, name, runner } = this;
    const problem = `${JSON.stringify(name)} of "${this.keyspace}" is loaded again after an error: ${recordOf(cause).message}`;
    host.report(new Error(problem, { cause }), name, culprit && methodOf(culprit));
    if (this.commitQueue.isClosed) return;
    this.commitQueue.close();
    runner.requeue();
    const successor = this.#ownership === "serving" ? host.renew(name, this.#token) : null;
    this.#ownership = "gone";
    this.#onGone?.();
    this.guard(() => this.queue.handOver(successor && successor.queue, culprit, problem));
    successor?.resume();
    // Later, since the step may still be on the stack.
    queueMicrotask(() => this.guard(() => this.abandon("its object is loaded again after an error")));
    queueMicrotask(() => this.guard(() => this.#turnAway(AGAIN)));
    queueMicrotask(() => this.guard(() => this.#returnGrants()));
  }

  add(task: Task): void {
    this.guard(() => {
      if (task.kind === "due") this.grants.adoptSlot(task);
      const open = this.queue.add(task);
      if (open?.kind === "call") this.runner.breakCircle(open);
      if (open?.kind === "call" && open !== task) this.activation?.followers?.onRepeated(open);
    }, task);
    if (this.#grants?.awaits("slot") === true && !isUnawaited(task)) this.#grants.takeSlot();
    this.resume();
  }

  /**
   * Starts no further call, and resolves when the running one has ended and all are committed. A compacted object
   * stops at once and returns null. It makes none of its parts again, since a server may lose all objects together.
   */
  stop(isHandover: boolean): Promise<void> | null {
    if (
      (this.#queue ??
        this.#commitQueue ??
        this.#runner ??
        this.#connections ??
        this.activation?.generators ??
        null) === null
    ) {
      this.#ownership = "gone";
      this.guard(() => this.unload(HAS_LEFT));
      return null;
    }
    if (isHandover) this.connections.onMoving(this.queue.waiting, this);
    this.activation?.generators?.interruptAll(HAS_LEFT);
    return new Promise((resolve) => {
      this.#ownership = "leaving";
      this.#onGone = resolve;
      if (this.#grants?.awaits("slot") === true) this.#grants.takeSlot();
      this.resume();
    });
  }

  /** Gives up the running method without a reply, so that the next owner runs it again. */
  abandon(why = "its server was closed"): void {
    this.unload(why);
    this.runner.abort(new KvorumError("aborted", `The method was given up, because ${why}.`));
  }

  // For runs and reads

  get keyspace(): string {
    return this.host.names.keyspace;
  }

  get backend(): Backend {
    return this.host;
  }

  get endingNow(): string | undefined {
    return this.#runner?.endingNow;
  }

  keepTime(run: Run): void {
    if (this.#runsTimer) this.grants.takeSlot();
    this.guard(() => this.runner.keepTime(run));
    this.guard(() => this.#returnGrants());
  }

  /** Reading rows is part of loading, so a timer holds a slot meanwhile. */
  paceRead<R>(read: Promise<R>): Promise<R> {
    if (!this.#runsTimer) return read;
    const { grants } = this;
    grants.takeSlot();
    grants.reads++;
    return read.finally(() => {
      grants.reads--;
      this.guard(() => this.#returnGrants());
    });
  }

  /** A timer has ended that gave up its slot while it awaited. Generators and background work share its commit. */
  paceCommit(): void {
    if (this.#ownership === "serving" && !this.activation?.generators && !this.activation?.background)
      this.grants.delayCommit();
  }

  sockets(): readonly ObjectSocket[] {
    return this.connections.open;
  }

  waiters(): readonly string[] {
    return this.queue.waiters(this.runner.running?.task);
  }

  committed(): Promise<boolean> {
    this.activation?.generators?.commitOpen();
    return this.loaded === null ? Promise.resolve(false) : this.commitQueue.committed();
  }

  /** Has reads begin again. */
  retry(reads: readonly CallTask[]): void {
    const now = this.host.caller.driver.clock.now();
    for (const task of reads) {
      if (task.deadline > now) this.queue.admit(task);
      else this.queue.settle(task, null);
    }
    this.resume();
  }

  /** Judges the tasks anew that were set aside, since the reason of one may have passed. */
  takeBack(): void {
    const tasks = this.queue.takeAside();
    this.queue.putBack(tasks.filter((task) => !isRead(task)));
    this.retry(tasks.filter(isRead));
  }

  /** Does what can be done now. Whatever delays a task calls this when it no longer does. */
  resume(): void {
    this.host.active.add(this);
    this.guard(() => this.#advance());
    this.weigh();
    if (this.#grants !== null) this.guard(() => this.#returnGrants());
  }

  weigh(): void {
    const results = ComputedResults.of(this.loaded?.state.graph);
    results?.checkRows(this.tables?.revisions.latest);
    const weight = EMPTY_WEIGHT + (this.loaded?.size ?? 0) + (results?.weight ?? 0);
    this.host.scheduler.memory.touch(this, this.#grants?.awaits("load") === true ? 0 : weight);
  }

  shrink(): void {
    ComputedResults.of(this.loaded?.state.graph)?.clear();
    this.weigh();
  }

  // Grants

  /** The one place where an object returns grants. What it needs follows from its state, so none can be forgotten. */
  #returnGrants(needsSlot = this.#needsSlot): void {
    const grants = this.#grants;
    if (grants === null) return;
    if (this.#ownership === "gone") return grants.keepOnly(NO_NEEDS);
    const wantsLoad = this.#ownership === "serving" && this.queue.length > 0 && grants.awaits("load");
    // A load counts until its first method has begun, which may fill the object.
    const load = wantsLoad || this.#isLoading || this.#queue?.wait === WAITS.slice;
    grants.keepOnly({ slot: needsSlot, load, timer: this.#runsTimer });
  }

  get #runsTimer(): boolean {
    return this.#runner?.running?.task.kind === "timer";
  }

  /** A method that awaits needs no slot. A timer that is due keeps the one with which its object was loaded. */
  get #needsSlot(): boolean {
    if (this.#isBusy || this.#grants?.reads) return true;
    return (
      this.runner.running === null && (this.queue.length > 0 || this.activation?.scheduled?.isDue === true)
    );
  }

  #advance(): void {
    const { queue, commitQueue, runner } = this;
    if (this.activation !== null) this.#serveReads(this.activation);
    queue.wait = null;
    while (runner.running === null && !this.#isLoading) {
      if (this.#ownership !== "serving") {
        const { isEmpty, admitsCall } = commitQueue;
        const last =
          admitsCall && this.loaded !== null && this.connections.nextBeforeMove(queue.calls, isEmpty);
        if (!last) return isEmpty && !this.connections.delaysMove ? this.#leave() : undefined;
        if (this.#isObsolete(last)) queue.drop(last);
        else this.#start(last, this.#longWaitOf(last));
        continue;
      }
      if (queue.length === 0) return;
      queue.wait = this.#waitOfAll();
      if (queue.wait !== null) return;
      if (commitQueue.isEmpty && (this.loaded?.state.graph.needsReload === true || this.store.mayExpire))
        this.unload("its object is loaded again");
      else if (this.#grants?.isLoadOvertaken === true && commitQueue.isEmpty) this.unload("the heap is full");
      if (this.activation === null) return this.guard(() => this.#load());
      queue.wait = this.#startNext(this.activation);
      if (queue.wait !== null) return;
    }
  }

  #serveReads(activation: Activation): void {
    const reads = activation.scheduled?.delaysReads === true ? null : this.queue.takeReads();
    if (reads === null) return;
    if (
      this.#token === UNOWNED &&
      (activation.loaded.schedule?.timers.next?.at ?? Infinity) <= this.host.time()
    ) {
      // Only an owner can run the timer, and the readers' next look-up makes one.
      for (const task of reads) this.queue.settle(task, AGAIN);
      return this.unload("a timer of its object is due");
    }
    const free = reads.filter((task) => this.#admitsRead(task));
    this.guard(() => serveReads(activation, free));
    // Afterwards, since it unloads the object if it finds that the lease has run out.
    this.host.use(this.name);
  }

  /** Takes one task out of the queue, or returns why the queue waits. */
  #startNext({ scheduled, generators, triggers }: Activation): Wait | null {
    const task = this.queue.next(scheduled, generators);
    if (task === undefined) return this.queue.length === 0 ? null : WAITS.generator;
    if (this.#isObsolete(task)) {
      this.queue.drop(task);
      return null;
    }
    // What generators have left open commits first, and its triggers may then hold the commit open (TG2).
    generators?.commitOpen();
    if (triggers?.isHolding === true) return WAITS.commit;
    const wait = this.#waitOf(task);
    if (wait !== null && !wait.isLong) return wait;
    this.#start(task, wait);
    return null;
  }

  #start(task: Task, wait: Wait | null): void {
    invariant(!this.#isLoading && this.activation !== null, "A task starts in an object that is not loaded.");
    invariant(this.runner.running === null, "A task starts while a method of its object runs.");
    this.queue.take(task);
    if (wait === null) this.guard(() => this.runner.start(task, this.activation!), task);
    else this.#setAside(task, wait);
  }

  // Waiting

  #waitOfAll(): Wait | null {
    const { commitQueue } = this;
    if (this.activation?.triggers?.hasTurn === true) return WAITS.trigger;
    if (!commitQueue.admitsCall) return WAITS.commit;
    if (this.#token !== UNOWNED && !this.host.use(this.name)) return WAITS.lease;
    if (this.loaded?.state.graph.needsReload === true && !commitQueue.isEmpty) return WAITS.commit;
    const mayBePaced = this.queue.isUnawaited || this.#grants?.awaits("slot") === true;
    if (mayBePaced && this.grants.delaysTasks()) return WAITS.slot;
    return this.loaded !== null && !this.host.scheduler.askTime(this) ? WAITS.slice : null;
  }

  /** The crash guard comes last, since it marks the task as running. */
  #waitOf(task: Task): Wait | null {
    if (this.connections.delays(task, this)) return WAITS.socket;
    if (task.kind === "call" && task.key !== null && task.key.value === undefined) return WAITS.key;
    if ((task.kind === "call" || task.kind === "timer") && this.host.deploys.delays(task, this))
      return WAITS.release;
    return this.#longWaitOf(task) ?? this.crashes.waitOf(task);
  }

  #longWaitOf(task: Task): Wait | null {
    return this.tables?.waits.waitOf(task) ?? this.queue.waitBehind(task);
  }

  /** Reads have no queue, so any wait sets them aside. */
  #admitsRead(task: CallTask): boolean {
    const wait = this.crashes.waitOf(task);
    if (task.verdict instanceof PausedError)
      this.queue.settle(task, failed(task.verdict.code, task.verdict.message));
    else if (wait !== null) this.#setAside(task, wait);
    else return true;
    return false;
  }

  #setAside(task: Task, wait: Wait): void {
    this.queue.setAside(task, wait, () => this.takeBack());
    if (wait.isLong) this.crashes.clear(task, false);
    if (wait.cause !== undefined)
      this.activation!.scheduleRunner.onWaiting(task, { cause: wait.cause, reason: wait.reason });
  }

  #isObsolete(task: Task): boolean {
    if (task.kind === "call") return task.deadline <= this.host.caller.driver.clock.now();
    return this.activation!.scheduleRunner.isObsolete(task) || this.connections.isObsolete(task);
  }

  // Commits

  onCommitted(committed: readonly Ended[]): void {
    // Further work that nobody awaits has to wait for its turn again.
    if (this.#grants?.has("slot") && this.commitQueue.isEmpty && !this.#grants.reads)
      this.#returnGrants(false);
    this.tables?.revisions.onCommitted();
    if (this.loaded?.isBlank === false) this.host.deploys.onStored(this.name);
    for (const { task, answer, progress } of committed) {
      this.connections.onCommitted(task);
      if (task.kind === "due" && !needsEntry(task.id, progress))
        this.host.dueIndex.remove({ object: this.name, id: task.id });
      this.queue.settle(task, task.kind === "call" ? positioned(answer, progress.calls) : null);
    }
    // After the replies, so that a page does not show a call's predicted effect beside its real one.
    this.activation?.followers?.onCommitted();
    this.activation?.feeds?.onCommitted();
    if (this.tables?.waits.update(this.tables.revisions.latest.stored)) this.takeBack();
    else this.resume();
    // An upgrade visits all objects, whose states need not fit into memory together.
    if (committed.every(isUpgrade) && this.#isUnused) this.unload("its object was upgraded");
  }

  get #isUnused(): boolean {
    const hasTasks = this.queue.length > 0 || this.runner.running !== null || !this.commitQueue.isEmpty;
    return !hasTasks && this.activation?.isUnused !== false && this.sockets().length === 0;
  }

  onFailed(error: Error, tasks: readonly Task[], sole: Task | null): void {
    const isRefused = !isTransient(error);
    if (isRefused) this.tables?.upkeep.onRefused(error, tasks);
    this.unload(`a commit failed (${error.message})`);
    this.#suspect = isRefused && sole !== null ? { task: sole, error, version: this.store.version } : null;
    if (isRefused && sole === null && !isConflict(error)) this.commitQueue.separate(tasks.length);
    if (!isRefused) for (const task of tasks) if (task.kind === "call") task.isInDoubt = true;
    this.queue.putBack(tasks.filter(({ kind }) => kind !== "step"));
    this.resume();
  }

  // Loading

  /** `why`: for the callers of its streams. */
  unload(why: string): void {
    const { activation } = this;
    this.activation = null;
    this.#queue?.putBack([...this.#queue.takeAside(), ...(this.#queue.takeReads() ?? [])]);
    this.#runner?.requeue();
    activation?.close(why);
  }

  async #load(): Promise<void> {
    const { driver } = this.host.caller;
    const { waiting } = this.queue;
    if (driver.clock.now() < (this.#reloadAt ?? -Infinity) && waiting.every(isFromIndex))
      return this.#turnAway(AGAIN);
    if (this.#token !== UNOWNED && this.host.deploys.placement.delaysLoad(this)) {
      this.queue.wait = WAITS.release;
      return;
    }
    if (this.grants.delaysLoad()) {
      this.queue.wait = WAITS.memory;
      return;
    }
    invariant(!this.#isLoading && this.activation === null, "An object is loaded twice.");
    this.#isLoading = true;
    const { wasAsleep } = this;
    this.wasAsleep = false;
    const first = this.earlyRead ?? readFirst(this.host, this.name);
    this.earlyRead = null;
    try {
      const { loaded, version, isDeleted } = await this.store.load(
        {
          token: this.#token,
          first,
          wasAsleep,
          onlyReads: waiting.every(needsNoClaim),
          willCommit: !waiting.every(isRead),
          beforeDecoding: (stored) => this.grants.awaitDecoding(stored),
        },
        (blank) => this.queue.dueDeletion(blank),
        this.crashes.beforeLoad(this.#token !== UNOWNED, first, wasAsleep),
      );
      this.#onLoaded(loaded, version);
      if (isDeleted) this.#onDeleted();
    } catch (error) {
      if (this.loaded !== null) throw error;
      if (error instanceof PausedError) this.#onPaused(error);
      else if (isClosedKey(error)) this.#onClosed();
      else if (isTransient(error) || isConflict(error)) {
        await driver.sleep(RETRY_MS);
        this.queue.admitAgain();
      } else await this.#onUnloadable(error);
    }
    this.#isLoading = false;
    // Another attempt has to wait for its turn again.
    if (this.loaded === null) this.#returnGrants();
    this.resume();
  }

  refuseLoad(answer: Answer): void {
    this.#turnAway(answer);
    this.#returnGrants();
    this.host.onLoadRefused(this);
  }

  #onLoaded(loaded: LoadedState, version: number): void {
    // If nobody has written the hash meanwhile, the commit was refused for what the call itself wrote.
    if (this.#suspect?.version === version) this.#failRefused(this.#suspect.task, this.#suspect.error);
    const refused = this.#suspect?.task;
    this.#suspect = null;
    const activation = (this.activation = new Activation(this, loaded));
    if (this.#token === UNOWNED) return this.queue.admitAgain();
    if (loaded.wasMigrated) this.host.deploys.onStored(this.name);
    this.tables?.upkeep.resume();
    this.queue.putBack(this.connections.onLoaded(loaded));
    this.queue.admitAgain();
    activation.resume();
    if (refused?.kind === "step") activation.triggers?.onRefused(refused);
  }

  /**
   * The loaded state is empty. The indexes must not load another at once, since the constructor may end the process.
   */
  #onDeleted(): void {
    this.#reloadAt = this.host.caller.driver.clock.now() + RELOAD_PAUSE_MS;
    this.unload("its object was deleted");
  }

  #failRefused(task: Task, error: Error): void {
    if (!(error instanceof KvorumError)) task.verdict = error;
    else if (task.verdict === null || task.kind !== "call" || task.isInDoubt || !this.queue.remove(task))
      task.verdict = ofTheCall(error);
    else {
      // Not even its failure can be stored, as for a new object in a full keyspace.
      task.hasRun = false;
      this.queue.settle(task, refusal(error));
    }
  }

  /** A restore may close thousands of objects for long, so their tasks wait at their callers and in the indexes. */
  #onClosed(): void {
    this.#reloadAt = this.host.caller.driver.clock.now() + CLOSED_PAUSE_MS;
    this.#turnAway(AGAIN);
  }

  /** Callers repeat what can wait for the end of the pause. */
  #onPaused(pause: PausedError): void {
    this.connections.dropAll("moved");
    this.queue.turnAway((task) => {
      const fails =
        task.kind === "call" && !isFollowing(task.request.kind) && !pause.isWaitedOutBy(task, this.host);
      return fails ? refusal(pause) : AGAIN;
    });
  }

  async #onUnloadable(error: unknown): Promise<void> {
    const { host, name } = this;
    if (this.#token === UNOWNED) return this.#turnAway(AGAIN);
    this.#reloadAt = host.caller.driver.clock.now() + RELOAD_PAUSE_MS;
    const moves = error instanceof OutdatedError && (await host.deploys.handOn(name, error.version));
    if (moves || error instanceof NotMineError || host.caller.driver.closed) return this.#turnAway(AGAIN);
    const { code, hint } = error instanceof KvorumError ? error : new KvorumError("invalid-value");
    const detail = `${JSON.stringify(name)} of "${this.keyspace}" cannot be loaded. ${recordOf(error).message}`;
    const reason = Object.assign(new KvorumError(code, detail, hint), { cause: error });
    // A version that no server has is one problem, however many objects have it.
    const problem = error instanceof OutdatedError ? error.message : detail;
    if (host.loadReports.admits(problem, host.caller.driver.clock.now())) host.report(reason, name);
    this.#turnAway(refusal(reason));
  }

  #turnAway(answer: Answer): void {
    this.connections.dropAll(answer.kind === "refused" ? "failed" : "moved");
    this.queue.turnAway(() => answer);
  }

  #leave(): void {
    this.unload(HAS_LEFT);
    this.#ownership = "gone";
    this.#onGone?.();
    this.#turnAway(AGAIN);
  }
}

const isUpgrade = ({ task }: Ended): boolean => task.kind === "call" && task.request.kind === "upgrade";

const isRead = (task: Task): task is CallTask => task.kind === "call" && task.isRead;

const isFromIndex = (task: Task): boolean =>
  task.kind === "due" || (task.kind === "socket" && task.connection === null);

/** A follower needs the claim, since it would hear only late of what a former owner still commits. */
const needsNoClaim = (task: Task): boolean =>
  task.kind === "call" && task.isRead && !isFollowing(task.request.kind);

const isConflict = (error: unknown): boolean => error instanceof KvorumError && error.code === "conflict";
