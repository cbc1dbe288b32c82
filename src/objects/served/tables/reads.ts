/** What one run has read of its object's tables, by which a view knows whether to be computed again. */
import { isUsable, type Span, type StoredTables } from "../../../api/objects/tables.ts";
import { named } from "./catalog.ts";
import { growthIn } from "./counts.ts";
import { contains } from "./order.ts";
import { type Revision, stepsSince } from "./revisions.ts";

/** Changes when a table is created, cleared or erased, and when an index becomes usable. */
function shapeOf(stored: StoredTables, name: string): string {
  const table = named(stored, name);
  return JSON.stringify([table?.id, table?.indexes.map(({ field }) => isUsable(table, field))]);
}

export class TableReads {
  readonly tables = new Set<string>();
  readonly fields = new Set<string>();
  readonly spans: Span[] = [];
  readonly counted: Span[] = [];
  /** Null once the reads are stale. */
  #revision: Revision | null;

  constructor(revision: Revision) {
    this.#revision = revision;
  }

  /**
   * Whether a call that has ended may have changed what was read. Ask after each commit: until then, its old rows are
   * kept.
   */
  isStale(): boolean {
    if (this.#revision === null) return true;
    const { stored } = this.#revision;
    const isRead = (field: string): boolean =>
      this.fields.has(field) || this.spans.some((span) => contains(span, field));
    for (const { touched, changes, revision } of stepsSince(this.#revision)) {
      // Until a revision is ready, it is unknown which entries it removes.
      const isMiscounted = (span: Span): boolean => revision.ready !== null || growthIn(span, changes) !== 0;
      this.#revision = touched.some(isRead) || this.counted.some(isMiscounted) ? null : revision;
      if (this.#revision === null) return true;
    }
    const latest = this.#revision.stored;
    if (latest !== stored && [...this.tables].some((name) => shapeOf(latest, name) !== shapeOf(stored, name)))
      this.#revision = null;
    return this.#revision === null;
  }
}
