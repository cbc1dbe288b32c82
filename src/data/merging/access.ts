/** A command's view of a merging shard: `MergingReader` for reads, `MergingWriter` for writes. */
import { invariant } from "../../core/assert.ts";
import { aliasOf, type ReplicaId } from "../../core/ids.ts";
import type { LoadedRange, RangeRequest, RecordReader } from "../../core/records.ts";
import type { OwnDelta } from "../../core/replication/merging.ts";
import type { Conflicts } from "../../core/replication/replications.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { SINCE } from "../../core/versions.ts";
import { keyArg } from "../engine/arguments/arguments.ts";
import type { Args } from "../engine/contract.ts";
import { WRONG_TYPE } from "../engine/failures.ts";
import { SeededRandom } from "../engine/state/random.ts";
import { filtered, type Work } from "../engine/work.ts";
import {
  type Address,
  addressOf,
  type CellKind,
  type ElementKind,
  type Kind,
  KINDS,
  MEMBER,
  spanOfKey,
  spanOfKind,
  splitAddress,
  STAMPED,
  STRING,
} from "./address.ts";
import { type Cell, cells, hasValue, isDue, shown, withRemovals, type Write } from "./cells.ts";
import { decodeStore, type Store, storesOf } from "./delta.ts";
import { deltaOf, type Edit, edited } from "./edits.ts";
import { countOf, type Counts, totalOf } from "./headers.ts";
import { ITEMS, type Items, type OpenItem, spaceOf } from "./items.ts";
import {
  causalContexts,
  type Change,
  contextOf,
  type Dot,
  type DotFun,
  dotSets,
  fromBytes,
  type Mutation,
  nextDot,
  type Stamp,
  type Written,
} from "./lattices/index.ts";
import type { Meta } from "./meta.ts";
import type { Trace } from "./reading.ts";
import { isPresent, stampedRemoval } from "./stamped.ts";
import type { Steps } from "./steps.ts";
import { afterDue, expiredWrites } from "./tombstones.ts";

/** No command looks at more elements than this at once. */
export const MAX_ELEMENTS = 100_000;

/** Offers to a maximum or minimum that one replica keeps for each key. */
const MAX_OFFERS = 8;

/** Bounds a collection that is read whole together with its tombstones. */
const MAX_RECORDS = 20 * MAX_ELEMENTS;

const moreThan = (bound: string): Failure =>
  new Failure(
    `ERR the collection has more than ${bound}; walk with SSCAN, HSCAN or ZSCAN, remove with SREM, HDEL or ZREM piece by piece`,
    "too-large",
  );

export const TOO_LARGE = moreThan(`${MAX_ELEMENTS} elements`);
export const TOO_MANY_BYTES = moreThan("64 MiB");

export type Entries = LoadedRange["entries"];

const NO_ENTRIES: Entries = [];

/** Fields or scores without the tombstones between them. */
export const withValues = (entries: Entries): Work<Entries> =>
  filtered(entries, ({ value }) => hasValue(fromBytes(cells, value)));

export interface ReadCommand {
  readonly access: "read";
  ranges?(reader: MergingReader, args: Args): readonly RangeRequest[];
  run(reader: MergingReader, args: Args): Reply | Work;
}

/** What decides whether the arguments of a write are valid. */
export type WriteRules = Pick<MergingWriter, "conflicts" | "maxValueBytes" | "now">;

export const fits = ({ maxValueBytes }: WriteRules, args: Args): boolean =>
  args.every(({ length }) => length <= maxValueBytes);

export interface WriteCommand {
  readonly access: "write";
  /** Asked before the command is split (`pieces.ts`), so that it is not refused halfway. Default: true. */
  isValid?(rules: WriteRules, args: Args): boolean;
  ranges?(writer: MergingWriter, args: Args): readonly RangeRequest[];
  run(writing: MergingWriter, args: Args): Reply | Steps<Reply>;
}

export type MergingCommand = ReadCommand | WriteCommand;

/** HLEN, SCARD and ZCARD. */
export const sizeCommand = (kind: ElementKind): ReadCommand => ({
  access: "read",
  run(reader, args) {
    reader.traceKey(keyArg(args, 0));
    return reader.size(keyArg(args, 0), kind);
  },
});

export class MergingReader {
  /** Wall clock in milliseconds: of the batch, or of the reader. */
  now = 0;
  loaded: readonly LoadedRange[] = [];
  trace: Trace | null = null;
  /** The keyspace's policy for concurrent writes. */
  readonly conflicts: Conflicts;
  /** The kind of item that members of sets are here. */
  readonly memberKind: typeof MEMBER | typeof STAMPED;
  readonly meta: Meta;
  readonly records: RecordReader;
  protected readonly items: Items;
  readonly #random = new SeededRandom();

