/** Reads an object's state without owning it, for the check of a starting server. */
import { textOf } from "../../../api/objects/messages.ts";
import { PROGRESS_FIELD, progressOf } from "../../../api/objects/served.ts";
import { BEFORE_TABLES, fieldRange } from "../../../api/objects/tables.ts";
import type { StoredObject } from "../../classes/releases/admission.ts";
import { load } from "../../state/loading.ts";
import { inSlices } from "../../state/slices.ts";
import type { Backend } from "../base/backend.ts";
import type { Inventory } from "../caller/inventory.ts";
import { storedState } from "../storage/loaded-state.ts";

const FIELDS_PER_READ = 1_000;

/** Null if it is gone. Rejects with `invalid-value` if its owner has replaced the state between two reads. */
export async function storedObject(
  { definition, caller }: Backend,
  inventory: Inventory,
  name: string,
): Promise<StoredObject | null> {
  const stored = new Map<string, Uint8Array>();
  for (let { from } = BEFORE_TABLES; ;) {
    const { fields, hasMore } = await inventory.read(
      name,
      fieldRange({ ...BEFORE_TABLES, from }, FIELDS_PER_READ),
    );
    for (const [field, value] of fields) stored.set(field, value);
    if (!hasMore) break;
    from = `${fields.at(-1)![0]}\0`;
  }
  if (!stored.has(PROGRESS_FIELD)) return null;
  const { snapshot, patches } = storedState(stored);
  const state = await inSlices(load(definition, name, snapshot, patches.map(textOf)), () =>
    caller.driver.sleep(1),
  );
  const tables = progressOf(stored.get(PROGRESS_FIELD)!).tables?.tables ?? [];
  return { ...state, tables: tables.map((table) => table.name) };
}
