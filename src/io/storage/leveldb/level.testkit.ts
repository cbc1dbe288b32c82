/** The real store in a temporary folder, with tables as small as LevelDB allows. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { onTestFinished } from "vitest";
import { SeededRandom } from "../../../core/seeded-random.testkit.ts";
import type { Done, Store, StoreOperation, StorePage, StoreRange } from "../../../core/world.ts";
import { type LevelOptions, openLevelStore } from "../state/level-store.ts";
import { Manifest } from "./manifest.ts";

export const TABLE_BYTES = 1024 * 1024;
/** Does not compress. */
const NOISE = new SeededRandom(1).bytes(2 * TABLE_BYTES);

export const keyOf = (i: number): Buffer => Buffer.from(`key ${String(i).padStart(6, "0")}`);

export function valueOf(version: number, bytes: number): Buffer {
  const start = (version * 104_729) % (NOISE.length - bytes);
  const value = Buffer.from(NOISE.subarray(start, start + bytes));
  value.writeUInt32BE(version);
  return value;
}

const versionOf = (value: Uint8Array): number => Buffer.from(value.subarray(0, 4)).readUInt32BE();

const call = <T = void>(work: (done: Done<T>) => void): Promise<T> => promisify(work)() as Promise<T>;

export class TestStore {
  readonly folder = mkdtempSync(join(tmpdir(), "kvorum-level-"));
  #store: Store | null = null;

  constructor() {
    onTestFinished(() => this.close().finally(() => rmSync(this.folder, { recursive: true })));
  }

  get store(): Store {
    return this.#store!;
  }

  /** Closes it first, if it is open. */
  async open(options: Partial<LevelOptions> = {}): Promise<void> {
    await this.close();
    const small = { maxFileBytes: TABLE_BYTES, writeBufferBytes: TABLE_BYTES / 2 };
    this.#store = await call<Store>((done) => openLevelStore(this.folder, done, { ...small, ...options }));
  }

  async close(): Promise<void> {
    const store = this.#store;
    this.#store = null;
    if (store !== null) await call((done) => store.close(done));
  }

  write(operations: StoreOperation[]): Promise<void> {
    return call((done) => this.store.write(operations, done));
  }

  reclaim(): Promise<void> {
    return call((done) => this.store.reclaim!(done));
  }

  /** The version of a key's value. */
  get(i: number): number | undefined {
    const value = this.store.get(keyOf(i));
    return value && versionOf(value);
  }

  async scan(
    range: Partial<StoreRange> = {},
  ): Promise<{ found: [key: number, version: number][]; more: boolean }> {
    const all = { from: keyOf(0), to: keyOf(999_999), limit: 1e6, limitBytes: 1e9 };
    const { entries, more } = await call<StorePage>((done) => this.store.range({ ...all, ...range }, done));
    return { found: entries.map(({ key, value }) => [Number(String(key).slice(4)), versionOf(value)]), more };
  }

  async manifest(): Promise<Manifest> {
    const manifest = new Manifest(this.folder);
    const damage = await manifest.read();
    if (damage !== null) throw new Error(damage.why);
    return manifest;
  }
}
