/** Each rule of the scheduler by itself (SPEC.md), with a clock and a heap that the test sets. */
import { expect, test } from "vitest";
import type { ClientDriver } from "../../../client/driver.ts";
import type { Heap } from "../../../client/process/heap.ts";
import { DEFAULT_LIMITS } from "./limits.ts";
import type { Resident } from "./memory.ts";
import type { Grant } from "./pool.ts";
import { ServerScheduler, type SlotLane } from "./scheduler.ts";

const MIB = 2 ** 20;
const nothing = (): void => undefined;
const never = new Promise<void>(nothing);
const times = <T>(length: number, make: () => T): T[] => Array.from({ length }, make);
const held = (grants: readonly Grant[]): number => grants.filter(({ state }) => state === "held").length;

function stage(heapMib = Infinity) {
  const world = { now: 0, used: 0, collect: nothing };
  const deferred: (() => void)[] = [];
  const heap: Heap = {
    limit: heapMib * MIB,
    used: () => world.used * MIB,
    reserved: () => world.used * MIB,
    onCollected: (listener) => ((world.collect = listener), nothing),
  };
  const driver = {
    clock: { now: () => world.now },
    defer: (task: () => void) => deferred.push(task),
    heap: () => heap,
    isBacklogged: () => false,
  };
  const addServer = (): ServerScheduler =>
    new ServerScheduler(driver as unknown as ClientDriver, DEFAULT_LIMITS);
  const scheduler = addServer();
  const { memory } = scheduler;
  const turn = (): void => deferred.splice(0).forEach((task) => task());
  return {
    scheduler,
    addServer,
    world,
    turn,
    slots: (count: number, lane: SlotLane) => times(count, () => scheduler.askSlot(lane, nothing)),
    loads: (count: number) => times(count, () => scheduler.askLoad(nothing)),
    pass(time: number): void {
      world.now += time;
      scheduler.tick();
    },
    /** Objects that can be unloaded, or else are in use. */
    addObjects(count: number, weight: number, mayGo: boolean): Set<Resident> {
      const all = new Set<Resident>();
      while (all.size < count) {
        const evict = (): boolean => mayGo && (memory.remove(object), all.delete(object));
        const object: Resident = { weight: 0, previous: null, next: null, isInUse: !mayGo, evict };
        memory.add(object);
        memory.touch(object, weight);
        all.add(object);
      }
      return all;
    },
    /** Starts timers that await and take so many MiB each, until one gets no slot. */
    startTimers(mibEach = 0): Grant[] {
      const timers: Grant[] = [];
      for (let isHeld = true; isHeld && timers.length < 5000; turn()) {
        const slot = scheduler.askSlot("timer", nothing);
        isHeld = slot.state === "held";
        if (isHeld) timers.push(scheduler.takeTimer());
        if (isHeld) world.used += mibEach;
        scheduler.giveBack(slot);
      }
      return timers;
    },
  };
}

test.each([
  [0, 20, 128],
  [40, 20, 128],
  [200, 100, 640],
  [10_000, 250, 1600],
])("after %i ms of other work, a slice has %i ms and admits %i calls", (otherWork, length, calls) => {
  const { scheduler, world, turn } = stage();
  scheduler.beginAdmission();
  world.now += 20 + otherWork;
  turn();
  expect(scheduler.beginAdmission()).toBe(calls);
  world.now += length - 1;
  expect(scheduler.hasTime()).toBe(true);
  world.now++;
  expect(scheduler.hasTime()).toBe(false);
});

test("the slices of a process's other servers lengthen no slice", () => {
  const { scheduler, addServer, world, turn } = stage();
  for (const server of [scheduler, ...times(7, addServer)]) {
    server.beginAdmission();
    world.now += 20;
  }
  turn();
  expect(scheduler.beginAdmission()).toBe(128);
});

test("calls are admitted until 256 objects wait", () => {
  const { scheduler } = stage();
  expect([scheduler.admitsCall(null, 255), scheduler.admitsCall(null, 256)]).toEqual([true, false]);
});

test.each([
  [1, true, 64],
  [10, true, 160],
  [10, false, 64],
  [500, true, 1024],
])("a round trip of %i ms (idle: %s) gives %i slots", (roundTrip, isIdle, count) => {
  const { scheduler, slots } = stage();
  scheduler.onRoundTrip(roundTrip, isIdle);
  expect(held(slots(2000, "wake"))).toBe(count);
});

test("returned slots are free in the next turn, and the lanes share them", () => {
  const { scheduler, slots, turn } = stage();
  const [first, waking, timers] = [slots(64, "finish"), slots(100, "wake"), slots(100, "timer")];
  for (const slot of first) scheduler.giveBack(slot);
  expect(held(waking)).toBe(0);
  turn();
  expect([held(waking), held(timers)]).toEqual([32, 32]);
});

