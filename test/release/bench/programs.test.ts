import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { filesIn, ROOT } from "../../runner/imports.ts";
import { programOf, type Run, RUNS } from "./programs.testkit.ts";

test("every program in bench/ has a row", () => {
  const programs = readdirSync(new URL("../../../bench", import.meta.url), {
    recursive: true,
    encoding: "utf8",
  }).filter((file) => file.endsWith(".mjs") && !file.startsWith("lib/"));
  const listed = new Set(Object.values<readonly Run[]>(RUNS).flat().map(programOf));
  expect(programs.length).toBeGreaterThan(0);
  expect(
    programs.filter((file) => !listed.has(file)),
    "add these to programs.testkit.ts",
  ).toEqual([]);
});

test("every group of rows has a test file", () => {
  const files = Object.keys(RUNS).map((group) => `${group}.test.ts`);
  expect(readdirSync(new URL(".", import.meta.url))).toEqual(expect.arrayContaining(files));
});

test("no benchmark opts out of type checks", () => {
  const optsOut = (file: string): boolean => readFileSync(ROOT + file, "utf8").includes("@ts-nocheck");
  expect(filesIn("bench").filter(optsOut)).toEqual([]);
});
