/**
 * Which keys a shard serves, once it has taken part in a move (data/shard/ranges/SPEC.md). Part of its meta.
 */
import { type ByteReader, type ByteWriter, CodecError } from "../../core/bytes.ts";
import { readList } from "../../core/fields.ts";
import { rangeOf } from "../../core/placement/ranges.ts";
import { includes, type Span } from "../../core/placement/spans.ts";
import { failureReply } from "./failures.ts";
import type { Claim } from "./transaction-steps.ts";

const PHASES = ["idle", "frozen", "released", "receiving"] as const;

export type Phase = (typeof PHASES)[number];

export const NOT_HERE = failureReply("wrong-shard");

/** Keys begin with the name of their keyspace. */
export const ALL_KEYS: Span = { from: "", to: "\xff" };
export const NO_KEYS: Span = { from: "", to: "" };

export class Ownership {
  /** Null until keys first move in or out; until then the shard serves any key. */
  owned: readonly Span[] | null = null;
  step = 0;
  phase: Phase = "idle";
  slice: Span = NO_KEYS;
  /** Headers that moves have brought and removed. */
  imported = 0;
  purged = 0;

  owns(key: string): boolean {
    const span = this.#around(key);
    return span !== undefined && includes(span, key);
  }

  ownsAll({ from, to }: Span): boolean {
    const span = this.#around(from);
    return span !== undefined && span.from <= from && to <= span.to;
  }

  #around(key: string): Span | undefined {
    return this.owned === null ? ALL_KEYS : this.owned[rangeOf(this.owned, key)];
  }

  isInTransit(key: string): boolean {
    return this.phase !== "idle" && includes(this.slice, key);
  }

  /**
   * Whether the shard accepts this logged operation. Keys that it only reads count too, as a transaction
   * would hold them.
   */
  admits({ reads, writes }: Claim): boolean {
    const isOpen = (key: string): boolean => this.owns(key) && !this.isInTransit(key);
    return reads.every(isOpen) && writes.every(isOpen);
  }

  encode(writer: ByteWriter): void {
    for (const number of [this.step, PHASES.indexOf(this.phase), this.imported, this.purged])
      writer.varint(number);
    writer.u8(this.owned === null ? 0 : 1);
    const spans = [this.slice, ...(this.owned ?? [])];
    writer.varint(spans.length);
    for (const { from, to } of spans) {
      writer.binary(from);
      writer.binary(to);
    }
  }

  /** Throws `CodecError`. */
  static decode(reader: ByteReader): Ownership {
    const ownership = new Ownership();
    ownership.step = reader.varint();
    const phase = PHASES[reader.varint()];
    ownership.imported = reader.varint();
    ownership.purged = reader.varint();
    const isKnown = reader.u8() === 1;
    const [slice, ...owned] = readList(reader, () => ({ from: reader.binary(), to: reader.binary() }));
    if (phase === undefined || slice === undefined) throw new CodecError("shard meta has a malformed move");
    return Object.assign(ownership, { phase, slice, owned: isKnown ? owned : null });
  }
}
