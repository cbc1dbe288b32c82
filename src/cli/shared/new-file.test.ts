import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { HAS_FILE_MODES } from "../../io/world/platform/files.ts";
import { writeNewFile } from "./new-file.ts";

test("a new file is private, and replaces none", async () => {
  const folder = mkdtempSync(join(tmpdir(), "kvorum-file-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "export.jsonl");
  await writeNewFile(path, ["first"]);
  await expect(writeNewFile(path, ["second"])).rejects.toThrow("it exists already");
  expect(readFileSync(path, "utf8")).toBe("first");
  expect(HAS_FILE_MODES ? statSync(path).mode & 0o077 : 0).toBe(0);
});
