/** Passes the rows that one run has changed to their triggers, before its call commits (../../triggers/SPEC.md). */
import {
  type StoredTable,
  type StoredTables,
  tableField,
  valueInRow,
  versionOfRow,
} from "../../../../api/objects/tables.ts";
import { synchronous } from "../../../../client/user-code.ts";
import type { TableDeclaration } from "../../../classes/table.ts";
import type { Identity } from "../../../state/calls/call-context.ts";
import type { Backend } from "../../base/backend.ts";
import { copyOf, createTable, decodeRow, dropTables, named, nextAfter, type Text } from "../catalog.ts";
import { type Contents, contentsOf, hasChanged } from "../../../state/originals/contents.ts";
import { badRequest } from "../order.ts";
import type { Revision, Revisions, RowWrite } from "../revisions.ts";
import type { Written } from "../written.ts";
import { attach, backlogOf, endBacklog, isUnseen, marksFor, nextBacklog } from "./backlog.ts";
import { oldRow } from "./old-row.ts";

/** The nesting of triggers that write rows, whose triggers write rows, and so on. */
const MAX_DEPTH = 32;
/** The rows of a larger table that is cleared go to the backlog. */
const MAX_CLEARED_ROWS = 500;
const MAX_CLEARED_BYTES = 1024 * 1024;

/** The run that has changed a row. Its trigger has the same caller. */
export interface Writer {
  readonly cause: string;
  caller: Identity | undefined;
  onBehalfOf: string | undefined;
}

export interface RowChange {
  readonly key: string;
  /** Undefined until it has been read. */
  readonly before: Text | undefined;
  readonly after: Text;
  readonly writer?: Writer | undefined;
}

/** Changes whose commit is held open until their old rows are read and their trigger has run (TG2). */
export interface HeldChanges {
  readonly name: string;
  readonly depth: number;
  readonly run: Writer;
  /** To be called once their revision is ready. */
  read(): Promise<RowChange[]>;
}

/** What runs the triggers of a loaded object outside its calls. */
export interface Triggers {
  readonly isHolding: boolean;
  /** Why a commit that was held open has failed. */
  readonly failure: Error | null;
  hold(changes: readonly HeldChanges[]): void;
  /** Before a write whose old row is unknown. Throws if this run keeps a commit from ever closing. */
  checkPace(run: Writer, name: string): void;
  /**
   * Null if readers find each change together with what its trigger has done. Otherwise, ask again when it resolves.
   */
  pending(): Promise<void> | null;
  /** Works off the backlog. */
  resume(retriesNow?: boolean): void;
  /** Goes on without the row at which the backlog of this table fails. False if there is none. */
  skipFailed(table: string): boolean;
}

interface Draft {
  readonly run: Writer & { readonly erases: boolean; readonly isErasurePending: boolean };
  readonly tables: {
    readonly backend: Backend;
    readonly declared: ReadonlyMap<string, TableDeclaration>;
    readonly revisions: Revisions;
    readonly triggers: Triggers;
  };
  readonly objects: { detach(name: string, key: string, contents: Contents): void };
  writtenTo(name: string): Written;
  put(name: string, key: string, row: unknown, how: "set"): void;
  catchUp(): boolean;
}

/** One table in one call. */
class Changes {
  /** The rows that the trigger has yet to get. */
  readonly due = new Map<string, { readonly after: Text; readonly writer: Writer }>();
  /** The rows as it has last got them, in this call or before. */
  known = new Map<string, Text>();
  /** Who has cleared the stored rows, until they are read. */
  clearedBy: Writer | null = null;
  isCleared = false;
  /** What was `known` when the stored rows went to the backlog. */
  backlogged: Map<string, Text> | null = null;
}

