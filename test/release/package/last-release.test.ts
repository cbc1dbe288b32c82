/**
 * Our tests change with the code, so they cannot notice that a released program breaks. This runs the last release's
 * tests of its manual against today's package. `RELEASED=COMMIT` and `PACKAGE=FOLDER` compare any other two.
 */
import { execFileSync } from "node:child_process";
import { cpSync, readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { JsonTestResults } from "vitest/node";
import { checkOut, hasRelease, LAST_RELEASE, RELEASE_IN_HISTORY } from "../../cluster/released.testkit.ts";
import { extent } from "../../extent.ts";
import { missing } from "../../requirements.ts";
import { ROOT } from "../../runner/imports.ts";
import { Project } from "./project.testkit.ts";

const { RELEASED = LAST_RELEASE, PACKAGE = ROOT } = process.env;

/** Filters for its tests of the manual that reach the product through the public entries or the command line. */
const FILTERS = [
  "package/guides.",
  "directory/guide.",
  "queues/guide.",
  "testing/guide.",
  "objects/presence-guide.",
];
/** The soak also runs the cases that install the package, which take minutes. */
const SOAK = extent<NodeJS.ProcessEnv>({ gate: {}, soak: { TEST_SOAK: "1" } });
/** For a whole run of vitest. */
const RUN_LIMIT_MS = 900_000;

/** The tests that fail, by title, each with the reason why the release's result was wrong or is not public. */
const DIFFERENCES: Readonly<Record<string, string>> = {
  "through a deploy and a restore, a service that knows the jobs' keys ships each order once":
    "It intercepts an internal class of the release's sources, which no package exports.",
  "a hand stays hidden": "It exposes a method without a schema, which the changelog's upgrade steps name.",
};

/** Puts the package in the place of the release's own build and entries. */
function replaceProduct(release: Project): void {
  for (const path of ["dist", "package.json"])
    cpSync(join(PACKAGE, path), join(release.folder, path), { recursive: true });
  const bundles = readdirSync(join(PACKAGE, "dist/import"));
  for (const file of readdirSync(join(release.folder, "src/entries"))) {
    const bundle = file.replace(/\.ts$/, ".js");
    if (bundles.includes(bundle))
      release.write(`src/entries/${file}`, `export * from "../../dist/import/${bundle}";`);
  }
  const ensure = readFileSync(join(release.folder, "scripts/ensure.mjs"), "utf8");
  const checks = /function (install|build)Problem\(root\) \{/g;
  expect(ensure.match(checks), "the checks that would install and build the release").toHaveLength(2);
  release.write("scripts/ensure.mjs", ensure.replaceAll(checks, "$& return null;"));
  release.write(
    "package.config.ts",
    `import config from "./vitest.config.ts";
    export default { ...config, test: { ...config.test, experimental: {}, server: { deps: { external: [/dist.import/] } } } };`,
  );
}

test.skipIf(missing(RELEASE_IN_HISTORY, !hasRelease()))(
  "each filter finds a test of the last release",
  () => {
    const listed = execFileSync("git", ["ls-tree", "-r", "--name-only", LAST_RELEASE], {
      cwd: ROOT,
      encoding: "utf8",
    });
    const tests = listed.split("\n").filter((file) => file.endsWith(".test.ts"));
    expect(FILTERS.filter((filter) => !tests.some((file) => file.includes(filter)))).toEqual([]);
  },
);

describe.skipIf(missing(RELEASE_IN_HISTORY, !hasRelease()))(`release ${RELEASED}`, () => {
  let release: Project;
  beforeAll(() => {
    release = new Project();
    checkOut(release.folder, RELEASED);
    replaceProduct(release);
  });
  afterAll(() => release.remove());

  test("its tests of the manual pass with today's package", { timeout: RUN_LIMIT_MS }, async () => {
    const ofThisRun = Object.keys(process.env).filter((name) => /^(TEST_|VITEST)/.test(name));
    const variables = Object.fromEntries(ofThisRun.map((name) => [name, undefined]));
    const flags = ["--config", "package.config.ts", "--reporter=json", "--outputFile=results.json"];
    const failure = await release
      .run("node_modules/.bin/vitest", ["run", ...flags, ...FILTERS], {
        ...variables,
        ...SOAK,
      })
      .then(
        () => null,
        (error: unknown) => error,
      );
    const results = JSON.parse(readFileSync(join(release.folder, "results.json"), "utf8")) as JsonTestResults;
    const failed = results.testResults.flatMap(({ name, message, assertionResults }) => [
      ...(message === "" ? [] : [[relative(release.folder, name), message]]),
      ...assertionResults
        .filter(({ status }) => status === "failed")
        .map(({ title, failureMessages }) => [title, failureMessages?.[0]?.slice(0, 600)]),
    ]);
    const expected = Object.keys(DIFFERENCES).map((title) => [title, expect.anything()]);
    expect(Object.fromEntries(failed)).toEqual(Object.fromEntries(expected));
    expect(failed.length === 0 ? failure : null).toBeNull();
    expect(results.numPassedTests).toBeGreaterThan(0);
  });
});
