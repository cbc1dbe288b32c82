import { expect, test } from "vitest";
import { RequiredAcks } from "./required-acks.ts";

test("an entry is committed when it and all before it have what they ask for", () => {
  const asked = new RequiredAcks();
  for (const [index, ack] of [
    [1, "majority"],
    [2, "majority"],
    [3, "all"],
    [4, "primary"],
    [5, "primary"],
  ] as const) {
    asked.add(index, ack);
  }
  expect(asked.satisfied({ primary: 5, majority: 0, all: 0 })).toBe(0);
  expect(asked.satisfied({ primary: 5, majority: 1, all: 0 })).toBe(1);
  expect(asked.satisfied({ primary: 5, majority: 5, all: 2 })).toBe(2);
  expect(asked.satisfied({ primary: 4, majority: 3, all: 3 })).toBe(4);
  asked.committed(4);
  expect(asked.satisfied({ primary: 5, majority: 3, all: 3 })).toBe(5);
});
