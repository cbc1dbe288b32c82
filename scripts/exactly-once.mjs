/**
 * `npm run exactly-once [-- COUNT [increments|jobs|transfers]]`: a test of exactly-once with more of them (100,000),
 * and what it measured.
 */
import { spawnSync } from "node:child_process";
import { ensure, ROOT } from "./ensure.mjs";
import { toolCommand } from "./programs.mjs";

/** @type {Record<string, string>} */
const TESTS = {
  increments: "test/features/client/exactly-once.test.ts",
  jobs: "test/features/queues/exactly-once.test.ts",
  transfers: "test/features/client/transfers.test.ts",
};

const [count = "100000", what = "increments"] = process.argv.slice(2);
if (!/^[1-9][0-9]*$/.test(count) || !Object.hasOwn(TESTS, what)) {
  console.error(`"${count} ${what}" is no number of increments, jobs or transfers.`);
  process.exit(2);
}
ensure();
const args = ["run", TESTS[what], "--disable-console-intercept"];
const { status } = spawnSync(...toolCommand(ROOT, "vitest", args), {
  cwd: ROOT,
  stdio: "inherit",
  env: { ...process.env, [`EXACTLY_ONCE_${what.toUpperCase()}`]: count },
});
process.exitCode = status ?? 1;
