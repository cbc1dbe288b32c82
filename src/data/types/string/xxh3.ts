/**
 * XXH3 of 64 bits with the default secret and no seed, as Yann Collet specifies it. DIGEST answers with it, and
 * clients compute it themselves for IFDEQ.
 */
const SECRET_HEX =
  "b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221" +
  "b8084674f743248ee03590e6813a264c3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8" +
  "a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364eac5ac8334d3ebc3c581a0fffa1363eb" +
  "170ddd51b7f0da49d316552629d4689e2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e";
const SECRET = new DataView(Uint8Array.from(SECRET_HEX.match(/../g)!, (byte) => parseInt(byte, 16)).buffer);

const [P32_1, P32_2, P32_3] = [0x9e3779b1n, 0x85ebca77n, 0xc2b2ae3dn];
const [P64_1, P64_2, P64_3] = [0x9e3779b185ebca87n, 0xc2b2ae3d27d4eb4fn, 0x165667b19e3779f9n];
const [P64_4, P64_5] = [0x85ebca77c2b2ae63n, 0x27d4eb2f165667c5n];
const [MIX_1, MIX_2] = [0x165667919e3779f9n, 0x9fb21c651e98df25n];

const STRIPE_BYTES = 64;
const BLOCK_BYTES = 1024;

const u64 = (value: bigint): bigint => BigInt.asUintN(64, value);
const read64 = (view: DataView, at: number): bigint => view.getBigUint64(at, true);
const read32 = (view: DataView, at: number): bigint => BigInt(view.getUint32(at, true));
const shiftIn = (value: bigint, bits: bigint): bigint => value ^ (value >> bits);
const rotate = (value: bigint, bits: bigint): bigint => u64(value << bits) | (value >> (64n - bits));
const foldedProduct = (a: bigint, b: bigint): bigint => u64(shiftIn(a * b, 64n));

const avalanche = (hash: bigint): bigint => shiftIn(u64(shiftIn(u64(hash), 37n) * MIX_1), 32n);
const avalancheOfXxh64 = (hash: bigint): bigint =>
  shiftIn(u64(shiftIn(u64(shiftIn(hash, 33n) * P64_2), 29n) * P64_3), 32n);

function upTo16(input: DataView, length: number): bigint {
  const secrets = (at: number): bigint => read64(SECRET, at) ^ read64(SECRET, at + 8);
  if (length === 0) return avalancheOfXxh64(secrets(56));
  if (length <= 3) {
    const [first, middle, last] = [
      input.getUint8(0),
      input.getUint8(length >> 1),
      input.getUint8(length - 1),
    ];
    const packed = BigInt((last | (length << 8) | (first << 16) | (middle << 24)) >>> 0);
    return avalancheOfXxh64(packed ^ read32(SECRET, 0) ^ read32(SECRET, 4));
  }
  if (length <= 8) {
    const keyed = ((read32(input, 0) << 32n) | read32(input, length - 4)) ^ secrets(8);
    const mixed = u64((keyed ^ rotate(keyed, 49n) ^ rotate(keyed, 24n)) * MIX_2);
    return shiftIn(u64((mixed ^ ((mixed >> 35n) + BigInt(length))) * MIX_2), 28n);
  }
  const low = read64(input, 0) ^ secrets(24);
  const high = read64(input, length - 8) ^ secrets(40);
  const swapped = new DataView(new ArrayBuffer(8));
  swapped.setBigUint64(0, low);
  return avalanche(BigInt(length) + read64(swapped, 0) + high + foldedProduct(low, high));
}

function upTo240(input: DataView, length: number): bigint {
  const mix = (at: number, secret: number): bigint =>
    foldedProduct(
      read64(input, at) ^ read64(SECRET, secret),
      read64(input, at + 8) ^ read64(SECRET, secret + 8),
    );
  let sum = BigInt(length) * P64_1;
  if (length <= 128) {
    for (let i = 0; 32 * i < length; i++)
      sum += mix(16 * i, 32 * i) + mix(length - 16 * (i + 1), 32 * i + 16);
    return avalanche(sum);
  }
  for (let i = 0; i < 8; i++) sum += mix(16 * i, 16 * i);
  sum = avalanche(sum);
  for (let i = 8; i < length >> 4; i++) sum += mix(16 * i, 16 * (i - 8) + 3);
  return avalanche(sum + mix(length - 16, 119));
}

/** Adds a stripe to the low and high halves of eight lanes. Doubles hold the carries of a whole block. */
function addStripe(halves: Float64Array, input: DataView, at: number, secret: number): void {
  for (let lane = 0; lane < 8; lane++) {
    const low = input.getUint32(at + 8 * lane, true);
    const high = input.getUint32(at + 8 * lane + 4, true);
    const a = (low ^ SECRET.getUint32(secret + 8 * lane, true)) >>> 0;
    const b = (high ^ SECRET.getUint32(secret + 8 * lane + 4, true)) >>> 0;
    const productLow = Math.imul(a, b) >>> 0;
    halves[2 * lane]! += productLow;
    halves[2 * lane + 1]! += Math.round((a * b - productLow) / 2 ** 32);
    halves[2 * (lane ^ 1)]! += low;
    halves[2 * (lane ^ 1) + 1]! += high;
  }
}

function long(input: DataView, length: number): bigint {
  const lanes = BigUint64Array.of(P32_3, P64_1, P64_2, P64_3, P64_4, P32_2, P64_5, P32_1);
  const halves = new Float64Array(16);
  for (let block = 0; block < length; block += BLOCK_BYTES) {
    const isLast = block + BLOCK_BYTES >= length;
    for (let at = 0; at < BLOCK_BYTES && block + at + STRIPE_BYTES < length; at += STRIPE_BYTES)
      addStripe(halves, input, block + at, at / 8);
    if (isLast) addStripe(halves, input, length - STRIPE_BYTES, 121);
    for (let i = 0; i < 8; i++) {
      lanes[i]! += BigInt(halves[2 * i]!) + (BigInt(halves[2 * i + 1]!) << 32n);
      if (!isLast) lanes[i] = (shiftIn(lanes[i]!, 47n) ^ read64(SECRET, 128 + 8 * i)) * P32_1;
    }
    halves.fill(0);
  }
  const keyed = (lane: number): bigint => lanes[lane]! ^ read64(SECRET, 11 + 8 * lane);
  let sum = BigInt(length) * P64_1;
  for (let lane = 0; lane < 8; lane += 2) sum += foldedProduct(keyed(lane), keyed(lane + 1));
  return avalanche(sum);
}

export function xxh3({ buffer, byteOffset, length }: Uint8Array): bigint {
  const hash = length <= 16 ? upTo16 : length <= 240 ? upTo240 : long;
  return hash(new DataView(buffer, byteOffset, length), length);
}
