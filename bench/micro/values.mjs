/**
 * What it costs to read values beyond the node's caches, from LevelDB and from slots. Build first.
 *
 *   node bench/micro/values.mjs [--sizes 4,8] [--mib 256] [--rounds 3]
 *
 * Sizes are in KiB. Keys are written in random order, which is the worst for scans of slots. The cells are
 * microseconds for a value, without and with slots, which take turns. "Evicted" begins with an empty page
 * cache, which needs GNU dd.
 *
 * `--smoke` only shows that the program works: see ../lib/smoke.mjs.
 */
import { execFileSync } from "node:child_process";
import { randomInt, randomUUID } from "node:crypto";
import { rmSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { NodeDisk } from "../../dist/io/storage/disk/node-disk.js";
import { CheckedStore } from "../../dist/io/storage/state/checked-store.js";
import { openLevelStore } from "../../dist/io/storage/state/level-store.js";
import { openFiledStore } from "../../dist/io/storage/state/values/open-filed-store.js";
import { NodeClock } from "../../dist/io/world/node-clock.js";
import { createNodeRandom } from "../../dist/io/world/node-random.js";
import { temporaryFolder } from "../lib/cleanup.mjs";
import { readFlags } from "../lib/flags.mjs";
import { present } from "../lib/present.mjs";
import { unlessSmoke } from "../lib/smoke.mjs";
import { median } from "../lib/statistics.mjs";
import { table } from "../lib/table.mjs";

/** @import { Done, Store, StorePage } from "../../dist/core/world.js" */

const flags = readFlags({ sizes: "4,8", mib: 256, rounds: 3 });
const MIB = 1024 * 1024;
const clock = new NodeClock();

/** @type {<T>(start: (done: Done<T>) => void) => Promise<T>} */
const call = (start) =>
  new Promise((resolve, reject) => {
    start((error, value) => (error === null ? resolve(/** @type {never} */ (value)) : reject(error)));
  });

/** @param {number} bytes */
function document(bytes) {
  let text = "";
  while (text.length < bytes)
    text += JSON.stringify({ id: randomUUID(), price: randomInt(1e5), state: "open", at: randomInt(1e9) });
  return Buffer.from(text.slice(0, bytes));
}

/** @param {number} nth */
const keyOf = (nth) => Buffer.from(`\u0002grp1gen1\u0001kk${Math.imul(nth, 0x9e3779b1) >>> 0}`);

/** @type {(folder: string, usesSlots: boolean) => Promise<{ store: Store, close(): Promise<void> }>} */
async function open(folder, usesSlots) {
  const disk = new NodeDisk(folder, { openStore: openLevelStore });
  const checked = new CheckedStore(await call((done) => disk.openStore("state", done)), clock);
  checked.convert(() => true);
  const options = {
    store: checked,
    disk,
    clock,
    random: createNodeRandom(),
    minBytes: 64 * 1024,
    maxListed: Infinity,
    isReadAlone: () => true,
    demand: { uses: 0 },
  };
  const store = await call(openFiledStore.bind(null, options));
  if (usesSlots) store.useSlots();
  store.fitTo({ room: () => Infinity, admit: (_, done) => done(null) });
  return { store, close: () => call((done) => store.close((error) => disk.release(() => done(error)))) };
}

/** @type {(store: Store, keys: number, count: number) => Promise<number>} */
async function lookUp(store, keys, count) {
  for (let i = 0; i < count; i++) {
    present(store.get(keyOf(randomInt(keys))));
    if (i % 8 === 0) await nextTurn();
  }
  return count;
}

/** @param {Store} store */
async function scan(store) {
  const range = { snapshot: store.snapshot(), to: Buffer.of(3), limit: 1024, limitBytes: MIB };
  let count = 0;
  for (let from = Buffer.of(2); ;) {
    /** @type {StorePage} */
    const { entries, more } = await call(store.range.bind(store, { ...range, from }));
    count += entries.length;
    if (!more) break;
    from = Buffer.concat([present(entries.at(-1)).key, Buffer.of(0)]);
  }
  range.snapshot.release();
  return count;
}

/** @type {(bytes: number, usesSlots: boolean) => Promise<number[]>} */
async function measure(bytes, usesSlots) {
  const folder = temporaryFolder("kvorum-values-");
  const keys = Math.ceil((flags.mib * MIB) / bytes);
  const values = Array.from({ length: Math.min(keys, (2 * MIB) / bytes) }, () => document(bytes));
  let { store, close } = await open(folder, usesSlots);
  for (let at = 0; at < keys; at += values.length) {
    const puts = values.map((value, i) => /** @type {const} */ ({ type: "put", key: keyOf(at + i), value }));
    await call(store.write.bind(store, puts));
  }
  const many = () => lookUp(store, keys, Math.min(keys, unlessSmoke(10_000, 10)));
  const all = () => scan(store);
  // Look-ups make LevelDB compact. That is not counted.
  for (let i = 0; i < 5; i++) await many();
  const times = [];
  for (const [i, read] of [many, all, () => lookUp(store, keys, 300), many, all].entries()) {
    if (i >= 2) {
      await close();
      ({ store, close } = await open(folder, usesSlots));
      const evict = ["-exec", "dd", "if={}", "iflag=nocache", "count=0", "status=none", ";"];
      execFileSync("find", [folder, "-ignore_readdir_race", "-type", "f", ...evict], { stdio: "ignore" });
    }
    const began = performance.now();
    const count = await read();
    times.push((1000 * (performance.now() - began)) / count);
  }
  await close();
  rmSync(folder, { recursive: true });
  return times;
}

const READS = ["look-up", "scan", "evicted: first 300 look-ups", "first 10,000", "scan"];
const rows = [];
for (const kib of flags.sizes.split(",").map(Number)) {
  /** @type {number[][][]} */
  const sides = [[], []];
  for (let round = 0; round < flags.rounds; round++)
    for (const [i, side] of sides.entries()) side.push(await measure(kib * 1024, i === 1));
  const cells = READS.map((_, at) => sides.map((side) => median(side.map((times) => times[at])).toFixed(1)));
  rows.push([`${kib} KiB`, ...cells.map((cell) => cell.join(" → "))]);
}
console.log(table(["values of", ...READS], rows));
