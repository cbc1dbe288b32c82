/** `npm run long-run`: checks that nodes and object servers level off under memory limits (test/README.md). */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { ensure, ROOT } from "./ensure.mjs";

ensure();
const args = [join(ROOT, "test/cluster/long-run/run.ts"), ...process.argv.slice(2)];
const run = spawn(process.execPath, args, { stdio: "inherit" });
run.once("exit", (code) => (process.exitCode = code ?? 1));
// The run has control groups to remove before it exits.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => run.kill());
