/** The test build: one bundle of the simulator with all given bugs in it, switched off. */
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { build } from "rolldown";
import type { Patch } from "./bug.ts";
import { SAFEGUARDS } from "./safeguards.ts";
import { withSwitches } from "./schemata.ts";
import type { Source } from "./sources.ts";

const FOLDER = "test/correctness/planted";

/** Builds the project of the working directory into `folder`. Returns the program of worker.ts. */
export async function buildWorker(
  bugs: readonly Patch[],
  sources: readonly Source[],
  folder: string,
): Promise<string> {
  const header = `import { plantedBug } from ${JSON.stringify(resolve(FOLDER, "switch.ts"))};`;
  const patched = new Map(
    [...withSwitches([...bugs, ...SAFEGUARDS], sources)].map(([path, text]) => [
      resolve(path),
      header + text,
    ]),
  );
  await build({
    input: [resolve(FOLDER, "worker.ts"), resolve(FOLDER, "watchdog.ts")],
    platform: "node",
    plugins: [
      {
        name: "planted-bugs",
        // A native module finds its binary beside its own file.
        resolveId: (id) =>
          id === "classic-level"
            ? { id: createRequire(resolve("package.json")).resolve(id), external: true }
            : null,
        load: (path) => patched.get(path) ?? null,
      },
    ],
    // Replacements compare constants and leave code unreachable on purpose.
    logLevel: "silent",
    output: { dir: folder, entryFileNames: "[name].mjs", chunkFileNames: "[name].mjs" },
  });
  return join(folder, "worker.mjs");
}
