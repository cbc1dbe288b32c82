/** One project for each kind of test. scripts/test.mjs chooses what runs; `npx vitest run PATH` runs any file. */
import { availableParallelism, devNull } from "node:os";
import { normalize } from "node:path";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { extent } from "./test/extent.ts";
import { ROOT, testFiles } from "./test/runner/imports.ts";
import { unfinished } from "./test/runner/journal.ts";
import { type Kind, KINDS, kindOf, workersOf } from "./test/runner/kinds.ts";
import { plainExports } from "./test/runner/plain-exports.ts";
import { relativeImports } from "./test/runner/relative-imports.ts";
import { FILES_OF, overCiBudget } from "./test/runner/runs.ts";
import { LongestFirst } from "./test/runner/sequencer.ts";
import { changedSince, partOf, slowTestsOf } from "./test/runner/soak.ts";
import { WAIT_LIMIT_MS } from "./test/timeout.ts";

const { TEST_FILES, TEST_PART, TEST_SINCE, TEST_JOURNAL, TEST_RESUME } = process.env;

const chosen =
  TEST_PART === undefined && TEST_SINCE === undefined
    ? TEST_FILES === undefined
      ? testFiles()
      : FILES_OF[TEST_FILES]!(testFiles())
    : [
        ...(TEST_PART === undefined ? [] : partOf(testFiles(), TEST_PART)),
        ...(TEST_SINCE === undefined ? [] : slowTestsOf(changedSince(TEST_SINCE), overCiBudget(testFiles()))),
      ];
const files = new Set(TEST_RESUME === undefined ? chosen : unfinished(TEST_JOURNAL!, chosen));
/** The paths on the command line have tests, which belong to another part of the soak or have passed already. */
const isLeftOut = process.argv
  .slice(3)
  .some((path) => testFiles().some((file) => !files.has(file) && file.includes(normalize(path))));
const filesByKind = new Map<Kind, string[]>(KINDS.map((kind) => [kind, []]));
for (const file of files) filesByKind.get(kindOf(file))!.push(file);

/** Each worker loads the sources anew, so more of them than this gain nothing. */
const cores = Math.min(8, availableParallelism());

/** Only a test that hangs ends here. */
const TEST_LIMIT_MS = extent({ gate: 180_000, release: 600_000, soak: 600_000 });

/** No test may find the AWS credentials of this machine, or ask the instance metadata service for some. */
const WITHOUT_AWS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    Object.keys(process.env).flatMap((name) => (name.startsWith("AWS_") ? [[name, ""]] : [])),
  ),
  AWS_EC2_METADATA_DISABLED: "true",
  AWS_CONFIG_FILE: devNull,
  AWS_SHARED_CREDENTIALS_FILE: devNull,
};

function project(kind: Kind): TestProjectInlineConfiguration {
  const startsNodes = kind !== "unit" && kind !== "simulation";
  return {
    extends: true,
    test: {
      name: kind,
      include: filesByKind.get(kind)!,
      sequence: { groupOrder: KINDS.indexOf(kind) },
      maxWorkers: workersOf(kind, cores, extent({ gate: true, release: false, soak: false })),
      globalSetup: startsNodes ? ["test/runner/bundle.ts"] : [],
    },
  };
}

export default defineConfig({
  plugins: [relativeImports, plainExports],
  // The packages' own names, as the examples import them: their sources, as everywhere else in the tests.
  resolve: {
    alias: {
      "kvorum-client/gateway": `${ROOT}src/entries/gateway.ts`,
      "kvorum-client/page": `${ROOT}src/entries/page.ts`,
      "kvorum-client": `${ROOT}src/entries/client.ts`,
      "kvorum/client": `${ROOT}src/entries/client.ts`,
      "kvorum/gateway": `${ROOT}src/entries/gateway.ts`,
      "kvorum/page": `${ROOT}src/entries/page.ts`,
      "kvorum/testing": `${ROOT}src/entries/testing.ts`,
      kvorum: `${ROOT}src/entries/index.ts`,
    },
  },
  test: {
    projects: KINDS.map(project),
    sequence: { sequencer: LongestFirst },
    passWithNoTests: files.size === 0 || isLeftOut,
    testTimeout: TEST_LIMIT_MS,
    hookTimeout: TEST_LIMIT_MS,
    expect: { poll: { timeout: WAIT_LIMIT_MS } },
    // The summary of a run shows only an assertion's message: it should hold the values.
    chaiConfig: { truncateThreshold: 300 },
    setupFiles: ["test/runner/setup.ts"],
    pool: "forks",
    // GOGC is for the tests that run tsc, as in scripts/test.mjs.
    env: { GOGC: "400", ...WITHOUT_AWS },
    // A process for each file would spend half of all processor time on loading the same modules.
    isolate: false,
    // Otherwise each project compiles the sources anew.
    fsModuleCache: true,
  },
});