  constructor(records: RecordReader, items: Items, meta: Meta, conflicts: Conflicts) {
    this.conflicts = conflicts;
    this.memberKind = conflicts === "timestamps" ? STAMPED : MEMBER;
    this.records = records;
    this.items = items;
    this.meta = meta;
  }

  seed(seed: number, position: number): void {
    this.#random.reseed(seed, position);
  }

  random(): number {
    return this.#random.next();
  }

  counts(key: string): Counts {
    return this.items.counts(key);
  }

  /** What the item holds. */
  protected store(key: string, kind: Kind, part: string): Store {
    const address = addressOf(key, kind, part);
    return this.trace === null ? this.items.store(address, kind) : decodeStore(kind, this.#traced(address));
  }

  #traced(address: string): Uint8Array | undefined {
    const record = this.items.bytes(address);
    this.trace?.point(address, record);
    return record;
  }

  /** The cell of a string or field, unless it is empty or due. */
  cell(key: string, kind: CellKind, part = ""): Cell | undefined {
    const cell = this.store(key, kind, part) as Cell;
    return !hasValue(cell) || isDue(cell, this.now) ? undefined : cell;
  }

  /** A failure when the key holds other kinds only. */
  string(key: string): Cell | undefined | Failure {
    return this.cell(key, STRING) ?? (this.hasElements(key) ? WRONG_TYPE : undefined);
  }

  hasMember(key: string, member: string): boolean {
    if (this.memberKind === STAMPED) return isPresent(this.store(key, STAMPED, member) as Cell);
    const address = addressOf(key, MEMBER, member);
    return this.trace === null ? this.items.has(address, MEMBER) : this.#traced(address) !== undefined;
  }

  /** Whether the key has an item of one of the kinds; a due string is none. */
  has(key: string, ...kinds: readonly Kind[]): boolean {
    const counts = this.counts(key);
    for (const kind of kinds)
      if (countOf(counts, kind) > 0 && (kind !== STRING || this.#hasString(key))) return true;
    return false;
  }

  #hasString(key: string): boolean {
    return !isDue(this.items.store(addressOf(key, STRING), STRING) as Cell, this.now);
  }

  /** Whether the key has members or fields. */
  hasElements(key: string): boolean {
    const { members, fields, scores } = this.counts(key);
    return members + fields + scores > 0;
  }

  /** The number of elements; a failure if the key holds only other kinds. */
  size(key: string, kind: ElementKind): number | Failure {
    const counts = this.counts(key);
    const count = countOf(counts, kind);
    if (count > 0 || totalOf(counts) === 0) return count;
    return this.has(key, ...KINDS) ? WRONG_TYPE : 0;
  }

  /** Traces all items of the key, unless there are too many. For reads of existence or size. */
  traceKey(key: string): void {
    if (totalOf(this.counts(key)) <= MAX_ELEMENTS) this.trace?.span(spanOfKey(key));
  }

  /** The ranges that load all elements of one kind. */
  whole(key: string, kind: ElementKind): readonly RangeRequest[] {
    const size = this.size(key, kind);
    if (size instanceof Failure || size === 0 || size > MAX_ELEMENTS) return [];
    const { from, to } = spanOfKind(key, kind);
    if (kind === this.memberKind) return [{ space: spaceOf(kind), from, limit: size, whole: true }];
    // Tombstones lie between the cells, and no header counts them.
    return [{ space: ITEMS, from, to: to!, limit: MAX_RECORDS, whole: true }];
  }

  /** The entries that `whole` loaded, as the `at`th range. */
  wholeEntries(key: string, kind: ElementKind, at = 0): Entries | Failure {
    const size = this.size(key, kind);
    if (size instanceof Failure) return size;
    if (size > MAX_ELEMENTS) return TOO_LARGE;
    this.trace?.span(spanOfKind(key, kind));
    const entries = size === 0 ? NO_ENTRIES : this.loaded[at]!.entries;
    return entries.length < size ? TOO_MANY_BYTES : entries;
  }

  /** Like `wholeEntries`, for fields and scores. */
  *wholeCells(key: string, kind: ElementKind & CellKind): Work<Entries | Failure> {
    const entries = this.wholeEntries(key, kind);
    const size = countOf(this.counts(key), kind);
    if (entries instanceof Failure || size === 0) return entries;
    if (entries.length === size && !this.loaded[0]!.more) return entries;
    const present = yield* withValues(entries);
    return present.length < size ? TOO_MANY_BYTES : present;
  }
}

/** A running batch of commands, and the items it has written and removed. */
export class MergingWriter extends MergingReader {
  maxValueBytes = 0;
  /** See `BatchHeader`. */
  clusterVersion = 1;
  /** The ids under which this replica writes offers, its own first. */
  readonly aliases = Array.from({ length: MAX_OFFERS }, (_, rank) => aliasOf(this.meta.clock.node, rank));
  #hasRemoved = false;
  #edits: Edit[] = [];
  #written: Dot[] = [];
  /** The counter of this replica's next dot. */
  #next = 1;
  /** The last counter of each alias that this batch wrote under. */
  #aliases: Map<ReplicaId, number> | null = null;
  /** Caches the last item accessed: most commands read one and then change it. */
  #last: {
    readonly key: string;
    readonly kind: Kind;
    readonly part: string;
    readonly held: OpenItem;
  } | null = null;

