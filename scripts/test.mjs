/**
 * `npm test`: the gate, in minutes. `npm run soak`: the whole of what the gate takes a sample of (test/extent.ts).
 * Both read only: they change no source, and say at the end how much passed. Every step runs, also after one that failed.
 * Arguments go to vitest: npm test -- src/storage, npm run soak -- -t "planted bugs".
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ensure, ROOT } from "./ensure.mjs";
import { countTests, failureLines, lastLine } from "./test-count.mjs";

ensure();

const temporary = mkdtempSync(join(tmpdir(), "kvorum-test-"));
const report = join(temporary, "vitest.json");
const [first, ...others] = process.argv.slice(2);
const soaks = first === "--soak";
const only = soaks ? others : process.argv.slice(2);

const CHECKS = [
  ["types", "tsc", ["-p", "tsconfig.json", "--noEmit"]],
  ["types of what must run anywhere", "tsc", ["-p", "tsconfig.pure.json", "--noEmit"]],
  ["types of the console", "tsc", ["-p", "console"]],
  ["lint, with the layering rules", "oxlint", []],
  ["format", "oxfmt", ["--check"]],
  ["dead code", "knip", ["--no-progress"]],
];
const checks = soaks ? [] : CHECKS;
const tests = soaks ? ["related", "--run", "test/extent.ts"] : ["run"];
const reporters = ["--reporter=default", "--reporter=json", `--outputFile.json=${report}`];
if (soaks) process.env.KVORUM_SOAK = "1";
console.log(
  soaks
    ? "The soak: all that the gate takes a sample of; many minutes."
    : "The gate: checks, and a sample of every kind of test. The whole of them: npm run soak",
);

const total = { passed: 0, failed: 0, skipped: 0 };
const broken = [];

try {
  for (const [heading, tool, args] of checks) {
    const ok = step(heading, tool, args);
    total[ok ? "passed" : "failed"]++;
    if (!ok) broken.push(heading);
  }
  const ok = step("tests", "vitest", [...tests, ...only, ...reporters]);
  const results = existsSync(report) ? JSON.parse(readFileSync(report, "utf8")) : null;
  for (const line of failureLines(results, ROOT)) console.log(line);
  const counts = countTests(results, ok);
  for (const kind of ["passed", "failed", "skipped"]) total[kind] += counts[kind];
  if (counts.failed > 0) broken.push("tests");
} finally {
  rmSync(temporary, { recursive: true, force: true });
}

console.log("");
if (broken.length > 0) console.log(`failed: ${broken.join(", ")}`);
console.log(lastLine(total));
process.exitCode = total.failed > 0 ? 1 : 0;

/** Shows a tool's own output below a heading. */
function step(heading, tool, args) {
  console.log(`\n── ${heading}`);
  const before = performance.now();
  const program = join(ROOT, "node_modules/.bin", tool);
  const result = spawnSync(program, args, { cwd: ROOT, stdio: ["ignore", "inherit", "inherit"] });
  const seconds = ((performance.now() - before) / 1000).toFixed(1);
  const ok = result.status === 0;
  const why =
    result.error?.message ?? (result.signal === null ? `exit code ${result.status}` : result.signal);
  console.log(`   ${ok ? "ok" : `FAILED (${why})`}, ${seconds} s`);
  return ok;
}
