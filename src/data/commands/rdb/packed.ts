/** Redis' compact encodings of small collections. Integers are decoded to their decimal digits. */
import { binaryBytes, ByteReader, ByteWriter } from "../../../core/bytes.ts";
import { check, type Input } from "./input.ts";

export type Unpack = (bytes: Uint8Array, onlyOldWidths?: boolean) => Iterable<Uint8Array>;

const END = 0xff;
const LONG_LENGTH = 0xfe;
const UNKNOWN_COUNT = 0xffff;

const digits = (value: number | bigint): Uint8Array => binaryBytes(String(value));

export const unsigned = (input: Input, width: number): number =>
  input.raw(width).reduceRight((sum, byte) => sum * 256 + byte, 0);

/** Signed and little-endian. */
export function integerText(input: Input, width: number | undefined): Uint8Array {
  check(width !== undefined, "unknown encoding of an integer");
  return digits(
    BigInt.asIntN(
      width * 8,
      input.raw(width).reduceRight((sum, byte) => (sum << 8n) | BigInt(byte), 0n),
    ),
  );
}

/** size:32 | `skipped` bytes | count:16 | entries | END */
function* framed(
  bytes: Uint8Array,
  skipped: number,
  entry: (input: ByteReader, first: number) => Uint8Array,
): Iterable<Uint8Array> {
  const input = new ByteReader(bytes);
  check(unsigned(input, 4) === bytes.length, "a packed list misstates its size");
  input.raw(skipped);
  const count = unsigned(input, 2);
  let found = 0;
  for (let first = input.u8(); first !== END; first = input.u8(), found++) yield entry(input, first);
  input.end();
  check(count === found || count === UNKNOWN_COUNT, "a packed list misstates its count");
}

function listpackElement(input: ByteReader, code: number): Uint8Array {
  if (code < 0x80) return digits(code);
  if (code < 0xc0) return input.raw(code & 0x3f);
  if (code < 0xe0) return digits((code & 0x0f) * 256 + input.u8() - (code & 0x10) * 256);
  if (code < 0xf0) return input.raw((code & 0x0f) * 256 + input.u8());
  return code === 0xf0 ? input.raw(unsigned(input, 4)) : integerText(input, [2, 3, 4, 8][code - 0xf1]);
}

/**
 * An entry ends with its size, in seven bits a byte. Servers disagree on the three sizes that fill their bytes exactly:
 * Redis 7.0 puts a zero byte first, while Redis 8.8 and Valkey 9.1 do not. Each crashes on the other's width.
 */
const DISPUTED_SIZES = [16_383, 2_097_151, 268_435_455];
/** What precedes a long string in its entry. */
const LONG_HEAD_BYTES = 5;

export const hasDisputedWidth = ({ length }: Uint8Array): boolean =>
  DISPUTED_SIZES.includes(LONG_HEAD_BYTES + length);

const widthOf = (size: number): number => Math.ceil((32 - Math.clz32(size)) / 7);

export const listpack: Unpack = (bytes, onlyOldWidths = false) =>
  framed(bytes, 0, (input, code) => {
    const start = input.offset - 1;
    const element = listpackElement(input, code);
    const size = input.offset - start;
    if (DISPUTED_SIZES.includes(size) && (onlyOldWidths || bytes[input.offset] === 0)) input.u8();
    input.raw(widthOf(size));
    return element;
  });

export function writeInteger(output: ByteWriter, value: number | bigint, width: number): void {
  for (let left = width, rest = BigInt(value); left > 0; left--, rest >>= 8n) output.u8(Number(rest & 0xffn));
}

/** Small integers take one byte: Redis overwrites the flags of stream entries in place. */
export function listpackOf(
  elements: readonly (Uint8Array | number | bigint)[],
  hasOldWidths: boolean,
): Uint8Array {
  const body = new ByteWriter();
  let followsNewWidth = false;
  for (const element of elements) {
    const start = body.length;
    if (typeof element === "object") {
      // Kvorum 1.4.0 skips a byte too many there. It would take a short string for a number, but refuses a long one.
      const isLong = element.length >= 0x40 || followsNewWidth;
      body.u8(isLong ? 0xf0 : 0x80 | element.length);
      if (isLong) writeInteger(body, element.length, 4);
      body.raw(element);
    } else if (element >= 0 && element < 0x80) body.u8(Number(element));
    else {
      body.u8(0xf4);
      writeInteger(body, element, 8);
    }
    const size = body.length - start;
    const isDisputed = DISPUTED_SIZES.includes(size);
    followsNewWidth = isDisputed && !hasOldWidths;
    const width = widthOf(size) + Number(isDisputed && hasOldWidths);
    for (let i = 1; i <= width; i++) body.u8(((size >> (7 * (width - i))) & 0x7f) | (i > 1 ? 0x80 : 0));
  }
  body.u8(END);
  const output = new ByteWriter();
  writeInteger(output, 6 + body.length, 4);
  writeInteger(output, Math.min(elements.length, UNKNOWN_COUNT), 2);
  output.raw(body.finish());
  return output.finish();
}

const ZIPLIST_WIDTHS: Readonly<Record<number, number>> = { 0xfe: 1, 0xc0: 2, 0xf0: 3, 0xd0: 4, 0xe0: 8 };

/** Before Redis 7. An entry begins with the size of the previous one. */
export const ziplist: Unpack = (bytes) =>
  framed(bytes, 4, (input, previous) => {
    if (previous === LONG_LENGTH) input.raw(4);
    const code = input.u8();
    if (code < 0x40) return input.raw(code);
    if (code < 0x80) return input.raw((code & 0x3f) * 256 + input.u8());
    if (code < 0xc0) return input.raw(input.u32());
    return code > 0xf0 && code < 0xfe ? digits(code - 0xf1) : integerText(input, ZIPLIST_WIDTHS[code]);
  });

export function* intset(bytes: Uint8Array): Iterable<Uint8Array> {
  const input = new ByteReader(bytes);
  const width = unsigned(input, 4);
  check([2, 4, 8].includes(width), "unknown width of an intset");
  for (let left = unsigned(input, 4); left > 0; left--) yield integerText(input, width);
  input.end();
}
