import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { readAdminPassword } from "./first-administrator.ts";

let directory: string;
beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), "kvorum-admin-"));
});
afterAll(() => rmSync(directory, { recursive: true }));

function read(content: string | Uint8Array): string {
  const file = join(directory, "password");
  writeFileSync(file, content);
  return readAdminPassword(file);
}

test("the password is the first line, however an editor saved it", () => {
  const password = "Pferd mit Hüten";
  for (const text of [password, `${password}\n`, `\ufeff${password}\r\n`, `${password}\r`])
    expect(read(text)).toBe(password);
});

test("a password file that is not UTF-8, or too short, is refused", () => {
  expect(() => read(Buffer.from("Pferd mit Hüten", "latin1"))).toThrow(/cannot read .*not UTF-8/);
  expect(() => read(Buffer.from("correct horse", "utf16le"))).toThrow(/password: .*save it as UTF-8/);
  expect(() => read("short")).toThrow(/fewer than/);
});
