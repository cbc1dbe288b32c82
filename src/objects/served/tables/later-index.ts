/** Lets a read-only generator use an index that was finished after the revision that it sees (SPEC.md, TB1). */
import { isUsable, type StoredTable } from "../../../api/objects/tables.ts";
import { decodeRow, encodeRow, named } from "./catalog.ts";
import type { Tables } from "./draft.ts";
import { type Revision, stepsSince } from "./revisions.ts";
import { SupersededError } from "./stored-fields.ts";
import { Written } from "./written.ts";

/** The first revision that has the index, and the writes that take back what calls have changed up to it. */
interface LaterIndex {
  readonly revision: Revision;
  readonly stored: StoredTable;
  readonly written: Written;
}

/** By the table as of the earlier revision. One pass finishes all its indexes. */
const known = new WeakMap<StoredTable, LaterIndex>();

export async function laterIndex(
  { backend, declared }: Tables,
  from: Revision,
  earlier: StoredTable,
  field: string,
): Promise<LaterIndex> {
  if (known.has(earlier)) return known.get(earlier)!;
  const { id, name } = earlier;
  const written = new Written(1);
  for (const { revision, writes } of stepsSince(from)) {
    const stored = named(revision.stored, name);
    if (stored?.id !== id) break;
    await revision.ready;
    for (const { table, key, before = null, isUpkeep } of writes)
      if (table.id === id && isUpkeep !== true && !written.rows.has(key))
        written.put(key, before && encodeRow(backend, name, decodeRow(backend, declared.get(name)!, before)));
    if (isUsable(stored, field)) return known.set(earlier, { revision, stored, written }).get(earlier)!;
  }
  throw new SupersededError("it was cleared before its index was built");
}
