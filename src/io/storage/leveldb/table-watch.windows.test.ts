import fs, { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import * as system from "../../world/platform/system.ts";
import { TableWatch } from "./table-watch.ts";
import type { FileDamage } from "./errors.ts";

function failToOpenOnWindows(code: string): void {
  vi.spyOn(system, "IS_WINDOWS", "get").mockReturnValue(true);
  vi.spyOn(fs, "openSync").mockImplementation(() => {
    throw Object.assign(new Error(code), { code });
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
}

it.each([
  ["a virus scanner holds", "EBUSY", 0],
  ["is being deleted", "EPERM", 0],
  ["the drive cannot read", "EIO", 1],
])("on Windows, a table that %s (%s) makes %i reports of damage", (_, code, count) => {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-tables-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "000005.ldb"), "");
  failToOpenOnWindows(code);
  const found: FileDamage[] = [];
  const watch = new TableWatch(folder, (error) => expect.unreachable(error.message));
  watch.onDamage((damage) => found.push(damage));
  watch.close();
  expect(found).toHaveLength(count);
});
