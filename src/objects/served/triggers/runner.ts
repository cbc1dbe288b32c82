/** Runs the triggers of a loaded object outside its calls: for commits that are held open, and for the backlog. */
import { type Backlog, keyIn, spanOf, type StoredTables, tableField } from "../../../api/objects/tables.ts";
import { type Backoff, delayAfter } from "../../../core/algorithms/backoff.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { ObjectState } from "../../classes/object-state.ts";
import type { Applied } from "../../state/calls/applied.ts";
import { recordOf, refusal } from "../../state/errors.ts";
import type { StreamingActivation, StreamingObject } from "../streams/streaming-object.ts";
import { type StepTask, stepTask } from "../owner/tasks.ts";
import type { LoadedState } from "../storage/loaded-state.ts";
import { copyOf, named } from "../tables/catalog.ts";
import { compare } from "../tables/order.ts";
import { stepsSince } from "../tables/revisions.ts";
import { SupersededError } from "../tables/stored-fields.ts";
import type { ObjectTables } from "../owner/tables/tables.ts";
import { MAX_PROBLEM_LENGTH, MAX_STEP_MS } from "../owner/tables/upkeep.ts";
import { canPass, endBacklog, isUnseen, nextBacklog } from "../tables/triggers/backlog.ts";
import type { HeldChanges, RowChange, TriggerDraft, Triggers, Writer } from "../tables/triggers/draft.ts";
import { ErasedState } from "../tables/triggers/erased-state.ts";

const MAX_ROWS_PER_STEP = 128;
const RETRIES: Backoff = { base: 1_000, cap: 60_000 };
const POLL_MS = 50;
/** A held commit is overdue once it has passed both limits. The time alone may be that of one slow read. */
const MAX_HOLD_MS = 1_000;
const MAX_HELD_READS = 32;
/** The backlog waits while so many messages do, which leaves the rest of their limits to calls. */
const MAX_WAITING_MESSAGES = 2_000;
const MAX_WAITING_LENGTH = 2 * 1024 * 1024;

/** The step size and retries of the work on one table's backlog. */
interface Pace {
  rows: number;
  failures: number;
  retryAt: number;
  /** The key of the row that an operator has discarded. */
  skipped?: string | undefined;
}

export class TriggerRunner implements Triggers {
  /** Whether a step of the backlog is running. No other task starts meanwhile. */
  hasTurn = false;
  failure: Error | null = null;
  readonly #activation: StreamingActivation;
  readonly #object: StreamingObject;
  readonly #loaded: LoadedState;
  /** The changes whose triggers have yet to run, with the state and the id of the table that they were made on. */
  #held: (HeldChanges & { readonly state: ObjectState; readonly id: number | undefined })[] = [];
  #holding: Promise<void> | null = null;
  #isOverdue = false;
  readonly #paces = new Map<string, Pace>();
  #erased: ErasedState | null = null;

  constructor(activation: StreamingActivation) {
    this.#activation = activation;
    this.#object = activation.object;
    this.#loaded = activation.loaded;
  }

  get #tables(): ObjectTables {
    if (this.#activation.isClosed || this.#object.host.caller.driver.closed) throw new SupersededError();
    return this.#activation.tables!;
  }

