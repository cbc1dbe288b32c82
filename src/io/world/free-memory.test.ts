import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { missing } from "../../../test/requirements.ts";

/** Keeps every eighth of 128 MiB of buffers, and prints how many MiB the next ten seconds give back. */
const PROGRAM = `
import { mock } from "node:test";
import { keepReturningFreeMemory } from "${new URL("free-memory.ts", import.meta.url).href}";
mock.timers.enable({ apis: ["setInterval"] });
keepReturningFreeMemory();
const buffers = Array.from({ length: 4096 }, () => Buffer.alloc(32 * 1024, 1));
for (const at of buffers.keys()) if (at % 8 !== 7) buffers[at] = null;
gc();
gc();
const before = process.memoryUsage.rss();
mock.timers.tick(10_000);
console.log((before - process.memoryUsage.rss()) / 2 ** 20);
globalThis.kept = buffers;
`;

const run = (...flags: readonly string[]): Promise<{ stdout: string; stderr: string }> =>
  promisify(execFile)(process.execPath, [...flags, "--expose-gc", "--input-type=module", "-e", PROGRAM]);

const { header } = process.report.getReport() as { header: object };

test.skipIf(missing("glibc", !("glibcVersionRuntime" in header)))(
  "free memory between live buffers goes back to the system, without a warning",
  async () => {
    const { stdout, stderr } = await run();
    expect(Number(stdout)).toBeGreaterThan(80);
    expect(stderr).toBe("");
  },
);

test.each([["--no-experimental-ffi"], ["--permission", "--allow-fs-read=*"]])(
  "a process that is started with %s runs on, and keeps its free memory",
  async (...flags) => {
    expect(Number((await run(...flags)).stdout)).toBeLessThan(40);
  },
);
