/** Builds indexes, migrates rows and removes what was dropped, in small commits between the calls of the object. */
import { AGAIN } from "../../../../api/objects/messages.ts";
import {
  indexesInDryRun,
  keyIn,
  type Span,
  spanOf,
  type StoredTable,
  type StoredTables,
  tableField,
  valueInRow,
} from "../../../../api/objects/tables.ts";
import { isTransient } from "../../../../client/watch/waiting.ts";
import { KvorumError } from "../../../../core/errors.ts";
import type { Millis } from "../../../../core/replication/machine.ts";
import type { TableDeclaration, TableEntry } from "../../../classes/table.ts";
import { recordOf } from "../../../state/errors.ts";
import type { ObjectHost, StepTask, Task } from "../tasks.ts";
import type { CommitQueue } from "../commit-queue.ts";
import type { Fields } from "../../base/fields.ts";
import type { LoadedState } from "../../storage/loaded-state.ts";
import { marksFor } from "../../tables/triggers/backlog.ts";
import type { Triggers } from "../../tables/triggers/draft.ts";
import { uniqueId } from "../../unique-id.ts";
import { allEntriesOf, copyOf, encodeRow, idsInUse } from "../../tables/catalog.ts";
import { compare } from "../../tables/order.ts";
import { endPass, retryFailed, withOwedMigrations } from "../../tables/passes.ts";
import {
  type Page,
  type Revision,
  type Revisions,
  type RowWrite,
  stepsSince,
} from "../../tables/revisions.ts";
import { needsMigration, noteMigration, withMigrated } from "../../tables/row-migration.ts";
import { SupersededError, type TableOwner, type TablesActivation } from "../../tables/stored-fields.ts";

/** Each step holds up its shard for a few milliseconds. */
const FIELDS_PER_STEP = 500;
const ROWS_PER_DRY_STEP = 5_000;
/** A step ends with the row that brings it to so many rows and index entries, or to so much time in migrations. */
const MAX_STEP_WORK = 2_000;
export const MAX_STEP_MS = 20;
/** The reported rows of one pass. `upgrade()` names all. */
const MAX_REPORTED_ROWS = 10;
/** It is part of each commit of its object. */
export const MAX_PROBLEM_LENGTH = 200;
/** A keyspace that has refused a step, as a full one may, is not asked again at once. */
const PAUSE_AFTER_REFUSAL_MS = 10_000;

export interface UpkeptObject extends TableOwner {
  readonly name: string;
  readonly host: ObjectHost;
  readonly commitQueue: CommitQueue;
  /** The driver's time at which a step was last refused. */
  upkeepRefusedAt: Millis;
}

export interface UpkeptActivation extends TablesActivation {
  readonly object: UpkeptObject;
  readonly loaded: LoadedState;
  readonly scheduleRunner: { save(fields: Fields): void };
}

export class TableMaintenance {
  isRunning = false;
  /** The tasks of its commits, and of those that work off the backlog of triggers. */
  readonly steps = new WeakSet<Task>();
  readonly #object: UpkeptObject;
  readonly #activation: UpkeptActivation;
  readonly #revisions: Revisions;
  readonly #declared: ReadonlyMap<string, TableDeclaration>;
  /** Where the removal of garbage goes on. A read from its beginning would pass over all tombstones. */
  #from: string | undefined;
  /** The garbage for which writing the hash anew was found to cost too much. */
  #slowGarbage = "";
  /** Follows what the steps manage, so that costly rows are not fetched many times. */
  #rowsPerRead = FIELDS_PER_STEP;
  readonly #triggers: Triggers;

  constructor(
    activation: UpkeptActivation,
    revisions: Revisions,
    declared: ReadonlyMap<string, TableDeclaration>,
    triggers: Triggers,
  ) {
    this.#triggers = triggers;
    this.#object = activation.object;
    this.#activation = activation;
    this.#revisions = revisions;
    this.#declared = declared;
  }

  resume(): void {
    if (!this.isRunning && this.isDue) void this.#run();
  }

