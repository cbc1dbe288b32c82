import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { ROOT } from "../runner/imports.ts";
import { RELEASES } from "./released.testkit.ts";

test("upgrades are tested from every version in the changelog, except this one", () => {
  const changelog = readFileSync(`${ROOT}CHANGELOG.md`, "utf8");
  const { version } = JSON.parse(readFileSync(`${ROOT}package.json`, "utf8")) as { version: string };
  const named = [...changelog.matchAll(/^## \[?v?(\d+\.\d+\.\d+)/gm)].map(([, each]) => each);
  // A commit cannot name its own hash, so the list gets a release when the next one begins.
  expect(named.toReversed()).toEqual([...new Set([...Object.keys(RELEASES), version])]);
});
