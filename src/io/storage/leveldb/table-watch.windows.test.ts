import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type * as Fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { TableWatch } from "./table-watch.ts";
import type { FileDamage } from "./verify.ts";

const refused = vi.hoisted(() => ({ code: "" }));
vi.mock("../../world/platform/system.ts", async (original) => ({
  ...(await original<object>()),
  IS_WINDOWS: true,
}));
vi.mock("node:fs", async (original) => ({
  ...(await original<typeof Fs>()),
  openSync: () => {
    throw Object.assign(new Error(refused.code), refused);
  },
}));

it.each([
  ["a virus scanner holds", "EBUSY", 0],
  ["is being deleted", "EPERM", 0],
  ["the drive cannot read", "EIO", 1],
])("on Windows, a table that %s (%s) makes %i reports of damage", (_, code, count) => {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-tables-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "000005.ldb"), "");
  refused.code = code;
  const found: FileDamage[] = [];
  const watch = new TableWatch(folder, (error) => expect.unreachable(error.message));
  watch.onDamage((damage) => found.push(damage));
  watch.close();
  expect(found).toHaveLength(count);
});