  /** Tries the rows again that could not be migrated, unless a pass is under way. */
  retry(): void {
    const stored = copyOf(this.#revisions.latest.stored);
    const tables = stored.tables.filter(
      ({ name, failed }) => failed !== undefined && this.#declared.has(name),
    );
    if (tables.length > 0 && this.#unfinished === undefined) {
      tables.forEach(retryFailed);
      this.#commit(stored, []);
    }
    this.resume();
  }

  /**
   * The new texts of rows that a run has read at a revision, by key, without those that fail. A step may come out
   * differently each time, so its first result is stored, and every reader gets that.
   */
  migrate(at: Revision, { id }: StoredTable, rows: readonly TableEntry<string>[]): Map<string, string> {
    const { host, upkeepRefusedAt } = this.#object;
    const texts = new Map<string, string>();
    const unwritten = new Map(rows.map(({ key, value }) => [key, value]));
    for (const step of stepsSince(at))
      for (const { table, key, before, after, isUpkeep } of step.writes)
        if (table.id === id && before !== after && unwritten.delete(key) && isUpkeep) texts.set(key, after!);
    const stored = copyOf(this.#revisions.latest.stored);
    const table = stored.tables.find((each) => each.id === id);
    // A full keyspace must stay readable.
    const isRefused = host.caller.driver.clock.now() < upkeepRefusedAt + 2 * PAUSE_AFTER_REFUSAL_MS;
    if (table?.cursor === undefined || isRefused) return texts;
    const declaration = withOwedMigrations(this.#declared, stored, this.#object.host.definition.version).get(
      table.name,
    )!;
    const writes: RowWrite[] = [];
    for (const [key, before] of unwritten) {
      const after = withMigrated(host, declaration, before, (row) => encodeRow(host, table.name, row));
      if (typeof after !== "string") continue;
      texts.set(key, after);
      writes.push(rewriteOf(table, key, before, after));
    }
    if (writes.length > 0) this.#commit(stored, writes);
    return texts;
  }

  /** The cluster has refused a commit, and with it these tasks. */
  onRefused(error: Error, tasks: readonly Task[]): void {
    if (!tasks.some((task) => this.steps.has(task))) return;
    const { host, name } = this.#object;
    this.#object.upkeepRefusedAt = host.caller.driver.clock.now();
    if (this.steps.has(tasks[0]!) && error instanceof KvorumError && error.code !== "conflict")
      host.report(
        new KvorumError(error.code, `The upkeep of the tables of "${name}" waits. ${error.message}`),
        name,
      );
  }

  get #unfinished(): StoredTable | undefined {
    return this.#revisions.latest.stored.tables.find(
      ({ name, cursor }) => cursor !== undefined && this.#declared.has(name),
    );
  }

  get resumesAt(): Millis {
    return this.#object.upkeepRefusedAt + PAUSE_AFTER_REFUSAL_MS;
  }

  get isDue(): boolean {
    const hasWork = this.#unfinished !== undefined || this.#revisions.latest.stored.garbage.length > 0;
    return hasWork && !this.#activation.isClosed;
  }

  async #run(): Promise<void> {
    const { host, name } = this.#object;
    const { driver } = host.caller;
    const unpin = host.pin(name);
    this.isRunning = true;
    try {
      await driver.sleep(Math.max(0, this.resumesAt - driver.clock.now()));
      while (this.isDue) {
        const table = this.#unfinished;
        if (table === undefined) await this.#removeGarbage();
        else await (indexesInDryRun(table).length > 0 ? this.#dryRun(table) : this.#passOver(table));
        await this.#object.commitQueue.committed();
      }
    } catch (error) {
      if (!(error instanceof SupersededError) && !driver.closed) host.report(error, name);
    } finally {
      this.isRunning = false;
      unpin();
    }
  }

