/**
 * Writes `dist/require`: the package as CommonJS, and its declarations. Node.js itself requires the ES modules (the
 * condition `module-sync`), so that `require` and `import` give the same objects. This copy is for loaders that cannot:
 * Jest's, and that of Node.js 22 before 22.12. All entries are one bundle, so they share their classes.
 */
import { rmSync, writeFileSync } from "node:fs";
import { basename, isAbsolute, join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "rolldown";
import { copyDeclarations } from "./commonjs-types.mjs";

const DIST = fileURLToPath(new URL("../dist", import.meta.url));
const GLOBALS = fileURLToPath(new URL("commonjs-globals.mjs", import.meta.url));

/** The name of each entry's bundle, and its module in `dist`. */
export const CLIENT_ENTRIES = { client: "client/index", browser: "client/browser" };
const ENTRIES = { index: "index", postgres: "client/postgres/index", ...CLIENT_ENTRIES };

const INJECTED = Object.keys(await import("./commonjs-globals.mjs"));
const BUILT_IN_CLASS = /\binstanceof (Uint8Array|Error|RangeError|TypeError)\b/g;

/** `classic-level` and `pg` need these globals while they load, and Jest's jsdom environment lacks them. */
const FOR_DEPENDENCIES = ["TextEncoder", "TextDecoder"]
  .map((name) => `globalThis.${name} ??= require("node:util").${name};`)
  .join("\n");

/** Modules find the console and package.json from their place in `dist`, which is not that of the bundle. */
function urlOf(module) {
  const path = JSON.stringify(`../${relative(DIST, module).replaceAll(sep, "/")}`);
  return `require("node:url").pathToFileURL(require("node:path").join(__dirname, ${path})).href`;
}

const adapt = {
  name: "adapt",
  transform: {
    filter: { id: { exclude: /commonjs-globals\.mjs$/ }, code: [/import\.meta/, /instanceof/] },
    handler(code, id) {
      const adapted = code
        .replaceAll("import.meta.url", () => urlOf(id))
        .replace(BUILT_IN_CLASS, "instanceof OF_ANY_REALM.$1");
      if (adapted.includes("import.meta.")) this.error(`${id}: only import.meta.url is translated`);
      return adapted;
    },
  },
  intro: ({ isEntry, name }) => (isEntry && !(name in CLIENT_ENTRIES) ? FOR_DEPENDENCIES : ""),
};

export async function writeCommonJs(entries, target) {
  rmSync(target, { recursive: true, force: true });
  const inputs = Object.entries(entries).map(([name, module]) => [name, join(DIST, `${module}.js`)]);
  await build({
    input: Object.fromEntries(inputs),
    platform: "node",
    external: (id) => !id.startsWith(".") && !isAbsolute(id),
    plugins: [adapt],
    transform: { inject: Object.fromEntries(INJECTED.map((name) => [name, [GLOBALS, name]])) },
    checks: { pluginTimings: false },
    output: {
      dir: target,
      format: "cjs",
      strict: true,
      chunkFileNames: "shared-[hash].js",
      // Jest refuses `import()`.
      dynamicImportInCjs: false,
      comments: false,
      keepNames: true,
    },
  });
  copyDeclarations(join(DIST, ".types"), Object.values(entries), target);
  writeFileSync(join(target, "package.json"), `${JSON.stringify({ type: "commonjs" })}\n`);
}

if (basename(process.argv[1]) === "commonjs.mjs") await writeCommonJs(ENTRIES, join(DIST, "require"));
