/** A program that only talks to a cluster must not pay for loading the store. */
import { expect, test } from "vitest";
import { directImportsOf, importsOf } from "../../runner/imports.ts";

/** The entry and every module that it reaches, even for types. */
function modulesOf(entry: string): string[] {
  const modules = new Set([entry]);
  for (const file of modules) for (const imported of directImportsOf(file)) modules.add(imported);
  return [...modules];
}

test("the page's client imports nothing of the typed client, and only the gateway's protocol", () => {
  const allowed =
    /^src\/(core\/|api\/types\/ledger\/sha256|objects\/(page|protocol)\/|entries\/|client\/(watch\/status|user-code|listener-turns))/;
  expect(modulesOf("src/entries/page.ts").filter((file) => !allowed.test(file))).toEqual([]);
});

test.each([
  ["src/entries/client.ts", ["node:fs", "node:net", "node:tls"]],
  ["src/entries/browser.ts", []],
])("%s loads only the layers of the client, and no package", (entry, builtIn) => {
  const modules = modulesOf(entry);
  expect(modules).toContain("src/api/request.ts");
  expect(modules.filter((file) => !/^src\/(entries|objects|client|api|core)\//.test(file))).toEqual([]);
  const imported = new Set(modules.flatMap((file) => [...importsOf(file)]));
  expect([...imported].filter((name) => !name.startsWith("src/")).sort()).toEqual(builtIn);
});
