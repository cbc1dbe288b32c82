/**
 * SHA-256 (FIPS 180-4) for commands and web pages. WebCrypto is asynchronous, and unavailable on pages
 * without TLS.
 */
import { binaryBytes } from "../../../core/bytes.ts";

interface Host {
  readonly process?: {
    getBuiltinModule?(
      name: string,
    ): { hash?(name: string, bytes: Uint8Array, as: "latin1"): string } | undefined;
  };
}

/** The standard's constants: the first 32 bits of the fractions of roots of the first primes. */
function fractions(count: number, root: (prime: number) => number): Int32Array {
  const primes: number[] = [];
  for (let n = 2; primes.length < count; n++) if (primes.every((prime) => n % prime !== 0)) primes.push(n);
  return Int32Array.from(primes, (prime) => (root(prime) % 1) * 2 ** 32);
}

const INITIAL = /* @__PURE__ */ fractions(8, Math.sqrt);
const ROUNDS = /* @__PURE__ */ fractions(64, Math.cbrt);
const state = /* @__PURE__ */ new Int32Array(8);
const schedule = /* @__PURE__ */ new Int32Array(64);

const nativeHash = /* @__PURE__ */ (() => (globalThis as Host).process?.getBuiltinModule?.("crypto")?.hash)();

/**
 * Uses Node's implementation if available, via a string: allocating its Buffer costs more than hashing an
 * entry.
 */
export const sha256 = (bytes: Uint8Array): Uint8Array =>
  nativeHash === undefined ? portableSha256(bytes) : binaryBytes(nativeHash("sha256", bytes, "latin1"));

/** For less than 512 MiB. */
export function portableSha256(bytes: Uint8Array): Uint8Array {
  const { length } = bytes;
  for (let i = 0; i < 8; i++) state[i] = INITIAL[i]!;
  for (let at = 0; at < length + 9;) {
    for (let i = 0; i < 16; i++, at += 4) schedule[i] = paddedWord(bytes, at);
    if (at >= length + 9) schedule[15] = length * 8;
    compress();
  }
  const digest = new Uint8Array(32);
  for (let i = 0; i < 32; i++) digest[i] = state[i >> 2]! >> (24 - 8 * (i & 3));
  return digest;
}

function paddedWord(bytes: Uint8Array, at: number): number {
  const left = bytes.length - at;
  if (left >= 4) return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
  let word = 0;
  for (let i = 0; i <= left; i++) word |= (i < left ? bytes[at + i]! : 0x80) << (24 - 8 * i);
  return word;
}

const rotated = (word: number, by: number): number => (word >>> by) | (word << (32 - by));

function compress(): void {
  const w = schedule;
  for (let t = 16; t < 64; t++) {
    const x = w[t - 15]!;
    const y = w[t - 2]!;
    w[t] =
      w[t - 16]! +
      (rotated(x, 7) ^ rotated(x, 18) ^ (x >>> 3)) +
      w[t - 7]! +
      (rotated(y, 17) ^ rotated(y, 19) ^ (y >>> 10));
  }
  let a = state[0]!;
  let b = state[1]!;
  let c = state[2]!;
  let d = state[3]!;
  let e = state[4]!;
  let f = state[5]!;
  let g = state[6]!;
  let h = state[7]!;
  for (let t = 0; t < 64; t++) {
    const t1 =
      (h + (rotated(e, 6) ^ rotated(e, 11) ^ rotated(e, 25)) + (g ^ (e & (f ^ g))) + ROUNDS[t]! + w[t]!) | 0;
    const t2 = ((rotated(a, 2) ^ rotated(a, 13) ^ rotated(a, 22)) + ((a & b) | (c & (a | b)))) | 0;
    h = g;
    g = f;
    f = e;
    e = (d + t1) | 0;
    d = c;
    c = b;
    b = a;
    a = (t1 + t2) | 0;
  }
  state[0]! += a;
  state[1]! += b;
  state[2]! += c;
  state[3]! += d;
  state[4]! += e;
  state[5]! += f;
  state[6]! += g;
  state[7]! += h;
}
