/** Shows the progress of a run, and writes what became of each test file for scripts/test-summary.mjs. */
import { writeFileSync } from "node:fs";
import { relative } from "node:path";
import type { Reporter, SerializedError, TestCase, TestModule, TestState, Vitest } from "vitest/node";
import { ROOT } from "./imports.ts";
import { noteOutcome } from "./journal.ts";

export interface FileResult {
  readonly file: string;
  readonly kind: string;
  /** With its imports and hooks. */
  readonly seconds: number;
  /** Without its imports, for which only the first file that needs them pays. */
  readonly ownSeconds: number;
  /** In milliseconds since 1970. */
  readonly endedAt: number;
  readonly passed: number;
  readonly skipped: number;
  /** Of tests, of hooks, and of a file that could not be loaded. */
  readonly failures: readonly string[];
  /** What the skipped tests need: test/requirements.ts. */
  readonly missing: readonly string[];
}

export interface Results {
  readonly files: readonly FileResult[];
  /** Outside of all tests: unhandled errors, and workers that died. */
  readonly errors: readonly string[];
}

const PROGRESS_EVERY_MS = 30_000;

export default class ResultsReporter implements Reporter {
  #files = 0;
  #done = 0;
  #shownAt = 0;
  #vitest!: Vitest;
  readonly #endedAt = new Map<string, number>();

  onInit(vitest: Vitest): void {
    this.#vitest = vitest;
  }

  onTestRunStart(files: readonly unknown[]): void {
    this.#files = files.length;
  }

  onTestModuleEnd(module: TestModule): void {
    this.#endedAt.set(module.id, Date.now());
    const { file, kind, skipped, failures } = resultOf(module);
    // An error outside of all tests may come from any file, so none counts as passed after it.
    const problems = skipped + failures.length + this.#vitest.state.getUnhandledErrors().length;
    const journal = process.env["TEST_JOURNAL"];
    if (journal !== undefined) noteOutcome(journal, file, module.state() === "passed" && problems === 0);
    this.#done++;
    if (performance.now() - this.#shownAt < PROGRESS_EVERY_MS) return;
    this.#shownAt = performance.now();
    console.log(`   ${this.#done} of ${this.#files} files (${kind})`);
  }

  /** Vitest shows why a test failed only at the end, which a long run that is interrupted never reaches. */
  onTestCaseResult(test: TestCase): void {
    const { state, errors = [] } = test.result();
    if (state === "failed") console.error(`failed: ${test.name}: ${messageOf(errors)}`);
  }

  onTestRunEnd(modules: readonly TestModule[], errors: readonly SerializedError[]): void {
    const results: Results = {
      files: modules.map((module) => resultOf(module, this.#endedAt.get(module.id))),
      errors: errors.map((error) => messageOf([error])),
    };
    writeFileSync(process.env["TEST_RESULTS"]!, JSON.stringify(results));
  }
}

function resultOf(module: TestModule, endedAt = Date.now()): FileResult {
  const { collectDuration, duration } = module.diagnostic();
  const testsThat = (state: TestState): TestCase[] => [...module.children.allTests(state)];
  const brokenSuites = [module, ...module.children.allSuites()].filter((suite) => suite.errors().length > 0);
  return {
    file: relative(ROOT, module.moduleId),
    kind: module.project.name,
    seconds: Math.round(collectDuration + duration) / 1000,
    ownSeconds: Math.round(duration) / 1000,
    endedAt,
    passed: testsThat("passed").length,
    skipped: testsThat("skipped").length,
    failures: [
      ...brokenSuites.map((suite) => messageOf(suite.errors())),
      ...testsThat("failed").map(
        (test) => `${test.name.slice(0, 100)}: ${messageOf(test.result().errors ?? [])}`,
      ),
      ...testsThat("pending")
        .slice(0, 1)
        .map((test) => `did not finish, from "${test.name}" on`),
    ],
    missing: module.meta().missing ?? [],
  };
}

const messageOf = (errors: readonly SerializedError[]): string =>
  errors.map(({ stack, message }) => stack ?? message).join(" ");
