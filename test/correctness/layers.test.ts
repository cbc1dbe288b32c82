/**
 * The order of the folders, as docs/internals/architecture.md describes it. It holds for types too, but not for
 * tests.
 */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { directImportsOf, filesIn, ROOT } from "../runner/imports.ts";

/** For each folder of `src`, the others that it may import. */
const LAYERS: Readonly<Record<string, readonly string[]>> = {
  core: [],
  api: ["core"],
  protocols: ["core"],
  io: ["core", "api/socket"],
  data: ["core", "api"],
  node: ["core", "api", "protocols", "io", "data"],
  server: ["core", "api", "io", "data", "node"],
  client: ["core", "api"],
  objects: ["core", "api", "client"],
  sim: ["core", "api", "protocols", "io", "data", "node", "client", "objects"],
  entries: ["core", "api", "io", "data", "node", "server", "client", "objects", "sim"],
  cli: ["core", "api", "protocols", "io", "data", "node", "server", "client", "objects", "sim", "entries"],
};

/**
 * The parts of large folders, from the lowest up. A part may import only from lower rows. A file belongs to the part
 * that names it most closely.
 */
const PARTS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  "src/cli": [
    ["shared/failure.ts", "shared/help.ts"],
    ["shared/input"],
    ["shared/text"],
    ["shared/context.ts", "shared/resp"],
    ["shared/progress", "shared/remote"],
    ["shared/options"],
    ["shared/launch"],
    ["admin", "run"],
    ["tools"],
    ["program.ts"],
    ["start.ts"],
    ["main.ts"],
  ],
  "src/data": [["engine", "lua"], ["types"], ["commands"], ["merging", "scripts"], ["shard"]],
  "src/objects": [
    ["state"],
    ["classes", "protocol"],
    ["views"],
    ["replicated", "served", "page"],
    ["gateway", "react"],
  ],
  "src/objects/served": [
    ["base", "options.ts", "unique-id.ts"],
    ["network", "tables", "timers"],
    ["caller", "capacity"],
    ["messaging"],
    ["schedule"],
    ["computed", "storage", "context.ts"],
    ["owner"],
    ["crashes", "following", "sockets", "streams"],
    ["background", "triggers", "views"],
    ["host", "access.ts"],
    ["server.ts"],
    ["keyspace.ts"],
    ["declare.ts"],
  ],
  "src/objects/state": [
    ["error-names.ts"],
    ["errors.ts", "slices.ts"],
    ["values"],
    ["parts", "step-result.ts"],
    ["calls", "steps.ts"],
    ["proxies", "determinism"],
    ["patches"],
    ["originals"],
    ["graph.ts"],
    ["missing-arguments.ts"],
    ["construct.ts", "loading.ts", "stale-reads.ts"],
    ["migration.ts", "view-run.ts"],
  ],
};

const SOURCES = filesIn("src").filter((file) => file.endsWith(".ts") && !/\.test(kit)?\.ts$/.test(file));
const isIn = (file: string, path: string): boolean => `${file}/`.startsWith(`${path}/`);

/** A layer's `compat` has no row of its own. What it imports counts for the parts that use it. */
function importsThroughCompat(file: string, folder: string, seen = new Set<string>()): string[] {
  return directImportsOf(file).flatMap((other) => {
    if (!isIn(other, `${folder}/compat`)) return [other];
    return seen.has(other) ? [] : importsThroughCompat(other, folder, seen.add(other));
  });
}

test("each layer has one folder for compatibility with earlier releases", () => {
  const nested = SOURCES.filter((file) => file.split("/").lastIndexOf("compat") > 2);
  expect(nested.filter((file) => !isIn(file, "src/objects"))).toEqual([]);
});

test("a layer imports only the layers that it names", () => {
  const violations = SOURCES.flatMap((file) => {
    const layer = file.split("/")[1]!;
    const allowed = LAYERS[layer];
    if (allowed === undefined) return [`${file} is in no layer`];
    return directImportsOf(file)
      .filter((other) => ![layer, ...allowed].some((name) => isIn(other, `src/${name}`)))
      .map((other) => `${file} imports ${other}`);
  });
  expect(violations).toEqual([]);
});

test.each(Object.entries(PARTS))("the parts of %s import only lower parts", (folder, rows) => {
  const closestFirst = rows.flat().sort((a, b) => b.length - a.length);
  const parts = new Map(
    filesIn(folder).map((file) => [file, closestFirst.find((part) => isIn(file, `${folder}/${part}`))]),
  );
  const partOf = (file: string) => parts.get(file);
  const rowOf = (file: string) => rows.findIndex((row) => row.some((part) => part === partOf(file)));
  const files = SOURCES.filter((file) => isIn(file, folder) && !isIn(file, `${folder}/compat`));
  const violations = files.flatMap((file) => {
    if (rowOf(file) === -1) return [`${file} is in no part`];
    return importsThroughCompat(file, folder)
      .filter((other) => isIn(other, folder) && partOf(other) !== partOf(file) && rowOf(other) >= rowOf(file))
      .map((other) => `${file} imports ${other}`);
  });
  expect(violations).toEqual([]);
});

test("no two files export a class of the same name", () => {
  const homes = new Map<string, string[]>();
  for (const file of SOURCES) {
    for (const [, name] of readFileSync(ROOT + file, "utf8").matchAll(/^export (?:abstract )?class (\w+)/gm))
      homes.set(name!, [...(homes.get(name!) ?? []), file]);
  }
  expect([...homes].filter(([, files]) => files.length > 1)).toEqual([]);
});

test("no files import each other in a circle, types included", () => {
  const visited = new Set<string>();
  const circlesFrom = (file: string, path: readonly string[]): string[][] => {
    if (path.includes(file)) return [path.slice(path.indexOf(file))];
    if (visited.has(file)) return [];
    visited.add(file);
    return directImportsOf(file).flatMap((other) => circlesFrom(other, [...path, file]));
  };
  const circles = SOURCES.flatMap((file) => circlesFrom(file, []));
  expect(circles).toEqual([]);
});
