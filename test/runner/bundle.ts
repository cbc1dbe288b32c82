/**
 * The built command line as a bundle, for tests that start nodes. A node loads some 1,700 modules, which is half of
 * the processor time of its start, and tests start hundreds of nodes.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Plugin } from "rolldown";
import { ROOT } from "./imports.ts";

/** The command line as users get it. With `--conditions=development`, a test can patch its modules. */
export const DIST_MAIN = join(ROOT, "dist/cli/main.js");

const FOLDER = join(ROOT, "node_modules/.cache/kvorum-bundle");
export const MAIN = join(FOLDER, "main.mjs");

/** Modules find the console, package.json and workers from where they are. The entry starts further nodes, so it stays the bundle. */
const keepUrls: Plugin = {
  name: "keep-urls",
  transform: {
    filter: { code: "import.meta.url" },
    handler: (code, id) =>
      id === DIST_MAIN ? null : code.replaceAll("import.meta.url", JSON.stringify(pathToFileURL(id).href)),
  },
};

/** Vitest's global setup: builds `dist` and bundles it, each only if it is out of date. */
export async function setup(): Promise<void> {
  execFileSync(process.execPath, [join(ROOT, "scripts/prepare.mjs")], { stdio: "inherit" });
  const inputs = [join(ROOT, "dist/.build-stamp.json"), import.meta.filename].map((path) =>
    readFileSync(path),
  );
  const stamp = join(FOLDER, createHash("sha256").update(Buffer.concat(inputs)).digest("hex"));
  if (existsSync(stamp)) return;
  const { build } = await import("rolldown");
  const { plainMembers } = (await import(
    new URL("../../scripts/plain-members.mjs", import.meta.url).href
  )) as { plainMembers: Plugin };
  await build({
    input: DIST_MAIN,
    platform: "node",
    external: ["classic-level"],
    plugins: [keepUrls, plainMembers],
    output: { dir: FOLDER, cleanDir: true, entryFileNames: "main.mjs", chunkFileNames: "[name]-[hash].mjs" },
  });
  writeFileSync(stamp, "");
}