export class TriggerDraft {
  depth = 0;
  hasRun = false;
  /** For a row of an absent object, whose lists get their triggers when it is created (../../SPEC.md, EX2). */
  isOff = false;
  /** In the place of the latest catalog, for a step through the backlog. */
  stored: StoredTables | null = null;
  /** The marks and dropped rows that this step removes. */
  marks: Map<string, string> | undefined;
  /** What it stores of an erased state. */
  pieces: ReadonlyMap<string, string> | undefined;
  /** The writer of the last row that a trigger has got. */
  lastWriter: Writer | null = null;
  lastTrigger: string | undefined;
  readonly held: HeldChanges[] = [];
  readonly #draft: Draft;
  readonly #tables = new Map<string, Changes>();
  /** The writer of the row whose trigger is running. */
  #passingFor: Writer | null = null;

  constructor(draft: Draft) {
    this.#draft = draft;
  }

  get isRunning(): boolean {
    return this.#passingFor !== null;
  }

  get #catalog(): StoredTables {
    return this.stored ?? this.#draft.tables.revisions.latest.stored;
  }

  /** Undefined for a table without a trigger in this class. */
  #changesOf(name: string): Changes | undefined {
    const { declared } = this.#draft.tables;
    if (!this.isOff && declared.get(name)?.onChange !== undefined && !this.#tables.has(name))
      this.#tables.set(name, new Changes());
    return this.#tables.get(name);
  }

  onWrite(name: string, key: string, after: Text, writer: Writer): void {
    const changes = this.#changesOf(name);
    if (changes === undefined) return;
    if (this.#before(name, changes, key) === undefined) this.#draft.tables.triggers.checkPace(writer, name);
    changes.due.set(key, { after, writer: this.#passingFor ?? writer });
  }

  onClear(name: string, writer: Writer): void {
    const [changes, table] = [this.#changesOf(name), named(this.#catalog, name)];
    if (changes === undefined) return;
    this.#draft.tables.triggers.checkPace(writer, name);
    if (table !== undefined && !changes.isCleared) {
      const isSmall = table.rows <= MAX_CLEARED_ROWS && table.bytes <= MAX_CLEARED_BYTES;
      if (isSmall && nextBacklog(this.#catalog, name) === undefined) changes.clearedBy = writer;
      else [changes.backlogged, changes.known] = [changes.known, new Map()];
    }
    changes.isCleared = true;
    changes.due.clear();
    for (const key of changes.known.keys()) changes.due.set(key, { after: null, writer });
  }

  /** Takes over the change of an earlier run. */
  adopt(name: string, { key, before = null, after, writer = this.#draft.run }: RowChange): void {
    const { known, due } = this.#changesOf(name)!;
    if (!known.has(key)) known.set(key, before);
    if (this.#draft.writtenTo(name).rows.has(key)) return;
    const { backend, declared } = this.#draft.tables;
    // What the trigger gets is stored, since it is the next `old`.
    if (this.isUnmigrated(name, after))
      this.#draft.put(name, key, decodeRow(backend, declared.get(name)!, after!), "set");
    else due.set(key, { after, writer });
  }

  isUnmigrated(name: string, text: Text): boolean {
    const { backend, declared } = this.#draft.tables;
    return (
      text !== null &&
      declared.get(name)?.migrations !== undefined &&
      versionOfRow(text) < backend.definition.version
    );
  }

  /** Tells which changes of a table are passed in this commit. The others have to follow its backlog. */
  #isLive(name: string, { known, backlogged }: Changes): (key: string) => boolean {
    const table = named(this.#catalog, name);
    const stored = table === undefined || backlogged !== null ? copyOf(this.#catalog) : this.#catalog;
    const current = stored === this.#catalog ? table! : this.replace(stored, name);
    const added = backlogOf(stored, current, "added");
    return (key) => known.has(key) || !isUnseen(added, key);
  }

  /** Puts an empty table in the place of the stored one, if there is any. */
  replace(stored: StoredTables, name: string): StoredTable {
    const { declared, backend } = this.#draft.tables;
    const [old, declaration] = [named(stored, name), declared.get(name)!];
    const method = this.isOff ? undefined : (declaration.onChange ?? old?.trigger);
    if (old !== undefined) {
      const backlogged = this.#tables.get(name)?.backlogged;
      // Its rows are passed in this commit.
      if (backlogged === null) old.trigger = undefined;
      const changed = backlogOf(stored, old, "changed");
      if (backlogged === null && changed !== undefined) endBacklog(stored, changed);
      for (const key of backlogged?.keys() ?? []) old.next = nextAfter(old.next, key);
      dropTables(stored, [old]);
    }
    const table = createTable(stored, name, declaration, backend.definition.version);
    if (method !== undefined) attach(stored, table, method, false);
    return table;
  }

  #before(name: string, { known, clearedBy, isCleared }: Changes, key: string): Text | undefined {
    if (clearedBy !== null) return undefined;
    if (known.has(key)) return known.get(key);
    const table = named(this.#catalog, name);
    if (isCleared || table === undefined || nextAfter(table.next, key) > table.next) return null;
    if (backlogOf(this.#catalog, table, "changed") !== undefined) return undefined;
    const [revision, text] = this.#draft.writtenTo(name).seen.get(key) ?? [];
    return revision === this.#catalog.revision ? text : undefined;
  }

  /**
   * Runs the triggers, up to the first change whose old row is unknown. Returns whether it has met one. With `onlyOwn`,
   * it leaves out the changes of background work, whose triggers must not fail this call.
   */
  run(instance: object, onlyOwn = false): boolean {
    const { run, tables } = this.#draft;
    // The backlog gets the stored rows of an erased object, and its last writes were never rows.
    if (tables.triggers.isHolding || (run.erases && !run.isErasurePending && !this.hasRun)) return false;
    for (let hasPassed = true; hasPassed;) {
      hasPassed = false;
      this.#draft.catchUp();
      for (const [name, changes] of this.#tables) {
        if (changes.clearedBy !== null) return true;
        const [isLive, { known }] = [this.#isLive(name, changes), changes];
        for (const key of Array.from(changes.due.keys())) {
          const due = changes.due.get(key);
          if (changes.known !== known) break;
          if (due === undefined || !isLive(key) || (onlyOwn && due.writer !== run)) continue;
          const before = this.#before(name, changes, key);
          if (before === undefined) return true;
          if (!hasPassed && ++this.depth > MAX_DEPTH)
            throw badRequest(
              `Triggers keep changing the row ${JSON.stringify(key)} of ${name}. Write a row only if it has to change.`,
            );
          hasPassed = true;
          changes.due.delete(key);
          known.set(key, due.after);
          this.pass(instance, name, tables.declared.get(name)!.onChange!, { ...due, key, before });
        }
      }
    }
    return false;
  }

  /** As `run`, for a method, which can wait for the old rows. It is to ask again then. */
  settle(instance: object): Promise<void> | null {
    return this.run(instance, true) ? this.#readOld() : null;
  }

  async #readOld(): Promise<void> {
    const { revisions } = this.#draft.tables;
    for (const [name, changes] of this.#tables) {
      const { known, due, clearedBy } = changes;
      const [at, table] = [revisions.latest, named(this.#catalog, name)];
      if (table === undefined) continue;
      if (clearedBy !== null) {
        for (const [key, text] of await revisions.all(at, table.id)) {
          if (!known.has(key)) known.set(key, text);
          if (!due.has(key)) due.set(key, { after: null, writer: clearedBy });
        }
        changes.clearedBy = null;
      }
      const keys = [...due.keys()].filter(this.#isLive(name, changes));
      const unknown = keys.filter((key) => !known.has(key) && !changes.isCleared);
      const texts = await revisions.rowsForCall(at, table, unknown);
      const marks = await readMarks(revisions, at, table, unknown, true);
      for (const [position, key] of unknown.entries()) {
        known.set(key, marks.has(key) ? marks.get(key)! : texts[position]!);
        this.#draft.writtenTo(name).seen.set(key, [at.stored.revision, texts[position]!]);
      }
    }
  }

  /** Calls a trigger, unless the row is as it was. */
  pass(
    instance: object,
    name: string,
    method: string,
    { key, before = null, after, writer }: RowChange,
  ): void {
    if ((before && valueInRow(before)) === (after && valueInRow(after))) return;
    const { run, tables } = this.#draft;
    const { backend, declared } = tables;
    const migrations = declared.get(name)?.migrations;
    const rows = [
      after === null ? undefined : decodeRow(backend, { migrations }, after),
      before === null ? undefined : oldRow(backend, method, migrations, before),
      before === null ? undefined : versionOfRow(before),
    ];
    const contents = contentsOf(rows[0]);
    this.#draft.objects.detach(name, key, contents);
    if (writer !== undefined && writer !== run)
      [run.caller, run.onBehalfOf] = [writer.caller, writer.onBehalfOf];
    this.hasRun = true;
    this.lastTrigger = method;
    this.#passingFor = this.lastWriter = writer ?? run;
    try {
      synchronous(backend.definition.functionOf(method).call(instance, key, ...rows), () =>
        badRequest(`${method}() returned a promise, but a trigger cannot await.`),
      );
    } finally {
      this.#passingFor = null;
    }
    if (hasChanged(contents))
      throw badRequest(`${method}() has changed its copy of a row. Use ${name}.set(key, { ...row, … }).`);
  }

  /**
   * Sees to it that triggers later get what they have not got of the writes, which lead to `stored`. May add writes.
   */
  complete(stored: StoredTables, writes: RowWrite[]): void {
    const live = new Map([...this.#tables].map(([name, changes]) => [name, this.#isLive(name, changes)]));
    for (const write of writes)
      if (live.get(write.table.name)?.(write.key) !== true)
        write.marks = marksFor(stored, write.table, write.key);
      else write.unmarks = backlogOf(stored, write.table, "changed")?.marks;
    for (const [name, changes] of this.#tables) {
      this.#holdDue(
        name,
        changes,
        live.get(name)!,
        writes.filter(({ table }) => table.name === name),
      );
      // The backlog has to remove the rows as the trigger has last got them.
      for (const [key, after] of changes.backlogged ?? []) {
        const table = { ...named(this.#catalog, name)!, indexes: [] };
        writes.push({
          table,
          key,
          after,
          before: undefined,
          unmarks: backlogOf(stored, table, "changed")?.marks,
        });
      }
    }
  }

  #holdDue(name: string, changes: Changes, isLive: (key: string) => boolean, writes: RowWrite[]): void {
    const { revisions } = this.#draft.tables;
    const [at, old] = [revisions.latest, named(this.#catalog, name)];
    const { known, clearedBy } = changes;
    const due = [...changes.due].filter(([key]) => isLive(key));
    const read = async (): Promise<RowChange[]> => {
      const cleared = clearedBy === null ? [] : [...(await revisions.all(at, old!.id, false))];
      const keys = changes.isCleared ? [] : due.map(([key]) => key);
      const marks = old === undefined ? [] : await readMarks(revisions, at, old, keys, false);
      const befores = new Map([
        ...writes.map(({ key, before }) => [key, before] as const),
        ...cleared,
        ...marks,
        ...known,
      ]);
      const removed = cleared.map(([key]) => [key, { after: null, writer: clearedBy! }] as const);
      return [...removed, ...due].map(([key, change]) => ({ ...change, key, before: befores.get(key) }));
    };
    if (due.length > 0 || clearedBy !== null)
      this.held.push({ name, depth: this.depth, run: this.#draft.run, read });
  }
}

/** The rows among these that have changed since their trigger has last got them, as it has. */
async function readMarks(
  revisions: Revisions,
  at: Revision,
  table: StoredTable,
  keys: readonly string[],
  confirms: boolean,
): Promise<Map<string, Text>> {
  const id = backlogOf(at.stored, table, "changed")?.marks;
  const texts =
    id === undefined
      ? []
      : await revisions.texts(
          at,
          keys.map((key) => tableField(id, key)),
          confirms,
        );
  return new Map(texts.flatMap((text, position) => (text === null ? [] : [[keys[position]!, text || null]])));
}
