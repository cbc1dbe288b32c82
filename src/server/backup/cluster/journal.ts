/**
 * A journal of the records that one replica has changed and a backup has not yet stored. It exists only while
 * a backup follows the shard.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { OFFER_RECORDS } from "../../../data/commands/pops/offers.ts";
import { isElementSpace, isKeySpace } from "../../../data/engine/records/header.ts";
import { ITEMS } from "../../../data/merging/items.ts";
import { Layer } from "../../../io/storage/state/layer.ts";
import type { ReplicaRecords } from "../../../node/cluster/backup/access.ts";
import type { Change } from "../changes.ts";
import { Interruption } from "../errors.ts";

/** Changes stay until they are stored, so this holds those of two moments. */
const MAX_MIB = 256;
const IDLE_MS = 120_000;

/** Shared by all journals of a node. */
export interface Budget {
  bytes: number;
  readonly journals: Set<ChangeJournal>;
}

export const newBudget = (): Budget => ({ bytes: MAX_MIB * 1024 * 1024, journals: new Set() });

/** The index in a cursor before its first moment. */
export const AT_SNAPSHOT = -1;

/** A stretch of a shard's log, by indexes. */
export type Stretch = readonly [after: number, upTo: number];

export interface Mark {
  readonly index: number;
  readonly meta: Uint8Array;
}

export class ChangeJournal {
  readonly #current: () => ReplicaRecords | null;
  readonly #records: ReplicaRecords;
  readonly #generation: number;
  readonly #budget: Budget;
  readonly #untap: () => void;
  readonly #timer: NodeJS.Timeout;
  #open = new Layer();
  readonly #marked: { readonly upTo: number; readonly layer: Layer }[] = [];
  /** All changes after this index are here. */
  #from = Infinity;
  #markedUpTo = AT_SNAPSHOT;
  /** Both ends of the last read, of which a cursor names one. */
  #supplied: readonly number[];
  #problem: string | null = null;

  /**
   * The journal is complete from its first `mark` on. `current` returns null if there is no working replica.
   * A standby has no snapshot.
   */
  constructor(current: () => ReplicaRecords | null, budget: Budget, isStandby = false) {
    const records = current();
    if (records === null) throw new Interruption("it has no working replica");
    this.#timer = setTimeout(() => this.release(), IDLE_MS).unref();
    this.#supplied = isStandby ? [] : [AT_SNAPSHOT];
    this.#current = current;
    this.#records = records;
    this.#generation = records.generation;
    this.#budget = budget;
    budget.journals.add(this);
    // Indexes are derived from these records. Dropped spaces need no entry: no header refers to them again.
    this.#untap = records.tap((space, id, value) => {
      const isOffer = space === OFFER_RECORDS.space && id.startsWith(OFFER_RECORDS.prefix);
      if (!isKeySpace(space) && !isElementSpace(space) && space !== ITEMS && !isOffer) return;
      budget.bytes -= this.#open.set(space, id, value);
      if (budget.bytes >= 0) return;
      // The largest goes, so that changes which pile up in one keyspace cost the others nothing.
      const largest = [...budget.journals].reduce((one, other) => (other.#bytes > one.#bytes ? other : one));
      largest.release(`more than ${MAX_MIB} MiB of them were waiting at one node`);
    });
  }

  get #bytes(): number {
    return this.#marked.reduce((sum, { layer }) => sum + layer.bytes, this.#open.bytes);
  }

  get isWorking(): boolean {
    if (this.#current() !== this.#records || this.#records.generation !== this.#generation)
      this.release("a replica has stopped, moved or been replaced");
    return this.#problem === null;
  }

  /** Sets aside what has changed so far, between two entries of the log. */
  async mark(): Promise<Mark> {
    for (this.#check(); !this.#records.isAtRest; this.#check()) await sleep(1);
    this.#timer.refresh();
    const { appliedIndex: index, meta } = this.#records;
    if (!this.#open.empty) {
      if (index <= this.#markedUpTo) this.release("records have changed without a log entry");
      this.#check();
      this.#marked.push({ upTo: index, layer: this.#open });
    }
    this.#open = new Layer();
    this.#markedUpTo = index;
    if (this.#from === Infinity) this.#from = index;
    return { index, meta };
  }

  /**
   * Whether it has all changes after `index`. `isShared`: that index means the same state on every replica;
   * otherwise only the journal that has supplied it will do.
   */
  continues(index: number, isShared: boolean): boolean {
    return this.isWorking && (this.#supplied.includes(index) || (isShared && this.#from <= index));
  }

  /** The changes up to a mark. Some may be from before the stretch, which does no harm. */
  read([after, upTo]: Stretch): Iterable<Change> {
    if (!this.continues(after, true)) throw new Interruption("the changes are gone");
    this.#supplied = [after, upTo];
    return changesIn(
      this.#marked.flatMap((each) => (each.upTo > after && each.upTo <= upTo ? each.layer : [])),
    );
  }

  /** Forgets the changes that the backup has stored. */
  trim(index: number): void {
    this.#free(index);
  }

  release(why = "nobody asks for them"): void {
    this.#problem ??= why;
    this.#untap();
    this.#budget.journals.delete(this);
    clearTimeout(this.#timer);
    this.#marked.push({ upTo: Infinity, layer: this.#open });
    this.#open = new Layer();
    this.#free();
  }

  /** Also narrows `continues`, so that freeing too much ends a log and leaves no hole in it. */
  #free(index = Infinity): void {
    this.#from = Math.max(this.#from, Math.min(index, this.#markedUpTo));
    this.#supplied = this.#supplied.filter((each) => each >= index);
    const count = this.#marked.findLastIndex(({ upTo }) => upTo <= index) + 1;
    for (const { layer } of this.#marked.splice(0, count)) this.#budget.bytes += layer.bytes;
  }

  #check(): void {
    if (!this.isWorking) throw new Interruption(`changes were dropped: ${this.#problem}`);
  }
}

function* changesIn(layers: readonly Layer[]): Generator<Change> {
  for (const { spaces } of layers)
    for (const [space, records] of spaces)
      for (const [at, id] of records.ids.entries()) yield [space, id, records.valueOfNth(at)];
}
