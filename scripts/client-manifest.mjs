/**
 * Makes `dist` the package `kvorum-client`: those files of `kvorum` that an application needs without a node. Since
 * `kvorum` ships `dist`, `npm pack` gets the matching client from any installed copy.
 */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "./ensure.mjs";

export const KVORUM = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
const SUBPATHS = ["gateway", "page", "postgres", "react"];
export const CLIENT_ENTRIES = ["client", "browser", ...SUBPATHS];

const README = `# kvorum-client

What an application of Kvorum imports: the typed client with its objects, and
${SUBPATHS.map((name) => `\`kvorum-client/${name}\``).join(", ")}.

The package \`kvorum\` has the nodes, the simulator and the manual.
`;

/** @type {(path: string, text: string) => void} */
const write = (path, text) => writeFileSync(join(ROOT, "dist", path), text);
/** @type {(path: string, value: object) => void} */
const writeJson = (path, value) => write(path, `${JSON.stringify(value, null, 2)}\n`);
/** @type {(names: string[], entryOf: (name: string) => [string, unknown]) => object} */
const each = (names, entryOf) => Object.fromEntries(names.map(entryOf));

/**
 * TypeScript takes two copies of a class with private members for different types. So the client has the types of
 * `kvorum` where that is installed, and otherwise its own: of a list of paths, TypeScript takes the first that exists.
 */
function writeTypes() {
  mkdirSync(join(ROOT, "dist/require/types"), { recursive: true });
  for (const name of CLIENT_ENTRIES) {
    write(`require/types/${name}.d.ts`, `export * from "#${name}";\n`);
    write(`require/types/${name}.d.mts`, `export * from "./${name}.js";\n`);
  }
  const imports = each(CLIENT_ENTRIES, (name) => [
    `#${name}`,
    [`kvorum/${name === "browser" ? "client" : name}`, `./entries/${name}.d.ts`],
  ]);
  writeJson("require/package.json", { type: "commonjs", imports });
}

/** @type {(name: string) => string[]} The same for `moduleResolution: "node"`, which knows no `imports`. */
const legacyTypes = (name) => ["../kvorum/dist", "."].map((root) => `${root}/require/entries/${name}.d.ts`);

/** @type {(name: string) => unknown} */
const conditionsOf = (name) =>
  JSON.parse(
    JSON.stringify(KVORUM.exports[`./${name}`])
      .replaceAll("./dist/", "./")
      .replaceAll("/entries/", "/types/"),
  );

/** @param {string[]} files The bundles and declarations that its entries reach, as paths in `dist`. */
export function writeClientPackage(files) {
  writeTypes();
  write("README.md", README);
  copyFileSync(join(ROOT, "LICENSE"), join(ROOT, "dist/LICENSE"));
  writeJson("package.json", {
    name: "kvorum-client",
    version: KVORUM.version,
    description: "The client, objects, gateway and pages of Kvorum, a replicated store for TypeScript.",
    license: KVORUM.license,
    type: "module",
    // Bundlers read the nearest package.json, so this holds for `kvorum` too.
    sideEffects: ["./cli/main.js"],
    types: "client",
    typesVersions: { "*": each(["client", ...SUBPATHS], (name) => [name, legacyTypes(name)]) },
    exports: {
      ".": conditionsOf("client"),
      ...each(SUBPATHS, (name) => [`./${name}`, conditionsOf(name)]),
      "./package.json": "./package.json",
    },
    dependencies: { ws: KVORUM.dependencies.ws },
    // Any `pg`, or npm would refuse projects that have an older one and do not import `kvorum-client/postgres`.
    peerDependencies: { pg: "*", react: KVORUM.peerDependencies.react },
    peerDependenciesMeta: { pg: { optional: true }, react: { optional: true } },
    engines: KVORUM.engines,
    files: ["require/package.json", "require/types", ...files],
  });
}
