import { expect, test } from "vitest";
import { readSettings } from "./node-settings.ts";

test("an embedded node ends its application's process only if it is told that it may", () => {
  expect(readSettings({ dataDir: "d" }).quarantine.endAfter).toBe(0);
  expect(readSettings({ dataDir: "d", quarantine: { endAfter: 20_000 } }).quarantine.endAfter).toBe(20_000);
});
