/**
 * HyperLogLog (Flajolet et al. 2007) with Redis' hash and parameters, so that its sketches and ours can be
 * merged.
 */

const INDEX_BITS = 14;
const RANK_BITS = 64 - INDEX_BITS;
export const REGISTERS = 1 << INDEX_BITS;

const SEED = 0xadc83b19n;
const scramble = (value: bigint): bigint => BigInt.asUintN(64, value * 0xc6a4a7935bd1e995n);
const shiftMix = (value: bigint): bigint => value ^ (value >> 47n);

/** Appleby's MurmurHash64A. */
function murmur(bytes: Uint8Array): bigint {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let hash = SEED ^ scramble(BigInt(bytes.length));
  let at = 0;
  for (; at + 8 <= bytes.length; at += 8)
    hash = scramble(hash ^ scramble(shiftMix(scramble(view.getBigUint64(at, true)))));
  if (at < bytes.length)
    hash = scramble(hash ^ bytes.subarray(at).reduceRight((tail, byte) => (tail << 8n) | BigInt(byte), 0n));
  return shiftMix(scramble(shiftMix(hash)));
}

/** An element raises the register `index` to at least `rank`. */
export interface Observation {
  readonly index: number;
  readonly rank: number;
}

export function observe(element: Uint8Array): Observation {
  const hash = murmur(element);
  let rank = 1;
  for (let rest = Number(hash >> BigInt(INDEX_BITS)); rank <= RANK_BITS && rest % 2 === 0; rest /= 2) rank++;
  return { index: Number(BigInt.asUintN(INDEX_BITS, hash)), rank };
}

/**
 * Ertl, "New cardinality estimation algorithms for HyperLogLog sketches" (2017), algorithm 6. It uses only
 * operations that IEEE 754 rounds exactly, so all replicas agree.
 */
export function estimate(registers: Uint8Array): number {
  const histogram = new Uint32Array(64);
  for (let i = 0; i < REGISTERS; i++) histogram[registers[i]!]!++;
  let sum = REGISTERS * tau(1 - histogram[RANK_BITS + 1]! / REGISTERS);
  for (let rank = RANK_BITS; rank > 0; rank--) sum = (sum + histogram[rank]!) / 2;
  sum += REGISTERS * sigma(histogram[0]! / REGISTERS);
  return Math.min(Math.round(((Math.LOG2E / 2) * REGISTERS * REGISTERS) / sum), Number.MAX_SAFE_INTEGER);
}

/** Corrects for the share of registers that are empty. */
function sigma(share: number): number {
  if (share === 1) return Infinity;
  for (let sum = share, power = share * share, weight = 1; ; power *= power, weight *= 2) {
    const next = sum + power * weight;
    if (next === sum) return sum;
    sum = next;
  }
}

/** Corrects for saturated registers; `share` is that of the others. */
function tau(share: number): number {
  if (share === 0) return 0;
  for (let sum = 1 - share, root = Math.sqrt(share), weight = 0.5; ; root = Math.sqrt(root), weight /= 2) {
    const next = sum - (1 - root) * (1 - root) * weight;
    if (next === sum) return sum / 3;
    sum = next;
  }
}
