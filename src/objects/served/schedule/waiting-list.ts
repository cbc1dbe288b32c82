/** The stored notes on the work of one object that does not get done. Nodes show them to operators (SPEC.md). */
import { bytesOfText } from "../../../api/objects/messages.ts";
import type { Progress } from "../../../api/objects/served.ts";
import type { Waiting } from "../../../api/objects/waiting.ts";
import { hash64 } from "../../../core/encoding/hash64.ts";
import type { StoredFields } from "../base/fields.ts";
import { type Records, recordsIn } from "../base/records.ts";

const MAX_REASON_LENGTH = 300;

export interface Note extends Waiting {
  /** The name of the timer or of the trigger's table, or the id of the message or the work. */
  readonly key: string;
  /** How far the work had come. The note holds until that changes. */
  readonly position: string;
}

export class WaitingList {
  /** The object's entry in the index of waiting objects. */
  entry: Progress["waiting"];
  readonly #records: Records;
  readonly #notes = new Map<string, Note>();

  constructor(records: Records, stored: StoredFields) {
    this.#records = records;
    for (const note of recordsIn<Note>(stored, "waiting").values())
      this.#notes.set(note.kind + note.key, note);
  }

  get size(): number {
    return this.#notes.size;
  }

  all(): Note[] {
    return [...this.#notes.values()];
  }

  get(kind: Note["kind"], key: string): Note | undefined {
    return this.#notes.get(kind + key);
  }

  /** Work that has a note already keeps its id and its age. */
  set({ kind, key, what, method, repeats, cause, reason, position, since }: Omit<Note, "id">): void {
    const old = this.get(kind, key);
    since = old?.since ?? since;
    reason = reason.slice(0, MAX_REASON_LENGTH);
    // With the time, since keys are used again, and an operator's id must not come to mean other work.
    const { high, low } = hash64(bytesOfText(`${kind} ${key} ${since}`));
    const id = ((high & 0xffff) * 2 ** 32 + (low >>> 0)).toString(16).padStart(12, "0");
    const note = { id, kind, key, what, method, repeats, cause, reason, position, since };
    if (JSON.stringify(note) === JSON.stringify(old)) return;
    this.#notes.set(kind + key, note);
    this.#records.put("waiting", id, note);
  }

  remove({ kind, key, id }: Note): void {
    this.#notes.delete(kind + key);
    this.#records.remove("waiting", id);
  }

  /** Messages outlast the erasure of their sender. */
  erase(): void {
    for (const note of this.#notes.values()) if (note.kind !== "message") this.remove(note);
  }

  planEntry(newId: () => string): void {
    let at = Infinity;
    for (const { since } of this.#notes.values()) at = Math.min(at, since);
    if (at === Infinity) this.entry = undefined;
    else if (at !== this.entry?.at) this.entry = { at, id: newId() };
  }
}
