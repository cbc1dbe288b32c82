/** One run of a served method: its context, which collects what is to happen when the call commits. */
import { bytesOfText, type Request } from "../../../api/objects/messages.ts";
import { sha256 } from "../../../api/types/ledger/sha256.ts";
import type { RealAbortSignal } from "../../../client/calls/abort-signal.ts";
import type { Operation } from "../../../client/calls/operation.ts";
import { AT_COMMIT, type Channel } from "../../../client/channels/channel.ts";
import type { PendingWrites } from "../../../client/process/contexts.ts";
import { asyncHooks, type AsyncStorage } from "../../../client/process/modules.ts";
import { type Transactional, type TransactionScope, WITHIN } from "../../../client/transactions/scope.ts";
import { guardedController } from "../../../client/user-code.ts";
import { binaryString } from "../../../core/bytes.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { ComputedCall, ComputingContext, Encoded } from "../../classes/computed.ts";
import type { Definition } from "../../classes/definition.ts";
import { decodeValue } from "../../classes/encoding.ts";
import { type CallMaker, IS_RUN, type MadeCall } from "../../classes/maker.ts";
import type { Delivery } from "../../classes/receiver.ts";
import type { Table, TableContext } from "../../classes/table.ts";
import { PAGE_ORIGIN } from "../../classes/visit-calls.ts";
import { callContext, type Identity } from "../../state/calls/call-context.ts";
import type { RowHome } from "../../state/originals/released.ts";
import { contained, survivable } from "../../state/calls/floating.ts";
import { currentScope, type Report } from "../../state/calls/scope.ts";
import { WorkDraft } from "../schedule/work-draft.ts";
import type { Maker } from "../caller/outgoing.ts";
import { compute, currentComputation } from "../computed/compute.ts";
import type { ServedContext, Writes } from "../context.ts";
import { MessageDraft, type MessageRefusal } from "../messaging/draft.ts";
import type { Schedule } from "../schedule/schedule.ts";
import { checkMessage, type ObjectSocket } from "../base/socket.ts";
import type { Backend } from "../base/backend.ts";
import { KEPT_REPLY_LIFETIME_MS } from "../options.ts";
import type { FirstRun, IdempotencyKey } from "../storage/kept-replies.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import { TableDraft, type Tables } from "../tables/draft.ts";
import { OpenTable } from "../tables/open-table.ts";
import { TimerDraft } from "../timers/draft.ts";
import { isTime } from "../timers/due-times.ts";
import { ALARM, type EndedWork } from "../timers/table.ts";
import { DirectWrites, idOf, type Repetition } from "./direct-writes.ts";

/** Callers repeat a call for ten minutes at most. Stored work may wait for a server much longer. */
const CALL_REPEATS_MS = 3_600_000;

/** Has the run within `repeatable`. Created by its first use, since each storage slows all promises. */
let repeatables: AsyncStorage<Run> | undefined;

/** The run that the calling code belongs to, unless it has ended. */
export function currentRun(): Run | undefined {
  const scope = currentScope();
  return scope !== undefined && !scope.ended && IS_RUN in scope.context ? (scope.context as Run) : undefined;
}

/** Whether the calling code is the rest of a method that was aborted, and could not be stopped. */
export function isInAbortedRun(): boolean {
  const running = currentScope()?.context;
  return running !== undefined && IS_RUN in running && (running as Run).isAborted;
}

const badRequest = (problem: string): KvorumError => new KvorumError("bad-request", problem);

/** The object, as a run sees it. */
export interface RunHost {
  readonly name: string;
  readonly keyspace: string;
  readonly backend: Backend;
  readonly loaded: LoadedState | null;
  readonly commitQueue: { batchedWrites(): PendingWrites | undefined };
  /** Those of its loaded state. */
  readonly tables: Tables | null;
  /** The work whose ending is running. */
  readonly endingNow: string | undefined;
  /** Commits the time of the run, unless that has ended. */
  keepTime(run: Run): void;
  /** Tells the server how much memory the object takes now. */
  weigh(): void;
  onBroken(error: unknown): void;
  sockets(): readonly ObjectSocket[];
  /** The running calls that wait for this object. */
  waiters(): readonly string[];
  /** Resolves to whether all calls that have ended so far are committed. */
  committed(): Promise<boolean>;
}

