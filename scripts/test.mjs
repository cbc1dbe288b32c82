/**
 * `npm test`: the gate, in minutes. `npm run soak`: the whole of what the gate takes a sample of (test/extent.ts).
 * `npm test -- --all`, for CI: both, but a file that has run whole in the soak is not sampled again.
 * They read only: they change no source, and say at the end how much passed. Every step runs, also after one that failed.
 * Arguments go to vitest: npm test -- src/storage, npm run soak -- -t "planted bugs".
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { ensure, ROOT } from "./ensure.mjs";
import { countTests, failureLines, lastLine } from "./test-count.mjs";

ensure();

const temporary = mkdtempSync(join(tmpdir(), "kvorum-test-"));
const [first, ...others] = process.argv.slice(2);
const mode = first === "--soak" ? "soak" : first === "--all" ? "all" : "gate";
const only = mode === "gate" ? process.argv.slice(2) : others;

const CHECKS = [
  ["types", "tsc", ["-p", "tsconfig.json", "--noEmit"]],
  ["types of what must run anywhere", "tsc", ["-p", "tsconfig.pure.json", "--noEmit"]],
  ["types of the console", "tsc", ["-p", "console"]],
  ["lint, with the layering rules", "oxlint", []],
  ["format", "oxfmt", ["--check"]],
  ["dead code", "knip", ["--no-progress"]],
];
const TITLES = {
  gate: "The gate: checks, and a sample of every kind of test. The whole of them: npm run soak",
  soak: "The soak: all that the gate takes a sample of; many minutes.",
  all: "The checks, the soak, and the tests that are not part of it.",
};
const checks = mode === "soak" ? [] : CHECKS;
console.log(TITLES[mode]);

const total = { passed: 0, failed: 0, skipped: 0 };
const broken = [];
const failures = [];

try {
  for (const [heading, tool, args] of checks) {
    const ok = step(heading, tool, args);
    total[ok ? "passed" : "failed"]++;
    if (!ok) broken.push(heading);
  }
  // One after the other: tests of real clusters should not have to share the machine with more simulations.
  const soaked =
    mode === "gate" ? [] : runTests("soak", ["related", "--run", "test/extent.ts"], { KVORUM_SOAK: "1" });
  if (mode !== "soak") runTests("tests", ["run", ...soaked.map((file) => `--exclude=${file}`)]);
} finally {
  rmSync(temporary, { recursive: true, force: true });
}

console.log("");
for (const line of failures) console.log(line);
if (broken.length > 0) console.log(`failed: ${broken.join(", ")}`);
console.log(lastLine(total));
process.exitCode = total.failed > 0 ? 1 : 0;

/** Returns the files that it ran. */
function runTests(heading, args, env) {
  const report = join(temporary, `${heading}.json`);
  const reporters = ["--reporter=default", "--reporter=json", `--outputFile.json=${report}`];
  const ok = step(heading, "vitest", [...args, ...only, ...reporters], env);
  const results = existsSync(report) ? JSON.parse(readFileSync(report, "utf8")) : null;
  failures.push(...failureLines(results, ROOT));
  const counts = countTests(results, ok);
  for (const kind of ["passed", "failed", "skipped"]) total[kind] += counts[kind];
  if (counts.failed > 0) broken.push(heading);
  return (results?.testResults ?? []).map(({ name }) => relative(ROOT, name));
}

/** Shows a tool's own output below a heading. */
function step(heading, tool, args, env = {}) {
  console.log(`\n── ${heading}`);
  const before = performance.now();
  const program = join(ROOT, "node_modules/.bin", tool);
  const result = spawnSync(program, args, {
    cwd: ROOT,
    env: { ...process.env, ...env },
    stdio: ["ignore", "inherit", "inherit"],
  });
  const seconds = ((performance.now() - before) / 1000).toFixed(1);
  const ok = result.status === 0;
  const why =
    result.error?.message ?? (result.signal === null ? `exit code ${result.status}` : result.signal);
  console.log(`   ${ok ? "ok" : `FAILED (${why})`}, ${seconds} s`);
  return ok;
}
