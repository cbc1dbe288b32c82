/**
 * The last lines of a run of tests: what was slowest, what was skipped and what failed, whose details have scrolled
 * away by then.
 *
 * @typedef {import("../test/runner/reporter.ts").FileResult} FileResult
 * @typedef {object} Step
 * @property {string} name
 * @property {number} seconds
 * @property {boolean} ok
 * @property {readonly FileResult[]} [files] Of a step that runs tests; empty if vitest ended without results.
 * @property {readonly string[]} [errors] Outside of all tests.
 * @property {string} [repeat] The command that runs the step again.
 */

const SLOWEST = 5;
const MAX_FAILURE_CHARACTERS = 400;

/**
 * @param {readonly Step[]} steps
 * @param {{ root: string, skipsFail: boolean }} settings With `skipsFail`, skipped tests are failures.
 * @returns {{ lines: string[], failed: number }} The last line is exactly `N passed, N failed`, and `, N skipped` if there are any.
 */
export function summarize(steps, { root, skipsFail }) {
  const files = steps.flatMap((step) => step.files ?? []);
  const missing = missingLines(files);
  const failures = [
    ...steps.flatMap(failuresOf),
    ...(skipsFail ? [...missing, ...unexplainedSkips(files)] : []),
  ].map(
    (text) =>
      `failed: ${text.replaceAll(`${root}/`, "").replace(/\s+/g, " ").slice(0, MAX_FAILURE_CHARACTERS)}`,
  );
  const passed = steps.filter((step) => step.ok && step.files === undefined).length + sum(files, "passed");
  const skipped = sum(files, "skipped");
  const lines = [
    ...slowestLines(steps, files),
    ...(skipsFail ? [] : missing.map((line) => `skipped: ${line}`)),
    ...(missing.length > 0
      ? ["On Debian, ./scripts/debian-packages.sh installs the programs that tests need."]
      : []),
    ...failures,
    ...steps
      .filter((step) => step.repeat !== undefined)
      .map((step) => `To repeat ${step.name}: ${step.repeat}`),
    `${passed} passed, ${failures.length} failed${skipped > 0 ? `, ${skipped} skipped` : ""}`,
  ];
  return { lines, failed: failures.length };
}

/** @type {(step: Step) => string[]} */
function failuresOf({ name, ok, files, errors = [] }) {
  if (files === undefined) return ok ? [] : [name];
  const named = [
    ...files.flatMap(({ file, failures }) => failures.map((failure) => `${file} > ${failure}`)),
    ...errors.map((error) => `outside of all tests: ${error}`),
  ];
  if (named.length > 0) return named;
  if (!files.some(({ passed, missing }) => passed > 0 || missing.length > 0))
    return [`${name}: no test has run`];
  return ok ? [] : [name];
}

/** @type {(files: readonly FileResult[]) => string[]} */
function unexplainedSkips(files) {
  return files
    .filter(({ skipped, missing, failures }) => skipped > 0 && missing.length === 0 && failures.length === 0)
    .map(({ file, skipped }) => `${file} skips ${skipped} tests, and names nothing that they lack`);
}

/** @type {(files: readonly FileResult[]) => string[]} */
function missingLines(files) {
  return [...new Set(files.flatMap((file) => file.missing))].map((what) => {
    const lacking = files.filter((file) => file.missing.includes(what));
    const names = [...new Set(lacking.map(({ file }) => file))].join(", ");
    return `${sum(lacking, "skipped")} tests lack ${what}: ${names}`;
  });
}

/** @type {(steps: readonly Step[], files: readonly FileResult[]) => string[]} */
function slowestLines(steps, files) {
  /** @type {(seconds: number, name: string) => string} */
  const row = (seconds, name) => `${seconds.toFixed(1).padStart(8)} s  ${name}`;
  const slowest = files.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST);
  return [
    "Steps:",
    ...steps.map(({ seconds, name }) => row(seconds, name)),
    ...(slowest.length > 0 ? ["The slowest files:"] : []),
    ...slowest.map(({ seconds, file, kind }) => row(seconds, `${file} (${kind})`)),
  ];
}

/** @type {(files: readonly FileResult[], count: "passed" | "skipped") => number} */
const sum = (files, count) => files.reduce((total, file) => total + file[count], 0);
