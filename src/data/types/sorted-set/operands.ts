/**
 * Operands of unions, intersections and differences: sorted sets, sets (all scores are 1), and entries sent
 * by another shard.
 */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import type { RangeRequest, RecordReader } from "../../../core/records.ts";
import { Failure } from "../../../core/reply.ts";
import type { Args } from "../../engine/contract.ts";
import { COLLECTION_TOO_LARGE, WRONG_TYPE } from "../../engine/failures.ts";
import { damageOf } from "../../engine/keys/damage.ts";
import { maxElements, NOTHING_TO_LOAD, wholeCollection } from "../../engine/keys/elements.ts";
import { elementCount, type Header, headerType } from "../../engine/records/header.ts";
import { findKey } from "../../engine/keys/keys.ts";
import type { ShardContext } from "../../engine/state/shard-state.ts";
import { isMetered, mapped, type Work } from "../../engine/work.ts";
import { SET, hasMember } from "../set/sets.ts";
import type { Scored } from "./arguments.ts";
import { SORTED_SET, SortedSet } from "./sorted-set.ts";

export interface Operand {
  readonly size: number;
  score(member: Uint8Array): number | undefined;
  entries(): Work<readonly Scored[] | Failure>;
}

class PlainSet implements Operand {
  readonly header: Header;
  readonly size: number;
  /** Its place among the loaded ranges. */
  place = -1;
  readonly #records: RecordReader;
  readonly #context: ShardContext;
  readonly #key: string;

  constructor(records: RecordReader, context: ShardContext, key: string, header: Header) {
    this.#key = key;
    this.#records = records;
    this.#context = context;
    this.header = header;
    this.size = elementCount(header);
  }

  score(member: Uint8Array): number | undefined {
    return hasMember(this.#records, this.header, binaryString(member)) ? 1 : undefined;
  }

  *entries(): Work<readonly Scored[] | Failure> {
    const loaded = this.#context.loaded[this.place];
    const damage = damageOf(this.#context, this.#key, this.header, loaded);
    if (damage !== null) return damage;
    if (loaded === undefined || loaded.more) return COLLECTION_TOO_LARGE;
    return yield* mapped(loaded.entries, ({ id }) => ({ member: binaryBytes(id), score: 1 }));
  }
}

export function sentOperand(entries: readonly Scored[]): Operand {
  let scores: Map<string, number> | undefined;
  return {
    size: entries.length,
    score(wanted) {
      scores ??= new Map(entries.map(({ member, score }) => [binaryString(member), score]));
      return scores.get(binaryString(wanted));
    },
    entries: () => mapped(entries, (entry) => entry),
  };
}

interface Opened {
  readonly operands: readonly Operand[] | Failure;
  readonly ranges: readonly RangeRequest[];
}

/** `walked` chooses those that will be read whole: sets among them have to be loaded. */
export function openOperands(
  records: RecordReader,
  context: ShardContext,
  keys: Args,
  walked: (all: readonly Operand[]) => readonly Operand[],
): Opened {
  const operands: Operand[] = [];
  // A key that is named again is the same operand, so that it is loaded and read once.
  const byName = new Map<string, Operand>();
  for (const key of keys) {
    const name = binaryString(key);
    const operand = byName.get(name) ?? openOperand(records, context, name);
    if (operand instanceof Failure) return { operands: operand, ranges: NOTHING_TO_LOAD };
    if (isMetered()) byName.set(name, operand);
    operands.push(operand);
  }
  const named = walked(operands).filter((operand) => operand instanceof PlainSet);
  const sets = [...new Set(named)];
  sets.forEach((set, place) => (set.place = place));
  const fits = named.reduce((sum, { size }) => sum + size, 0) <= maxElements();
  return { operands, ranges: fits ? sets.map(({ header }) => wholeCollection(header)) : NOTHING_TO_LOAD };
}

function openOperand(records: RecordReader, context: ShardContext, key: string): Operand | Failure {
  const header = findKey(records, context, key);
  if (header === undefined || headerType(header) === SORTED_SET)
    return new SortedSet(records, context, header);
  return headerType(header) === SET ? new PlainSet(records, context, key, header) : WRONG_TYPE;
}
