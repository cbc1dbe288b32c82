/**
 * Runs checks and tests (test/README.md). Every step runs, also after one that failed.
 *
 *   npm test                      the gate: types, lint, format, the quick unit tests and simulations, a real cluster
 *   npm test -- src/io/storage    with any argument for vitest: those checks, and all files that match
 *   npm test -- --checks          all checks, and no tests
 *   npm test -- --ci              all checks, the gate, and all other files but the slow ones; skips fail
 *   npm test -- --release         like --ci, but every file, all planted bugs, the tarball, the last upgrade and the site
 *   npm run soak                  every file with all its cases; arguments go to vitest; with --ci, skips fail
 *   npm run soak -- --part 3/8    the third of eight parts; --share N is one of 48, counted in a circle from 0
 *   npm run soak -- --resume      leaves out the files that have passed on the same sources; --release takes it too
 *   npm run soak -- --since main  the slow tests of what has changed since a commit; --ci takes it too
 *   npm test -- --record          records the times of new files, or of those that match; the longer runs take it too
 *
 * @typedef {import("./test-summary.mjs").Step} Step
 * @typedef {[name: string, tool: string, ...args: string[]]} Check
 */
import { spawn, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { availableParallelism, constants, setPriority } from "node:os";
import { join } from "node:path";
import { ensure, fail, fingerprint, ROOT } from "./ensure.mjs";
import { toolCommand } from "./programs.mjs";
import { summarize } from "./test-summary.mjs";
import { referenceSeconds, sampleMachine } from "./test-times.mjs";

/**
 * The longest first. Each checker of tsc repeats much of the others' work, so the checks get one each and run side by
 * side.
 *
 * @type {Check[]}
 */
const GATE_CHECKS = [
  ["types", "tsc", "-p", "tsconfig.json", "--checkers", "1"],
  ["lint", "oxlint"],
  ["format", "oxfmt", "--check"],
];
/**
 * Each of these reads most of the sources once more, so the gate leaves them to CI.
 *
 * @type {Check[]}
 */
const FURTHER_CHECKS = [
  ["floating promises", "oxlint", "--type-aware", "-A", "all", "-D", "typescript/no-floating-promises"],
  ["dead code", "knip", "--no-progress"],
  ["types of the console", "tsc", "-p", "console", "--checkers", "1"],
  ["types of the scripts and benchmarks", "tsc", "-p", "tsconfig.scripts.json", "--checkers", "1"],
  ["types of what must run anywhere", "tsc", "-p", "tsconfig.pure.json", "--checkers", "1"],
];
/** knip and vitest make much short-lived garbage while they parse the sources. */
const V8_FLAGS = ["--max-semi-space-size=64"];
const RESULTS = join(ROOT, "test-results");
const CI_SECONDS = "test/runner/ci-seconds.json";
const SOAK_SECONDS = "test/runner/soak-seconds.json";
/** A journal outlasts an edit of these. test/runner/journal.ts repeats edited tests and the changelog's readers. */
const OUTSIDE_JOURNAL = /^test\/runner\/\w+-seconds\.json$|^CHANGELOG\.md$|\.test\.ts$/;
const SHARES = 48;
const MIN_SOAK_SECONDS = 6;

const args = process.argv.slice(2);
const isSoak = takeFlag("--soak");
const isRelease = takeFlag("--release");
const isCi = takeFlag("--ci") || isRelease;
const onlyChecks = takeFlag("--checks");
const records = takeFlag("--record");
const resumes = takeFlag("--resume");
const share = takeOption("--share");
const part = takeOption("--part") ?? (share && `${(Number(share) % SHARES) + 1}/${SHARES}`);
const since = takeOption("--since");
if (share !== undefined && !/^\d+$/.test(share))
  fail(`--share takes a whole number, not "${share}"`, "Run npm run soak -- --share 7.");
if (part !== undefined && !isPart(part))
  fail(
    `--part takes a part's number and the number of parts, not "${part}"`,
    "The third of eight is --part 3/8.",
  );
if (since !== undefined && !isSoak && !isCi)
  fail("--since is an option of the soak and of CI", "Run npm run soak -- --since main.");
if (since !== undefined && commitOf(since) === undefined)
  fail(`--since takes a commit, not "${since}"`, "A shallow clone may lack it: run git fetch --unshallow.");
if (!isSoak && part !== undefined)
  fail("--part and --share are options of the soak", "Run npm run soak -- --part 3/8.");
if (resumes && !isSoak && !isRelease)
  fail("--resume is an option of the soak and of the release check", "Run .ci/run --release --resume.");
if (isRelease && (isSoak || since !== undefined))
  fail("--release takes no options but --resume and --record", "Run .ci/run --release.");
if (isCi && args.length > 0)
  fail("--ci and --release take no further arguments", "Leave them out to run some of the tests.");
if (onlyChecks && process.argv.length > 3)
  fail("--checks takes no further arguments", "Run npm test -- --checks.");

/** @type {Step[]} */
const steps = [];
await step("install and build", async () => (ensure(), { ok: true }));
mkdirSync(RESULTS, { recursive: true });
const samples = records && !isSoak ? sampleMachine() : [];
if (isSoak) await soak();
else if (records && !isCi)
  recordCiSeconds([await tests("tests", args.length > 0 ? {} : { TEST_FILES: "untimed" })]);
else {
  const [checked, built] = [checks(), fingerprint(ROOT)];
  if (isRelease) await releaseCheck();
  else if (isCi) await ci();
  else if (!onlyChecks) await tests("tests", args.length > 0 ? {} : { TEST_FILES: "gate" });
  await checked;
  // Otherwise a test that packs the project builds `dist` anew, while other tests run from it.
  if (isCi) await step("sources left unchanged", async () => ({ ok: fingerprint(ROOT) === built }));
}

writeFileSync(join(RESULTS, "last-run.json"), `${JSON.stringify(steps, null, 2)}\n`);
const { lines, failed } = summarize(steps, { root: ROOT, skipsFail: isCi });
console.log(
  `\n── ${Math.round(process.uptime())} s in all; test-results/last-run.json has every file's time`,
);
console.log(lines.join("\n"));
process.exitCode = failed > 0 ? 1 : 0;

/** @type {(flag: string) => boolean} */
function takeFlag(flag) {
  const at = args.indexOf(flag);
  if (at >= 0) args.splice(at, 1);
  return at >= 0;
}

/** @type {(option: string) => string | undefined} */
function takeOption(option) {
  const at = args.findIndex((arg) => arg.split("=")[0] === option);
  if (at < 0) return undefined;
  return args.splice(at, 1)[0]?.split("=")[1] ?? args.splice(at, 1)[0] ?? "";
}

/** @type {(name: string) => string | undefined} */
function commitOf(name) {
  const command = ["rev-parse", "--verify", "--short", `${name}^{commit}`];
  const { status, stdout } = spawnSync("git", command, { cwd: ROOT, encoding: "utf8" });
  return status === 0 ? stdout.trim() : undefined;
}

/** @type {(text: string) => boolean} */
function isPart(text) {
  const [, number, count] = /^([1-9]\d*)\/(\d{1,3})$/.exec(text) ?? [];
  return Number(number) <= Number(count);
}

/**
 * A run's journal is named after the sources and the Node.js that it tests. Undefined outside of a git repository.
 *
 * @type {(runName: string) => string | undefined}
 */
function journalPath(runName) {
  const command = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
  const { status, stdout } = spawnSync("git", command, { cwd: ROOT, encoding: "utf8" });
  if (status !== 0) return undefined;
  const hash = createHash("sha256").update(process.version);
  for (const name of stdout.split("\0").sort()) {
    const path = join(ROOT, name);
    if (!OUTSIDE_JOURNAL.test(name) && statSync(path, { throwIfNoEntry: false })?.isFile())
      hash.update(`\0${name}\0`).update(readFileSync(path));
  }
  return join(RESULTS, `${runName}-${hash.digest("hex").slice(0, 12)}.tsv`);
}

/** @type {(runName: string) => object} */
function journalEnv(runName) {
  const journal = journalPath(runName);
  if (!resumes) return { TEST_JOURNAL: journal };
  if (journal === undefined)
    fail("--resume needs git to tell whether the sources have changed", "Run it in a clone.");
  if (!existsSync(journal))
    console.log("There are no results for these sources, so this run starts from the beginning.");
  return { TEST_JOURNAL: journal, TEST_RESUME: "1" };
}

/** @type {(name: string, work: () => Promise<Omit<Step, "name" | "seconds">>) => Promise<Step>} */
async function step(name, work) {
  const before = performance.now();
  const outcome = await work();
  const done = { name, seconds: Math.round(performance.now() - before) / 1000, ...outcome };
  steps.push(done);
  console.log(`── ${name}: ${done.ok ? "ok" : "FAILED"}, ${done.seconds.toFixed(1)} s`);
  return done;
}

/**
 * A tool in the background has the lowest priority, and prints only if it has failed.
 *
 * @type {(tool: string, args: string[], env: object, place: "foreground" | "background") => Promise<boolean>}
 */
async function run(tool, toolArgs, env, place) {
  const output = place === "background" ? "pipe" : "inherit";
  const [node, command] = toolCommand(ROOT, tool, toolArgs);
  const child = spawn(node, [...V8_FLAGS, ...command], {
    cwd: ROOT,
    env: { ...process.env, ...env },
    stdio: ["ignore", output, output],
  });
  if (place === "background" && child.pid !== undefined)
    setPriority(child.pid, constants.priority.PRIORITY_LOW);
  // Held back, so that the findings of checks that run side by side do not mix.
  /** @type {Buffer[]} */
  const said = [];
  for (const stream of [child.stdout, child.stderr]) stream?.on("data", (chunk) => said.push(chunk));
  const [code, signal] = await once(child, "close");
  if (code !== 0) process.stdout.write(Buffer.concat(said));
  if (signal !== null) console.log(`${tool} was ended by ${signal}`);
  return code === 0;
}

/** The checks run beside the tests, on the processor time that those leave while they wait. */
async function checks() {
  const waiting = [...GATE_CHECKS, ...(isCi || onlyChecks ? FURTHER_CHECKS : [])];
  async function work() {
    for (let check = waiting.shift(); check !== undefined; check = waiting.shift()) {
      const [name, tool, ...toolArgs] = check;
      // tsc is a Go program: collecting its garbage less often saves it a fifth of its time.
      await step(name, async () => ({ ok: await run(tool, toolArgs, { GOGC: "400" }, "background") }));
    }
  }
  if ((isCi || onlyChecks) && !records) await step("recorded times", async () => ({ ok: allHaveTimes() }));
  await Promise.all(Array.from({ length: availableParallelism() }, work));
}

/** A file without a time counts as quick, so it could take CI past its limit. */
function allHaveTimes() {
  const { status, stdout, stderr } = spawnSync(...toolCommand(ROOT, "vitest", ["list", "--filesOnly"]), {
    cwd: ROOT,
    env: { ...process.env, TEST_FILES: "untimed" },
    encoding: "utf8",
  });
  if (status !== 0) console.log(stderr);
  else if (stdout.includes(".test.ts"))
    console.log(`${stdout}These files have no time. Run npm test -- --record, and commit ${CI_SECONDS}.`);
  else return true;
  return false;
}

/**
 * `env` is read by vitest.config.ts, test/extent.ts and test/requirements.ts.
 *
 * @type {(name: string, env: object, options?: { repeat?: string }) => Promise<Step>}
 */
function tests(name, env, { repeat } = {}) {
  return step(name, async () => {
    const results = join(RESULTS, `${process.pid}.json`);
    const reporter = "TEST_FILES" in env && env.TEST_FILES === "gate" ? "minimal" : "default";
    const shown = args.some((arg) => arg.startsWith("--reporter")) ? [] : [`--reporter=${reporter}`];
    const all = ["run", ...args, ...shown, "--reporter=./test/runner/reporter.ts"];
    const ok = await run("vitest", all, { ...env, TEST_RESULTS: results }, "foreground");
    const outcome = existsSync(results) ? JSON.parse(readFileSync(results, "utf8")) : { files: [] };
    rmSync(results, { force: true });
    // Vitest passes without a file only if --resume or --since has left none.
    return ok && outcome.files.length === 0 ? { ok } : { ok, ...outcome, repeat };
  });
}

async function ci() {
  const gate = await tests("the gate", { TEST_FILES: "gate" });
  // A file that was over the budget is measured again, so that it can come back.
  const env = { TEST_FILES: records ? "ci-candidates" : "ci" };
  const others = await tests("the other tests", env);
  recordCiSeconds([gate, others]);
  if (since !== undefined) await soak();
}

async function releaseCheck() {
  const env = { TEST_RELEASE: "1", ...journalEnv("release") };
  // The gate is never resumed, since some of its tests read the other test files.
  const gate = await tests("the gate", { TEST_RELEASE: "1", TEST_FILES: "gate" });
  for (const [name, script, ...args] of [
    ["the site", "scripts/site.mjs", "--build"],
    ["the site's search", "site/check-search.mjs"],
    ["the site in a browser", "site/check-pages.mjs"],
  ])
    await step(name, async () => {
      const child = spawn(process.execPath, [join(ROOT, script), ...args], { stdio: "inherit" });
      const [code] = await once(child, "close");
      return { ok: code === 0 };
    });
  const others = await tests("all other tests", { ...env, TEST_FILES: "all-but-gate" });
  if (!records) return;
  const shorter = await tests("the files that have fewer cases in CI, for their times", {
    TEST_FILES: "shorter-in-ci",
  });
  recordCiSeconds([gate, others, shorter]);
}

async function soak() {
  const choice = [part && `--part ${part}`, since && `--since ${since}`].filter(Boolean).join(" ");
  const done = await tests(
    resumes ? "the rest of the soak" : "the soak",
    { TEST_SOAK: "1", TEST_PART: part, TEST_SINCE: since, ...journalEnv("soak") },
    choice === "" ? {} : { repeat: `npm run soak -- ${choice}` },
  );
  recordSeconds(done.files ?? [], SOAK_SECONDS, MIN_SOAK_SECONDS);
}

/**
 * Comes after all steps, since new times move files from one step to another. A file's last run counts.
 *
 * @type {(done: readonly Step[]) => void}
 */
function recordCiSeconds(done) {
  if (!records) return;
  const all = done.flatMap(({ files = [] }) => files);
  const last = [...new Map(all.map((each) => [each.file, each])).values()];
  recordSeconds(
    last.map((file) => ({ ...file, seconds: referenceSeconds(file, all, samples) })),
    CI_SECONDS,
  );
}

/**
 * With --record, updates a table of times. Files that did not run, or not whole, keep theirs.
 *
 * @type {(files: NonNullable<Step["files"]>, table: string, minSeconds?: number) => void}
 */
function recordSeconds(files, table, minSeconds = 0) {
  if (!records) return;
  const recorded = JSON.parse(readFileSync(join(ROOT, table), "utf8"));
  for (const { file, seconds, skipped, failures } of files)
    if (skipped === 0 && failures.length === 0) recorded[file] = Number(seconds.toFixed(seconds < 5 ? 1 : 0));
  const kept = Object.entries(recorded)
    .filter(([file, seconds]) => seconds >= minSeconds && existsSync(join(ROOT, file)))
    .sort(([a], [b]) => (a < b ? -1 : 1));
  writeFileSync(join(ROOT, table), `${JSON.stringify(Object.fromEntries(kept), null, 2)}\n`);
}
