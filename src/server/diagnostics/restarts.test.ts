import { expect, test } from "vitest";
import { DiskError } from "../../core/world.ts";
import { noteStart } from "./restarts.ts";

const MINUTE = 60_000;

function machine() {
  const state: { now: number; file: Uint8Array | null } = { now: 0, file: null };
  function readNow(path: string): Uint8Array {
    if (state.file === null) throw new DiskError("missing", path, "no such file");
    return state.file;
  }
  const start = (): (() => number) =>
    noteStart({
      clock: { wall: () => state.now },
      disk: { readNow, replace: (_, bytes) => void (state.file = bytes) },
      log: { debug: () => undefined },
    });
  return { state, start };
}

test("the restarts of the last hour count, and the first start is none", () => {
  const { state, start } = machine();
  const counts = [0, 10, 20, 30, 75].map((minutes) => {
    state.now = minutes * MINUTE;
    return start()();
  });
  expect(counts).toEqual([0, 1, 2, 3, 3]);
  const count = start();
  state.now += 60 * MINUTE;
  expect(count()).toBe(0);
});

test("a damaged file begins the count anew", () => {
  const { state, start } = machine();
  start();
  state.file = Uint8Array.of(0xff);
  expect([start()(), start()()]).toEqual([0, 1]);
});
