/** A store whose values share files, and a fuzzer of its collector. */
import { deepStrictEqual } from "node:assert";
import { RECORDS_RANGE, VALUE_FILES_RANGE } from "../keys.ts";
import { readChunk } from "../snapshot-chunk.ts";
import type { ExportedChunk, SnapshotHandle } from "../snapshot-export.ts";
import { apply, applyDrop, everything, G1, TestNode } from "../state.testkit.ts";
import { text } from "../world.testkit.ts";

export const VALUE_BYTES = 200;
/** With its key and lengths. */
export const ENTRY_BYTES = VALUE_BYTES + 24;
export const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
export const idOf = (key: number): string => String(key).padStart(5, "0");

/** A node without a cache, and what it should hold. */
export class Sharing {
  readonly node: TestNode;
  readonly expected = new Map<string, string>();
  room = Infinity;
  /** Whether the records count as the elements of a collection. */
  isCollection = false;
  /** What a value is filled up with. */
  padding = (): string => " ";
  #writes = 0;

  constructor(keys: number, seed = 1, fileBytes = 512) {
    this.node = new TestNode(
      seed,
      { fileBytes, cacheBytes: 0, reserveBytes: 40_000 },
      () => !this.isCollection,
    );
    this.node.free = 1e9;
    this.restart();
    this.change(upTo(keys));
    this.settle();
  }

  restart(): void {
    this.node.restart();
    this.node.state.shareFiles(() => this.room);
  }

  /** A size of 0 deletes. */
  change(keys: readonly number[], size = VALUE_BYTES): void {
    const changes = keys.map(
      (key) =>
        ["s", idOf(key), size === 0 ? null : String(++this.#writes).padEnd(size, this.padding())] as const,
    );
    apply(this.node.state.openGroup(G1), ...changes);
    for (const [, id, value] of changes)
      if (value === null) this.expected.delete(id);
      else this.expected.set(id, value);
  }

  some(keys: number, share: number): number[] {
    return upTo(keys).filter(() => this.node.random.next() < share);
  }

  settle(): void {
    this.node.flush();
    this.node.state.shareFiles(() => this.room);
    this.node.clock.run(4000);
  }

  /** The keys that a scan or a look-up gets wrong. */
  wrong(expected: ReadonlyMap<string, string> = this.expected): string[] {
    const records = this.node.state.openGroup(G1);
    const found = new Map(
      this.node.load(records, everything("s"))[0]!.entries.map(({ id, value }) => [id, text(value)]),
    );
    if (this.node.failure !== null) throw this.node.failure;
    return [...new Set([...found.keys(), ...expected.keys()])].filter(
      (id) => found.get(id) !== expected.get(id) || text(records.get("s", id)) !== expected.get(id),
    );
  }

  /** How many values of the usual size are not in files. */
  get inStore(): number {
    return this.node.disk.values().filter(({ length }) => length === VALUE_BYTES).length;
  }

  get growth(): number {
    return this.node.files.used() / (this.expected.size * ENTRY_BYTES);
  }
}

const KEYS = 200;

/** Writes, snapshots, full disks, crashes and a purge meet the collector. Throws what is wrong. */
export class CollectorFuzz {
  readonly #story: Sharing;

  constructor(seed: number) {
    this.#story = new Sharing(KEYS, seed);
  }

  run(): void {
    const story = this.#story;
    for (let round = 0; round < 8; round++) {
      this.#change();
      this.#underSnapshot(() => upTo(3).forEach(() => this.#change()));
      this.#change();
      if (this.#any(true, false)) story.restart();
      deepStrictEqual(story.wrong(), [], "keys have other values than were written");
    }
    this.#purge();
  }

  #any<T>(...values: T[]): T {
    return values[Math.floor(this.#story.node.random.next() * values.length)]!;
  }

  #change(): void {
    const story = this.#story;
    const { node } = story;
    story.room = this.#any(Infinity, Infinity, Infinity, 20_000, -1);
    story.change(story.some(KEYS, this.#any(0.05, 0.6)), this.#any(0, 5, 40, 200, 200, 600));
    story.change(story.some(KEYS, 0.01), 5000);
    node.flush();
    node.disk.setFull(this.#any(false, false, true));
    node.clock.run(this.#any(0, 2, 5, 30));
    node.disk.setFull(false);
  }

  #underSnapshot(change: () => void): void {
    const { node, expected } = this.#story;
    const before = [...expected.keys()].sort().map((id) => expected.get(id));
    const handle = node.wait<SnapshotHandle>((done) => node.state.exportSnapshot(G1, done));
    change();
    const { data } = node.wait<ExportedChunk>((done) => handle.read(new Uint8Array(0), 1e6, done));
    const found = readChunk(data)!.entries.map(({ value }) => text(value));
    deepStrictEqual(found, before, "a snapshot has changed");
    handle.release();
  }

  #purge(): void {
    const story = this.#story;
    const { node } = story;
    story.room = Infinity;
    story.change(upTo(3 * KEYS));
    node.flush();
    applyDrop(node.state.openGroup(G1), "s");
    story.settle();
    const left = [node.files.paths(), node.disk.keysIn(RECORDS_RANGE), node.disk.keysIn(VALUE_FILES_RANGE)];
    deepStrictEqual(left, [[], [], []], "a purge has left files or records");
  }
}
