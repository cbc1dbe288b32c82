/** A server's machinery: takes tasks from callers, sockets and alarms, and hands them to its objects. */
import {
  AGAIN,
  type Answer,
  bytesOfText,
  isFollowing,
  readRequest,
  refusal,
  type Request,
  writeAnswerWithPosition,
} from "../../../api/objects/messages.ts";
import { keyOfUser, SERVER_SUFFIX } from "../../../api/objects/served.ts";
import { MAX_EARLY_READ_AGE_MS } from "../../../api/types/directory/limits.ts";
import { userOf } from "../../../api/wire/relay-messages.ts";
import { type Caller, MAX_TIMEOUT_MS } from "../../../client/calls/caller.ts";
import { NotMineError } from "../../../client/directory/errors.ts";
import type { ReleaseReason } from "../../../client/directory/holdings.ts";
import { Lookups } from "../../../client/directory/lookups.ts";
import type { Remote } from "../../../client/directory/remote.ts";
import { Serving } from "../../../client/directory/serving.ts";
import { closedError } from "../../../client/errors.ts";
import type { Names } from "../../../client/schema/names.ts";
import { notifyLater } from "../../../client/process/contexts.ts";
import { notify } from "../../../client/user-code.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { PendingMap } from "../../../core/algorithms/pending-map.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { TimerHandle } from "../../../core/world.ts";
import { retrying } from "../../classes/owned-set.ts";
import type { Definition } from "../../classes/definition.ts";
import type { Backlog } from "../../classes/telemetry/metrics.ts";
import { ReportThrottle } from "../../classes/telemetry/report-throttle.ts";
import { contained, logFailure } from "../../state/calls/floating.ts";
import { UNOWNED } from "../caller/targets.ts";
import { directoryOf } from "../caller/requests.ts";
import { returned } from "../network/answers.ts";
import { Liveness } from "../network/liveness.ts";
import { PeerNetwork } from "../network/network.ts";
import { HEARTBEAT_MS } from "../network/relay-link.ts";
import { checkedName, DEFAULT_CALL_TIMEOUT_MS, MAX_QUEUED_BYTES, type ServerTerms } from "../options.ts";
import { DueIndex } from "../schedule/due-index.ts";
import { ALARM } from "../timers/table.ts";
import { DEFAULT_LIMITS, LIMITS, type Limits } from "../capacity/limits.ts";
import { ServerScheduler } from "../capacity/scheduler.ts";
import { FULL_HEAP_HINT } from "./grants.ts";
import { ServerDrain } from "./drain.ts";
import { DueSearch } from "./due-search.ts";
import { ListChecker } from "../relisting/checker.ts";
import { CLOSE } from "../owner/socket-connection.ts";
import { SocketIndex } from "../sockets/socket-index.ts";
import { Commits } from "../storage/commits.ts";
import { BatchedReads } from "../storage/batched-reads.ts";
import { readFirst } from "../storage/first-read.ts";
import { OpenStreams } from "../streams/streams.ts";
import { uniqueId } from "../unique-id.ts";
import { Deploys } from "../owner/deploys.ts";
import { ObjectError } from "../base/object-error.ts";
import { KeyspaceSecret } from "./keyspace-secret.ts";
import { LiveObject } from "./live-object.ts";
import type { HostServices, OwnedObject } from "../owner/owned-object.ts";
import { RecentCalls } from "../owner/recent-calls.ts";
import { callTask, event, isAwaitedCall, mayBeRefused, methodOf, type Task } from "../owner/tasks.ts";
import { Telemetry } from "../owner/telemetry.ts";
import { CallAdmission } from "./admission.ts";
import { WaitingSweep } from "./waiting-sweep.ts";

/** After a server's death, the objects that are called move first. The others have nobody waiting. */
const SETTLE_DELAY_MS = 500;
/** An object is compacted after one to two such periods without work. */
const COMPACT_AFTER_MS = 1_000;

/**
 * The states that the directory hands over. Both have the next owner load the object at once, since its background work
 * may wait for that owner, and has no caller. The first also tells it that it was chosen on purpose.
 */
const MOVED = "moved";
const DRAINED_WITH_WORK = "drained with work";

const PERMITTED_KINDS: ReadonlySet<string> = new Set(["call", "pull"]);
/** A stamp becomes the object's horizon in the end, so one from the future would refuse the calls of others. */
const MAX_STAMP_LEAD_MS = 2_000;
/** The length of a request's texts together. They are stored with its reply. */
const MAX_TEXT_LENGTH = 2_048;
const RESTAMP: Answer = { kind: "too-old", body: /* @__PURE__ */ bytesOfText("0") };

