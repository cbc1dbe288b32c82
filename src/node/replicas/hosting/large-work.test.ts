import { expect, test } from "vitest";
import { LargeWork } from "./large-work.ts";

test("replicas are admitted in order, once the earlier ones have finished or stopped", () => {
  const work = new LargeWork();
  const replicas = [{ isStopped: false }, { isStopped: false }, { isStopped: false }] as const;
  const admitted = (): number[] => [0, 1, 2].filter((i) => work.admits(replicas[i]!, replicas[i]!));
  expect(admitted()).toEqual([0]);
  work.finished(replicas[0]);
  expect(admitted()).toEqual([1]);
  Object.assign(replicas[1], { isStopped: true });
  expect(admitted()).toEqual([2]);
});