/** What is run: a call, a message, a timer or an event of a socket. */
export interface Cause {
  /** Unique among the object's, and the same whenever it is run. */
  readonly id: string;
  /** For the calls that the run makes. Null: its `now`. */
  readonly stamp: number | null;
  /** For a call: counts what its runs may have changed before their commit, which a failure does not take back. */
  readonly writes?: { count: number };
}

export class Run implements ServedContext, Maker, CallMaker, TableContext, ComputingContext {
  readonly [IS_RUN] = true;
  readonly name: string;
  readonly host: RunHost;
  readonly cause: string;
  readonly isNew: boolean;
  /** It runs a method of `createdBy`. */
  creates = false;
  /** The same for all its runs, which therefore share their stored time and their random numbers. */
  lineage: string;
  /** `now`, for uses that commit with the call, and so need not repeat. */
  startedAt: number;
  caller: Identity | undefined = undefined;
  onBehalfOf: string | undefined = undefined;
  /** Set for a generator, whose effects commit as it goes. */
  beforeEffect: (() => void) | null = null;
  /** The message that is run. */
  delivery: Delivery | null = null;
  refusal: MessageRefusal | undefined = undefined;
  ended: EndedWork | undefined = undefined;
  dueAt: number | undefined = undefined;
  timerDraft: TimerDraft | null = null;
  messageDraft: MessageDraft | null = null;
  /** Null for an object without tables. */
  readonly tableDraft: TableDraft | null;
  workDraft: WorkDraft | null = null;
  attempt = 0;
  erases = false;
  /** Its erasure has run the endings of all background work. */
  hasEndedWork = false;
  /** Its erasure has asked the objects in its lists for their rows. */
  hasToldListed = false;
  hasEnded = false;
  isAborted = false;
  /** Unlike `isAborted`, this stays false for a generator that has ended. */
  isGivenUp = false;
  isReadOnly = false;
  /** Which writes another run makes after a crash: the `same`, `any`, as for background work, or `none`, as for a stream. */
  repeats: "same" | "any" | "none" = "same";
  readonly operations: Operation<unknown>[] = [];
  /** What its sockets and channels do after the commit. */
  readonly effects: (() => void)[] = [];
  readonly #stamp: number | null;
  readonly #writes: { count: number };
  readonly #schedule: Schedule | null;
  #time: "unread" | "read" | "kept";
  #cancellation: AbortController | null = null;
  #origin: string | null = null;
  #random: (() => number) | null = null;
  /** Undefined unless a call is run. */
  #key: IdempotencyKey | null | undefined = undefined;
  #directWrites: DirectWrites | null = null;
  /** It has written directly what may contain its time, which has to be stored first. */
  #awaitsCommits = false;
  /** The number of calls that it has made, by their target. */
  #made: Map<string, number> | null = null;

  constructor(
    host: RunHost,
    { id, stamp, writes = { count: 0 } }: Cause,
    now: number,
    schedule: Schedule | null,
  ) {
    this.host = host;
    this.name = host.name;
    this.isNew = host.loaded?.isBlank ?? false;
    this.tableDraft = host.tables && new TableDraft(host.tables, this);
    const kept = schedule?.timeOf(id);
    this.startedAt = kept ?? now;
    this.#time = kept === undefined ? "unread" : "kept";
    this.cause = this.lineage = id;
    this.#stamp = stamp;
    this.#writes = writes;
    // An earlier run was lost while it awaited.
    if (kept !== undefined) writes.count++;
    this.#schedule = schedule;
  }

