import { expect, test } from "vitest";
import { ReplicationDelay } from "./replication-delay.ts";

test("measures from a write's commit until another member has it, also while pending", () => {
  const delay = new ReplicationDelay();
  delay.begin(5);
  delay.look(0, 5, 5);
  expect(delay.describe(0)).toBeNull();
  delay.look(10, 6, 5);
  delay.look(11, 7, 5);
  expect(delay.describe(12)).toEqual({ median: 2, longest: 2 });
  delay.look(14, 7, 6);
  expect(delay.describe(100)).toEqual({ median: 4, longest: 4 });
  // It had been copied before it was acknowledged.
  for (let index = 8; index < 12; index++) delay.look(20, index, index);
  expect(delay.describe(100)).toEqual({ median: 0, longest: 4 });
  delay.look(30, 12, 11);
  expect(delay.describe(90)).toEqual({ median: 0, longest: 60 });
  delay.begin(12);
  expect(delay.describe(90)).toEqual({ median: 0, longest: 4 });
});

test("old samples are dropped", () => {
  const delay = new ReplicationDelay();
  delay.look(0, 1, 0);
  delay.look(500, 1, 1);
  for (let index = 2; index < 300; index++) delay.look(500, index, index);
  expect(delay.describe(500)).toEqual({ median: 0, longest: 0 });
});