/** Keeps users with only the role `call` from the replies of others. Returns the request to run, or its refusal. */
function confined(from: string, request: Request, time: () => number): Request | Answer {
  const user = userOf(from);
  if (user === null) return request;
  const { kind = "call", object, method, origin, caller, traceparent = "" } = request;
  // Only the node's word tells whose key it is.
  const idempotencyKey = request.idempotencyKey?.slice(request.idempotencyKey.lastIndexOf("\0") + 1);
  if (!PERMITTED_KINDS.has(kind) || caller !== undefined) {
    const what = caller === undefined ? `A request to ${kind}` : "A call on behalf of a visitor";
    return refusal(new KvorumError("forbidden", `${what} needs the role write, and ${user} may only call.`));
  }
  if (method.length + origin.length + traceparent.length + (idempotencyKey?.length ?? 0) > MAX_TEXT_LENGTH)
    return refusal(
      new KvorumError("too-large", `The names in a call have at most ${MAX_TEXT_LENGTH} characters.`),
    );
  try {
    checkedName(object);
  } catch (error) {
    return refusal(error as KvorumError);
  }
  if (request.stamp > time() + MAX_STAMP_LEAD_MS) return RESTAMP;
  return Object.assign(request, {
    user,
    origin: origin === "" ? "" : `${user}/${origin}`,
    idempotencyKey: idempotencyKey === undefined ? undefined : keyOfUser(user, idempotencyKey),
    timeout: Math.min(request.timeout, MAX_TIMEOUT_MS),
    waiters: [],
    onBehalfOf: undefined,
    sender: undefined,
  });
}

export class ServerHost implements HostServices {
  readonly caller: Caller;
  readonly names: Names;
  readonly definition: Definition;
  readonly directory: Remote;
  readonly commits: Commits;
  readonly dueIndex: DueIndex;
  readonly socketIndex: SocketIndex;
  readonly owners: Lookups;
  readonly versions: BatchedReads;
  readonly loads: BatchedReads;
  readonly streams: OpenStreams;
  readonly deploys: Deploys;
  readonly telemetry: Telemetry;
  readonly scheduler: ServerScheduler;
  /** How many objects were unloaded, and how many loads refused, for lack of memory. */
  readonly shortage = { evicted: 0, refused: 0 };
  readonly recentCalls = new RecentCalls();
  readonly awaitingMethods = new Set<string>();
  readonly methodTimeout: Millis;
  readonly server: string;
  readonly secret: KeyspaceSecret;
  readonly running = new Map<OwnedObject, Millis>();
  readonly drain: ServerDrain;
  active = new Set<OwnedObject>();
  #activeBefore = new Set<OwnedObject>();
  #compactedAt: Millis = 0;
  /** Set by `start`. */
  serving!: Serving;
  /** The sleeping objects that are loaded only to be read. Each read is confirmed as an owner's is. */
  readonly #unowned = new Map<string, LiveObject>();
  /** Those of them that were read since `#unownedAgedAt`. */
  readonly #readLately = new Set<string>();
  #unownedAgedAt: Millis = 0;
  readonly #terms: ServerTerms;
  readonly #limits: Limits;
  readonly #network: PeerNetwork;
  readonly #admission: CallAdmission = new CallAdmission(this);
  readonly #liveness: Liveness;
  readonly #dueSearches: readonly DueSearch[];
  readonly #waitingSweep: WaitingSweep;
  readonly #listChecker: ListChecker | null;
  /** The objects that wait for the next heartbeat before they start a call. */
  readonly #stalled = new Set<string>();
  readonly #objects = new Map<string, LiveObject>();
  /** The tasks of objects that the directory has yet to bring here. */
  readonly #arriving = new PendingMap<string, Task[]>();
  /** The sockets, viewers, streams and long work of each object that has any. */
  readonly #pins = new Map<string, number>();
  readonly #forgetClient: () => void;
  /** Told when the network opens, or why it does not. */
  #opening: ((error?: KvorumError) => void) | null = null;
  #queuedBytes = 0;
  #timer: TimerHandle | null = null;
  readonly loadReports = new ReportThrottle();
  #lastProblem = "";
  #isShutDown = false;

