/** What one run has read of its object's tables, by which a view knows whether to be computed again. */
import { isUsable, type Span, type StoredTables } from "../../../api/objects/tables.ts";
import { NestedReads } from "../../state/parts/nested-reads.ts";
import { named } from "./catalog.ts";
import { growthIn } from "./counts.ts";
import { compare, contains, positionOf } from "./order.ts";
import { type Revision, stepsSince } from "./revisions.ts";

/** Changes when a table is created, cleared or erased, and when an index becomes usable. */
function shapeOf(stored: StoredTables, name: string): string {
  const table = named(stored, name);
  return JSON.stringify([table?.id, table?.indexes.map(({ field }) => isUsable(table, field))]);
}

/** What has changed between a revision and the latest. */
interface Changed {
  readonly latest: Revision;
  /** Sorted. */
  readonly touched: readonly string[];
  /** The tables whose shape has changed. */
  readonly reshaped: readonly string[];
}

/** Shared, so that each of thousands of views does not go through every call of a rush. */
const changedByRevision = /* @__PURE__ */ new WeakMap<Revision, Changed>();

function changedSince(revision: Revision): Changed {
  let changed = changedByRevision.get(revision);
  if (changed?.latest.next === null) return changed;
  const steps = [...stepsSince(revision)];
  const latest = steps.at(-1)?.revision ?? revision;
  const names = [...revision.stored.tables, ...latest.stored.tables].map(({ name }) => name);
  changed = {
    latest,
    reshaped: names.filter((name) => shapeOf(latest.stored, name) !== shapeOf(revision.stored, name)),
    touched: steps.flatMap(({ touched }) => touched).sort(compare),
  };
  changedByRevision.set(revision, changed);
  return changed;
}

export class TableReads extends NestedReads {
  readonly tables = new Set<string>();
  readonly fields = new Set<string>();
  readonly spans: Span[] = [];
  readonly counted: Span[] = [];
  /** A read of a computed method has thrown, which another attempt may not. */
  hasFailed = false;
  /** Null once the reads are stale. */
  #revision: Revision | null;

  constructor(revision: Revision) {
    super();
    this.#revision = revision;
  }

  protected get ownSize(): number {
    return 1 + this.fields.size + this.spans.length + this.counted.length;
  }

  override include(other: this): void {
    super.include(other);
    for (const name of other.tables) this.tables.add(name);
    this.hasFailed ||= other.hasFailed;
  }

  /**
   * Whether a call that has ended may have changed what was read. Ask after each commit: until then, its old rows are
   * kept.
   */
  isStale(): boolean {
    return this.all().some((each) => each.#isStale());
  }

  #isStale(): boolean {
    const revision = this.#revision;
    if (revision === null) return true;
    if (revision.next === null) return false;
    const { latest, touched, reshaped } = changedSince(revision);
    const isStale =
      this.#hasRead(touched) ||
      this.counted.some((span) => isMiscounted(span, revision)) ||
      reshaped.some((name) => this.tables.has(name));
    this.#revision = isStale ? null : latest;
    return isStale;
  }

  #hasRead(touched: readonly string[]): boolean {
    if (touched.length < this.fields.size) {
      if (touched.some((field) => this.fields.has(field))) return true;
    } else for (const field of this.fields) if (touched[positionOf(touched, field)] === field) return true;
    return this.spans.some((span) => {
      const first = touched[positionOf(touched, span.from)];
      return first !== undefined && contains(span, first);
    });
  }
}

function isMiscounted(span: Span, since: Revision): boolean {
  // Until a revision is ready, it is unknown which entries it removes.
  for (const { changes, revision } of stepsSince(since))
    if (revision.ready !== null || growthIn(span, changes) !== 0) return true;
  return false;
}
