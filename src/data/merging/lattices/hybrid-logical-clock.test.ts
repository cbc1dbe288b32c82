import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  clockOf,
  compareStamps,
  fromBytes,
  MAX_LOGICAL,
  observe,
  type Stamp,
  stampProblem,
  stamps,
  tick,
  toBytes,
} from "./index.ts";
import { A, B, C, check } from "./laws.testkit.ts";

describe("a hybrid logical clock", () => {
  test("follows the machine's clock, and counts within a millisecond", () => {
    const first = tick(clockOf(A), 10);
    expect(first).toEqual({ wall: 10, logical: 0, node: A });
    expect(tick(first, 10)).toEqual({ wall: 10, logical: 1, node: A });
    expect(tick(first, 10.9)).toEqual({ wall: 10, logical: 1, node: A });
    expect(tick(first, 11)).toEqual({ wall: 11, logical: 0, node: A });
  });

  test("does not go back when the machine's clock jumps back by an hour", () => {
    const before = tick(clockOf(A), 7_200_000);
    const after = tick(before, 3_600_000);
    expect(compareStamps(after, before)).toBeGreaterThan(0);
    expect(after.wall).toBe(7_200_000);
  });

  test("receive gives a stamp above both, with the counter of the later wall time", () => {
    const clock = { wall: 10, logical: 4, node: A };
    expect(observe(clock, { wall: 10, logical: 7, node: B }, 9)).toEqual({ wall: 10, logical: 8, node: A });
    expect(observe(clock, { wall: 12, logical: 7, node: B }, 9)).toEqual({ wall: 12, logical: 8, node: A });
    expect(observe(clock, { wall: 8, logical: 7, node: B }, 9)).toEqual({ wall: 10, logical: 5, node: A });
    expect(observe(clock, { wall: 12, logical: 7, node: B }, 13)).toEqual({ wall: 13, logical: 0, node: A });
  });

  test("a full counter borrows a millisecond rather than start over", () => {
    const full = { wall: 10, logical: MAX_LOGICAL, node: A };
    expect(tick(full, 10)).toEqual({ wall: 11, logical: 0, node: A });
  });

  test("a stamp too far in the future is rejected", () => {
    expect(stampProblem({ wall: 1500, logical: 0, node: B }, 1000, 500)).toBeNull();
    expect(stampProblem({ wall: 1501, logical: 0, node: B }, 1000, 500)).toContain("501 ms ahead");
  });

  test("among clocks that jump, stand and differ, it respects causality and never leads the fastest of them", async () => {
    const event = fc.record({ at: fc.nat(2), now: fc.nat(50), from: fc.option(fc.nat()) });
    await check(
      fc.property(fc.array(event, { maxLength: 60 }), (events) => {
        const clocks = [clockOf(A), clockOf(B), clockOf(C)];
        const sent: Stamp[] = [];
        let fastest = 0;
        for (const { at, now, from } of events) {
          fastest = Math.max(fastest, now);
          const before = clocks[at]!;
          const received = from === null || sent.length === 0 ? null : sent[from % sent.length]!;
          const after = received === null ? tick(before, now) : observe(before, received, now);
          expect(compareStamps(after, before)).toBeGreaterThan(0);
          expect(compareStamps(after, received ?? before)).toBeGreaterThan(0);
          expect(after.wall).toBeGreaterThanOrEqual(now);
          expect(after.wall).toBeLessThanOrEqual(fastest);
          expect(after.logical).toBeLessThanOrEqual(events.length);
          expect(fromBytes(stamps, toBytes(stamps, after))).toEqual(after);
          clocks[at] = after;
          sent.push(after);
        }
        expect(new Set(sent.map((stamp) => JSON.stringify(stamp))).size).toBe(sent.length);
      }),
    );
  });
});
