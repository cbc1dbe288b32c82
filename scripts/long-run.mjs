/** `npm run long-run`: checks that nodes and object servers level off under memory limits (docs/internals/testing.md). */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { ensure, fail, ROOT } from "./ensure.mjs";
import { NODE_24 } from "./programs.mjs";

const node = Number.parseInt(process.versions.node) >= 24 ? process.execPath : NODE_24;
if (!existsSync(node)) fail("the long run needs Node.js 24", "Run ./scripts/install-runtimes.sh.");
ensure();
const args = [join(ROOT, "test/cluster/long-run/run.ts"), ...process.argv.slice(2)];
const run = spawn(node, args, { stdio: "inherit" });
run.once("exit", (code) => (process.exitCode = code ?? 1));
// The run has control groups to remove before it exits.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => run.kill());
