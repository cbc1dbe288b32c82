/**
 * The declarations that a package ships: those of its entries, and all that these import. They are CommonJS, and each
 * entry has a `.d.mts` that re-exports it, so that `import` and `require` see the same classes. TypeScript would take
 * two copies of a class with private members for different types.
 */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";

const IMPORT = /(?:from |import |import\()"(\.{1,2}\/[^"]+)\.(?:js|ts)"/g;

/**
 * The files that `entries` reach. These are paths in `source`, without their extension.
 *
 * @type {(source: string, entries: string[]) => string[]}
 */
export function declarationsOf(source, entries) {
  const found = new Set(entries.map((entry) => join(source, `${entry}.d.ts`)));
  for (const path of found)
    for (const [, file] of readFileSync(path, "utf8").matchAll(IMPORT))
      found.add(join(dirname(path), `${file}.d.ts`));
  return [...found];
}

/** @type {(source: string, entries: string[], target: string) => void} */
export function copyDeclarations(source, entries, target) {
  for (const path of declarationsOf(source, entries)) {
    const copy = join(target, relative(source, path));
    mkdirSync(dirname(copy), { recursive: true });
    copyFileSync(path, copy);
  }
  for (const entry of entries)
    writeFileSync(join(target, `${entry}.d.mts`), `export * from "./${basename(entry)}.js";\n`);
}
