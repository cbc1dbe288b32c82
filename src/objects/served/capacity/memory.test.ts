import { expect, test } from "vitest";
import type { ClientDriver } from "../../../client/driver.ts";
import type { Heap } from "../../../client/process/heap.ts";
import { DEFAULT_LIMITS } from "./limits.ts";
import { ObjectMemory, type Resident } from "./memory.ts";

const MIB = 2 ** 20;

/** A heap whose container limits it to 128 MiB, and to 200 once it is fitted again. */
function inContainer() {
  let used = 10 * MIB;
  let now = 0;
  let onCollected = (): void => undefined;
  const loaded = new Set<Resident>();
  const loadedAtRefit: number[] = [];
  const heap = {
    limit: 128 * MIB,
    used: () => used,
    reserved: () => used,
    onCollected: (listener) => ((onCollected = listener), () => undefined),
    refit(least: number): boolean {
      if (used <= least) return false;
      loadedAtRefit.push(loaded.size);
      heap.limit = 200 * MIB;
      return true;
    },
  } satisfies Heap;
  const memory = ObjectMemory.of({ heap: () => heap, clock: { now: () => now } } as unknown as ClientDriver);
  memory.open(DEFAULT_LIMITS);

  function load(count: number, isInUse = false): void {
    for (let i = 0; i < count; i++) {
      const evict = (): boolean => !isInUse && (loaded.delete(resident), memory.remove(resident), true);
      const resident: Resident = { previous: null, next: null, weight: 0, isInUse, evict };
      loaded.add(resident);
      memory.add(resident);
      memory.touch(resident, 1000);
      memory.endLoad(memory.loads.ask(() => undefined));
    }
  }

  function collect(mib: number): void {
    used = mib * MIB;
    onCollected();
  }

  function pass(seconds: number): void {
    now += 1000 * seconds;
    memory.tick();
  }

  return { memory, loaded, loadedAtRefit, load, collect, pass };
}

test.each([0, 1, 50])(
  "a heap that the program fills beside %i objects in use is fitted again, and then keeps objects",
  (inUse) => {
    const { memory, loaded, loadedAtRefit, load, collect, pass } = inContainer();
    load(inUse, true);
    load(10);
    collect(10);

    collect(130);
    pass(10);
    load(100);
    collect(130);
    expect(loadedAtRefit).toEqual([inUse]);
    expect(loaded.size).toBeGreaterThan(90 + inUse);
    expect(memory.admits(1)).toBe(true);
  },
);

test.each([
  { mib: 120, leaving: 0 },
  { mib: 140, leaving: 1 },
])("objects in use that fill $mib MiB do not raise the limit while $leaving leave", ({ mib, leaving }) => {
  const { memory, loadedAtRefit, load, collect, pass } = inContainer();
  for (const used of [40, 70, 100, mib]) {
    load(30, true);
    collect(used);
  }
  for (let i = 0; i < 10; i++) {
    load(leaving);
    pass(9);
  }
  expect(memory.isFull).toBe(true);
  expect(loadedAtRefit).toEqual([]);
});
