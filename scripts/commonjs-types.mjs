/**
 * Copies of the public declarations. `dist/require` has them a second time, for programs that `require` Kvorum: TypeScript takes a declaration for that of an ES module or of
 * a CommonJS one by the package.json above it. What is required at runtime is the ES module, as Node.js 20.19 and later can.
 */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";

const ENTRIES = ["index.d.ts", "client/index.d.ts", "postgres/index.d.ts"];
const IMPORT = /(?:from |import\()"(\.{1,2}\/[^"]+)\.(?:js|ts)"/g;

/** `dist`: built. Writes `dist/require`. */
export function writeCommonJsTypes(dist) {
  copyDeclarations(dist, ENTRIES, { target: join(dist, "require"), type: "commonjs" });
}

/** Those of `entries` and all that these mention. `type`: of which kind of module they are to be. */
export function copyDeclarations(dist, entries, { target, type }) {
  rmSync(target, { recursive: true, force: true });
  const found = new Set(entries.map((entry) => join(dist, entry)).filter(existsSync));
  for (const path of found) {
    const text = readFileSync(path, "utf8");
    for (const [, file] of text.matchAll(IMPORT)) found.add(join(dirname(path), `${file}.d.ts`));
    const copy = join(target, relative(dist, path));
    mkdirSync(dirname(copy), { recursive: true });
    writeFileSync(copy, text);
  }
  mkdirSync(target, { recursive: true });
  writeFileSync(join(target, "package.json"), `${JSON.stringify({ type })}\n`);
}
