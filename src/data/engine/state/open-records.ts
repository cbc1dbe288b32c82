/**
 * Records that are kept at hand above a store: each is read from it once, and its changes wait here until `writeTo`.
 * The scripts of a log entry share one such buffer. A trial run has its own, which is never written.
 * data/scripts/SPEC.md has the rules.
 *
 * ```
 * script ── propose ──▶ proposed ── accept ──▶ value ── writeTo ──▶ store
 *                          │ discard            ▲ put, delete
 * ```
 */
import { SmallMap } from "../../../core/algorithms/small-map.ts";
import type { LoadedRange, RangeRequest, RecordReader, RecordWriter } from "../../../core/records.ts";
import type { Meter } from "../limits/meter.ts";
import { PAUSE, PIECE, type Task } from "../work.ts";
import { type Changes, merge, widen } from "./overlaid-ranges.ts";

/** Beyond this size, records that are only read are not kept. This affects no result. */
const MAX_BYTES = 1024 * 1024;
/** An object, a place in a map, and a view. */
const OVERHEAD_BYTES = 256;

/** Null stands for a record that is absent. */
type Value = Uint8Array | null;

type Level = "changed" | "proposed";

const NONE: readonly OpenRecord[] = [];

class OpenRecord {
  readonly id: string;
  /** Undefined until it is read or written. */
  value: Value | undefined = undefined;
  isChanged = false;
  /** What the running script has written, which it may yet take back. */
  proposed: Value | undefined = undefined;

  constructor(id: string) {
    this.id = id;
  }
}

class OpenSpace {
  readonly name: string;
  readonly records = new SmallMap<OpenRecord>();
  /** Both in the order of their first changes, in which a shard with a size limit counts them. */
  changed: OpenRecord[] | null = null;
  proposed: OpenRecord[] | null = null;

  constructor(name: string) {
    this.name = name;
  }
}

const NO_SPACE = new OpenSpace("");

export class OpenRecords implements RecordWriter {
  readonly #below: RecordReader;
  readonly #spaces = new Map<string, OpenSpace>();
  /** The two spaces that were last used. Commands go back and forth between a header and its elements. */
  #last = NO_SPACE;
  #previous = NO_SPACE;
  #changed: OpenSpace[] = [];
  #proposed: OpenSpace[] = [];
  /** The spaces that the store has yet to drop. */
  #dropped: Set<string> | null = null;
  #bytes = 0;

  constructor(below: RecordReader) {
    this.#below = below;
  }

  get isFull(): boolean {
    return this.#bytes > MAX_BYTES;
  }

  /** The record, if it is open. */
  find(space: string, id: string): OpenRecord | undefined {
    return this.#space(space)?.records.get(id);
  }

  get(space: string, id: string): Uint8Array | undefined {
    const record = this.find(space, id);
    return record?.value === undefined ? this.read(space, id, record) : (record.value ?? undefined);
  }

