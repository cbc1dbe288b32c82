/** Writes what became of each test file, for the summary that scripts/test.mjs prints (scripts/test-summary.mjs). */
import { writeFileSync } from "node:fs";
import { relative } from "node:path";
import type { Reporter, SerializedError, TestModule } from "vitest/node";
import { ROOT } from "./imports.ts";

export interface FileResult {
  readonly file: string;
  readonly kind: string;
  /** With its imports and hooks. */
  readonly seconds: number;
  readonly passed: number;
  readonly skipped: number;
  /** Of tests, of hooks, and of a file that could not be loaded. */
  readonly failures: readonly string[];
  /** What the skipped tests need: test/requirements.ts. */
  readonly missing: readonly string[];
}

export class ResultsReporter implements Reporter {
  readonly #outputFile: string;

  constructor(outputFile: string) {
    this.#outputFile = outputFile;
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    writeFileSync(this.#outputFile, JSON.stringify(modules.map(resultOf)));
  }
}

function resultOf(module: TestModule): FileResult {
  const { collectDuration, duration } = module.diagnostic();
  const tests = [...module.children.allTests()];
  const failed = tests.filter((test) => test.result().state === "failed");
  const passed = tests.filter((test) => test.result().state === "passed").length;
  const brokenSuites = [module, ...module.children.allSuites()].filter((suite) => suite.errors().length > 0);
  return {
    file: relative(ROOT, module.moduleId),
    kind: module.project.name,
    seconds: Math.round(collectDuration + duration) / 1000,
    passed,
    skipped: tests.length - passed - failed.length,
    failures: [
      ...brokenSuites.map((suite) => messageOf(suite.errors())),
      ...failed.map((test) => `${test.name.slice(0, 100)}: ${messageOf(test.result().errors ?? [])}`),
    ],
    missing: module.meta().missing ?? [],
  };
}

const messageOf = (errors: readonly SerializedError[]): string =>
  errors.map(({ stack, message }) => stack ?? message).join(" ");
