/** Keeps the fields of an erased object until its triggers have got the removal of all its rows (SPEC.md, R5). */
import { bytesOfText } from "../../../api/objects/messages.ts";
import { type StoredTables, tableField } from "../../../api/objects/tables.ts";
import { ObjectState } from "../../classes/object-state.ts";
import type { Backend } from "../storage/backend.ts";
import type { Fields } from "../storage/fields.ts";
import { addedKey, dropTables } from "../tables/catalog.ts";

const MAX_PIECE_LENGTH = 32 * 1024;

/** Drops all tables. `erased` is null if the state cannot be loaded, and the triggers then run on a new one. */
export function eraseTables(
  { directory }: Backend,
  stored: StoredTables,
  erased: { readonly state: ObjectState; readonly fields: Fields } | null,
): StoredTables {
  const waiting = dropTables(stored, stored.tables).backlog?.filter(({ state }) => state === undefined) ?? [];
  if (waiting.length === 0) return stored;
  const id = stored.nextId++;
  for (const backlog of waiting) backlog.state = id;
  const snapshot = erased?.state.snapshot() ?? "";
  // As JSON, since a piece may end within a surrogate pair. A character then takes up to six bytes.
  const length = Math.min(MAX_PIECE_LENGTH, Math.floor(directory.maxValueBytes / 8));
  for (let at = 0; at < snapshot.length; at += length)
    erased!.fields.set(
      tableField(id, addedKey(at)),
      bytesOfText(JSON.stringify(snapshot.slice(at, at + length))),
    );
  return stored;
}

export function erasedState({ definition }: Backend, name: string, pieces: Iterable<string>): ObjectState {
  const snapshot = Array.from(pieces, (piece) => JSON.parse(piece) as string).join("");
  return snapshot === ""
    ? ObjectState.create(definition, name)
    : ObjectState.restore(definition, name, snapshot).migrated();
}
