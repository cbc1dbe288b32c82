import { expect, test } from "vitest";
import { runOutbreak } from "./quarantine-trial.ts";

test("a killer that a typed client repeats goes around, unless it is quarantined", () => {
  const outbreak = { nodes: 6, mesh: "full", command: "set", stage: "check", kill: "loop" } as const;
  expect(runOutbreak({ ...outbreak, quarantine: false }).victims.length).toBeGreaterThan(2);
  expect(runOutbreak({ ...outbreak, quarantine: true })).toMatchObject({ deaths: 1, isRefused: true });
});
