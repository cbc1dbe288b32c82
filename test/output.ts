/** A test of the gate fails if it prints something that it has not announced with `expectOutput`. */
import { format } from "node:util";
import { expect, onTestFinished } from "vitest";

/**
 * Node.js prints a warning once in a process, for some only when it collects garbage, and each version has others. So
 * they are shown, but no test is blamed for them.
 */
const NODE_WARNING = /^\(node:\d+\) /;

const expected = new Set<{ readonly pattern: RegExp; hasCome: boolean }>();
const unexpected: string[] = [];
const watched = new WeakSet<object>();
let isStrict = true;

/** From here to its end, the running test has to print something that matches, and that output is not shown. */
export function expectOutput(pattern: RegExp): void {
  const expectation = { pattern, hasCome: false };
  expected.add(expectation);
  onTestFinished(() => {
    expected.delete(expectation);
    expect(expectation.hasCome, `the test has printed ${pattern}`).toBe(true);
  });
}

/**
 * Call this before each test file. Files share their processes, and what one has started may print while the next one
 * runs. So after a file that need not be quiet, output fails no test of this process.
 */
export function watchOutput(mustBeQuiet: boolean): void {
  isStrict &&= mustBeQuiet;
  unexpected.length = 0;
  watch(console, ["log", "info", "debug", "warn", "error", "trace", "dir"], format);
  for (const stream of [process.stdout, process.stderr]) watch(stream, ["write"], String);
}

/** Throws if something unexpected was printed since the last call. */
export function checkOutput(): void {
  const printed = unexpected.splice(0);
  if (printed.length > 0)
    throw new Error(`unexpected output (mend its cause, or call expectOutput):\n${printed.join("\n")}`);
}

function watch(target: object, methods: readonly string[], textOf: (...args: unknown[]) => string): void {
  if (watched.has(target)) return;
  watched.add(target);
  for (const method of methods) {
    const print = Reflect.get(target, method) as (...args: unknown[]) => unknown;
    Reflect.set(target, method, (...args: unknown[]) => record(textOf(...args)) || print.apply(target, args));
  }
}

/** Returns whether the text was expected. */
function record(text: string): boolean {
  const met = [...expected].filter(({ pattern }) => pattern.test(text));
  for (const expectation of met) expectation.hasCome = true;
  if (met.length === 0 && isStrict && text !== "" && !NODE_WARNING.test(text)) unexpected.push(text);
  return met.length > 0;
}
