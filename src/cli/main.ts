#!/usr/bin/env node
/**
 * The entry point of the command line, which runs the bundle. In a clone, `node --conditions=development` runs the
 * modules instead, for debuggers, profilers and tests that patch one.
 */
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type * as Start from "./start.ts";

// Checked before the bundle loads, which may fail on an older version. Bun names a version of Node.js too.
if (Number.parseInt(process.versions.node, 10) < 26 && process.versions["bun"] === undefined) {
  console.error(`error: Kvorum needs Node.js 26 or later, and this is ${process.versions.node}`);
  console.error(
    "       Install it from https://nodejs.org, and start Kvorum with it. A running node needs a restart by hand.",
  );
  process.exit(1);
}

const bundle = new URL("../import/cli.js", import.meta.url);
const runsModules =
  process.execArgv.includes("--conditions=development") && existsSync(new URL("start.js", import.meta.url));
const { start } = runsModules ? await import("./start.ts") : ((await import(bundle.href)) as typeof Start);
await start(fileURLToPath(import.meta.url));
