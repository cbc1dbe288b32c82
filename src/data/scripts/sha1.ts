/** SHA-1 (FIPS 180-4), by which clients name scripts. Data types cannot use `node:crypto`. */

const schedule = new Int32Array(80);
const INITIAL = Int32Array.of(0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476, 0xc3d2e1f0);
const state = new Int32Array(5);
const digits = Array.from({ length: 40 }, () => 0);

const rotated = (word: number, by: number): number => (word << by) | (word >>> (32 - by));

/** 40 lower-case hexadecimal digits. For less than 512 MiB. */
export function sha1(bytes: Uint8Array): string {
  const { length } = bytes;
  state.set(INITIAL);
  for (let from = 0; from < length + 9; from += 64) {
    schedule.fill(0, 0, 16);
    const end = Math.min(64, length + 1 - from);
    for (let i = 0; i < end; i++)
      schedule[i >> 2]! |= (from + i < length ? bytes[from + i]! : 0x80) << (24 - 8 * (i & 3));
    if (from + 64 >= length + 9) schedule[15] = length * 8;
    compress();
  }
  for (let i = 0; i < 40; i++)
    digits[i] = "0123456789abcdef".charCodeAt((state[i >> 3]! >>> (28 - 4 * (i & 7))) & 15);
  return String.fromCharCode(...digits);
}

function compress(): void {
  let a = state[0]!;
  let b = state[1]!;
  let c = state[2]!;
  let d = state[3]!;
  let e = state[4]!;
  for (let t = 0; t < 80; t++) {
    if (t >= 16)
      schedule[t] = rotated(schedule[t - 3]! ^ schedule[t - 8]! ^ schedule[t - 14]! ^ schedule[t - 16]!, 1);
    let mixed: number;
    if (t < 20) mixed = ((b & c) | (~b & d)) + 0x5a827999;
    else if (t < 40) mixed = (b ^ c ^ d) + 0x6ed9eba1;
    else if (t < 60) mixed = ((b & c) | (b & d) | (c & d)) + (0x8f1bbcdc | 0);
    else mixed = (b ^ c ^ d) + (0xca62c1d6 | 0);
    const next = (rotated(a, 5) + mixed + e + schedule[t]!) | 0;
    e = d;
    d = c;
    c = rotated(b, 30);
    b = a;
    a = next;
  }
  state[0]! += a;
  state[1]! += b;
  state[2]! += c;
  state[3]! += d;
  state[4]! += e;
}
