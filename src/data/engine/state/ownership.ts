/**
 * Which keys a shard serves, once it has taken part in a move (data/shard/ranges/SPEC.md). Part of its meta.
 */
import { type ByteReader, type ByteWriter, CodecError } from "../../../core/bytes.ts";
import { readList } from "../../../core/encoding/fields.ts";
import { rangeOf } from "../../../core/placement/ranges.ts";
import { slotNameOf } from "../../../core/placement/slots.ts";
import { includes, intersection, isEmpty, type Span } from "../../../core/placement/spans.ts";
import type { RecordWriter } from "../../../core/records.ts";
import { failureReply } from "../failures.ts";
import { SlotIndex } from "../records/slot-index.ts";
import type { Claim } from "../log/transaction-steps.ts";
import { stagedSpaces, type Staging, type Tracking } from "./ahead.ts";

const PHASES = ["idle", "frozen", "released", "receiving"] as const;

export type Phase = (typeof PHASES)[number];

export const NOT_HERE = failureReply("wrong-shard");

/** Keys begin with the name of their keyspace. */
export const ALL_KEYS: Span = { from: "", to: "\xff" };
export const NO_KEYS: Span = { from: "", to: "" };

/** What the meta says of the spans. */
const SPANS = { unknown: 0, ofKeys: 1, ofSlots: 2 } as const;
/** Added to that. */
const HAS_GROWN = 128;
const COPIES_AHEAD = 64;
const INDEX = { none: 0, growing: 1, complete: 2 } as const;

export class Ownership {
  /** Null until keys first move in or out; until then the shard serves any key. */
  owned: readonly Span[] | null = null;
  step = 0;
  phase: Phase = "idle";
  slice: Span = NO_KEYS;
  /** Headers that moves have brought and removed. */
  imported = 0;
  purged = 0;
  /** Its spans are of slots, not of keys. */
  bySlot = false;
  index: SlotIndex | null = null;
  /** With `bySlot`: up to this revision the shard had no slots but its first ones. */
  unmixedUpTo = 0;
  /** Its keyspace is placed by range, and has gained shards. */
  hasGrown = false;
  /** With `bySlot`: of the large collections that are about to leave, and of those about to arrive. */
  tracking: Tracking | null = null;
  staging: Staging | null = null;

  /** Its slots have moved, and none is about to leave or arrive. */
  get isAtRest(): boolean {
    return this.bySlot && this.index === null && this.phase === "idle" && this.staging === null;
  }

  /** What stands for the key in spans. */
  placeOf(key: string): string {
    return this.bySlot ? slotNameOf(key) : key;
  }

  owns(key: string): boolean {
    return this.ownsPlace(this.placeOf(key));
  }

  ownsPlace(place: string): boolean {
    const span = this.#around(place);
    return span !== undefined && includes(span, place);
  }

  ownsAll({ from, to }: Span): boolean {
    const span = this.#around(from);
    return span !== undefined && span.from <= from && to <= span.to;
  }

  #around(key: string): Span | undefined {
    return this.owned === null ? ALL_KEYS : this.owned[rangeOf(this.owned, key)];
  }

  isInTransit(key: string): boolean {
    return this.phase !== "idle" && includes(this.slice, this.placeOf(key));
  }

  takesWrites(key: string): boolean {
    return this.owns(key) && !this.isInTransit(key);
  }

  takesWritesInSlot(slot: string): boolean {
    return this.takesAllWrites({ from: slot, to: `${slot}\0` });
  }

  takesAllWrites(span: Span): boolean {
    return this.ownsAll(span) && (this.phase === "idle" || isEmpty(intersection(span, this.slice)));
  }

  dropIndex(records: RecordWriter): void {
    if (this.index !== null) records.drop(this.index.space);
    this.index = null;
  }

  /** Ends the copying ahead for all steps before this one. */
  dropAhead(records: RecordWriter, step = Infinity): void {
    if (this.tracking !== null && this.tracking.step < step) {
      records.drop(this.tracking.changes);
      this.tracking = null;
    }
    if (this.staging !== null && this.staging.step < step) {
      for (const space of stagedSpaces(this.staging)) records.drop(space);
      this.staging = null;
    }
  }

  /**
   * Whether the shard accepts this logged operation. Keys that it only reads count too, as a transaction
   * would hold them.
   */
  admits({ reads, writes }: Claim): boolean {
    const isOpen = (key: string): boolean => this.takesWrites(key);
    return reads.every(isOpen) && writes.every(isOpen);
  }

  encode(writer: ByteWriter): void {
    for (const number of [this.step, PHASES.indexOf(this.phase), this.imported, this.purged])
      writer.varint(number);
    const kind = this.bySlot ? SPANS.ofSlots : this.owned === null ? SPANS.unknown : SPANS.ofKeys;
    const copiesAhead = (this.tracking ?? this.staging) !== null;
    writer.u8(kind + (this.hasGrown ? HAS_GROWN : 0) + (copiesAhead ? COPIES_AHEAD : 0));
    if (copiesAhead) writer.binary(JSON.stringify([this.tracking, this.staging]));
    const spans = [this.slice, ...(this.owned ?? [])];
    writer.varint(spans.length);
    for (const { from, to } of spans) {
      writer.binary(from);
      writer.binary(to);
    }
    if (!this.bySlot) return;
    writer.varint(this.unmixedUpTo);
    const { index } = this;
    writer.u8(index === null ? INDEX.none : index.unread === null ? INDEX.complete : INDEX.growing);
    if (index === null) return;
    writer.varint(index.id);
    writer.binary(index.lowest);
    if (index.unread !== null) writer.binary(index.unread);
  }

  /** Throws `CodecError`. */
  static decode(reader: ByteReader): Ownership {
    const ownership = new Ownership();
    ownership.step = reader.varint();
    const phase = PHASES[reader.varint()];
    ownership.imported = reader.varint();
    ownership.purged = reader.varint();
    const flags = reader.u8();
    const spans = flags % COPIES_AHEAD;
    ownership.hasGrown = flags >= HAS_GROWN;
    if ((flags & COPIES_AHEAD) !== 0)
      [ownership.tracking, ownership.staging] = JSON.parse(reader.binary()) as [
        Tracking | null,
        Staging | null,
      ];
    const [slice, ...owned] = readList(reader, () => ({ from: reader.binary(), to: reader.binary() }));
    if (phase === undefined || slice === undefined) throw new CodecError("shard meta has a malformed move");
    ownership.bySlot = spans === SPANS.ofSlots;
    if (ownership.bySlot) ownership.unmixedUpTo = reader.varint();
    const index = ownership.bySlot ? reader.u8() : INDEX.none;
    if (index !== INDEX.none)
      ownership.index = new SlotIndex(
        reader.varint(),
        reader.binary(),
        index === INDEX.growing ? reader.binary() : null,
      );
    return Object.assign(ownership, { phase, slice, owned: spans === SPANS.unknown ? null : owned });
  }
}
