import { expect, test } from "vitest";
import { VirtualClock } from "../world/clocks.testkit.ts";
import { Pacer, weightOf } from "./pacer.ts";
import type { Demand } from "./pacer.ts";

/** Does five pieces of `took` ms each, and says when they began. */
function startsOf(took: number, each: (clock: VirtualClock, demand: Demand) => void): number[] {
  const clock = new VirtualClock();
  const demand: Demand = { uses: 0 };
  const pacer = new Pacer(clock, demand);
  const starts: number[] = [];
  for (let i = 0; i < 5; i++) {
    pacer.run((finish) => {
      starts.push(clock.now());
      each(clock, demand);
      clock.setTimer(took, finish);
    });
  }
  clock.runUntil(() => starts.length === 5);
  return starts;
}

test("background steps run back to back on an idle store, and pause on a busy one", () => {
  const use = (_: VirtualClock, demand: Demand): number => demand.uses++;
  expect(startsOf(1, () => undefined)).toEqual([0, 1, 2, 3, 4]);
  expect(startsOf(1, use)).toEqual([0, 4, 8, 12, 16]);
  expect(startsOf(2, use)).toEqual([0, 6, 12, 18, 24]);
  expect(startsOf(10, use)).toEqual([0, 20, 40, 60, 80]);
  expect(startsOf(1000, use)).toEqual([0, 1100, 2200, 3300, 4400]);
});

test("a store counts as busy for 100 ms after its last use", () => {
  const starts = startsOf(30, (clock, demand) => {
    if (clock.now() === 0) demand.uses++;
  });
  // Seen when the first piece was over, at 30.
  expect(starts).toEqual([0, 60, 120, 150, 180]);
});

test("a piece is small where turns are short, and grows with the time that it waited, within bounds", () => {
  const sizes = [0, 0.5, 1, 4, 15, 200].map((turn) => {
    let now = 100;
    const deferred: (() => void)[] = [];
    const clock = {
      now: () => now,
      defer: (task: () => void) => deferred.push(task),
      setTimer: () => expect.unreachable("nobody uses the store"),
    };
    const pacer = new Pacer(clock, { uses: 0 });
    const taken: number[] = [];
    for (let i = 0; i < 2; i++) {
      pacer.run((finish, records) => {
        taken.push(records);
        finish();
      });
    }
    now += turn;
    deferred.shift()!();
    expect(taken[0]).toBe(256);
    return taken[1];
  });
  expect(sizes).toEqual([256, 256, 256, 1024, 3840, 4096]);
});

test.each([
  [100, 256],
  [8 * 1024, 29],
  [1024 * 1024, 1],
])("of values of %i bytes, a piece has %i", (bytes, count) => {
  expect(Math.ceil(256 / weightOf(new Uint8Array(bytes)))).toBe(count);
});
