/** Vitest runs this before each test file. It holds the cases that the gate runs to the rule of test/output.ts. */
import { relative, sep } from "node:path";
import { afterAll, beforeEach, expect } from "vitest";
import { extent } from "../extent.ts";
import { checkOutput, watchOutput } from "../output.ts";
import { ROOT } from "./imports.ts";
import { isInGate } from "./runs.ts";

const file = relative(ROOT, expect.getState().testPath!).replaceAll(sep, "/");
watchOutput(extent({ gate: isInGate(file), soak: false }));

// The first of these callbacks runs last, after the test's own cleaning up.
beforeEach(({ onTestFinished }) => onTestFinished(checkOutput));
afterAll(checkOutput);