  /** Reads from the store what `find` has not found, or found without a value. */
  read(space: string, id: string, found: OpenRecord | undefined): Uint8Array | undefined {
    const value = this.#dropped?.has(space) === true ? undefined : this.#below.get(space, id);
    if (this.isFull) return value;
    (found ?? this.#add(space, id)).value = value ?? null;
    this.#bytes += value?.length ?? 0;
    return value;
  }

  firstByte(space: string, id: string): number {
    const value = this.find(space, id)?.value;
    if (value !== undefined) return firstByteOf(value);
    return this.#dropped?.has(space) === true ? -1 : this.#below.firstByte(space, id);
  }

  put(space: string, id: string, value: Value): void {
    const record = this.find(space, id) ?? this.#add(space, id);
    this.#change(this.#last, record, value);
  }

  delete(space: string, id: string): void {
    this.put(space, id, null);
  }

  drop(space: string): void {
    const open = this.#space(space);
    if (open !== undefined) open.changed = null;
    this.#spaces.delete(space);
    this.#last = this.#previous = NO_SPACE;
    (this.#dropped ??= new Set()).add(space);
  }

  /** Writes on behalf of a script, and returns what that had written there before. */
  propose(space: string, id: string, value: Value): Value | undefined {
    const record = this.find(space, id) ?? this.#add(space, id);
    const { proposed } = record;
    record.proposed = value;
    if (proposed !== undefined) return proposed;
    const open = this.#last;
    if (open.proposed !== null) open.proposed.push(record);
    else {
      open.proposed = [record];
      this.#proposed.push(open);
    }
    return undefined;
  }

  /** Turns what was proposed into changes, each of which the meter counts. */
  *accept(meter: Pick<Meter, "countWrite">): Task<void> {
    let count = 0;
    // In a generator, V8 allocates for each step of `for … of`.
    for (let nth = 0; nth < this.#proposed.length; nth++) {
      const open = this.#proposed[nth]!;
      for (let at = 0; open.proposed !== null && at < open.proposed.length; at++) {
        const record = open.proposed[at]!;
        meter.countWrite(open.name, record.id, record.proposed!);
        this.#change(open, record, record.proposed!);
        record.proposed = undefined;
        if (++count % PIECE === 0) yield PAUSE;
      }
      open.proposed = null;
    }
    this.#proposed = [];
  }

  /** Takes back what was proposed in one space, or in all. */
  discard(space?: string): void {
    for (const open of space === undefined ? this.#proposed.splice(0) : [this.#space(space)]) {
      for (const record of open?.proposed ?? NONE) record.proposed = undefined;
      if (open !== undefined) open.proposed = null;
    }
  }

  /** Makes the changes real. The records stay open. */
  *writeTo(records: Pick<RecordWriter, "put" | "delete" | "drop">): Task<void> {
    let count = 0;
    for (const open of this.#changed) {
      for (const record of open.changed ?? NONE) {
        if (record.value === null) records.delete(open.name, record.id);
        else records.put(open.name, record.id, record.value!);
        record.isChanged = false;
        if (++count % PIECE === 0) yield PAUSE;
      }
      open.changed = null;
    }
    this.#changed = [];
    for (const space of this.#dropped ?? []) records.drop(space);
    this.#dropped = null;
  }

  /** The range to load from below. It is wider, because some of its records may be deleted here. */
  widen(request: RangeRequest, level: Level = "changed"): RangeRequest {
    return widen(request, this.#space(request.space)?.[level]?.length ?? 0);
  }

  /** The range as it is here, from what was loaded for `widen`. */
  merge(
    request: RangeRequest,
    loaded: LoadedRange,
    level: Level = "changed",
    isStored = (id: string): boolean => this.#below.firstByte(request.space, id) >= 0,
  ): LoadedRange {
    const records = this.#space(request.space)?.[level] ?? null;
    if (records === null) return loaded;
    const changes: Changes = new Map(
      records.map(({ id, value, proposed }) => [id, level === "changed" ? value! : proposed!]),
    );
    return merge(request, loaded, changes, isStored);
  }

  #space(name: string): OpenSpace | undefined {
    if (name === this.#last.name) return this.#last;
    const open = name === this.#previous.name ? this.#previous : this.#spaces.get(name);
    if (open !== undefined) this.#use(open);
    return open;
  }

  #use(open: OpenSpace): void {
    this.#previous = this.#last;
    this.#last = open;
  }

  #add(space: string, id: string): OpenRecord {
    let open = this.#space(space);
    if (open === undefined) {
      this.#use((open = new OpenSpace(space)));
      this.#spaces.set(space, open);
    }
    const record = new OpenRecord(id);
    open.records.set(id, record);
    this.#bytes += OVERHEAD_BYTES + id.length;
    return record;
  }

  #change(open: OpenSpace, record: OpenRecord, value: Value): void {
    this.#bytes += (value?.length ?? 0) - (record.value?.length ?? 0);
    record.value = value;
    if (record.isChanged) return;
    record.isChanged = true;
    if (open.changed !== null) open.changed.push(record);
    else {
      open.changed = [record];
      this.#changed.push(open);
    }
  }
}

export const firstByteOf = (value: Value): number => (value === null ? -1 : (value[0] ?? 0));
