/**
 * An acceptor's durable state: changes are logged, then applied to the store, and held in memory only in
 * between.
 */
import { invariant } from "../../core/assert.ts";
import { unshared } from "../../core/bytes.ts";
import { type WriteId, writeId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import type { Acceptors } from "../../core/replication/per-key.ts";
import { MAX_BATCH_BYTES } from "../../core/sizes.ts";
import type { Ballot } from "./ballot.ts";
import type { Change, Effect, Entry, Floor, Slot, SlotReader } from "./messages.ts";

/** What a change or an entry takes in memory beside keys and values, roughly. */
const OVERHEAD_BYTES = 300;

function bytesOf(change: Change): number {
  if (change.type === "clear") return OVERHEAD_BYTES;
  const value = change.type === "put" ? change.slot.value : null;
  return OVERHEAD_BYTES + change.key.length + (value?.content.bytes.length ?? 0);
}

const entryBytes = ({ changes }: Entry): number =>
  changes.reduce((sum, change) => sum + bytesOf(change), OVERHEAD_BYTES);

/** A quiet group keeps its log for days, so a value must not hold the buffer in which it arrived. */
function kept(slot: Slot): Slot {
  const { value } = slot;
  if (value === null) return slot;
  return {
    ...slot,
    value: { ...value, content: { ...value.content, bytes: unshared(value.content.bytes) } },
  };
}

/** The log of a new acceptor. */
export const born = (acceptors: Acceptors): readonly Entry[] => [
  {
    type: "base",
    index: 0,
    standing: { acceptors, floor: { round: 0, version: 0, session: 0 }, round: 0 },
    changes: [],
  },
];

/**
 * The entries missing from a store that has applied up to `reached`. Throws `InvariantError` if log and store
 * are inconsistent.
 */
export function unapplied(log: readonly Entry[], reached: LogIndex): readonly Entry[] {
  const [base] = log;
  invariant(base?.type === "base", "the log has lost its beginning");
  invariant(
    log.every(({ index }, at) => index === base.index + at),
    "the log has a gap",
  );
  invariant(base.index <= reached, `the log begins after entry ${base.index}`);
  invariant(reached < base.index + log.length, `the log ends with entry ${base.index + log.length - 1}`);
  return log.slice(reached - base.index + 1);
}

export class AcceptorJournal {
  #acceptors: Acceptors;
  #floor: Floor;
  #round: number;
  readonly #store: SlotReader;
  readonly #emit: (effect: Effect<never>) => void;
  /** A base entry, followed by the entries that the store may lack after a crash. */
  #log: Entry[];
  #logBytes: number;
  /** Null: nothing has changed since the last entry. */
  #open: Change[] | null = null;
  #openBytes = 0;
  readonly #unsynced = new Map<string, { readonly slot: Slot | undefined; readonly write: number }>();
  /** The entries of the writes after `#persisted`. */
  readonly #writing: Entry[] = [];
  #writingBytes = 0;
  #persisted = 0;
  /** The store counts as empty until this write is durable. */
  #clearedBy = 0;

  /** The store has all of `log`. */
  constructor(log: readonly Entry[], store: SlotReader, emit: (effect: Effect<never>) => void) {
    const { acceptors, floor, round } = log.at(-1)!.standing;
    this.#acceptors = acceptors;
    this.#floor = floor;
    this.#round = round;
    this.#log = [...log];
    this.#logBytes = log.slice(1).reduce((sum, entry) => sum + entryBytes(entry), 0);
    this.#store = store;
    this.#emit = emit;
  }

  get acceptors(): Acceptors {
    return this.#acceptors;
  }

  get floor(): Floor {
    return this.#floor;
  }

  /** An upper bound on the rounds promised or proposed here. */
  get round(): number {
    return Math.max(this.#round, this.#floor.round);
  }

  get log(): readonly Entry[] {
    return this.#log;
  }

  get logBytes(): number {
    return this.#logBytes;
  }

  get unsyncedBytes(): number {
    return this.#writingBytes + this.#openBytes;
  }

  get lastIndex(): LogIndex {
    return this.#log.at(-1)!.index;
  }

  get(key: string): Slot | undefined {
    const unsynced = this.#unsynced.get(key);
    if (unsynced !== undefined) return unsynced.slot;
    return this.#clearedBy > this.#persisted ? undefined : this.#store.get(key);
  }

  isDurable(key: string): boolean {
    return !this.#unsynced.has(key) && this.#clearedBy <= this.#persisted;
  }

  put(key: string, given: Slot): void {
    const slot = kept(given);
    this.#change({ type: "put", key, slot }, slot);
  }

  promise(key: string, slot: Slot, ballot: Ballot): void {
    this.#change({ type: "promise", key, ballot }, { ...slot, promised: ballot });
  }

  delete(key: string): void {
    this.#change({ type: "delete", key }, undefined);
  }

  /** `anew`: without any slots. */
  enter(acceptors: Acceptors, anew: boolean): void {
    this.#acceptors = acceptors;
    this.#open ??= [];
    if (!anew) return;
    this.#open.push({ type: "clear" });
    this.#unsynced.clear();
    this.#clearedBy = this.#lastWrite + 1;
  }

  raiseRound(round: number): void {
    this.#round = Math.max(this.#round, round);
  }

  raiseFloor({ round, version, session }: Floor): void {
    const floor = this.#floor;
    if (round <= floor.round && version <= floor.version && session <= floor.session) return;
    this.#floor = {
      round: Math.max(round, floor.round),
      version: Math.max(version, floor.version),
      session: Math.max(session, floor.session),
    };
    this.#open ??= [];
  }

  /** Returns the write after which everything so far is durable and in the store. */
  seal(): WriteId {
    if (this.#open === null) return this.#lastWrite;
    const standing = { acceptors: this.#acceptors, floor: this.#floor, round: this.#round };
    const entry: Entry = { type: "changes", index: this.lastIndex + 1, standing, changes: this.#open };
    this.#open = null;
    this.#openBytes = 0;
    this.#log.push(entry);
    this.#writing.push(entry);
    const bytes = entryBytes(entry);
    this.#logBytes += bytes;
    this.#writingBytes += bytes;
    const id = this.#lastWrite;
    this.#emit({ type: "persist", id, records: [entry] });
    this.#emit({ type: "apply", entry, after: id });
    return id;
  }

  persisted(upTo: WriteId): void {
    for (const entry of this.#writing.splice(0, upTo - this.#persisted)) {
      this.#writingBytes -= entryBytes(entry);
      for (const change of entry.changes)
        if (change.type !== "clear" && (this.#unsynced.get(change.key)?.write ?? 0) <= upTo)
          this.#unsynced.delete(change.key);
    }
    this.#persisted = upTo;
  }

  compact(upTo: LogIndex): void {
    const count = upTo - this.#log[0]!.index;
    if (count <= 0) return;
    for (const entry of this.#log.slice(1, count + 1)) this.#logBytes -= entryBytes(entry);
    this.#log = [{ ...this.#log[count]!, type: "base", changes: [] }, ...this.#log.slice(count + 1)];
  }

  get #lastWrite(): WriteId {
    return writeId(this.#persisted + this.#writing.length);
  }

  #change(change: Exclude<Change, { readonly type: "clear" }>, slot: Slot | undefined): void {
    (this.#open ??= []).push(change);
    this.#unsynced.set(change.key, { slot, write: this.#lastWrite + 1 });
    this.raiseRound(slot?.promised.round ?? 0);
    this.#openBytes += bytesOf(change);
    if (this.#openBytes >= MAX_BATCH_BYTES) this.seal();
  }
}
