#!/usr/bin/env node
/**
 * The entry point of the command line. The package has only the bundle. A clone runs its modules, but serves from
 * the faster bundle too, unless Node.js is started with `--conditions=development`.
 */
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type * as Start from "./start.ts";

const bundle = new URL("../import/cli.js", import.meta.url);
const wantsModules = process.argv[2] !== "serve" || process.execArgv.includes("--conditions=development");
const runsBundle = existsSync(bundle) && !(wantsModules && existsSync(new URL("start.js", import.meta.url)));
const { start } = runsBundle ? ((await import(bundle.href)) as typeof Start) : await import("./start.ts");
await start(fileURLToPath(import.meta.url));