  get removesForGood(): boolean {
    return this.clusterVersion >= SINCE.lastingRemovals;
  }

  get keepsTombstones(): boolean {
    return this.clusterVersion >= SINCE.stableTombstones;
  }

  begin(): void {
    this.#hasRemoved = false;
    this.#edits = [];
    this.#written = [];
    this.#aliases = null;
    this.#last = null;
    this.#next = nextDot(this.meta.context, this.meta.clock.node).counter;
  }

  stamp(): Stamp {
    return this.meta.stamp(this.now);
  }

  override counts(key: string): Counts {
    return this.items.countsForChange(key);
  }

  protected override store(key: string, kind: Kind, part: string): Store {
    return this.items.storeOf(this.#hold(key, kind, part));
  }

  override hasMember(key: string, member: string): boolean {
    if (this.memberKind === STAMPED) return super.hasMember(key, member);
    return !dotSets.isEmpty(this.store(key, MEMBER, member) as DotFun<null>);
  }

  changeCell(key: string, kind: CellKind, part: string, mutation: Mutation<Cell>): void {
    const held = this.#hold(key, kind, part);
    const dot = this.#nextDot();
    const { store, replaced } = mutation(this.items.storeOf(held) as Cell, dot);
    if (!cells.isEmpty(store)) this.#use(dot, store.counts[0] ?? store.writes[0]!);
    else if (replaced.length === 0) return;
    this.#edit(held, store, replaced);
  }

  /** Overwrites the cell without reading it. */
  replaceCell(key: string, kind: CellKind, part: string, write: Write): void {
    const held = this.#hold(key, kind, part);
    const dot = this.#nextDot();
    const store: Cell = { writes: [{ dot, value: write }], counts: cells.empty.counts };
    this.#use(dot, store.writes[0]!);
    const replaced = this.items.dotsOf(held);
    if (replaced === null) {
      this.#edit(held, store, cells.dots(this.items.storeOf(held) as Cell));
      return;
    }
    this.#edits.push({ address: held.address, kind, key: held.key, store, replaced });
    this.items.change(held, store);
  }

  /**
   * Adds siblings to the write just made. A cell holds one write per replica, so each sibling is written
   * under an alias.
   */
  addSiblings(key: string, kind: CellKind, part: string, siblings: readonly Write[]): void {
    const writes = siblings.map((value, at) => ({
      dot: this.takeDot(aliasOf(this.meta.clock.node, at + 1)),
      value,
    }));
    this.editCell(key, kind, part, { store: { writes, counts: [] }, replaced: NONE });
  }

  /** The next dot of this replica, or of one of its aliases. */
  takeDot(replica: ReplicaId): Dot {
    let dot: Dot;
    if (replica === this.meta.clock.node) dot = { replica, counter: this.#next++ };
    else {
      const aliases = (this.#aliases ??= new Map<ReplicaId, number>());
      const last = aliases.get(replica);
      dot = last === undefined ? nextDot(this.meta.context, replica) : { replica, counter: last + 1 };
      aliases.set(replica, dot.counter);
    }
    this.#written.push(dot);
    return dot;
  }

  /** Makes a change whose new dots come from `takeDot`. */
  editCell(key: string, kind: CellKind, part: string, { store, replaced }: Change<Cell>): void {
    this.#edit(this.#hold(key, kind, part), store, replaced);
  }

  /** Changes a string's shown write under its own dot. */
  amendShown(key: string, cell: Cell, amended: Write): void {
    const write = shown(cell);
    const { dot } = cell.writes.find(({ value }) => value === write)!;
    this.editCell(key, STRING, "", {
      store: { writes: [{ dot, value: amended }], counts: [] },
      replaced: [dot],
    });
    // No item holds this dot. It lets a session tell whether a replica has the change.
    this.takeDot(this.meta.clock.node);
  }

  changeMember(key: string, member: string, mutation: Mutation<DotFun<null>>): void {
    const held = this.#hold(key, MEMBER, member);
    const dot = this.#nextDot();
    const { store, replaced } = mutation(this.items.storeOf(held) as DotFun<null>, dot);
    if (store.length > 0) this.#use(dot, store[0]!);
    else if (replaced.length === 0) return;
    this.#edit(held, store, replaced);
  }

  /** Removes the item's observed writes; for a stamped member also earlier ones not yet seen. */
  remove(key: string, kind: Kind, part = ""): void {
    if (kind === STAMPED) {
      this.changeCell(key, kind, part, stampedRemoval(this.stamp(), this.now));
      return;
    }
    const held = this.#hold(key, kind, part);
    const stores = storesOf(kind);
    // An expired write is removed too, since another replica may have prolonged it.
    if (!held.counted && (kind !== STRING || (this.items.storeOf(held) as Cell).writes.length === 0)) return;
    this.#hasRemoved = true;
    this.#edit(held, stores.empty, stores.dots(this.items.storeOf(held)));
  }

  /** Like `remove`, by the item's address. A stamped tombstone is left unchanged. */
  removeAt(address: string): void {
    const { key, kind, part } = splitAddress(address);
    if (kind !== STAMPED || this.hasMember(key, part)) this.remove(key, kind, part);
  }

  /** Ends a string that is due, by an event. */
  expire(key: string): void {
    if (!this.keepsTombstones) return this.remove(key, STRING);
    const held = this.#hold(key, STRING, "");
    const cell = this.items.storeOf(held) as Cell;
    if (shown(cell) === undefined) return;
    this.#hasRemoved = true;
    this.#edit(held, { writes: expiredWrites(cell, this.now), counts: [] }, cells.dots(cell));
  }

  /** Deals with an item that is due. Every replica does so by itself, so only subtotals need an event. */
  forget({ key, kind, part }: Address, stableAt: number): void {
    const held = this.#hold(key, kind, part);
    if (this.removesForGood && held.counted && this.items.dotsOf(held) === null) this.expire(key);
    else if (!this.keepsTombstones) this.items.change(held, cells.empty);
    else this.items.change(held, afterDue(kind, this.items.storeOf(held) as Cell, this.now, stableAt));
  }

  /** Writes pending changes to the records, before ranges are loaded. */
  commit(): Work<void> {
    this.#last = null;
    return this.items.commit();
  }

  /** Ends the batch: adds its events to the context, and returns them as a delta for other replicas. */
  *finish(): Work<OwnDelta | null> {
    // A removal writes no dot. This one lets a session tell whether a replica has seen it.
    if (this.#hasRemoved && this.removesForGood) this.takeDot(this.meta.clock.node);
    const delta = this.#edits.length === 0 ? null : yield* deltaOf(this.#edits, this.#written);
    this.#edits = [];
    yield* this.commit();
    // Update the context after the records: a dot that is known but not held counts as removed.
    this.meta.context = causalContexts.join(this.meta.context, contextOf(this.#written));
    return delta;
  }

  #hold(key: string, kind: Kind, part: string): OpenItem {
    const last = this.#last;
    if (last !== null && last.key === key && last.kind === kind && last.part === part) return last.held;
    const held = this.items.hold(addressOf(key, kind, part), kind, key);
    this.#last = { key, kind, part, held };
    return held;
  }

  #nextDot(): Dot {
    return { replica: this.meta.clock.node, counter: this.#next };
  }

  #use(dot: Dot, written: Written<unknown>): void {
    invariant(written.dot.counter === dot.counter, "a change wrote under another dot than its own");
    this.#written.push(dot);
    this.#next++;
  }

  #edit(held: OpenItem, written: Store, replaced: readonly Dot[]): void {
    const before = this.items.storeOf(held);
    const mayRemoveSubtotals =
      "counts" in before && before.counts.length > 0 && (written as Cell).counts.length === 0;
    const store =
      mayRemoveSubtotals && this.removesForGood
        ? withRemovals(before, { store: written as Cell, replaced }, this.meta.clock.node, this.now)
        : written;
    const edit: Edit = { address: held.address, kind: held.kind, key: held.key, store, replaced };
    this.#edits.push(edit);
    this.items.change(held, edited(before, edit));
  }
}

const NONE: readonly Dot[] = [];
