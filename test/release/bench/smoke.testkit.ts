/** Runs the programs of bench/: each has to end well and print figures, whichever. */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../src/cli/shared/launch/free-ports.ts";
import { extent } from "../../extent.ts";
import { lacks, pathOf } from "../../requirements.ts";
import { type Outcome, runInGroup } from "./process-group.testkit.ts";
import { PORT_COUNT, programOf, type Run } from "./programs.testkit.ts";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const TIMEOUT_MS = 120_000;
/** `toLocaleString` writes Infinity as ∞, and bench/turns.mjs prints an error reply as a result. */
const NOT_A_FIGURE = /NaN|undefined|Infinity|∞|\bnull\b|\[object |'ERR /;

/** Runs follow each other, so they share one range: `freePorts` never takes a port back. */
let ports: Promise<number[]> | undefined;

/** Defines the tests of one file. */
export function testRuns(runs: readonly Run[]): void {
  test("every row names a program that exists", () => {
    expect(runs.map(programOf).filter((file) => !existsSync(join(ROOT, "bench", file)))).toEqual([]);
  });

  for (const run of extent({ gate: runs.filter(({ inGate }) => inGate), soak: runs })) {
    test.skipIf(lacks(...(run.needs ?? [])))(`bench/${run.command} prints its figures`, async () => {
      const { ending, stdout, stderr, leftovers } = await start(run);
      expect(ending, `${stdout}\n${stderr}`).toBe(0);
      expect(stdout).toMatch(run.prints);
      expect(stdout.split("\n").filter((line) => NOT_A_FIGURE.test(line))).toEqual([]);
      expect(leftovers).toEqual([]);
    });
  }
}

async function start({ command, needs = [] }: Run): Promise<Outcome> {
  const words = `bench/${command}`.split(" ");
  const port = words.includes("PORT") ? (await (ports ??= freePorts(PORT_COUNT)))[0] : undefined;
  // Nodes and the command line would take variables such as KVORUM_URL for their own.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("KVORUM_")));
  if (needs.includes("chromium")) env["KVORUM_CHROMIUM"] = pathOf("chromium");
  const folder = mkdtempSync(join(tmpdir(), "kvorum-figures-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const args = words.map((word) => ({ PORT: String(port), FOLDER: folder })[word] ?? word);
  return runInGroup(args, { cwd: ROOT, env, timeoutMs: TIMEOUT_MS });
}