  /** A method that reads the time and then waits has it stored, so that a second run gets the same. */
  get now(): number {
    if (this.#time === "unread" && !this.isReadOnly) {
      this.#time = "read";
      this.host.backend.caller.driver.defer(() => this.#keepTime());
    }
    return this.startedAt;
  }

  get signal(): RealAbortSignal {
    return this.#controller.signal;
  }

  get #controller(): AbortController {
    if (this.#cancellation) return this.#cancellation;
    const method = currentScope()?.method;
    return (this.#cancellation = guardedController((error) =>
      this.host.backend.report(error, this.name, method),
    ));
  }

  get report(): Report {
    return (what, cause, method) => this.host.backend.report(cause, this.name, method, what);
  }

  onBroken(error: unknown): void {
    this.host.onBroken(error);
  }

  /** Tells the method that nobody waits for it. */
  abortSignal(reason: unknown): void {
    // Later, since its listeners are the user's code.
    queueMicrotask(() => contained("an abort listener", this.report, () => this.#controller.abort(reason)));
  }

  abort(reason: unknown): void {
    this.isAborted = this.isGivenUp = true;
    this.abortSignal(reason);
  }

  setCaller({ caller, onBehalfOf }: Pick<Request, "caller" | "onBehalfOf">): void {
    if (caller !== undefined) this.caller = decodeValue(caller, this.definition.classes) as Identity;
    this.onBehalfOf = this.caller?.id ?? onBehalfOf;
  }

  /** With a key, the run may also continue that of another call. */
  setKey(key: IdempotencyKey | null): void {
    this.#key = key;
    if (key === null) return;
    this.lineage = `key ${idOf(binaryString(key.key))}`;
    const kept = this.#schedule?.timeOf(this.lineage);
    if (kept === undefined) return;
    [this.startedAt, this.#time] = [kept, "kept"];
    this.#writes.count++;
  }

  /** What a retry with the same idempotency key has to know. Null if no run can have written. */
  get firstRun(): FirstRun | null {
    const earlier = this.#key?.firstRun;
    if (!earlier && this.#time !== "kept") return null;
    return {
      at: earlier?.at ?? this.startedAt,
      writes: Math.max(earlier?.writes ?? 0, this.directWriteCount),
    };
  }

  /** Whether it has relied on writes of a failed run, and left out others, which may have undone them. */
  get skipsEarlierWrites(): boolean {
    return this.directWriteCount > 0 && this.directWriteCount < (this.#key?.firstRun?.writes ?? 0);
  }

  get directWriteCount(): number {
    return this.#directWrites?.count ?? 0;
  }

  get rerun(): DirectWrites | undefined {
    if (this.repeats === "none" || repeatables?.getStore() === this) return undefined;
    return (this.#directWrites ??= new DirectWrites(this.#repetition(), this.#writes, () => {
      if (!this.#isPlainCall && this.#time === "unread") this.#time = "read";
      this.#keepTime();
      this.#awaitsCommits ||= this.#time === "kept";
    }));
  }

  get #isPlainCall(): boolean {
    return this.#key === null || this.isReadOnly;
  }

  /** A backup lacks the stored time of a later run. So work that a restore brings back gets new keys, and writes again. */
  #repetition(): Repetition | null {
    if (this.repeats === "any") return null;
    if (this.#isPlainCall) return { id: this.origin, lifetime: CALL_REPEATS_MS, isKeyed: false };
    const [key, since] = [this.#key, this.#key?.firstRun?.at ?? this.startedAt];
    return {
      id: `${key ? this.lineage : this.origin} ${since}`,
      lifetime: KEPT_REPLY_LIFETIME_MS,
      isKeyed: Boolean(key),
    };
  }

  /** Lets a generator go on, after all that it has done so far was handed over. */
  renew(now: number): void {
    this.startedAt = now;
    if (!this.erases) this.timerDraft?.reset();
    this.messageDraft?.reset();
  }

  /** Drops all that it has done to its own object. Its messages and `writes` stay. */
  keepOnlyOutput(): void {
    this.timerDraft = this.workDraft = null;
    this.erases = false;
    this.tableDraft?.release(true);
    this.tableDraft?.reset();
  }

  /** A generator erases its object only when it ends. The timers that it has set since wait for that. */
  get isErasurePending(): boolean {
    return this.erases && !this.hasEnded && this.beforeEffect !== null;
  }

  get stamp(): number {
    return this.#stamp ?? this.now;
  }

  get definition(): Definition {
    return this.host.backend.definition;
  }

  get db(): object {
    return this.host.backend.caller.database;
  }

  get timers(): TimerDraft {
    return (this.timerDraft ??= new TimerDraft(this, this.#schedule?.timers));
  }

  get messages(): MessageDraft {
    return (this.messageDraft ??= new MessageDraft(this, this.#schedule, this.host.backend.caller.handles));
  }

  get holdsAsRow(): ((object: object) => boolean) | undefined {
    return this.tableDraft?.tables.holds;
  }

  storesRow(row: RowHome, object: object): boolean {
    return this.tableDraft?.stores(row, object) === true;
  }

  openTable(name: string): Table<unknown> {
    return new OpenTable(this.tableDraft!, name, currentComputation());
  }

  compute(call: ComputedCall): Encoded | null {
    return compute(this, call);
  }

  get endingNow(): string | undefined {
    return this.host.endingNow;
  }

  get work(): WorkDraft {
    return (this.workDraft ??= new WorkDraft(this, this.#schedule));
  }

  get background(): ServedContext["background"] {
    return this.work.list();
  }

  get undelivered(): number {
    return this.messages.count;
  }

  get refused(): ServedContext["refused"] {
    return this.messages.refused();
  }

  get alarm(): number | null {
    return this.timers.get(ALARM)?.at ?? null;
  }

  // The functions are getters, so that methods can destructure them, and pay only for those that they use.

  get random(): () => number {
    return (this.#random ??= callContext(this.name, this.startedAt, this.#seed()).random);
  }

  /**
   * A page chooses the id of its call, and could use one again: for another method, or with a new stamp once the object
   * has forgotten it. Neither repeats numbers that the page has seen.
   */
  #seed(): string {
    const { secret } = this.host.backend;
    // An earlier release has begun this run, and stored its time (../schedule/old-data/README.md).
    if (this.startedAt < secret.since) return this.cause;
    const isOfPage = this.#isPlainCall && this.cause.startsWith(PAGE_ORIGIN);
    const parts = [secret.value, this.name, this.lineage, isOfPage && [currentScope()?.method, this.#stamp]];
    return binaryString(sha256(bytesOfText(JSON.stringify(parts))));
  }

  get send(): ServedContext["send"] {
    return (keyspace, name, options) => this.messages.to(keyspace, name, options) as never;
  }

  get start(): ServedContext["start"] {
    return (method, ...args) => this.work.start(method, args);
  }

  get cancel(): ServedContext["cancel"] {
    return (work) => this.work.cancel(work);
  }

  get setAlarm(): ServedContext["setAlarm"] {
    return (at) => {
      this.check("setAlarm");
      const time = at instanceof Date ? at.getTime() : at;
      if (time === null) return void this.timers.cancel(ALARM);
      if (!isTime(time))
        throw badRequest("An alarm is a Date or milliseconds since 1970, such as now + 1000, or else null.");
      if (!this.definition.has(ALARM)) throw badRequest("An alarm needs the method onAlarm.");
      this.timers.set(ALARM, { at: time });
    };
  }

  get erase(): () => void {
    return () => {
      this.check("erase");
      this.erases = true;
      this.workDraft?.started.splice(0);
      this.timerDraft?.reset();
    };
  }

  get repeatable(): ServedContext["repeatable"] {
    return (body) => {
      // Nothing sees the writes within it.
      this.#writes.count++;
      return (repeatables ??= new (asyncHooks()!.AsyncLocalStorage)()).run(this, body);
    };
  }

  get writes(): ServedContext["writes"] {
    const scope: TransactionScope = {
      read: () => Promise.reject(badRequest("writes(db) cannot read. Read through db itself.")),
      write: (operation) => {
        this.check("writes");
        operation.checkAsPart();
        // A schema's rejection of the value fails the commit.
        if (operation.rest instanceof Promise) operation.rest.catch(() => undefined);
        this.operations.push(operation);
      },
    };
    const atCommit = (publish: () => unknown): void => {
      this.check("writes");
      this.effects.push(publish);
    };
    return <Db extends object>(db: Db) =>
      new Proxy({} as Writes<Db>, {
        get(_views, name: string) {
          const handle = db[name as keyof Db] as
            | Partial<Transactional<unknown> & Channel<unknown>>
            | undefined;
          if (handle?.[WITHIN] !== undefined) return handle[WITHIN](scope);
          if (handle?.[AT_COMMIT] !== undefined) return handle[AT_COMMIT](atCommit);
          throw badRequest(`"${String(name)}" is not a keyspace of this client that has transactions.`);
        },
      });
  }

  get sockets(): readonly ObjectSocket[] {
    return this.host.sockets();
  }

  get broadcast(): ServedContext["broadcast"] {
    return (message) => {
      this.check("broadcast");
      checkMessage(message);
      for (const socket of this.sockets) socket.send(message);
    };
  }

  get address(): string {
    return `${this.host.keyspace}:${this.name}`;
  }

  get origin(): string {
    return (this.#origin ??= idOf(`${this.host.keyspace} ${this.cause} ${this.name}`));
  }

  waiters(): readonly string[] {
    const holdsObject = !this.hasEnded && !this.isReadOnly && this.beforeEffect === null;
    return holdsObject ? [this.origin, ...this.host.waiters()] : [];
  }

  /** The ordinal of its next call of this object. */
  #nextSequence(keyspace: string, object: string): number {
    const target = `${keyspace} ${object}`;
    const sequence = ((this.#made ??= new Map()).get(target) ?? 0) + 1;
    this.#made.set(target, sequence);
    return sequence;
  }

  async identify(keyspace: string, object: string): Promise<MadeCall> {
    if (this.isAborted) throw callerAborted();
    const made = { origin: this.origin, sequence: this.#nextSequence(keyspace, object), stamp: this.stamp };
    this.#keepTime();
    // The arguments may stem from changes of earlier calls, which must not be seen before they commit.
    if (await this.host.committed()) return made;
    throw new KvorumError("aborted", "The object that makes this call has to be loaded again.");
  }

  /** What its requests to the cluster wait for (../SPEC.md, SV11). */
  earlierWrites(): PendingWrites | undefined {
    currentScope()?.onUntracked?.("a keyspace");
    if (this.#awaitsCommits) return (listener) => void this.host.committed().then(listener);
    // Reads and generators run beside later calls, whose commit may fail, or await a schema of this generator.
    if (!this.definition.batchesWrites || this.isReadOnly || this.beforeEffect !== null) return undefined;
    // The method is going to run again.
    if (this.host.loaded === null) return (listener) => listener(false);
    return this.host.commitQueue.batchedWrites();
  }

  #keepTime(): void {
    if (this.#time !== "read") return;
    this.#time = "kept";
    this.host.keepTime(this);
  }

  check(what: string): void {
    if (this.isReadOnly) throw badRequest(`A read-only method cannot use ${what}. Take it out of readOnly.`);
    // The last commit of a generator follows its end.
    if (this.hasEnded && this.tableDraft?.isInTrigger !== true)
      throw survivable(
        badRequest(`${what} was used after its call had ended. Await what the method starts.`),
      );
    this.beforeEffect?.();
  }
}

export const callerAborted = (): KvorumError =>
  new KvorumError("aborted", "The method that makes this call was aborted.");
