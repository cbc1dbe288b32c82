import { expect, test } from "vitest";
import type { ClientDriver } from "../../../client/driver.ts";
import type { Heap } from "../../../client/process/heap.ts";
import { DEFAULT_LIMITS } from "./limits.ts";
import { ObjectMemory, type Resident } from "./memory.ts";

const MIB = 2 ** 20;

test("a heap that stays full without any object is fitted again, and then keeps objects", () => {
  let used = 10 * MIB;
  let collect = (): void => undefined;
  const loaded = new Set<Resident>();
  const loadedAtRefit: number[] = [];
  const heap = {
    limit: 128 * MIB,
    used: () => used,
    reserved: () => used,
    onCollected: (listener) => ((collect = listener), () => undefined),
    refit(): boolean {
      loadedAtRefit.push(loaded.size);
      heap.limit = 200 * MIB;
      return true;
    },
  } satisfies Heap;
  const memory = ObjectMemory.of({ heap: () => heap } as unknown as ClientDriver);
  const load = (): void => {
    const resident: Resident = {
      previous: null,
      next: null,
      weight: 0,
      isInUse: false,
      evict: () => (loaded.delete(resident), memory.remove(resident), true),
    };
    loaded.add(resident);
    memory.add(resident);
    memory.touch(resident, 1000);
    memory.endLoad(memory.loads.ask(() => undefined));
  };
  memory.open(DEFAULT_LIMITS);
  for (let i = 0; i < 10; i++) load();

  used = 130 * MIB;
  collect();
  for (let i = 0; i < 100; i++) load();
  collect();
  expect(loadedAtRefit).toEqual([0]);
  expect(loaded.size).toBeGreaterThan(90);
});
