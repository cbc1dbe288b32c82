/** Deleted values are searched for in all bytes of a real store's files, whose clock the tests set. */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { SeededRandom } from "../../../core/seeded-random.testkit.ts";
import type { Done, Store } from "../../../core/world.ts";
import { NodeClock } from "../../world/node-clock.ts";
import { NodeDisk } from "../disk/node-disk.ts";
import { openLevelStore } from "../state/level-store.ts";
import { StateStore } from "../state/state-store.ts";
import { apply, G1 } from "../state/state.testkit.ts";
import { upTo } from "../state/values/slots.testkit.ts";
import { text } from "../state/world.testkit.ts";

const DAY = 24 * 3_600_000;

const call = <T = void>(work: (done: Done<T>) => void): Promise<T> => promisify(work)() as Promise<T>;

class Node {
  readonly #root = mkdtempSync(join(tmpdir(), "kvorum-sweep-"));
  readonly #folder = join(this.#root, "state");
  readonly #random = new SeededRandom(1);
  readonly #failures: Error[] = [];
  readonly #values = new Map<string, string>();
  #now = Date.UTC(2030, 0);
  #clockReads = 0;
  #state: StateStore | null = null;

  constructor() {
    onTestFinished(() => this.#stop().finally(() => rmSync(this.#root, { recursive: true })));
  }

  async restart(): Promise<void> {
    await this.#stop();
    const onFailed = (error: Error): void => void this.#failures.push(error);
    const now = (): number => {
      this.#clockReads++;
      return this.#now;
    };
    const options = { now, historyCheckMs: 10, onMaintenanceFailed: onFailed };
    const disk = new NodeDisk(this.#root, { openStore: (path, done) => openLevelStore(path, done, options) });
    const store = await call<Store>((done) => disk.openStore("state", done));
    const world = { store, disk, clock: new NodeClock(), random: this.#random };
    const host = { isIndexed: () => true, onFlushed: () => undefined, onFailed };
    this.#state = await call<StateStore>((done) => StateStore.open({ ...world, ...host }, done));
    this.#state.useSlots();
    this.#state.fitValuesTo(() => Infinity);
    await this.pass(0);
  }

  /** A sweeper reads the clock only when it has finished the files and tables. */
  async pass(ms: number): Promise<void> {
    this.#now += ms;
    const reads = this.#clockReads;
    const isFinished = (): boolean => this.#clockReads > reads + 1 && this.progress().includes("finished");
    await vi.waitUntil(isFinished, { timeout: 50_000, interval: 5 });
  }

  /** Stops as soon as the next sweep has come to a phase. */
  async restartIn(phase: string): Promise<void> {
    this.#now += DAY;
    await vi.waitUntil(() => this.progress().includes(phase), { timeout: 50_000, interval: 1 });
    await this.restart();
  }

  progress(): string {
    const path = join(this.#folder, "SWEPT");
    return existsSync(path) ? readFileSync(path, "utf8") : "";
  }

  /** Returns the start of each value, which no compression alters. A length of 0 deletes. */
  async write(ids: readonly string[], length: number): Promise<string[]> {
    const noise = (): string => Buffer.from(this.#random.bytes(length)).toString("base64").slice(0, length);
    for (const id of ids) this.#values.set(id, noise());
    const changes = ids.map((id) => ["s", id, length === 0 ? null : this.#values.get(id)!] as const);
    apply(this.#state!.openGroup(G1), ...changes);
    await call((done) => this.#state!.flush(done));
    return ids.map((id) => this.#values.get(id)!.slice(4, 20));
  }

  files(): string[] {
    const names = readdirSync(this.#folder, { recursive: true, encoding: "utf8" });
    return names.filter((name) => name !== "values" && !name.endsWith(".new"));
  }

  /** The kinds of files that hold a text. */
  holding(secret: string): string[] {
    const found = this.files().filter((name) => readFileSync(join(this.#folder, name)).includes(secret));
    return found.map((name) => name.split(".").at(-1)!);
  }

  expectIntact(): void {
    const records = this.#state!.openGroup(G1);
    const wrong = [...this.#values].filter(([id, value]) => (text(records.get("s", id)) ?? "") !== value);
    expect([...wrong, ...this.#failures]).toEqual([]);
  }

  async #stop(): Promise<void> {
    if (this.#state !== null) await call((done) => this.#state!.close(done));
  }
}

const named = (prefix: string, count: number): string[] => upTo(count).map((i) => `${prefix}${1000 + i}`);

async function withDeletedSecrets(): Promise<{ node: Node; secrets: string[] }> {
  const node = new Node();
  await node.restart();
  const small = await node.write(named("small", 300), 100);
  const shared = await node.write(named("shared", 200), 4000);
  await node.restart();
  await node.write(["small1299", "shared1100"], 0);
  await node.write(["small1000", "shared1199"], 50);
  const secrets = [small[299]!, small[0]!, shared[100]!, shared[199]!];
  expect(secrets.map((secret) => node.holding(secret))).toEqual([["ldb"], ["ldb"], ["slots"], ["slots"]]);
  return { node, secrets };
}

test("a quiet store that is often restarted erases deleted and replaced values within a day", async () => {
  const { node, secrets } = await withDeletedSecrets();
  for (let i = 0; i < 4; i++) {
    await node.restart();
    await node.pass(DAY / 4);
  }
  expect(secrets.flatMap((secret) => node.holding(secret))).toEqual([]);
  node.expectIntact();
}, 60_000);

test.each(["files", "tables"])(
  "a sweep that is stopped among the %s goes on at the next start",
  async (phase) => {
    const { node, secrets } = await withDeletedSecrets();
    await node.restartIn(phase);
    expect(secrets.flatMap((secret) => node.holding(secret))).toEqual([]);
    node.expectIntact();
  },
  60_000,
);

test("a store that stays open erases values and names each day, also from LevelDB's own files", async () => {
  const node = new Node();
  await node.restart();
  for (const name of ["Xq7#Lw0z-first", "pB3$uK9v-second", "Gm5%cR1y-third"]) {
    const [secret] = await node.write([name], 100);
    await node.write([name], 0);
    expect(node.holding(secret!)).toEqual(["log"]);
    await node.pass(DAY);
    expect([secret!, name].flatMap((each) => node.holding(each))).toEqual([]);
  }
}, 60_000);

test("a sweep rewrites no file in which nothing is dead, and an idle store has none", async () => {
  const { node } = await withDeletedSecrets();
  await node.pass(DAY);
  const matching = (pattern: RegExp): string[] => node.files().filter((name) => pattern.test(name));
  const before = matching(/\.(ldb|value)$/);
  // The writes of the first sweep cause another.
  await node.pass(DAY);
  expect(matching(/\.(ldb|value)$/)).toEqual(before);
  const manifest = matching(/^MANIFEST/);
  await node.pass(DAY);
  expect([matching(/\.(ldb|value)$/), matching(/^MANIFEST/)]).toEqual([before, manifest]);
  node.expectIntact();
}, 60_000);
