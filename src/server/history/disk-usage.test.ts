import { randomBytes } from "node:crypto";
import { linkSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { SILENT } from "../../core/silent-logger.ts";
import { watchDiskUsage } from "./disk-usage.ts";

test("a table counts once while a checkpoint links it", async () => {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-usage-"));
  const table = join(folder, "state/000005.ldb");
  mkdirSync(join(folder, "state/checkpoint"), { recursive: true });
  writeFileSync(table, randomBytes(65_536), { flush: true });
  linkSync(table, join(folder, "state/checkpoint/000005.ldb"));
  const usage = watchDiskUsage(folder, SILENT);
  onTestFinished(() => {
    usage.stop();
    rmSync(folder, { recursive: true });
  });
  await expect.poll(() => usage.bytes()).toBe(512 * statSync(table).blocks);
});

test("a directory with many files is measured as soon as the node has started", async () => {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-usage-"));
  for (let file = 0; file < 510; file++) writeFileSync(join(folder, `${file}`), "");
  const usage = watchDiskUsage(folder, SILENT);
  onTestFinished(() => {
    usage.stop();
    rmSync(folder, { recursive: true });
  });
  usage.onStarted();
  await expect.poll(() => usage.bytes(), { timeout: 8000 }).toBe(0);
});
