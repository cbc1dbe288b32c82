import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { clientTable, commandDetails, commandPage } from "./commands.ts";
import { allCommands, publicCommands } from "../../src/data/shard/command-table.ts";

test.each([
  ["../../src/api/command-ids.ts", clientTable],
  ["../../docs/reference/commands.md", commandPage],
])("%s is what the descriptors say: `npm run generate` writes it anew", (path, make) => {
  expect(readFileSync(new URL(path, import.meta.url), "utf8")).toBe(make());
});

test("the overview or a page of the site has the syntax of every command", () => {
  const pages = [commandPage(), ...commandDetails().values()].join("");
  expect(publicCommands.filter(({ name }) => !pages.includes(`| \`${name.toUpperCase()} `))).toEqual([]);
  expect(commandDetails().get("group-string")).toMatch(/`SETNX key value`.* 1\.0\.0 \| no: it would succeed/);
});

test("every public command is documented", () => {
  const undocumented = publicCommands.filter(({ doc, syntax }) => doc === undefined || syntax === "");
  expect(undocumented.map(({ name }) => name)).toEqual([]);
});

test("all descriptors have one shape", () => {
  expect(new Set(allCommands.map((spec) => Object.keys(spec).join())).size).toBe(1);
});
