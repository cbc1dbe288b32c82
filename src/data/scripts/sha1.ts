/** SHA-1 (FIPS 180-4), by which clients name scripts. Data types cannot use `node:crypto`. */

const schedule = new Int32Array(80);

const rotated = (word: number, by: number): number => (word << by) | (word >>> (32 - by));

/** 40 lower-case hexadecimal digits. For less than 512 MiB. */
export function sha1(bytes: Uint8Array): string {
  const { length } = bytes;
  const state = [0x67452301, 0xefcdab89 | 0, 0x98badcfe | 0, 0x10325476, 0xc3d2e1f0 | 0];
  for (let from = 0; from < length + 9; from += 64) {
    schedule.fill(0, 0, 16);
    const end = Math.min(64, length + 1 - from);
    for (let i = 0; i < end; i++)
      schedule[i >> 2]! |= (from + i < length ? bytes[from + i]! : 0x80) << (24 - 8 * (i & 3));
    if (from + 64 >= length + 9) schedule[15] = length * 8;
    compress(state);
  }
  return state.map((word) => (word >>> 0).toString(16).padStart(8, "0")).join("");
}

function compress(state: number[]): void {
  let [a, b, c, d, e] = state as [number, number, number, number, number];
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
  [a, b, c, d, e].forEach((word, i) => (state[i] = (state[i]! + word) | 0));
}
