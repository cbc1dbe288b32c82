import { expect, test } from "vitest";
import type { Operation } from "../history/event.ts";
import { checkVersions } from "./versions.ts";

const write = (key: string, input: string, version: number) =>
  ({ f: "write", key, input, output: null, outcome: "ok", version }) as Operation;

test("a version names one value of its key", () => {
  const history = [write("a", "x", 2), write("b", "y", 2), { ...write("a", "", 2), f: "read", output: "x" }];
  expect(checkVersions(history).ok).toBe(true);
  expect(checkVersions([...history, write("a", "z", 2)]).ok).toBe(false);
});
