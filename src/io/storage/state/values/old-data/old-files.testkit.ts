/** Stores with the value files of release 1.4.0, and a fuzzer of their collector. */
import { deepStrictEqual } from "node:assert";
import { crc32 } from "node:zlib";
import type { StoreEntry, StoreOperation, StorePage } from "../../../../../core/world.ts";
import { encodeFormat } from "../../control.ts";
import * as keys from "../../keys.ts";
import { applyDrop, G1 } from "../../state.testkit.ts";
import { FUZZED_KEYS, SlotFuzz, upTo, ValueStory } from "../slots.testkit.ts";
import { oldFileName } from "./file-list.ts";

const MARK = Buffer.from("0123456789abcdef");
const VALUES_PER_FILE = 40;
const VALUES_PER_SAMPLE = 2;

function u32s(...numbers: number[]): Buffer {
  const bytes = Buffer.alloc(4 * numbers.length);
  numbers.forEach((number, i) => bytes.writeUInt32BE(number, 4 * i));
  return bytes;
}

/** The files hold `shared` values from key 0 on, and then `own` larger ones. The upgrade is held. */
export function withOldFiles(shared: number, own = 0, seed = 1): ValueStory {
  const story = new ValueStory(0, seed);
  const { node } = story;
  node.usesSlots = false;
  story.restart();
  story.change(upTo(shared));
  story.change(upTo(shared + own).slice(shared), 600);
  node.flush();
  const range = { ...keys.RECORDS_RANGE, limit: 1e6, limitBytes: 1e9 };
  const entries = [...node.wait<StorePage>((done) => node.store.range(range, done)).entries];
  const operations: StoreOperation[] = [];
  const put = (key: Uint8Array, value: Uint8Array): void => void operations.push({ type: "put", key, value });
  put(keys.FORMAT_KEY, encodeFormat(2));
  put(keys.VALUE_MARK_KEY, MARK);
  let file = 0;
  const reference = (bytes: Uint8Array, ...part: number[]): Uint8Array =>
    Buffer.concat([MARK, u32s(0, file, bytes.length, crc32(bytes), ...part)]);
  const store = (key: Uint8Array, bytes: Uint8Array): void => {
    node.wait<void>((done) => node.files.replace(`state/values/${oldFileName(file)}`, bytes, done));
    put(keys.valueFileKey(key), reference(bytes));
  };
  const share = (some: readonly StoreEntry[]): void => {
    let bytes = Buffer.alloc(0);
    some.forEach(({ key, value }, i) => {
      const entry = Buffer.concat([u32s(key.length, value.length), key, value]);
      bytes = Buffer.concat([bytes, entry]);
      const weight = i % VALUES_PER_SAMPLE === 0 ? VALUES_PER_SAMPLE * entry.length : 0;
      const part = reference(value, bytes.length - value.length, weight);
      put(key, part);
      if (weight > 0) put(keys.valueFileKey(key), part);
    });
    store(keys.sharedFileKey(file), bytes);
  };
  const larger = entries.splice(shared);
  for (file++; entries.length > 0; file++) share(entries.splice(0, VALUES_PER_FILE));
  for (const { key, value } of larger) {
    put(key, reference(value));
    store(key, value);
    file++;
  }
  node.wait<void>((done) => node.store.write(operations, done));
  story.restart();
  return story;
}

export function finishUpgrade(story: ValueStory): ValueStory {
  story.node.usesSlots = true;
  story.node.state.useSlots();
  return story;
}

/** Old files meet all that slots do, and then a purge while they are being collected. Throws what is wrong. */
export class CollectorFuzz {
  readonly #seed: number;

  constructor(seed: number) {
    this.#seed = seed;
  }

  run(): void {
    const seed = this.#seed;
    const upgraded = (story: ValueStory): ValueStory => (seed % 2 === 0 ? finishUpgrade(story) : story);
    new SlotFuzz(seed, upgraded(withOldFiles(FUZZED_KEYS - 20, 20, seed))).run(2);
    const story = upgraded(withOldFiles(600, 0, seed));
    const { node } = story;
    story.change(story.some(600, 0.3), 0);
    node.flush();
    applyDrop(node.state.openGroup(G1), "s");
    story.settle();
    const left = [
      node.files.used(),
      node.disk.keysIn(keys.RECORDS_RANGE),
      node.disk.keysIn(keys.VALUE_FILES_RANGE),
    ];
    deepStrictEqual(left, [0, [], []], "a purge has left files or records");
  }
}
