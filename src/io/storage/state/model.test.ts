import { statSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { SeededRandom } from "../../../core/seeded-random.testkit.ts";
import type { Clock, Disk, DiskError, Done, Store } from "../../../core/world.ts";
import { realClock } from "../../world/clocks.testkit.ts";
import { NodeDisk } from "../disk/node-disk.ts";
import { VALUE_MARK_KEY } from "./keys.ts";
import { openLevelStore } from "./level-store.ts";
import { isIndexed, LIMITS, Play, step } from "./model.testkit.ts";
import type { Stage } from "./model.testkit.ts";
import { StateStore } from "./state-store.ts";
import { TestNode } from "./state.testkit.ts";
import type { ValueDisk } from "./values/value-folder.ts";
import { call } from "./world.testkit.ts";
import { tries } from "../../../../test/extent.ts";

function simulatedStage(seed: number): Stage {
  const node = new TestNode(seed, LIMITS, isIndexed);
  return {
    get state() {
      return node.state;
    },
    flushed: node.flushed,
    pass: async (duration) => node.clock.run(duration),
    wait: async (start) => node.wait(start),
    crash: async () => node.restart(),
    setFull: (full) => node.disk.setFull(full),
    count: async () => ({
      keys: node.disk.size - (node.store.get(VALUE_MARK_KEY) === undefined ? 0 : 1),
      bytes: node.files.used(),
    }),
  };
}

/** A process that can die: its store and its timers never call back again. */
class Mortal {
  #alive = true;
  #writing = Promise.resolve();

  /** Resolves once its last write has ended, which must not reach the slots of the next process. */
  kill(): Promise<void> {
    this.#alive = false;
    return this.#writing;
  }

  clock(): Clock {
    return {
      ...realClock,
      setTimer: (delay, fire) => realClock.setTimer(delay, () => this.#alive && fire()),
      defer: (task) => realClock.defer(() => this.#alive && task()),
    };
  }

  disk(disk: Disk): ValueDisk {
    return {
      write: (folder, files, done) => {
        const still = this.#still(done);
        this.#writing = new Promise((ended) => disk.write(folder, files, (error) => ended(still(error))));
      },
      open: (path, done) => disk.open(path, this.#still(done)),
      readNow: (path, part) => disk.readNow(path, part),
      list: (folder, done) => disk.list(folder, this.#still(done)),
      discard: (path, done) => disk.discard(path, this.#still(done)),
    };
  }

  store(store: Store): Store {
    const still = <T>(done: Done<T>): Done<T> => this.#still(done);
    return {
      get: (key) => store.get(key),
      write: (operations, done) => store.write(operations, still(done)),
      range: (range, done) => store.range(range, still(done)),
      clear: (from, to, done) => store.clear(from, to, still(done)),
      snapshot: () => store.snapshot(),
      close: (done) => store.close(done),
    };
  }

  #still<T>(done: Done<T>): Done<T> {
    return (error, value) => {
      if (!this.#alive) return;
      if (error === null) done(null, value as T);
      else done(error);
    };
  }
}

async function levelStage(folder: string, seed: number): Promise<Stage> {
  const disk = new NodeDisk(folder, { openStore: openLevelStore });
  const random = new SeededRandom(seed);
  const flushed = new Map<number, number>();
  let store!: Store;
  let state!: StateStore;
  let process!: Mortal;
  const start = async (): Promise<void> => {
    process = new Mortal();
    store = await call<Store>((done) => disk.openStore("state", done));
    const options = {
      store: process.store(store),
      disk: process.disk(disk),
      clock: process.clock(),
      random,
      limits: LIMITS,
      isIndexed,
      onFlushed: (group: number, index: number) => void flushed.set(group, index),
      onFailed: (error: DiskError) => {
        throw error;
      },
    };
    state = await call<StateStore>((done) => StateStore.open(options, done));
    state.useSlots();
  };
  await start();
  return {
    get state() {
      return state;
    },
    flushed,
    pass: (duration) => new Promise((resolve) => setTimeout(resolve, duration / 20)),
    wait: call,
    // Not as sudden as a real one: LevelDB finishes the write it is at.
    crash: async () => {
      await process.kill();
      await call<void>((done) => store.close(done));
      await start();
    },
    setFull: () => undefined,
    count: async () => {
      const range = { from: new Uint8Array(0), to: Uint8Array.of(255), limit: 100_000, limitBytes: 1e9 };
      const page = await call<{ entries: readonly unknown[]; more: boolean }>((done) =>
        store.range(range, done),
      );
      const marks = store.get(VALUE_MARK_KEY) === undefined ? 0 : 1;
      const files = await call<readonly string[]>((done) => disk.list("state/values", done));
      const bytes = files.reduce((sum, name) => sum + statSync(join(folder, "state/values", name)).size, 0);
      return { keys: page.entries.length - marks, bytes };
    },
  };
}

test("random histories on the simulated store agree with a plain map", async () => {
  const property = fc.property(fc.integer(), fc.array(step, { maxLength: 60 }), (seed, steps) =>
    new Play(simulatedStage(seed)).run(steps),
  );
  await expect(fc.assert(property, tries(150, 4000))).resolves.toBeUndefined();
});

test("random histories on the level store agree with a plain map", async () => {
  const steps = fc.array(step, { minLength: 20, maxLength: 60 });
  const property = fc.property(fc.integer(), steps, async (seed, steps) => {
    const folder = await mkdtemp(join(tmpdir(), "kvorum-state-"));
    try {
      const stage = await levelStage(folder, seed);
      await new Play(stage).run(steps);
      await call<void>((done) => stage.state.close(done));
    } finally {
      await rm(folder, { recursive: true });
    }
  });
  await expect(fc.assert(property, tries(4, 120))).resolves.toBeUndefined();
});
