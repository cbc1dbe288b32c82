import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { performance } from "node:perf_hooks";
import { expect, onTestFinished, test, vi } from "vitest";
import { OpenFiles } from "./open-files.ts";

function given(limit: number) {
  const folder = fs.mkdtempSync(join(tmpdir(), "kvorum-open-files-"));
  for (const name of "abc") fs.writeFileSync(join(folder, name), `-${name}-`);
  const usage = process.resourceUsage();
  let now = 0;
  vi.spyOn(process, "resourceUsage").mockReturnValue(usage);
  vi.spyOn(performance, "now").mockImplementation(() => now++);
  const files = new OpenFiles((name) => join(folder, name), limit);
  const calls = {
    open: vi.spyOn(fs, "openSync"),
    close: vi.spyOn(fs, "closeSync"),
    prefetch: vi.spyOn(fs, "read"),
  };
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
    files.closeAll();
    fs.rmSync(folder, { recursive: true });
  });
  const read = (names: string): string =>
    Buffer.concat(names.split("").map((name) => files.read(name, { offset: 1, length: 1 }))).toString();
  return { files, read, usage, ...calls };
}

test("files stay open up to the limit", () => {
  const { read, open, close } = given(2);
  expect(read("ababcb")).toBe("ababcb");
  expect(open).toHaveBeenCalledTimes(3);
  expect(close).toHaveBeenCalledTimes(1);
});

test("when the process has no descriptor left, a file takes that of another", () => {
  const { read, open, close } = given(10);
  read("a");
  open.mockImplementationOnce(() => {
    throw Object.assign(new Error("too many open files"), { code: "EMFILE" });
  });
  expect(read("b")).toBe("b");
  expect(close).toHaveBeenCalledTimes(1);
});

test("only a read from the disk prefetches, and its file is closed after that", async () => {
  const { files, read, usage, close, prefetch } = given(10);
  read("a");
  // Another thread has read from the disk meanwhile.
  usage.fsRead++;
  read("aa");
  expect(prefetch).not.toHaveBeenCalled();
  vi.mocked(process.resourceUsage).mockImplementation(() => ({ ...usage, fsRead: usage.fsRead++ }));
  read("a");
  files.close("a");
  expect(prefetch).toHaveBeenCalledTimes(1);
  expect(close).not.toHaveBeenCalled();
  await expect.poll(() => close.mock.calls.length).toBe(1);
});
