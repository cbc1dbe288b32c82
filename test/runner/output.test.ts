/** The rule on output, in a run of vitest of its own, since its tests have to fail. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ROOT } from "./imports.ts";
import type { Results } from "./reporter.ts";

const TESTS = `import { expectOutput, watchOutput } from ${JSON.stringify(`${ROOT}test/output.ts`)};
  test("logs", () => console.warn("%d apples", 3));
  test("is quiet", () => {});
  test("writes", () => process.stdout.write("raw"));
  test("cleans up", ({ onTestFinished }) => onTestFinished(() => console.log("bye")));
  test("announces", () => (expectOutput(/known/), console.error(new Error("known"))));
  test("repeats", () => console.log("known"));
  test("omits", () => expectOutput(/never/));
  test("gets a warning", () => new Promise((done) => (process.emitWarning("old"), setImmediate(done))));
  test("follows a noisy file", () => (watchOutput(false), watchOutput(true), console.log("late")));`;

test("a test fails for output that it has not announced, and for announced output that does not come", () => {
  const cwd = realpathSync(mkdtempSync(join(tmpdir(), "kvorum-output-")));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const runner = `${ROOT}test/runner`;
  const config = { globals: true, setupFiles: `${runner}/setup.ts`, reporters: `${runner}/reporter.ts` };
  writeFileSync(join(cwd, "vitest.config.mjs"), `export default { test: ${JSON.stringify(config)} };`);
  writeFileSync(join(cwd, "a.test.js"), TESTS);
  const env = {
    ...process.env,
    TEST_SOAK: undefined,
    TEST_JOURNAL: undefined,
    TEST_RESULTS: join(cwd, "results.json"),
  };
  spawnSync(process.execPath, [`${ROOT}node_modules/vitest/vitest.mjs`, "run"], { cwd, env });

  const { files } = JSON.parse(readFileSync(env.TEST_RESULTS, "utf8")) as Results;
  const failures = [
    /^logs: .*unexpected output.*\n3 apples/,
    /^writes: .*\nraw/,
    /^cleans up: .*\nbye/,
    /^repeats: .*\nknown/,
    /^omits: .*has printed \/never/,
  ];
  expect(files).toMatchObject([{ passed: 4, failures: failures.map((each) => expect.stringMatching(each)) }]);
});
