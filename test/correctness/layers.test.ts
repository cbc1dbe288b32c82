/**
 * The order of the folders, as docs/internals/architecture.md describes it. It holds for types too, but not for
 * tests.
 */
import { readFileSync } from "node:fs";
import { posix } from "node:path";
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
 * The subfolders of some layers, from the lowest up. Those of one row know nothing of each other, which the rule
 * against circles does not demand: a web page, say, must not load the server of objects.
 */
const PARTS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  "src/cli": [["shared"], ["admin", "run"], ["tools"]],
  "src/data": [["engine", "lua"], ["types"], ["commands"], ["merging", "scripts"], ["shard"]],
  "src/objects": [
    ["state"],
    ["classes", "protocol"],
    ["views"],
    ["replicated", "served", "page"],
    ["gateway", "react"],
  ],
};

const sourcesIn = (folder: string): string[] =>
  filesIn(folder).filter((file) => /\.tsx?$/.test(file) && !/\.test(kit)?\.tsx?$/.test(file));

const SOURCES = sourcesIn("src");
const isIn = (file: string, path: string): boolean => `${file}/`.startsWith(`${path}/`);

/** The two sibling folders that an import crosses between. Null if either file lies in their parent itself. */
function siblingsOf(file: string, other: string): readonly [from: string, to: string] | null {
  const [from, to] = [file.split("/").slice(0, -1), other.split("/").slice(0, -1)];
  const depth = from.findIndex((name, i) => name !== to[i]);
  if (depth === -1 || depth === to.length) return null;
  return [from.slice(0, depth + 1).join("/"), to.slice(0, depth + 1).join("/")];
}

/** For each folder, the siblings that it imports, each with the imports that do so. */
function importsAmongSiblings(files: readonly string[]): Map<string, Map<string, string[]>> {
  const folders = new Map<string, Map<string, string[]>>();
  for (const file of files) {
    for (const other of directImportsOf(file)) {
      const siblings = siblingsOf(file, other);
      if (siblings === null) continue;
      const [from, to] = siblings;
      const imported = folders.get(from) ?? new Map<string, string[]>();
      folders.set(from, imported.set(to, [...(imported.get(to) ?? []), `${file} imports ${other}`]));
    }
  }
  return folders;
}

/** At least one circle of each tangle. */
function circlesOf(starts: Iterable<string>, next: (name: string) => readonly string[]): string[][] {
  const visited = new Set<string>();
  const circlesFrom = (name: string, path: readonly string[]): string[][] => {
    if (path.includes(name)) return [path.slice(path.indexOf(name))];
    if (visited.has(name)) return [];
    visited.add(name);
    return next(name).flatMap((other) => circlesFrom(other, [...path, name]));
  };
  return [...starts].flatMap((name) => circlesFrom(name, []));
}

test("no folder is called compat: what reads old data lies in old-data, inside the folder that uses it", () => {
  const files = ["src", "console/src", "test"].flatMap(filesIn);
  expect(files.filter((file) => file.includes("/compat/"))).toEqual([]);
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

test.each(Object.entries(PARTS))("the parts of %s import only lower parts", (layer, rows) => {
  const rowOf = (folder: string) =>
    rows.findIndex((row) => row.some((part) => folder === `${layer}/${part}`));
  const parts = [...importsAmongSiblings(sourcesIn(layer))].filter(([from]) => posix.dirname(from) === layer);
  const violations = parts.flatMap(([from, imported]) =>
    [...imported].flatMap(([to, imports]) => {
      const unknown = [from, to].find((folder) => rowOf(folder) === -1);
      if (unknown !== undefined) return [`${unknown} is in no row`];
      return rowOf(to) < rowOf(from) ? [] : imports;
    }),
  );
  expect([...new Set(violations)]).toEqual([]);
});

test.each(["src", "console/src"])(
  "no sibling folders in %s import each other in a circle, types included",
  (root) => {
    const folders = importsAmongSiblings(sourcesIn(root));
    const circles = circlesOf(folders.keys(), (folder) => [...(folders.get(folder)?.keys() ?? [])]);
    const described = circles.map((circle) =>
      circle.map((from, i) => {
        const to = circle[(i + 1) % circle.length]!;
        const imports = folders.get(from)!.get(to)!;
        return { from, to, count: imports.length, firstImports: imports.slice(0, 5) };
      }),
    );
    expect(described, "Move what both sides need down, starting at the step with the fewest imports").toEqual(
      [],
    );
  },
);

test("no two files export a class of the same name", () => {
  const homes = new Map<string, string[]>();
  for (const file of SOURCES) {
    for (const [, name] of readFileSync(ROOT + file, "utf8").matchAll(/^export (?:abstract )?class (\w+)/gm))
      homes.set(name!, [...(homes.get(name!) ?? []), file]);
  }
  expect([...homes].filter(([, files]) => files.length > 1)).toEqual([]);
});

test("no files import each other in a circle, types included", () => {
  expect(circlesOf(SOURCES, directImportsOf)).toEqual([]);
});