  /**
   * One step takes all garbage up to the next id in use, so that it keeps up with calls that each clear a small
   * table.
   */
  async #removeGarbage(): Promise<void> {
    const revisions = this.#revisions;
    const at = revisions.latest;
    const starts = at.stored.garbage.map((id) => spanOf(id).from).sort();
    const from = this.#from ?? starts[0]!;
    const used = idsInUse(at.stored).map((id) => spanOf(id).from);
    const ends = at.stored.garbage.map((id) => spanOf(id).to).sort();
    const to = [...used.filter((start) => start > from), ends.at(-1)!].sort()[0]!;
    const { texts, covered, rest } = await revisions.page(at, { from, to }, FIELDS_PER_STEP);
    if (rest !== null && (await this.#dropAtOnce(at.stored.garbage))) return;
    const removed = new Set(
      at.stored.garbage.filter((id) => spanOf(id).to > from && spanOf(id).to <= covered.to),
    );
    const stored = copyOf(revisions.latest.stored);
    stored.garbage = stored.garbage.filter((id) => !removed.has(id));
    this.#from = rest?.from;
    this.#commit(stored, [], texts);
  }

  /** Writes a hash anew that is mostly garbage, as after an erasure. Returns whether it has. */
  async #dropAtOnce(garbage: readonly number[]): Promise<boolean> {
    if (garbage.join() === this.#slowGarbage || !this.#revisions.releaseGarbage()) return false;
    const { store, commitQueue, upkeepRefusedAt } = this.#object;
    await commitQueue.committed();
    try {
      // A node that has refused a step may be short of disk space, and still take removals.
      if (upkeepRefusedAt > -Infinity || !(await store.isWorthRewriting(garbage))) {
        this.#slowGarbage = garbage.join();
        return false;
      }
    } catch (error) {
      if (isTransient(error)) return false;
      throw error;
    }
    const stored = copyOf(this.#revisions.latest.stored);
    stored.garbage = stored.garbage.filter((id) => !garbage.includes(id));
    this.#from = undefined;
    this.#commit(stored, [], undefined, garbage);
    return true;
  }

  /**
   * Runs the steps without storing rows, which takes a fraction of the pass, to find the indexes that need not wait
   * for that.
   */
  async #dryRun(from: StoredTable): Promise<void> {
    const [revisions, { host }] = [this.#revisions, this.#object];
    const { driver } = host.caller;
    const span = restOfPass(from, from.pass!.dryRun ?? from.cursor!);
    const { texts, rest } = await revisions.page(revisions.latest, span, ROWS_PER_DRY_STEP);
    const declaration = this.#declared.get(from.name)!;
    // Without its steps, nothing says where a row belongs.
    const indexes = declaration.migrations === undefined ? [] : indexesInDryRun(from);
    const trial = { ...from, pass: { ...from.pass!, unchanged: indexes.map(({ id }) => id) } };
    let deadline = driver.clock.now() + MAX_STEP_MS;
    for (const before of texts.values()) {
      if (trial.pass.unchanged.length === 0 || !revisions.isLoaded) break;
      if (!needsMigration(from, declaration, before)) continue;
      // The pass reports the rows that fail.
      withMigrated(host, declaration, before, (row) => noteMigration(trial, before, row));
      if (driver.clock.now() < deadline) continue;
      await driver.sleep(1);
      deadline = driver.clock.now() + MAX_STEP_MS;
    }
    const stored = copyOf(revisions.latest.stored);
    const table = stored.tables.find(({ id }) => id === from.id);
    if (table === undefined) return;
    table.pass = { ...trial.pass, dryRun: rest && keyIn(rest.from) };
    this.#commit(stored, []);
  }

  async #passOver(from: StoredTable): Promise<void> {
    const { id, cursor, pass } = from;
    const revisions = this.#revisions;
    const { clock } = this.#object.host.caller.driver;
    const at = revisions.latest;
    const { texts, rest } = await revisions.page(at, restOfPass(from, cursor!), this.#rowsPerRead);
    const stored = copyOf(revisions.latest.stored);
    const table = stored.tables.find((each) => each.id === id);
    if (table === undefined) return;
    const declaration = withOwedMigrations(this.#declared, stored, this.#object.host.definition.version).get(
      table.name,
    )!;
    // A call that has written a row meanwhile has migrated and indexed it.
    const written = new Set([...stepsSince(at)].flatMap(({ touched }) => touched));
    const fields = [...texts.keys()].sort(compare);
    const writes: RowWrite[] = [];
    const deadline = clock.now() + MAX_STEP_MS;
    let [done, work] = [0, 0];
    for (const field of fields) {
      const place = pass!.rows + done++;
      if (written.has(field)) continue;
      const [key, before] = [keyIn(field), texts.get(field)!];
      const after = this.#migrated(table, declaration, { key, text: before, place });
      writes.push(rewriteOf(table, key, before, after));
      for (const text of new Set([before, after]))
        work += 1 + allEntriesOf(table.indexes, key, text).flat().length;
      if (work >= MAX_STEP_WORK || clock.now() >= deadline) break;
    }
    this.#rowsPerRead = Math.min(FIELDS_PER_STEP, 2 * (done || this.#rowsPerRead));
    const next = fields[done] ?? rest?.from;
    if (next === undefined) endPass(table, this.#declared.get(table.name)!.migrations !== undefined);
    else table.pass = { ...table.pass, cursor: (table.cursor = keyIn(next)), rows: pass!.rows + done };
    this.#commit(stored, writes);
  }

  /** A row that fails is noted in its table, and stays as it is, so each read of it fails in the same way. */
  #migrated(
    table: StoredTable,
    declaration: TableDeclaration,
    { key, text, place }: { key: string; text: string; place: number },
  ): string {
    const { host, name } = this.#object;
    if (!needsMigration(table, declaration, text)) return text;
    table.migratesTo ??= table.version;
    const after = withMigrated(host, declaration, text, (row) => {
      // The dry run may have had other results, as with another server's code.
      noteMigration(table, text, row);
      return encodeRow(host, table.name, row);
    });
    if (typeof after === "string") return after;
    const { cause } = after;
    const { message } = recordOf(cause);
    const problem = message.slice(0, MAX_PROBLEM_LENGTH);
    const failed = table.failed ?? {
      count: 0,
      first: key,
      rowsBefore: place,
      problem,
      server: host.server,
    };
    table.failed = { ...failed, count: failed.count + 1, last: key };
    if (failed.count < MAX_REPORTED_ROWS)
      host.report(
        new Error(`The row ${key} of ${table.name} in "${name}" cannot be migrated: ${message}`, { cause }),
        name,
      );
    return text;
  }

  #commit(
    stored: StoredTables,
    writes: readonly RowWrite[],
    garbage?: Page["texts"],
    drops?: readonly number[],
  ): void {
    const { object, loaded, isClosed } = this.#activation;
    if (isClosed) return;
    const { driver } = object.host.caller;
    const fields: Fields = new Map();
    for (const write of writes)
      if (valueInRow(write.before!) !== valueInRow(write.after!))
        write.marks = marksFor(stored, write.table, write.key, write.table.version);
    this.#revisions.append(stored, writes, fields, garbage);
    this.#triggers.resume();
    this.#activation.scheduleRunner.save(fields);
    const task: StepTask = {
      kind: "step",
      id: uniqueId(driver),
      stamp: null,
      bytes: 0,
      verdict: null,
      start: nothing,
      onRefused: nothing,
    };
    this.steps.add(task);
    const { saving, progress } = loaded;
    object.commitQueue.add({
      task,
      answer: AGAIN,
      fields,
      saving,
      progress,
      writes: [],
      kept: undefined,
      drops,
    });
  }
}

/** For the pass, and for a read that comes before it. */
const rewriteOf = (table: StoredTable, key: string, before: string, after: string): RowWrite => ({
  table,
  key,
  before,
  after,
  isUpkeep: true,
});

const restOfPass = ({ id, pass }: StoredTable, key: string): Span => ({
  from: tableField(id, key),
  to: pass?.end === undefined ? spanOf(id).to : tableField(id, pass.end),
});

const nothing = (): void => undefined;
