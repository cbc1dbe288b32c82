import { appendFileSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { TransferReport } from "./report.ts";
import { State } from "./state.ts";

test("an import counts as running while it holds its folder, even if its process id is reused", async () => {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-import-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const [first, second] = [new State(folder), new State(folder)];
  await first.open("a to b");
  first.record(["key"]);
  await expect(second.open("a to b")).rejects.toThrow(`process ${process.pid} runs the import`);
  await expect(second.requestSwitch([" to c"], {} as TransferReport)).rejects.toThrow(
    "another import: a to b",
  );
  expect(statSync(join(folder, "keys")).mode & 0o777).toBe(0o600);
  await first.close();

  // It was killed, and another process has its id now.
  writeFileSync(join(folder, "pid"), String(process.ppid));
  await expect(second.requestSwitch([], {} as TransferReport)).rejects.toThrow("no import is running");
  await second.open("a to b");
  await second.close();
});

test("the recorded keys are read past what a power cut has torn", async () => {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-import-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const state = new State(folder);
  const keys = Array.from({ length: 20_000 }, (_, index) => `key ${index}`);
  state.record(keys.slice(0, 5));
  appendFileSync(join(folder, "keys"), "\ndG9y\0\0\0\0");
  state.record(keys.slice(5));
  const read: string[] = [];
  for await (const batch of state.keys()) read.push(...batch);
  expect(read).toEqual(keys);
});
