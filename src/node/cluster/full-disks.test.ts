import { expect, test } from "vitest";
import { nodeId } from "../../core/ids.ts";
import { FullDisks } from "./full-disks.ts";

const MINUTE_MS = 60_000;

test("a disk that each copy fills again is avoided twice as long each time, up to an hour", () => {
  const disks = new FullDisks();
  const node = nodeId(1);
  let now = 0;
  const minutesAvoided = (): number => {
    // One failure is seen many times.
    disks.note(node, now);
    disks.note(node, (now += 1000));
    const since = now;
    while (disks.isAvoided(node, now)) now += MINUTE_MS;
    return (now - since) / MINUTE_MS;
  };
  expect(Array.from({ length: 8 }, minutesAvoided)).toEqual([1, 2, 4, 8, 16, 32, 60, 60]);
  disks.forget(node);
  expect(minutesAvoided()).toBe(1);
});
