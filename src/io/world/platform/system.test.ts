import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";

it("is the only source that asks which operating system this is", () => {
  const root = join(import.meta.dirname, "../..");
  const asking = readdirSync(root, { recursive: true, encoding: "utf8" })
    .filter((path) => /(?<!\.test|\.testkit)\.ts$/.test(path))
    .filter((path) => readFileSync(join(root, path)).includes("process.platform"));
  expect(asking).toEqual([join("world", "platform", "system.ts")]);
});
