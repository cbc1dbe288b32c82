/**
 * The keys of short scripts that follow each other in a log entry. Each record is read from the store once. Lists,
 * sorted sets and streams stay decoded, and change in place. `close` encodes and writes the last state of each.
 * data/scripts/SPEC.md has the rules.
 */
import { SmallMap } from "../../../core/algorithms/small-map.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { Draft, type DraftKeeper } from "./draft.ts";
import { SHORT_SCRIPT_BYTES } from "../limits/cost.ts";
import { MAX_ELEMENTS } from "../limits/cost.ts";
import type { Account } from "../work.ts";

/** Thrown where a script turns out not to be short. It is no `Error`, as stack traces are slow. */
export const NOT_SHORT = Symbol("not a short script");

/** A step is an access, or the writing of so many bytes. */
const STEP_BYTES = 256;
const MAX_SCRIPT_STEPS = SHORT_SCRIPT_BYTES / STEP_BYTES;
/** The keys are closed after so many steps. That bounds their memory, and the work to repeat or to write them. */
const MAX_STEPS = 16 * MAX_SCRIPT_STEPS;
/** No page of a tree is longer, and no summary of a stream. */
const MAX_PAGE_BYTES = 1536;

class OpenRecord {
  readonly space: string;
  readonly id: string;
  value: Uint8Array | undefined = undefined;
  isChanged = false;

  constructor(space: string, id: string) {
    this.space = space;
    this.id = id;
  }
}

export class OpenKeys implements RecordWriter, Account, DraftKeeper {
  readonly maxElements = MAX_ELEMENTS;
  readonly isPieceFull = false;
  /** The SHA-1s that were found among the stored sources, from which short scripts remove none. */
  readonly sources = new Set<string>();
  readonly #store: RecordWriter;
  #spaces = new Map<string, SmallMap<OpenRecord>>();
  #drafts = new Map<string, Draft>();
  #changed: OpenRecord[] = [];
  #dropped: string[] = [];
  /** Repeats the scripts whose changes wait here. */
  #scripts: (() => void)[] = [];
  /** Commands go back and forth between the headers and one other space. */
  #keySpace = "";
  #headers = new Map<string, OpenRecord>();
  #lastSpace = "";
  #lastRecords: SmallMap<OpenRecord> | undefined;
  #unsaved = 0;
  #steps = 0;
  #maxSteps = 0;

  constructor(store: RecordWriter) {
    this.#store = store;
  }

  beginScript(keySpace: string): void {
    this.#keySpace = keySpace;
    this.#maxSteps = this.#steps + MAX_SCRIPT_STEPS;
  }

  /** A command that fails leaves its draft unsaved, and changes in place cannot be taken back. */
  endCommand(): void {
    if (this.#unsaved !== 0) throw NOT_SHORT;
  }

  /** `repeat` makes the same changes again, and has no other effect. `steps` are its work besides commands. */
  endScript(steps: number, repeat: () => void): void {
    this.#scripts.push(repeat);
    this.#steps += Math.ceil(steps);
    if (this.#steps > MAX_STEPS) this.close();
  }

  /** Takes back the changes since `beginScript`: forgets all, repeats the earlier scripts, and closes. */
  takeBack(): void {
    const scripts = this.#scripts;
    this.#clear();
    for (const repeat of scripts) repeat();
    this.close();
  }

  close(): void {
    if (this.sources.size > 0) this.sources.clear();
    if (this.#steps === 0) return;
    const store = this.#store;
    for (const draft of this.#drafts.values()) draft.writeTo(store);
    for (const { space, id, value } of this.#changed) {
      if (value === undefined) store.delete(space, id);
      else store.put(space, id, value);
    }
    for (const space of this.#dropped) store.drop(space);
    this.#clear();
  }

  #clear(): void {
    this.#spaces = new Map();
    this.#drafts = new Map();
    this.#headers = new Map();
    this.#changed = [];
    this.#dropped = [];
    this.#scripts = [];
    this.#lastSpace = "";
    this.#unsaved = this.#steps = 0;
  }

  /** `size` is 0 for a collection that the running command may create. */
  draft(space: string, size: number): Draft {
    this.charge(1);
    const known = size === 0 ? undefined : this.#drafts.get(space);
    if (known !== undefined) return known;
    const draft = new Draft(this.#store, space, size, this);
    if (size > 0) this.keep(space, draft);
    return draft;
  }

  keep(space: string, draft: Draft): void {
    if (this.#spaces.has(space)) throw NOT_SHORT;
    this.#drafts.set(space, draft);
  }

  get(space: string, id: string): Uint8Array | undefined {
    let record = this.#find(space, id);
    if (record === undefined) (record = this.#add(space, id)).value = this.#store.get(space, id);
    const { value } = record;
    this.noteRead(value?.length ?? 0);
    return value;
  }

  firstByte(space: string, id: string): number {
    this.charge(1);
    const record = this.#find(space, id);
    if (record !== undefined) return record.value === undefined ? -1 : (record.value[0] ?? 0);
    if (this.#drafts.has(space)) throw NOT_SHORT;
    return this.#store.firstByte(space, id);
  }

  put(space: string, id: string, value: Uint8Array | undefined): void {
    this.noteChange(id.length + (value?.length ?? 0));
    const record = this.#find(space, id) ?? this.#add(space, id);
    record.value = value;
    if (record.isChanged) return;
    record.isChanged = true;
    this.#changed.push(record);
  }

  delete(space: string, id: string): void {
    this.put(space, id, undefined);
  }

  /** Reads need not hide a dropped space, because commands never use one again. */
  drop(space: string): void {
    this.charge(1);
    this.#drafts.delete(space);
    this.#dropped.push(space);
  }

  #find(space: string, id: string): OpenRecord | undefined {
    if (space === this.#keySpace) return this.#headers.get(id);
    if (space !== this.#lastSpace) {
      this.#lastSpace = space;
      this.#lastRecords = this.#spaces.get(space);
    }
    return this.#lastRecords?.get(id);
  }

  /** After `#find` has missed it. */
  #add(space: string, id: string): OpenRecord {
    const record = new OpenRecord(space, id);
    if (space === this.#keySpace) this.#headers.set(id, record);
    else (this.#lastRecords ??= this.#addSpace(space)).set(id, record);
    return record;
  }

  /** A space is reached either through its draft or record by record. */
  #addSpace(space: string): SmallMap<OpenRecord> {
    if (this.#drafts.has(space)) throw NOT_SHORT;
    const records = new SmallMap<OpenRecord>();
    this.#spaces.set(space, records);
    return records;
  }

  noteRead(bytes: number): void {
    this.charge(1 + (bytes >>> 10));
  }

  noteChange(bytes = MAX_PAGE_BYTES): void {
    this.charge(2 + Math.floor(bytes / STEP_BYTES));
  }

  noteUnsaved(more: 1 | -1): void {
    this.#unsaved += more;
  }

  charge(steps: number): void {
    if ((this.#steps += steps) > this.#maxSteps) throw NOT_SHORT;
  }

  expect(steps: number): void {
    if (this.#steps + steps > this.#maxSteps) throw NOT_SHORT;
  }

  expectReply(bytes: number): void {
    this.charge(Math.floor(bytes / 1024));
  }
}
