/** Each package has to work with only what it declares, since production installs nothing else. */
import { readdirSync, readFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { extent } from "../../extent.ts";
import { ROOT } from "../../runner/imports.ts";
import { Project } from "./project.testkit.ts";

type Manifest = Record<"exports" | "dependencies" | "peerDependencies", object> & { files: string[] };

const FOLDERS = { kvorum: ROOT, "kvorum-client": join(ROOT, "dist") };
const NAMES = ["kvorum", "kvorum-client"] as const;
/** Without hoisting, a package finds nothing that only its dependencies declare. */
const INSTALLERS = {
  npm: ["npm", "install", "--no-audit", "--no-fund", "--prefer-offline"],
  pnpm: [
    "npx",
    "--yes",
    "pnpm@12",
    "add",
    "--config.hoist=false",
    "--allow-build=classic-level",
    "--prefer-offline",
  ],
} as const;

const manifestOf = (name: keyof typeof FOLDERS): Manifest =>
  JSON.parse(readFileSync(join(FOLDERS[name], "package.json"), "utf8")) as Manifest;

test.each(NAMES)("the bundles of %s import only what it declares, also on demand", (name) => {
  const { dependencies, peerDependencies, files } = manifestOf(name);
  const bundles = readdirSync(join(ROOT, "dist/import"), { recursive: true, encoding: "utf8" }).filter(
    (file) => file.endsWith(".js") && (name === "kvorum" || files.includes(`import/${file}`)),
  );
  const imported = bundles.flatMap((file) => {
    const code = readFileSync(join(ROOT, "dist/import", file), "utf8");
    return Array.from(
      code.matchAll(/(?:^import (?:.* from )?|\bimport\()"((?:@[\w-]+\/)?[\w:-]+)/gm),
      ([, each]) => each!,
    );
  });
  const declared = { ...dependencies, ...peerDependencies };
  expect(imported).toContain("react");
  expect(imported.filter((each) => !isBuiltin(each) && !(each in declared))).toEqual([]);
});

const INSTALLS = NAMES.flatMap((name) => [[name, "npm"] as const, [name, "pnpm"] as const]);

test.each(extent({ gate: [], release: INSTALLS, soak: INSTALLS }))(
  "every entry of %s loads when %s has installed it",
  async (name, installer) => {
    const project = new Project();
    onTestFinished(() => project.remove());
    const { stdout } = await project.run("npm", ["pack", "--silent", FOLDERS[name]]);
    const [program, ...args] = INSTALLERS[installer];
    await project.run(program, [...args, `./${stdout.trim().split("\n").at(-1)}`, "pg", "react"]);
    const entries = Object.keys(manifestOf(name).exports).flatMap((path) =>
      path.endsWith(".json") ? [] : name + path.slice(1),
    );
    for (const [file, load] of [
      ["load.mjs", "await import"],
      ["load.cjs", "require"],
    ] as const) {
      project.write(
        file,
        `for (const entry of process.argv.slice(2)) console.log(Object.keys(${load}(entry)).length > 0);`,
      );
      const loaded = await project.run("node", ["--no-experimental-require-module", file, ...entries], {
        NODE_PATH: "",
      });
      expect(loaded.stdout).toBe("true\n".repeat(entries.length));
    }
  },
);
