/**
 * Writes what the package ships of the modules in `dist`.
 *
 * - `dist/import` has the entries and the command line, which share their chunks. Node.js takes a millisecond to
 *   load a module, and there are over a thousand. `require` gets this bundle too wherever it can load an ES module.
 * - `dist/import/web` has the entries of pages without the wrapping of once.mjs, which would make pages larger.
 * - `dist/require` has the declarations, and the entries as CommonJS for Jest.
 *
 * @typedef {Record<string, string>} Entries The name of each entry's bundle, and its module in `dist`.
 * @typedef {import("rolldown").Plugin} Plugin
 */
import { readFileSync } from "node:fs";
import { dirname, isAbsolute, join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "rolldown";
import { replacePlugin } from "rolldown/plugins";
import { CLIENT_ENTRIES, KVORUM, writeClientPackage } from "./client-manifest.mjs";
import * as globals from "./commonjs-globals.mjs";
import { copyDeclarations, declarationsOf } from "./commonjs-types.mjs";
import { withConstantBindings } from "./constant-bindings.mjs";
import { evaluatedOnce, ONCE } from "./once-plugin.mjs";
import { WS_FILES, wsWithRequire } from "./ws-plugin.mjs";

const DIST = fileURLToPath(new URL("../dist", import.meta.url));
const BUNDLE = join(DIST, "import");

/** @type {(names: string[]) => Entries} */
const inEntries = (names) => Object.fromEntries(names.map((name) => [name, `entries/${name}`]));
const ENTRIES = inEntries(["index", "testing", ...CLIENT_ENTRIES]);
const WEB_ENTRIES = ["browser", "page", "react"];
const PROGRAMS = { cli: "cli/start", worker: "cli/tools/sim/worker" };

/** @type {(module: string) => string} */
const fileOf = (module) => join(DIST, `${module}.js`);
/** @type {(folder: string, file: string) => string} */
const pathFrom = (folder, file) => relative(folder, file).replaceAll(sep, "/");

/** @typedef {import("rolldown").OutputBundle | import("rolldown").RolldownOutput["output"]} Bundle */

/** @type {(bundle: Bundle) => import("rolldown").OutputChunk[]} */
const chunksOf = (bundle) => Object.values(bundle).filter((file) => file.type === "chunk");

/** @type {(bundle: Bundle) => (names: string[]) => import("rolldown").OutputChunk[]} */
function reachedIn(bundle) {
  const chunks = new Map(chunksOf(bundle).map((chunk) => [chunk.fileName, chunk]));
  return (names) => {
    const found = new Set(names);
    for (const name of found) for (const other of chunks.get(name)?.imports ?? []) found.add(other);
    return [...found].flatMap((name) => chunks.get(name) ?? []);
  };
}

/** @type {(bundle: Bundle, entries: string[]) => import("rolldown").OutputChunk[]} */
const chunksFor = (bundle, entries) => reachedIn(bundle)(entries.map((name) => `${name}.js`));

/**
 * Modules find the console and package.json from their place in `dist`, which is not that of the bundle.
 *
 * @type {Plugin}
 */
const relocate = {
  name: "relocate",
  transform: {
    filter: { code: /import\.meta\.url/ },
    handler: (code, id) =>
      code.replace(/(?<=new URL\(["`])(\.\.\/)+/g, (up) => `${pathFrom(BUNDLE, join(dirname(id), up))}/`),
  },
};

/**
 * Names a chunk for each module of the client. Modules share one if the same exports need them: a page's bundler leaves
 * out whole chunks as it would modules, and the many commands do not cut the client into smaller pieces.
 */
function clientChunks() {
  /** @type {(files: string[], statement: RegExp) => string[]} */
  const reached = (files, statement) => {
    const found = new Set(files);
    for (const file of found)
      for (const [, path] of readFileSync(file, "utf8").matchAll(statement))
        found.add(join(dirname(file), path));
    return [...found];
  };
  const indexes = reached(
    Object.values(inEntries(CLIENT_ENTRIES)).map(fileOf),
    /^export \* from "(\..*)";/gm,
  );
  const exported = reached(indexes, /^export \{[^}]*\} from "(\..*)";/gm).slice(indexes.length);
  const users = new Map();
  for (const [index, module] of exported.entries())
    for (const file of reached([module], /^(?:import|export) [^"(=]*"(\..*)";/gm))
      users.set(file, `${users.get(file) ?? ""} ${index}`);
  const names = new Map();
  for (const [file, key] of users)
    if (!names.has(key)) names.set(key, pathFrom(DIST, file).slice(0, -3).replaceAll("/", "-"));
  return (/** @type {string} */ file) => names.get(users.get(file)) ?? null;
}

/**
 * Rolldown imports its helpers even where none is used, and esbuild warns of each such import.
 *
 * @type {Plugin}
 */
const dropUnusedHelpers = {
  name: "drop-unused-helpers",
  generateBundle(_, bundle) {
    for (const chunk of chunksOf(bundle))
      chunk.code = chunk.code.replace(/^import "\.\/rolldown-runtime.*\n/m, "");
  },
};

/**
 * For the chunks of a node. Those of the client stay as short as they are, since pages load them. Fails the build
 * where the rewriting would change the meaning.
 *
 * @type {Plugin}
 */
const constantBindings = {
  name: "constant-bindings",
  transform: {
    filter: { id: { exclude: /rolldown.runtime/ }, code: /\nexport (let|var) / },
    handler(_, id) {
      this.error(`${id} exports a variable, whose changes its importers would miss. Export a function.`);
    },
  },
  generateBundle(_, bundle) {
    const [reachedFrom, ofClient] = [reachedIn(bundle), chunksFor(bundle, CLIENT_ENTRIES)];
    for (const chunk of chunksOf(bundle)) {
      /** @param {{ fileName: string }} other */
      const isThis = (other) => other.fileName === chunk.fileName;
      if (reachedFrom(chunk.imports).some(isThis)) this.error(`${chunk.fileName} is in a cycle of imports.`);
      if (!ofClient.some(isThis) && chunk.moduleIds.some(isOfNode))
        chunk.code = withConstantBindings(chunk.code);
    }
  },
};

/** @param {string} module */
const isOfNode = (module) => /^(core|api|protocols|io|data|node|server)\//.test(pathFrom(DIST, module));

/** @type {(entries: Entries) => import("rolldown").InputOptions} */
const inputOf = (entries) => ({
  input: Object.fromEntries(Object.entries(entries).map(([name, module]) => [name, fileOf(module)])),
  platform: "node",
  preserveEntrySignatures: "allow-extension",
  external: (id) => !id.startsWith(".") && !isAbsolute(id),
  checks: { pluginTimings: false },
});

/** @type {(dir: string) => import("rolldown").OutputOptions} */
const outputTo = (dir) => ({
  dir,
  cleanDir: true,
  comments: { jsdoc: false },
  keepNames: true,
  codeSplitting: { includeDependenciesRecursively: false, groups: [{ name: clientChunks() }] },
});

/**
 * The first line keeps a copy from being equal to its original. pnpm stores equal files as hard links, `npm pack` keeps
 * those, and they are missing or empty once the tarball is installed.
 *
 * @type {Plugin}
 */
const copyForWeb = {
  name: "copy-for-web",
  generateBundle(_, bundle) {
    for (const { fileName, code } of chunksFor(bundle, WEB_ENTRIES))
      this.emitFile({ type: "asset", fileName: `web/${fileName}`, source: `// For web pages.\n${code}` });
  },
};

/** Each copy of the hooks must use the React of its own bundle: a server of Next.js has several. */
const SHARED_ENTRIES = CLIENT_ENTRIES.filter((name) => name !== "react");
const once = evaluatedOnce(KVORUM.version, (bundle) => chunksFor(bundle, SHARED_ENTRIES));

/** @type {(folder: string, bundle: Bundle) => string[]} */
const clientFiles = (folder, bundle) =>
  [ONCE, ...chunksFor(bundle, CLIENT_ENTRIES).map(({ fileName }) => fileName)].map(
    (name) => `${folder}/${name}`,
  );

/** Returns the client's files. */
async function writeModules() {
  const { output } = await build({
    ...inputOf({ ...ENTRIES, ...PROGRAMS }),
    plugins: [relocate, dropUnusedHelpers, constantBindings, copyForWeb, once, wsWithRequire],
    output: outputTo(BUNDLE),
  });
  return [
    "import/web",
    ...Object.keys(WS_FILES).map((name) => `import/${name}`),
    ...clientFiles("import", output),
  ];
}

const GLOBALS = fileURLToPath(new URL("commonjs-globals.mjs", import.meta.url));

/** `classic-level` and `pg` need these globals while they load, and Jest's jsdom environment lacks them. */
const FOR_DEPENDENCIES = ["TextEncoder", "TextDecoder"]
  .map((name) => `globalThis.${name} ??= require("node:util").${name};`)
  .join("\n");

/** Returns the client's files. */
async function writeCommonJs() {
  const target = join(DIST, "require");
  const checks = Object.keys(globals.OF_ANY_REALM).map((name) => [
    `instanceof ${name}`,
    `instanceof OF_ANY_REALM.${name}`,
  ]);
  const { output } = await build({
    ...inputOf(ENTRIES),
    plugins: [relocate, replacePlugin(Object.fromEntries(checks)), once],
    transform: { inject: Object.fromEntries(Object.keys(globals).map((name) => [name, [GLOBALS, name]])) },
    output: {
      ...outputTo(target),
      format: "cjs",
      strict: true,
      // Jest refuses `import()`.
      dynamicImportInCjs: false,
      intro: ({ isEntry, name }) => (isEntry && ["index", "postgres"].includes(name) ? FOR_DEPENDENCIES : ""),
    },
  });
  copyDeclarations(DIST, Object.values(ENTRIES), target);
  const types = declarationsOf(DIST, Object.values(inEntries(CLIENT_ENTRIES)));
  return [...clientFiles("require", output), ...types.map((file) => `require/${pathFrom(DIST, file)}`)];
}

writeClientPackage((await Promise.all([writeModules(), writeCommonJs()])).flat());