  constructor(
    caller: Caller,
    names: Names,
    definition: Definition,
    terms: ServerTerms & { [LIMITS]?: Limits },
  ) {
    const { driver } = caller;
    this.caller = caller;
    this.names = names;
    this.definition = definition;
    this.directory = directoryOf(caller, names);
    this.dueIndex = new DueIndex(caller, names);
    this.server = `${terms.name}.v${definition.version}.${uniqueId(driver).slice(0, 12)}${SERVER_SUFFIX}`;
    this.secret = new KeyspaceSecret(this);
    this.socketIndex = new SocketIndex(this);
    this.owners = new Lookups(this.directory, { assigns: false });
    this.versions = new BatchedReads(caller, names.keyspace, ".versions");
    this.loads = new BatchedReads(caller, names.keyspace, ".hload");
    this.streams = new OpenStreams(this, terms.streamTimeout);
    const isStreaming = (name: string): boolean => this.streams.isUnderWayIn(name);
    const isWorking = (name: string): boolean => this.#objects.get(name)?.hasWorkToFinish === true;
    this.deploys = new Deploys(this, { isStreaming, isWorking }, (error) => this.#reportOnce(error));
    this.telemetry = new Telemetry(this, terms.trace);
    this.methodTimeout = terms.methodTimeout;
    this.#terms = terms;
    this.commits = new Commits(caller, names.keyspace, this.dueIndex);
    this.#limits = terms[LIMITS] ?? DEFAULT_LIMITS;
    this.scheduler = new ServerScheduler(driver, this.#limits);
    this.#dueSearches = (definition.has(ALARM) ? (["alarm", "wake"] as const) : (["wake"] as const)).map(
      (kind) => new DueSearch(this, kind, (error) => this.#reportOnce(error)),
    );
    this.drain = new ServerDrain(this);
    this.#waitingSweep = new WaitingSweep(this, (error) => this.#reportOnce(error));
    this.#listChecker =
      definition.lists.length === 0 ? null : new ListChecker(this, (error) => this.#reportOnce(error));
    this.#liveness = new Liveness(this, terms, {
      onServers: (others) => this.#network.expect(others),
      onBeat: () => {
        const stalled = [...this.#stalled];
        this.#stalled.clear();
        for (const name of stalled) this.#objects.get(name)?.resume();
      },
      onError: (error) => this.#reportOnce(error),
    });
    this.#network = new PeerNetwork(caller, names, this.server, this.#liveness, {
      onOpen: () => this.#opening?.(),
      onMessage: (from, reader) => {
        const request = readRequest(reader);
        const checked = confined(from, request, () => this.time());
        if ("body" in checked) this.answer(from, request.number, checked);
        else this.#receive(from, checked);
      },
      onError: (error) => (this.#opening === null ? this.#reportOnce(error) : this.#opening(error)),
    });
    this.#forgetClient = driver.onClose(() => {
      this.#opening?.(closedError());
      this.abandonCalls();
      void this.shutDown();
    });
  }

  /** Resolves once callers can find the server. */
  async start(): Promise<void> {
    const { driver, defaultTimeout } = this.caller;
    const { url = `kvorum:${this.server}`, weight = 1, ttl, idle, methodTimeout, onStatus } = this.#terms;
    const { zone = "" } = driver.status();
    // As long as its callers wait, so that a failover does not end a program that is starting.
    const joinTimeout = Math.max(DEFAULT_CALL_TIMEOUT_MS, defaultTimeout);
    const deadline = driver.clock.now() + joinTimeout;
    let timer: TimerHandle | undefined;
    let announced: Promise<void> | undefined;
    // Once for each lease. The first status is told only after `Serving.start` has resolved.
    const announce = (): Promise<void> => (announced ??= this.deploys.announce());
    try {
      await new Promise<void>((resolve, reject) => {
        this.#opening = (error) => (error === undefined ? resolve() : reject(error));
        timer = driver.clock.setTimer(joinTimeout, () =>
          reject(
            new KvorumError("unreachable", `"${this.names.keyspace}" did not answer the server in time.`),
          ),
        );
        if (driver.closed) reject(closedError());
        else this.#tick();
      });
      const passes = (error: unknown): boolean => isTransient(error) && driver.clock.now() < deadline;
      if (this.#listChecker !== null) await this.#listChecker.refuseOldNodes();
      await retrying(driver, () => this.deploys.admit(), passes);
      await retrying(driver, () => this.secret.share(), passes);
      if (this.#listChecker !== null) await retrying(driver, () => this.#listChecker!.start(), passes);
      this.#liveness.start();
      this.serving = await Serving.start(
        this.directory,
        // An object that moves waits for its running method, and for that method's commit.
        { url, name: this.server, weight, zone, ttl, idle, handover: methodTimeout + 2 * defaultTimeout },
        {
          acquired: (name, state) => this.#acquire(name, state),
          released: (name, reason) => this.#release(name, reason),
          status: (status) => {
            if (status === "up") void announce();
            else announced = undefined;
            return contained("onStatus", logFailure, () => onStatus(status));
          },
          error: (error) => this.report(error),
        },
        // The states are in the cluster, so after an outage no object needs to wait for its former server.
        {
          instance: this.server,
          settleDelay: SETTLE_DELAY_MS,
          resumes: false,
          joinTimeout,
          implicitAbove: this.#limits.entriesPerSecond,
          watchedTtl: () => this.#liveness.leaseMs,
        },
      );
    } catch (error) {
      void this.shutDown();
      throw error;
    } finally {
      timer?.cancel();
      this.#opening = null;
    }
    await announce();
  }

  #acquire(name: string, state: unknown): void {
    const { driver } = this.caller;
    if (state === MOVED) this.deploys.placement.onMovedHere(name);
    if (state === MOVED || state === DRAINED_WITH_WORK)
      driver.defer(() =>
        this.take(name, { kind: "due", slot: null, ...event(uniqueId(driver), this.time()) }),
      );
  }

  #release(name: string, reason: ReleaseReason): Promise<string | undefined> | string | undefined {
    const isHandover = reason === "moved" || reason === "drained";
    this.deploys.placement.onReleased(name);
    const live = this.#objects.get(name);
    const work = live?.loaded?.schedule?.work.all.size ?? 0;
    let state: string | undefined;
    if (reason === "moved") state = MOVED;
    else if (reason === "drained" && work > 0) state = DRAINED_WITH_WORK;
    else if (reason === "lost") this.drain.onLost();
    const forget = (): string | undefined => {
      if (live !== undefined) this.#drop(live);
      return state;
    };
    return live?.stop(isHandover)?.then(forget) ?? forget();
  }

  #drop(live: LiveObject): void {
    const { name } = live;
    if (this.#objects.get(name) === live) this.#objects.delete(name);
    if (this.#unowned.get(name) === live) this.#unowned.delete(name);
    this.#readLately.delete(name);
    this.active.delete(live);
    this.#activeBefore.delete(live);
    this.scheduler.memory.remove(live);
  }

  isPinned(name: string): boolean {
    return this.#pins.has(name);
  }

  evict(live: LiveObject): boolean {
    if (this.isPinned(live.name)) return false;
    if (live.loaded !== null) this.shortage.evicted++;
    this.#giveUp(live);
    return true;
  }

  onLoadRefused(live: LiveObject): void {
    this.shortage.refused++;
    // Pages and timers try again by themselves, so nobody else may learn the cause.
    const problem = `Objects of "${this.names.keyspace}" cannot be loaded: the heap is full of objects in use.`;
    this.#reportOnce(new KvorumError("overloaded", problem, FULL_HEAP_HINT));
    this.#giveUp(live);
  }

  #giveUp(live: LiveObject): void {
    if (this.#objects.get(live.name) !== live) return this.#drop(live);
    this.scheduler.memory.remove(live);
    live.guard(() => live.compact());
    this.serving.forget(live.name);
  }

  /** The objects that have been used since they came here. */
  get objects(): ReadonlyMap<string, LiveObject> {
    return this.#objects;
  }

  get arriving(): number {
    return this.#arriving.size;
  }

  isArriving(name: string): boolean {
    return this.#arriving.get(name) !== undefined;
  }

  /** Counts the calls that wait anywhere in this server only now, so that calls pay nothing for it. */
  backlog(): Backlog {
    const counts = new Map<string, number>();
    const add = (name: string, count: number): unknown =>
      count > 0 && counts.set(name, (counts.get(name) ?? 0) + count);
    for (const name of this.#admission.waitingFor()) add(name, 1);
    for (const name of this.#arriving.keys())
      add(name, this.#arriving.get(name)!.filter(isAwaitedCall).length);
    for (const objects of [this.#objects, this.#unowned])
      for (const [name, live] of objects) add(name, live.waitingCalls);
    const { waits, expired } = this.telemetry;
    return { waiting: counts, namesObjects: this.#terms.namesInMetrics === true, waits, expired };
  }

  abandonCalls(): void {
    for (const live of this.running.keys()) live.abandon();
  }

  /** Resolves when the last answers have left. */
  shutDown(): Promise<void> {
    this.#timer?.cancel();
    if (!this.#isShutDown) this.scheduler.close();
    this.#isShutDown = true;
    for (const live of this.#unowned.values()) this.#drop(live);
    this.deploys.stop();
    this.#listChecker?.stop();
    this.drain.close();
    this.streams.close();
    this.#admission.close();
    this.#forgetClient();
    return this.#network.close();
  }

  time(): number {
    return this.#network.time;
  }

  pendingTime(): Promise<void> | null {
    return this.#network.pendingTime();
  }

  use(name: string): boolean {
    if (this.serving.use(name) === undefined) return false;
    if (this.#liveness.isRecent && this.pendingTime() === null) return true;
    this.#stalled.add(name);
    return false;
  }

  renew(name: string, token: number): LiveObject {
    const live = new LiveObject(this, name, token);
    const objects = token === UNOWNED ? this.#unowned : this.#objects;
    if (objects.has(name)) this.scheduler.memory.remove(objects.get(name)!);
    objects.set(name, live);
    this.scheduler.memory.add(live);
    return live;
  }

  pin(name: string): () => void {
    let unpin: (() => void) | null = this.serving.pin(name);
    this.#pins.set(name, (this.#pins.get(name) ?? 0) + 1);
    return () => {
      if (unpin === null) return;
      unpin();
      unpin = null;
      if (this.#pins.get(name) === 1) this.#pins.delete(name);
      else this.#pins.set(name, this.#pins.get(name)! - 1);
    };
  }

  get lostAt(): number {
    return this.#liveness.changedAt;
  }

  checkForLoss(): Promise<number> {
    return this.#liveness.checkForChange();
  }

  #receive(from: string, request: Request): void {
    if (request.kind === "pull") return this.streams.pull(from, request);
    // Only the holder of a bucket can tell operators which of its objects it owns. This does not count as a use.
    if (request.kind === "owned")
      return this.answer(from, request.number, returned(`${this.serving.owns(request.object)}`));
    if (!isFollowing(request.kind)) return this.#admission.receive(from, request);
    this.take(request.object, callTask(from, request, this.caller.driver.clock.now(), this.definition));
  }

  /** Sends an answer to the request `number` of the caller `to`, at most once. */
  answer(to: string, number: number, answer: Answer): void {
    const writer = this.#network.to(to);
    writer.varint(number);
    writeAnswerWithPosition(writer, answer);
  }

  take(name: string, task: Task): void {
    this.#queuedBytes += task.bytes;
    if (this.#opening !== null) return this.settle(task, AGAIN);
    // A repeated call costs nothing, and must not be told that it has failed.
    if (
      this.#queuedBytes > MAX_QUEUED_BYTES &&
      mayBeRefused(task) &&
      !this.#objects.get(name)?.queue.has(task)
    ) {
      const detail = `Calls of ${MAX_QUEUED_BYTES} bytes wait at the server ${this.server}.`;
      return this.settle(task, refusal(new KvorumError("overloaded", detail)));
    }
    const live = this.#objects.get(name);
    if (task.kind === "call" && task.request.kind === "read") {
      if (task.isRead && live === undefined) this.#readLately.add(name);
      if (task.isRead) (live ?? this.#unowned.get(name) ?? this.renew(name, UNOWNED)).add(task);
      else this.settle(task, AGAIN);
    } else if (live !== undefined) live.add(task);
    else if (this.isArriving(name)) this.#arriving.get(name)!.push(task);
    else void this.#await(name, [task]);
  }

  async #await(name: string, tasks: Task[]): Promise<void> {
    this.#arriving.set(name, tasks);
    const arrived = (): Task[] => {
      if (this.#arriving.get(name) === tasks) this.#arriving.delete(name);
      return tasks.splice(0);
    };
    const [first] = tasks;
    try {
      const mayBeAsleep = first?.kind === "due" || (first?.kind === "call" && first.request.isGuess === true);
      const { clock } = this.caller.driver;
      const askedAt = clock.now();
      const asked = mayBeAsleep ? this.serving.askFor(name) : undefined;
      const earlyRead =
        asked !== undefined && this.scheduler.memory.admits(this.#arriving.size)
          ? readFirst(this, name)
          : null;
      const assigned = asked && (await asked);
      const isRecent = clock.now() - askedAt < MAX_EARLY_READ_AGE_MS;
      await this.serving.handle(name, ({ token }) => {
        const live = this.renew(name, token);
        live.wasAsleep = token === assigned;
        // If the object has come from another owner, that one may have committed after the read.
        live.earlyRead = live.wasAsleep && isRecent ? earlyRead : null;
        for (const task of arrived()) this.#objects.get(name)!.add(task);
      });
    } catch (error) {
      const passes = error instanceof NotMineError || isTransient(error) || this.caller.driver.closed;
      if (!(error instanceof KvorumError)) this.report(error, name, first && methodOf(first));
      const answer = passes || !(error instanceof KvorumError) ? AGAIN : refusal(error);
      for (const task of arrived()) this.settle(task, answer);
    }
  }

  settle(task: Task, answer: Answer | null): void {
    this.#queuedBytes -= task.bytes;
    if (task.kind === "call" && task.client !== null) {
      task.client.open--;
      task.client = null;
    }
    if (task.kind === "due" && task.slot !== null) {
      const { slot } = task;
      task.slot = null;
      this.#guard(() => this.scheduler.giveBack(slot));
    }
    this.telemetry.onSettled(task, answer);
    if (answer === null) return;
    if (task.kind === "call") {
      this.answer(task.from, task.request.number, answer);
    } else if (task.kind === "step") task.onRefused();
    else if (task.kind === "socket") {
      const [code, reason] =
        answer.kind === "refused" ? [CLOSE.unavailable, "try later"] : [CLOSE.moved, "moved"];
      if (task.hook === "onMessage") task.connection!.close(code, reason);
      else task.connection?.drop(code, reason);
    }
  }

  /** Later, so that the listener does not run in the middle of a step. */
  report(error: unknown, object?: string, method?: string, what?: string): void {
    if (this.caller.driver.closed) return;
    const named = object ? new ObjectError(error, this.names.keyspace, object, method, what) : error;
    notifyLater(() => contained("onError", logFailure, () => this.#terms.onError(named)));
  }

  /** For errors that come back with every tick. */
  #reportOnce(error: unknown): void {
    if (String(error) !== this.#lastProblem) this.report(error);
    this.#lastProblem = String(error);
  }

  /** For steps that belong to no object. A violated assertion must not end the user's process. */
  #guard(step: () => void): void {
    notify(step, (error) => this.#reportOnce(error));
  }

  #tick(): void {
    const { clock } = this.caller.driver;
    const { methodTimeout } = this.#terms;
    this.#timer = clock.setTimer(HEARTBEAT_MS, () => this.#tick());
    if (this.#opening === null) this.#liveness.tick();
    this.#network.check();
    if (this.#opening !== null) return;
    this.streams.tick();
    this.drain.tick();
    this.#admission.forgetIdleClients();
    if (clock.now() - this.#compactedAt >= COMPACT_AFTER_MS) {
      this.#compactedAt = clock.now();
      for (const live of this.#activeBefore) if (!this.active.has(live)) live.guard(() => live.compact());
      [this.#activeBefore, this.active] = [this.active, new Set()];
    }
    if (clock.now() - this.#unownedAgedAt >= this.#terms.idle / 2) {
      this.#unownedAgedAt = clock.now();
      for (const [name, live] of this.#unowned) if (!this.#readLately.delete(name)) this.#drop(live);
    }
    for (const [live, since] of this.running) {
      this.use(live.name);
      live.guard(() => live.runner.noteLongRun());
      if (clock.now() - since < methodTimeout) continue;
      const detail = `A method of ${JSON.stringify(live.name)} did not end within methodTimeout (${methodTimeout} ms).`;
      live.runner.abort(new KvorumError("aborted", `${detail} It has changed nothing.`));
    }
    this.#guard(() => this.#tickScheduler());
    if (this.serving.status !== "up") return;
    this.socketIndex.tick();
    for (const search of this.#dueSearches) search.tick();
    this.#waitingSweep.tick();
    this.#listChecker?.tick();
  }

  #tickScheduler(): void {
    this.scheduler.tick();
    if (this.#objects.size + this.#unowned.size + this.#arriving.size + this.#queuedBytes === 0)
      this.scheduler.checkIdle();
  }
}
