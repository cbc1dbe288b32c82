/**
 * `npm run planted [-- [--anew] NAME …]`: brings the planted bugs up to date. It follows renamed files and
 * identifiers, keeps each record of test/correctness/planted/catches.json that still catches its bug, and searches for
 * a new seed where one misses. With names: only these bugs, and what the checkers say about them. With
 * --anew: ignores the records.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ensureInstalled, ROOT } from "./ensure.mjs";

ensureInstalled();
process.chdir(ROOT);

const folder = mkdtempSync(join(tmpdir(), "kvorum-planted-"));
process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
process.on("SIGINT", () => process.exit(130));

const { main } = await import("../test/correctness/planted/command.ts");
process.exitCode = await main(process.argv.slice(2), folder);
