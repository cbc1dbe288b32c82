/** The encodings of hashes whose fields expire. */
import { binaryString, type ByteWriter } from "../../../core/bytes.ts";
import { inPieces, type Work } from "../../engine/work.ts";
import { type ExpiringHash, MAX_FIELD_DEADLINE, type PlainValue } from "../../types/value.ts";
import { check } from "./input.ts";
import { listpack, unsigned, writeInteger } from "./packed.ts";
import { type RdbReader, writeLength, writeLong, writeString } from "./strings.ts";

/** Type bytes. In a Redis, the first one belongs to a release candidate of 7.4, with another layout. */
const VALKEY_TABLE = 22;
const TABLE = 24;
const LISTPACK = 25;

const TIME_BYTES = 8;
/** -1, read without a sign and rounded. */
const VALKEY_NEVER = 2 ** 64;

/** `deadline` is 0 for none. */
export type ExpiringField = readonly [name: Uint8Array, value: Uint8Array, deadline: number];

export const isExpiringHash = (typeByte: number, isValkey: boolean): boolean =>
  isValkey ? typeByte === VALKEY_TABLE : typeByte === TABLE || typeByte === LISTPACK;

const clamped = (deadline: number): number => Math.min(Math.max(1, deadline), MAX_FIELD_DEADLINE);

export function* expiringFields(reader: RdbReader, typeByte: number): Generator<ExpiringField> {
  if (typeByte === VALKEY_TABLE) {
    for (let left = reader.length(); left > 0; left--) {
      const [name, value, time] = [reader.string(), reader.string(), unsigned(reader.input, TIME_BYTES)];
      yield [name, value, time === VALKEY_NEVER ? 0 : clamped(time)];
    }
    return;
  }
  const first = unsigned(reader.input, TIME_BYTES);
  if (typeByte === TABLE) {
    for (let left = reader.length(); left > 0; left--) {
      const distance = reader.length();
      yield [reader.string(), reader.string(), distance === 0 ? 0 : clamped(first + distance - 1)];
    }
    return;
  }
  const held: Uint8Array[] = [];
  for (const each of reader.unpacked(listpack)) {
    if (held.push(each) < 3) continue;
    const [name, value, digits] = held.splice(0);
    check(digits!.length <= 20 && /^\d+$/.test(binaryString(digits!)), "a field's expiry is not a time");
    yield [name!, value!, Math.min(Number(binaryString(digits!)), MAX_FIELD_DEADLINE)];
  }
  check(held.length === 0, "a hash ends within a field");
}

/** Deadlines are left out if no field has one. */
export function hashOf(fields: readonly ExpiringField[]): PlainValue {
  const elements = fields.flatMap(([name, value]) => [name, value]);
  const deadlines = fields.map(([, , deadline]) => deadline);
  return deadlines.some((at) => at !== 0)
    ? { type: "hash", elements, deadlines }
    : { type: "hash", elements };
}

/** Includes the type byte. */
export function* writeExpiringHash(output: ByteWriter, { elements, deadlines }: ExpiringHash): Work<void> {
  const first = deadlines.reduce((least, at) => (at === 0 ? least : Math.min(least, at)), MAX_FIELD_DEADLINE);
  output.u8(TABLE);
  writeInteger(output, first, TIME_BYTES);
  writeLength(output, deadlines.length);
  yield* inPieces(deadlines, (deadline, at) => {
    const distance = deadline === 0 ? 0 : deadline - first + 1;
    if (distance < 2 ** 32) writeLength(output, distance);
    else writeLong(output, BigInt(distance));
    writeString(output, elements[2 * at]!);
    writeString(output, elements[2 * at + 1]!);
  });
}
