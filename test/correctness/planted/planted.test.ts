/**
 * The checkers are proven: planted bugs are caught, and without them the same histories are clean. CI plants a
 * sample. The release check and the soak plant all.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { extent } from "../../extent.ts";
import { fullOf } from "./brief.ts";
import { PLANTED_BUGS } from "./bugs.ts";
import { buildWorker } from "./build.ts";
import { readCatches, recordOf } from "./catches.ts";
import type { History } from "./history.ts";
import { hunt, runControl, runWithBug } from "./hunt.ts";
import { sampleOf } from "./sample.ts";
import { readSources } from "./sources.ts";
import { WorkerProcess } from "./worker-process.ts";

const CATCHES = readCatches();
const BUGS = extent({ gate: sampleOf(PLANTED_BUGS, CATCHES), release: PLANTED_BUGS, soak: PLANTED_BUGS });
/** A change of the node moves every history. A bug that its recorded seed misses gets so many others. */
const MAX_FURTHER_SEEDS = 20;

let folder: string;
let runner: WorkerProcess | undefined;
beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "kvorum-planted-"));
  runner = new WorkerProcess(await buildWorker(BUGS, readSources(), folder));
});
afterAll(() => {
  runner?.stop();
  rmSync(folder, { recursive: true });
});

/** Bugs that have recorded the same history share its control. */
const groups = new Map<string, { readonly history: History; readonly bugs: string[] }>();
for (const { name } of BUGS) {
  const history = recordOf(CATCHES, name);
  const title = `${history.scenario}, seed ${history.seed}`;
  if (!groups.has(title)) groups.set(title, { history, bugs: [] });
  groups.get(title)!.bugs.push(name);
}

describe.each([...groups])("planted bugs in %s", (_, { history, bugs }) => {
  // A hook, so that the control also runs when a filter chooses one bug.
  afterAll(() => runControl(runner!, history));

  test.each(bugs)("%s is caught", async (bug) => {
    const isCaught = (await runWithBug(runner!, bug, history)) !== null || (await searchOn(bug, history));
    expect(
      isCaught,
      `${bug} escaped its recorded seed and ${MAX_FURTHER_SEEDS} more; \`npm run planted\` searches further`,
    ).toBe(true);
  });
});

async function searchOn(bug: string, recorded: History): Promise<boolean> {
  const scenario = fullOf(recorded.scenario);
  const further = Array.from({ length: MAX_FURTHER_SEEDS + 1 }, (_, i) => i + 1)
    .filter((seed) => scenario !== recorded.scenario || seed !== recorded.seed)
    .slice(0, MAX_FURTHER_SEEDS);
  const found = await hunt(
    runner!,
    bug,
    further.map((seed) => ({ scenario, seed })),
  );
  if (found === null) return false;
  // A warning of the process is always shown, and fails no test.
  process.emitWarning(
    `planted bug ${bug}: recorded seed ${recorded.seed} missed, caught by seed ${found.seed} ` +
      `after ${further.indexOf(found.seed) + 1} more; run \`npm run planted\``,
  );
  return true;
}