  get #stored(): StoredTables {
    return this.#tables.revisions.latest.stored;
  }

  /** Runs triggers as a call of their own. On an erased state, only its fields, messages and `writes` count. */
  #call(
    state: ObjectState,
    body: (draft: TriggerDraft, instance: object) => void,
    erased?: ErasedState,
    passes?: StepTask["passes"],
  ): void {
    const [{ host, runner }, loaded] = [this.#object, this.#loaded];
    const task = stepTask(host);
    task.passes = passes;
    const run = this.#activation.scheduleRunner.beginGenerator(task.id);
    const draft = run.tableDraft!.triggers;
    let outcome!: Applied;
    const settle = (instance: object): null => {
      body(draft, instance);
      if (state === loaded.state) draft.run(instance);
      return null;
    };
    state.run("onChange", null, run, (applied) => (outcome = applied), settle);
    run.hasEnded = true;
    if (!outcome.ok) {
      run.tableDraft!.release(true);
      throw outcome.thrown;
    }
    if (state !== loaded.state) {
      const pieces = outcome.patch === null ? undefined : erased?.save(outcome.patch, draft.stored!);
      outcome = { ...outcome, patch: null, undo: () => void (this.#erased = null) };
      run.keepOnlyOutput();
      Object.assign(run.tableDraft!.triggers, { stored: draft.stored, marks: draft.marks, pieces });
    }
    if (draft.stored !== null) this.#tables.upkeep.steps.add(task);
    outcome = runner.finish(task, run, this.#activation, outcome);
    if (!outcome.ok) throw outcome.thrown;
  }

  // Commits that are held open (TG2)

  get isHolding(): boolean {
    return this.#held.length > 0;
  }

  hold(changes: readonly HeldChanges[]): void {
    const { state, tables } = this.#loaded;
    for (const each of changes) this.#held.push({ ...each, state, id: named(tables, each.name)?.id });
    if (this.isHolding) this.#holding ??= this.#passHeld(this.#object.commitQueue.holdOpen());
  }

  checkPace(writer: Writer, name: string): void {
    if (!this.#isOverdue || this.#held.filter(({ run }) => run === writer).length < MAX_HELD_READS) return;
    const problem = `This generator writes rows of ${name} faster than their trigger can get the old ones.`;
    throw refusal(
      new KvorumError("overloaded", problem, "Yield now and then, or get a row before you set it."),
    );
  }

  pending(): Promise<void> | null {
    this.#activation.generators?.commitOpen();
    return this.#holding;
  }

  async #passHeld(release: (failure: Error | null) => void): Promise<void> {
    let passing: TriggerDraft | undefined;
    const { clock } = this.#object.host.caller.driver;
    const deadline = clock.now() + MAX_HOLD_MS;
    try {
      // The call that has made the changes has yet to end.
      await Promise.resolve();
      while (this.isHolding) {
        const changes: RowChange[][] = [];
        passing = undefined;
        // Generators may add to them meanwhile.
        for (const { read } of this.#held) {
          await this.#tables.revisions.latest.ready;
          changes.push(await read());
          this.#isOverdue ||= changes.length >= MAX_HELD_READS && clock.now() > deadline;
          this.#activation.generators?.commitOpen();
        }
        const [held, { declared }, stored] = [this.#held.splice(0), this.#tables, this.#stored];
        const { state } = held[0]!;
        const dropped = new Set(stored.backlog?.flatMap(({ rows, isDropped }) => (isDropped ? rows : [])));
        const lastDropped = new Map(
          held.flatMap(({ name, id }, at) => (dropped.has(id!) ? [[name, at]] : [])),
        );
        this.#call(state, (draft, instance) => {
          passing = draft;
          for (const [at, { name, depth }] of held.entries()) {
            const isGone = state !== this.#loaded.state || at <= (lastDropped.get(name) ?? -1);
            draft.depth = Math.max(draft.depth, depth);
            for (const change of changes[at]!)
              if (isGone) draft.pass(instance, name, declared.get(name)!.onChange!, change);
              else draft.adopt(name, change);
          }
        });
      }
    } catch (cause) {
      const problem = `A trigger of ${JSON.stringify(this.#object.name)} failed: ${recordOf(cause).message}`;
      this.failure = Object.assign(new KvorumError("aborted", problem), { cause });
      if (!(cause instanceof SupersededError))
        this.#object.host.report(this.failure, this.#object.name, passing?.lastTrigger);
      if (passing?.lastWriter) this.#activation.background?.onTriggerFailed(passing.lastWriter.cause);
    }
    this.#holding = null;
    this.#isOverdue = false;
    release(this.failure);
  }

  // The backlog (TG3)

  resume(retriesNow = false): void {
    if (retriesNow) for (const pace of this.#paces.values()) pace.retryAt = 0;
    for (const { table } of this.#loaded.tables?.backlog ?? [])
      if (!this.#paces.has(table)) void this.#workOff(table);
  }

  skipFailed(table: string): boolean {
    const [pace, skipped] = [this.#paces.get(table), this.#next(table)?.failedKey];
    if (pace === undefined || skipped === undefined) return false;
    Object.assign(pace, { skipped, retryAt: 0 });
    return true;
  }

  #next(name: string): Backlog | undefined {
    const backlog = nextBacklog(this.#stored, name);
    return backlog && canPass(backlog, this.#tables.declared, this.#object.host) ? backlog : undefined;
  }

  /** Added rows wait for a migration, which would pass them a second time. */
  #mustWait(name: string): boolean {
    const { count = 0, length = 0 } = this.#loaded.schedule?.sent ?? {};
    const { cursor, migratesTo } = named(this.#stored, name) ?? {};
    if (this.#next(name)!.kind === "added" && cursor !== undefined && migratesTo !== undefined) return true;
    return count > MAX_WAITING_MESSAGES || length > MAX_WAITING_LENGTH;
  }

  async #workOff(name: string): Promise<void> {
    const { host } = this.#object;
    const { driver } = host.caller;
    const unpin = host.pin(this.#object.name);
    try {
      const retryAt = this.#tables.upkeep.resumesAt;
      // The cluster may have refused a step for its size, or for one of its rows.
      const pace = { rows: retryAt > driver.clock.now() ? 1 : MAX_ROWS_PER_STEP, failures: 0, retryAt };
      this.#paces.set(name, pace);
      for (let isFirst = true; this.#next(name) !== undefined; isFirst = false)
        if (driver.clock.now() < pace.retryAt || this.#mustWait(name)) await driver.sleep(POLL_MS);
        else {
          await this.#inTurn(this.#next(name)!, isFirst, () => this.#step(name, pace));
          await this.#object.commitQueue.committed();
        }
    } catch (error) {
      if (!(error instanceof SupersededError) && !driver.closed) host.report(error, this.#object.name);
    } finally {
      this.#paces.delete(name);
      this.#erased = null;
      unpin();
    }
  }

  /** The first turn goes ahead of the waiting calls, so that they find a short backlog done. */
  async #inTurn(backlog: Backlog, isFirst: boolean, body: () => Promise<void>): Promise<void> {
    const object = this.#object;
    const turn = await new Promise<StepTask>((resolve, reject) => {
      const start = (): void => {
        this.hasTurn = true;
        resolve(task);
      };
      const task = stepTask(object.host, start, () => reject(new SupersededError()));
      task.backlog = backlog;
      if (isFirst) object.queue.putBack([task]);
      else object.queue.admit(task);
      queueMicrotask(() => object.resume());
    });
    try {
      await body();
    } catch (error) {
      // The next step reads a later revision, or finds the object unloaded.
      if (!(error instanceof SupersededError)) throw error;
    } finally {
      this.hasTurn = false;
      // Only now, so that the crash guard covers the trigger.
      object.queue.settle(turn, null);
      object.resume();
    }
  }

  /** Passes the next rows of a table's backlog, and commits how far it has come with what the trigger has done. */
  async #step(name: string, pace: Pace): Promise<void> {
    const { host, runner } = this.#object;
    const { clock } = host.caller.driver;
    const { revisions } = this.#tables;
    const [at, backlog] = [revisions.latest, this.#next(name)];
    if (backlog === undefined) return;
    const { kind, rows, marks, from, method } = backlog;
    const id = marks ?? rows;
    const erased = await this.#erasedOf(backlog);
    const { texts, rest } = await revisions.page(
      at,
      { ...spanOf(id), from: tableField(id, from) },
      pace.rows,
    );
    // A page also has all rows that have yet to commit.
    const all = [...texts.keys()].sort(compare);
    const [fields, next] = [all.slice(0, pace.rows), all[pace.rows] ?? rest?.from];
    const current =
      kind !== "changed"
        ? []
        : await revisions.texts(
            at,
            fields.map((field) => tableField(rows, keyIn(field))),
          );
    for (let held; (held = this.pending()) !== null;) await held;
    // Generators and migrations go on during a turn.
    const isOfStep = (key: string): boolean =>
      compare(key, from) >= 0 &&
      (next === undefined || compare(key, keyIn(next)) < 0) &&
      (kind === "changed" || isUnseen(backlog, key));
    const written = [...stepsSince(at)].flatMap(({ writes }) =>
      writes.filter(({ table }) => table.id === rows),
    );
    if (written.some(({ key, before, after, isUpkeep }) => isOfStep(key) && !(isUpkeep && before === after)))
      return;
    if (runner.running !== null || JSON.stringify(this.#next(name)) !== JSON.stringify(backlog)) return;
    const changes = fields.flatMap((field, position): RowChange | [] => {
      const [key, text] = [keyIn(field), texts.get(field)!];
      if (key === pace.skipped) return [];
      if (kind === "changed") return { key, before: text || null, after: current[position]! };
      if (kind === "added") return isUnseen(backlog, key) ? { key, before: null, after: text } : [];
      return isUnseen(backlog.unseen, key) ? [] : { key, before: text, after: null };
    });
    const stored = copyOf(this.#stored);
    const moved = Object.assign(nextBacklog(stored, name)!, { from: keyIn(next ?? ""), problem: undefined });
    // A migration leaves new marks behind the cursor too.
    if (next === undefined && (kind !== "changed" || from === "")) endBacklog(stored, moved);
    const startedAt = clock.now();
    try {
      this.#call(
        erased?.state ?? this.#loaded.state,
        (draft, instance) => {
          draft.stored = stored;
          if (kind === "changed") draft.marks = new Map(fields.map((field) => [field, texts.get(field)!]));
          for (const change of changes)
            if (!backlog.isDropped) draft.adopt(name, change);
            else if (draft.isUnmigrated(name, change.after)) {
              // A dropped table cannot store the migrated row as the next `old`, so the row is removed now.
              draft.marks!.set(tableField(rows, change.key), change.after!);
              draft.pass(instance, name, method, { ...change, after: null });
            } else draft.pass(instance, name, method, change);
        },
        erased,
        { table: name, method, key: changes.length === 1 ? changes[0]!.key : undefined },
      );
      if (pace.skipped !== undefined && (next === undefined || isOfStep(pace.skipped)))
        pace.skipped = undefined;
      const factor = clock.now() - startedAt > MAX_STEP_MS ? 0.5 : 2;
      Object.assign(pace, { rows: Math.min(MAX_ROWS_PER_STEP, Math.ceil(factor * pace.rows)), failures: 0 });
    } catch (cause) {
      pace.rows = Math.max(1, changes.length >> 1);
      if (changes.length <= 1) this.#onFailed(backlog, changes[0]?.key, pace, cause);
    }
  }

  /** The object was loaded again, because the cluster has refused this step. */
  onRefused({ passes, verdict }: StepTask): void {
    const pace = passes && this.#paces.get(passes.table);
    if (pace && passes.key !== undefined && verdict !== null)
      this.#onFailed(passes, passes.key, pace, verdict);
  }

  /** The row is tried again, and those after it wait. */
  #onFailed(
    { table, method }: Pick<Backlog, "table" | "method">,
    key: string | undefined,
    pace: Pace,
    cause: unknown,
  ): void {
    const { host, name } = this.#object;
    const problem = `${method}() fails for the row ${key} of ${table}: ${recordOf(cause).message}`;
    const stored = copyOf(this.#stored);
    Object.assign(nextBacklog(stored, table)!, {
      problem: problem.slice(0, MAX_PROBLEM_LENGTH),
      failedKey: key,
    });
    pace.retryAt = Math.max(
      pace.retryAt,
      host.caller.driver.clock.now() + delayAfter(++pace.failures, RETRIES),
    );
    host.report(new Error(`In ${JSON.stringify(name)}, ${problem}`, { cause }), name, method);
    this.#activation.scheduleRunner.waiting.noteTrigger(
      { table, method },
      { cause: "failing", reason: problem },
    );
    this.#call(this.#loaded.state, (draft) => (draft.stored = stored));
  }

  async #erasedOf({ state: id }: Backlog): Promise<ErasedState | undefined> {
    if (id === undefined) return undefined;
    if (this.#erased?.id === id) return this.#erased;
    const [{ host, name }, { revisions }] = [this.#object, this.#tables];
    return (this.#erased = new ErasedState(host, name, id, await revisions.all(revisions.latest, id)));
  }
}
