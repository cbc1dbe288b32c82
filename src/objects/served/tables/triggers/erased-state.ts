/** Keeps the fields of an erased object until its triggers have got the removal of all its rows (../../triggers/SPEC.md, TG5). */
import { type StoredTables, tableField } from "../../../../api/objects/tables.ts";
import { ObjectState } from "../../../classes/object-state.ts";
import type { Backend } from "../../base/backend.ts";
import { addedKey, dropTables } from "../catalog.ts";
import { endBacklog } from "./backlog.ts";

const MAX_PIECE_LENGTH = 32 * 1024;
/** The pieces make one text: a snapshot, and each patch after this character, which no JSON has. */
const BEFORE_PATCH = "\0";

/** By field. */
export type Pieces = ReadonlyMap<string, string>;

function piecesOf({ directory }: Backend, id: number, text: string, offset = 0): Pieces {
  const pieces = new Map<string, string>();
  // As JSON, since a piece may end within a surrogate pair. A character then takes up to six bytes.
  const length = Math.min(MAX_PIECE_LENGTH, Math.floor(directory.maxValueBytes / 8));
  for (let at = 0; at < text.length; at += length)
    pieces.set(tableField(id, addedKey(offset + at)), JSON.stringify(text.slice(at, at + length)));
  return pieces;
}

/** Drops all tables. `state` is null if it cannot be loaded, and the triggers then run on a new one. */
export function eraseTables(
  backend: Backend,
  stored: StoredTables,
  state: ObjectState | null,
): Pieces | undefined {
  const { definition } = backend;
  // No rollback brings back a trigger that an earlier version has left behind with its table.
  const left = stored.tables.filter(({ version }) => state !== null && version < definition.version);
  for (const each of dropTables(stored, stored.tables).backlog ?? [])
    if (!definition.has(each.method) && left.some(({ name }) => name === each.table))
      endBacklog(stored, each);
  const waiting = stored.backlog?.filter((each) => each.state === undefined) ?? [];
  if (waiting.length === 0) return undefined;
  const id = stored.nextId++;
  for (const backlog of waiting) backlog.state = id;
  return piecesOf(backend, id, state?.snapshot() ?? "");
}

export class ErasedState {
  id: number;
  readonly state: ObjectState;
  readonly #backend: Backend;
  /** The length of what this owner has stored. It begins with a snapshot, since it may have migrated the state. */
  #length = 0;
  #snapshotLength = 0;

  constructor(backend: Backend, name: string, id: number, pieces: Pieces) {
    const text = [...pieces.keys()].sort().map((field) => JSON.parse(pieces.get(field)!) as string);
    const [snapshot, ...patches] = text.join("").split(BEFORE_PATCH);
    this.id = id;
    this.#backend = backend;
    this.state = snapshot
      ? ObjectState.restore(backend.definition, name, snapshot, patches).migrated()
      : ObjectState.create(backend.definition, name);
  }

  /** What keeps the change of a step for the next ones. It has to commit with `stored`, which this may change. */
  save(patch: string, stored: StoredTables): Pieces | undefined {
    const waiting = stored.backlog?.filter(({ state }) => state === this.id) ?? [];
    if (waiting.length === 0) return undefined;
    const [offset, text] = [this.#length, BEFORE_PATCH + patch];
    this.#length += text.length;
    if (this.#length <= 2 * this.#snapshotLength) return piecesOf(this.#backend, this.id, text, offset);
    const snapshot = this.state.snapshot();
    this.#length = this.#snapshotLength = snapshot.length;
    stored.garbage.push(this.id);
    this.id = stored.nextId++;
    for (const backlog of waiting) backlog.state = this.id;
    return piecesOf(this.#backend, this.id, snapshot);
  }
}
