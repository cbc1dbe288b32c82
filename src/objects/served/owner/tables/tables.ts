/** The tables of one loaded object. */
import type { ObjectState } from "../../../classes/object-state.ts";
import { tablesIn, type TableDeclaration } from "../../../classes/table.ts";
import type { Backend } from "../../base/backend.ts";
import type { Fields } from "../../base/fields.ts";
import type { LoadedState } from "../../storage/loaded-state.ts";
import type { Contents } from "../../../state/originals/contents.ts";
import type { RowHome } from "../../../state/originals/released.ts";
import type { Triggers } from "../../tables/triggers/draft.ts";
import { attach } from "../../tables/triggers/backlog.ts";
import { eraseTables } from "../../tables/triggers/erased-state.ts";
import { copyOf } from "../../tables/catalog.ts";
import type { TableDraft } from "../../tables/draft.ts";
import { IndexWaits } from "./index-waits.ts";
import { withOwedMigrations } from "../../tables/passes.ts";
import { Revisions } from "../../tables/revisions.ts";
import type { RowObjects } from "../../tables/row-objects.ts";
import { TableMaintenance, type UpkeptActivation, type UpkeptObject } from "./upkeep.ts";
import type { Task } from "../tasks.ts";
import { predictKeys } from "./prefetch.ts";

interface QueuedObject extends UpkeptObject {
  readonly queue: { readonly length: number; readonly calls: readonly Task[] };
  readonly runner: { readonly running: { readonly task: Task } | null };
}

type QueuedActivation = UpkeptActivation & { readonly object: QueuedObject };

export class ObjectTables {
  readonly backend: Backend;
  readonly declared: ReadonlyMap<string, TableDeclaration>;
  readonly revisions: Revisions;
  readonly upkeep: TableMaintenance;
  readonly triggers: Triggers;
  /** Whether this class declares any. */
  readonly hasTriggers: boolean;
  readonly waits: IndexWaits;
  readonly generators = new Set<RowObjects>();
  changes = 0;
  readonly holders = new Set<RowObjects>();
  readonly #loaded: LoadedState;

  /** Null for an object that neither declares nor stores any. */
  static of(activation: QueuedActivation, triggers: () => Triggers): ObjectTables | null {
    const { loaded } = activation;
    const declared = tablesIn(loaded.state.graph);
    return declared.size === 0 && loaded.tables === undefined
      ? null
      : new ObjectTables(activation, declared, triggers());
  }

  private constructor(
    activation: QueuedActivation,
    declared: ReadonlyMap<string, TableDeclaration>,
    triggers: Triggers,
  ) {
    const { object, loaded } = activation;
    this.triggers = triggers;
    this.hasTriggers = [...declared.values()].some(({ onChange }) => onChange !== undefined);
    this.backend = object.backend;
    this.declared = withOwedMigrations(declared, loaded.tables, object.backend.definition.version);
    this.waits = new IndexWaits(object.host.caller.driver.clock.now());
    this.revisions = new Revisions(activation, {
      isEmpty: () => object.queue.length === 0,
      predictKeys: (keys) => predictKeys(object.runner.running?.task, object.queue.calls, keys),
    });
    this.upkeep = new TableMaintenance(activation, this.revisions, declared, triggers);
    this.#loaded = loaded;
  }

  readonly holds = (object: object): boolean => {
    for (const holder of this.holders) if (holder.holds(object)) return true;
    return false;
  };

  letGo(home: RowHome, contents: Contents): void {
    const { released } = this.#loaded.state.graph;
    for (const { object } of contents) if (!this.holds(object)) released!.add(object, home);
  }

  /** Notes in `fields` what a run has written. If that is refused, it throws, and has changed nothing. */
  save(draft: TableDraft, fields: Fields): void {
    const { triggers } = draft;
    const taken = draft.take();
    if (taken !== null) {
      if (taken.hasWritten) this.changes++;
      this.revisions.append(taken.stored, taken.writes, fields, triggers.marks, triggers.pieces);
      this.#loaded.raiseFormat(fields);
      this.#loaded.isBlank &&= !taken.hasWritten;
      this.upkeep.resume();
      this.triggers.resume();
    }
    this.triggers.hold(triggers.held);
  }

  /** The rows that its lists have got while it was absent join the backlog of their triggers. */
  onCreated(fields: Fields): void {
    const stored = copyOf(this.revisions.latest.stored);
    const lacking = stored.tables.filter(
      ({ name, trigger }) => !trigger && this.declared.get(name)?.onChange,
    );
    if (lacking.length === 0) return;
    for (const table of lacking) attach(stored, table, this.declared.get(table.name)!.onChange!, true);
    this.revisions.append(stored, [], fields);
    this.#loaded.raiseFormat(fields);
    this.triggers.resume();
  }

  erase(state: ObjectState, fields: Fields): void {
    const stored = copyOf(this.revisions.latest.stored);
    if (stored.tables.length === 0 && stored.backlog === undefined) return;
    this.changes++;
    this.revisions.append(stored, [], fields, undefined, eraseTables(this.backend, stored, state));
    this.triggers.resume();
    this.upkeep.resume();
  }
}
