/** A store whose values are in slots, and a fuzzer of the rules in `SPEC.md`. */
import { deepStrictEqual, ok } from "node:assert";
import { RECORDS_RANGE, VALUE_FILES_RANGE } from "../keys.ts";
import { readChunk } from "../snapshot-chunk.ts";
import type { ExportedChunk, SnapshotHandle } from "../snapshot-export.ts";
import { apply, applyDrop, everything, G1, TestNode } from "../state.testkit.ts";
import { text } from "../world.testkit.ts";

/** Fills a slot. */
export const VALUE_BYTES = 208;
export const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
export const idOf = (key: number): string => String(key).padStart(5, "0");

/** A node without a cache, and what it should hold. */
export class ValueStory {
  readonly node: TestNode;
  readonly expected = new Map<string, string>();
  room = Infinity;
  /** Whether the records count as the elements of a collection. */
  isCollection = false;
  /** What a value is filled up with. By default every part of it tells which write has made it. */
  padding = (write: number): string => `<${write}>`;
  #writes = 0;

  constructor(keys: number, seed = 1, fileBytes = 512) {
    const limits = { fileBytes, cacheBytes: 0, reserveBytes: 40_000, loadBytes: 1e9 };
    this.node = new TestNode(seed, limits, () => !this.isCollection);
    this.node.free = 1e9;
    this.restart();
    this.change(upTo(keys));
    this.settle();
  }

  restart(): void {
    this.node.restart();
    this.node.state.fitValuesTo(() => this.room);
  }

  /** A size of 0 deletes. */
  change(keys: readonly number[], size = VALUE_BYTES): void {
    const valueOf = (write: number): string => `<${write}>`.padEnd(size, this.padding(write));
    const changes = keys.map((key) => ["s", idOf(key), size === 0 ? null : valueOf(++this.#writes)] as const);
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
    this.node.state.fitValuesTo(() => this.room);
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

  /** The values in key order, as a snapshot has them. */
  get values(): string[] {
    return [...this.expected.keys()].sort().map((id) => this.expected.get(id)!);
  }

  snapshot(): SnapshotHandle {
    return this.node.wait((done) => this.node.state.exportSnapshot(G1, done));
  }

  valuesOf(handle: SnapshotHandle): unknown[] {
    const { data } = this.node.wait<ExportedChunk>((done) => handle.read(new Uint8Array(0), 1e7, done));
    return readChunk(data)!.entries.map(({ value }) => text(value));
  }

  /** Returns false if it has had to wait. */
  sweep(): boolean {
    let below: number | null = Number.MAX_SAFE_INTEGER;
    while (below !== null && below > 0) {
      const from: number = below;
      below = this.node.wait<number | null>((done) => this.node.state.sweepFile(from, done));
    }
    return below === 0;
  }

  /** The writes whose values are replaced, and of which a file still has a part. */
  get remnants(): string[] {
    const { files } = this.node;
    const live = new Set(this.values.map((value) => /<\d+>/.exec(value)![0]));
    const stored = files.paths().flatMap((path) => text(files.peek(path))!.match(/<\d+>/g) ?? []);
    return [...new Set(stored)].filter((write) => !live.has(write));
  }

  /** How many values of the usual size are not in files. */
  get inStore(): number {
    return this.node.disk.values().filter(({ length }) => length === VALUE_BYTES).length;
  }

  /** The size of the files, as a multiple of that of the values. */
  get growth(): number {
    return this.node.files.used() / this.values.reduce((sum, { length }) => sum + length, 0);
  }
}

export const FUZZED_KEYS = 200;

/** Writes of mixed sizes, snapshots, sweeps, full disks, power failures and a purge. Throws what is wrong. */
export class SlotFuzz {
  readonly #story: ValueStory;

  constructor(seed: number, story = new ValueStory(FUZZED_KEYS, seed)) {
    this.#story = story;
  }

  run(rounds = 6): void {
    const story = this.#story;
    for (let round = 0; round < rounds; round++) {
      this.#change();
      this.#underSnapshot();
      this.#change();
      if (this.#any(true, false)) this.#crash();
      deepStrictEqual(story.wrong(), [], "keys have other values than were written");
      if (this.#any(true, false)) this.#sweep();
    }
    this.#purge();
  }

  #any<T>(...values: T[]): T {
    return values[Math.floor(this.#story.node.random.next() * values.length)]!;
  }

  #write(): void {
    const size = this.#any(0, 0, 9, 40, 193, VALUE_BYTES, VALUE_BYTES, 577, 640);
    this.#story.change(this.#story.some(FUZZED_KEYS, this.#any(0.05, 0.6)), size);
  }

  /** Ends at any point of the work that it causes, so that the next change meets that work. */
  #change(): void {
    const story = this.#story;
    const { node } = story;
    story.room = this.#any(Infinity, Infinity, Infinity, 20_000, -1);
    this.#write();
    story.change(story.some(FUZZED_KEYS, 0.01), this.#any(4700, 5000));
    node.disk.setFull(this.#any(false, false, true));
    node.files.setCapacity(this.#any(Infinity, Infinity, node.files.used() + 1000));
    node.state.flush(() => undefined);
    node.clock.run(30);
    node.disk.setFull(false);
    node.files.setCapacity(Infinity);
    node.flush();
    node.clock.run(this.#any(0, 960, 1960));
    for (let steps = this.#any(0, 2, 4, 6, 9); steps > 0; steps--) node.clock.step();
  }

  #crash(): void {
    const story = this.#story;
    const { node } = story;
    const [before, index] = [new Map(story.expected), node.state.storedIndex(G1)];
    this.#write();
    let isFlushed = false;
    node.state.flush(() => (isFlushed = true));
    const isAtEnd = this.#any(true, false);
    if (isAtEnd) node.clock.runUntil(() => isFlushed);
    else node.clock.run(4 * node.random.next());
    story.restart();
    if (isAtEnd || node.state.storedIndex(G1) > index) return;
    story.expected.clear();
    for (const [id, value] of before) story.expected.set(id, value);
  }

  #underSnapshot(): void {
    const story = this.#story;
    const [before, handle] = [story.values, story.snapshot()];
    for (let i = 0; i < 3; i++) this.#change();
    story.sweep();
    deepStrictEqual(story.valuesOf(handle), before, "a snapshot has changed");
    handle.release();
  }

  #sweep(): void {
    const story = this.#story;
    story.room = Infinity;
    while (!story.sweep()) story.node.clock.run(100);
    story.node.clock.run(100);
    deepStrictEqual(story.remnants, [], "a sweep has left replaced values");
  }

  #purge(): void {
    const story = this.#story;
    const { node } = story;
    story.room = Infinity;
    story.change(upTo(3 * FUZZED_KEYS));
    story.settle();
    ok(story.growth < 1.4, "the files keep their free slots");
    applyDrop(node.state.openGroup(G1), "s");
    story.settle();
    const left = [node.files.used(), node.disk.keysIn(RECORDS_RANGE), node.disk.keysIn(VALUE_FILES_RANGE)];
    deepStrictEqual(left, [0, [], []], "a purge has left files or records");
  }
}