test("new work keeps 8 slots while other work waits to be finished", () => {
  const { scheduler, slots, turn } = stage();
  const [first, waking, finishing] = [slots(64, "finish"), slots(100, "wake"), slots(100, "finish")];
  for (const slot of first) scheduler.giveBack(slot);
  turn();
  expect([held(waking), held(finishing)]).toEqual([8, 56]);
});

test("new work gets 8 slots while objects wait for time", () => {
  const { scheduler, world, slots } = stage();
  scheduler.beginAdmission();
  world.now += 20;
  times(9, () => scheduler.askTime({ resume: nothing }));
  expect(held(slots(100, "wake"))).toBe(8);
});

test("new work gets 8 slots while receivers are behind, unless they do not answer at all", () => {
  const { scheduler, slots, pass } = stage();
  const send = (): unknown => times(257, () => void scheduler.sending("rooms", never));
  send();
  pass(500);
  send();
  const waking = slots(100, "wake");
  expect(held(waking)).toBe(8);
  pass(500);
  expect(held(waking)).toBe(64);
});

test.each([
  [1, 1000],
  [200, 3200],
  [5000, 10_000],
])("with round trips of %i ms, a grant stalls after %i ms", (roundTrip, time) => {
  const { scheduler, slots, pass } = stage();
  scheduler.onRoundTrip(roundTrip, false);
  const last = slots(65, "wake").slice(64);
  pass(time - 1);
  expect(held(last)).toBe(0);
  pass(1);
  expect(held(last)).toBe(1);
});

test("a window has 256 steps under way, and releases do not wait behind deliveries", async () => {
  const { scheduler, pass } = stage();
  const [window, begun] = [scheduler.newWindow(), { deliver: 0, release: 0 }];
  for (const lane of ["deliver", "release"] as const)
    times(1000, () => void scheduler.inWindow(window, lane, () => (begun[lane]++, never)));
  pass(1000);
  await Promise.resolve();
  expect(begun).toEqual({ deliver: 256 + 128, release: 128 });
});

test("from 8 to 1,024 loads are under way, and only one in a tight heap", () => {
  expect([held(stage(16).loads(2000)), held(stage().loads(2000))]).toEqual([8, 1024]);
  const { world, loads, addObjects } = stage(100);
  addObjects(10, MIB, false);
  world.used = 80;
  world.collect();
  expect(held(loads(10))).toBe(1);
});

test("a server that closes leaves its loads to the others", () => {
  const { scheduler, loads } = stage(16);
  loads(8);
  scheduler.close();
  expect(scheduler.memory.admits(8)).toBe(true);
});

test.each([
  [256, 4],
  [4096, 8],
  [16, 1],
])("a heap of %i MiB decodes %i states of 256 KiB at a time", (heapMib, count) => {
  const { scheduler } = stage(heapMib);
  expect(held(times(20, () => scheduler.askDecoding(MIB / 4, nothing)))).toBe(count);
});

test("objects are unloaded in steps, until half of them have gone", () => {
  const { world, addObjects, pass } = stage(100);
  const objects = addObjects(10_000, 512, true);
  world.used = 80;
  world.collect();
  expect(objects.size).toBe(10_000 - 4096);
  pass(250);
  expect(objects.size).toBe(5000);
});

test("in a full heap, a load waits until another object has gone", () => {
  const { scheduler, world, loads, addObjects, pass } = stage(100);
  const [first] = addObjects(10, MIB, false);
  world.used = 89;
  world.collect();
  const waiting = loads(1);
  pass(250);
  expect(held(waiting)).toBe(0);
  scheduler.memory.remove(first!);
  pass(250);
  expect(held(waiting)).toBe(1);
});

test("two timers await for each free MiB, and half as many more with each wave", () => {
  const { scheduler, startTimers } = stage(100);
  const first = startTimers();
  for (const timer of first) scheduler.giveBack(timer);
  expect([first.length, startTimers().length]).toEqual([200, 300]);
});

test("timers stop at half of the room, and the next wave is as large despite their garbage", () => {
  const { scheduler, startTimers } = stage(256);
  const first = startTimers(1);
  for (const timer of first) scheduler.giveBack(timer);
  expect([first.length, startTimers().length]).toEqual([64 + 97, 64 + 97]);
});

test.each([
  [1, 0, 5000],
  [300, 600, 100],
  [300, 800, 64],
])("beside %i objects in %i of 1,000 MiB, %i timers await at most", (count, used, most) => {
  const { world, addObjects, startTimers } = stage(count === 1 ? Infinity : 1000);
  addObjects(count, (used * MIB) / 6 / count, false);
  world.used = used;
  world.collect();
  expect(startTimers()).toHaveLength(most);
});

test("a grant is returned once, and an idle server takes back what is left", () => {
  const { scheduler, loads } = stage();
  const [returned, forgotten] = loads(2);
  scheduler.giveBack(returned!);
  expect(() => scheduler.giveBack(returned!)).toThrow("returned twice");
  expect(() => scheduler.checkIdle()).toThrow("An idle server has 1 grants.");
  expect(forgotten!.state).toBe("returned");
});
