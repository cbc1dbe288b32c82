/**
 * Decompresses Lehmann's LZF: `000 length:5` precedes literal bytes, and `length:3 distance:5 [length:8]
 * distance:8` repeats earlier ones.
 */
import { ByteReader } from "../../../core/bytes.ts";
import { charge } from "../../engine/work.ts";
import { check } from "./input.ts";

/** Three bytes stand for at most 264. */
const MAX_RATIO = 88;

export function expand(compressed: Uint8Array, length: number): Uint8Array {
  check(length <= compressed.length * MAX_RATIO, "LZF cannot expand that much");
  charge(length >>> 8);
  const input = new ByteReader(compressed);
  const output = new Uint8Array(length);
  for (let at = 0; at < length;) {
    const code = input.u8();
    const repeats = code >> 5;
    const end = at + (repeats === 0 ? code + 1 : repeats + 2 + (repeats === 7 ? input.u8() : 0));
    const distance = repeats === 0 ? 0 : (code & 31) * 256 + input.u8() + 1;
    check(end <= length && distance <= at, "LZF reaches outside its string");
    for (; at < end; at++) output[at] = distance === 0 ? input.u8() : output[at - distance]!;
  }
  input.end();
  return output;
}
