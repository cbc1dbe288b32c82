import { mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { ProcessBox } from "./process-box.ts";

const directory = mkdtempSync(join(tmpdir(), "kvorum-box-"));
const open = (): ProcessBox => new ProcessBox(directory, console, false);

afterAll(() => rmSync(directory, { recursive: true }));

test("the latest crash note survives a kill, but not a reboot or a clean stop", () => {
  const box = open();
  box.note("a long one, über");
  box.note("short");
  expect(open().takeNote()).toBe("short");
  utimesSync(join(directory, "running"), 1, 1);
  expect(open().takeNote()).toBe(null);
  box.note("again");
  box.close();
  expect(open().takeNote()).toBe(null);
});

test("a corrupt quarantine file fails its checksum, and is ignored by a new node instance", () => {
  expect(open().keep("a", "promise")).toBe(true);
  expect(open().kept("a")).toBe("promise");
  const path = join(directory, "quarantine-a");
  writeFileSync(path, readFileSync(path, "utf8").replace("promise", "premise"));
  expect(() => open().kept("a")).toThrow("checksum");
  expect(open().kept("b")).toBe(null);
});
