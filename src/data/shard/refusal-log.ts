/**
 * Records which log entries have met damage, so that replicas can tell whether they have refused the same
 * (data/RECORDS.md, "Damage").
 */
import { binaryBytes, ByteReader, ByteWriter } from "../../core/bytes.ts";
import { readFlag, readList, writeFlag, writeNumbers } from "../../core/encoding/fields.ts";
import { fnv1a } from "../../core/encoding/fnv.ts";
import { hash64 } from "../../core/encoding/hash64.ts";
import type { RecordWriter } from "../../core/records.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import type { DamageRefusal } from "../engine/state/shard-state.ts";

const SPACE = "n";
const LAST = "l";
/** A replica that asks about an entry whose slot has been used again has to copy the state. */
const SLOTS = 4096;
const RECENT_KEYS = 16;

/** Stands for an entry that has refused nothing, as far as is known. */
export const NO_REFUSAL = 0;

export interface RefusedEntry {
  readonly index: LogIndex;
  /** Covers its refusals, and all earlier ones. */
  readonly digest: number;
  /** Its keys have been refused before. */
  readonly isRepeated: boolean;
  /** Hashes of the keys that were last refused, newest first. */
  readonly recentKeys: readonly number[];
}

const slotOf = (index: LogIndex): string => String(index % SLOTS);

export class RefusalLog {
  readonly #records: RecordWriter;
  /** The entry last added by this process, which spares other entries a look-up. */
  addedAt: LogIndex = 0;

  constructor(records: RecordWriter) {
    this.#records = records;
  }

  get last(): RefusedEntry | undefined {
    return this.#read(LAST);
  }

  digestAt(index: LogIndex): number {
    const entry = this.#read(slotOf(index));
    return entry?.index === index ? entry.digest : NO_REFUSAL;
  }

  /** As part of the entry. */
  add(index: LogIndex, refusals: readonly DamageRefusal[]): void {
    const { digest = NO_REFUSAL, recentKeys = [] } = this.last ?? {};
    const keys = refusals.map((refusal) => fnv1a(refusal.keys.join()) >>> 0);
    const places = refusals.map(({ commandNumber }) => commandNumber);
    const writer = new ByteWriter(96);
    writer.varint(index);
    writer.varint(1 + (hash64(binaryBytes([digest, index, places, keys].join())).low >>> 0));
    writeFlag(
      writer,
      keys.every((key) => recentKeys.includes(key)),
    );
    writeNumbers(writer, [...new Set([...keys, ...recentKeys])].slice(0, RECENT_KEYS));
    const value = writer.finish();
    this.#records.put(SPACE, slotOf(index), value);
    this.#records.put(SPACE, LAST, value);
    this.addedAt = index;
  }

  #read(id: string): RefusedEntry | undefined {
    const value = this.#records.get(SPACE, id);
    if (value === undefined) return undefined;
    const reader = new ByteReader(value);
    return {
      index: reader.varint(),
      digest: reader.varint(),
      isRepeated: readFlag(reader),
      recentKeys: readList(reader, () => reader.varint()),
    };
  }
}
