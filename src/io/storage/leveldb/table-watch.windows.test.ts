import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type * as Fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import type { TableWatch } from "./table-watch.ts";
import type { FileDamage } from "./errors.ts";

/** Test files share their modules, so the mocks apply to fresh copies, and are removed afterwards. */
async function tableWatchOnWindows(code: string): Promise<typeof TableWatch> {
  const system = "../../world/platform/system.ts";
  vi.resetModules();
  vi.doMock(system, async (original) => ({ ...(await original<object>()), IS_WINDOWS: true }));
  vi.doMock("node:fs", async (original) => ({
    ...(await original<typeof Fs>()),
    openSync: () => {
      throw Object.assign(new Error(code), { code });
    },
  }));
  try {
    return (await import("./table-watch.ts")).TableWatch;
  } finally {
    vi.doUnmock(system);
    vi.doUnmock("node:fs");
    vi.resetModules();
  }
}

it.each([
  ["a virus scanner holds", "EBUSY", 0],
  ["is being deleted", "EPERM", 0],
  ["the drive cannot read", "EIO", 1],
])("on Windows, a table that %s (%s) makes %i reports of damage", async (_, code, count) => {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-tables-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "000005.ldb"), "");
  const Watch = await tableWatchOnWindows(code);
  const found: FileDamage[] = [];
  const watch = new Watch(folder, (error) => expect.unreachable(error.message));
  watch.onDamage((damage) => found.push(damage));
  watch.close();
  expect(found).toHaveLength(count);
});
