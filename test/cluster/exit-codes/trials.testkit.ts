/** Runs rows under each fault. */
import { equal, notEqual } from "node:assert/strict";
import { mkdirSync, readFileSync, truncateSync } from "node:fs";
import { Readable } from "node:stream";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { extent } from "../../extent.ts";
import { type Harm, interfere } from "./interference.testkit.ts";
import { type Row, titleOf, type Trial } from "./row.testkit.ts";
import { Stage } from "./stage.testkit.ts";

type Fault =
  | { readonly type: "none" | "missing node" | "unwritable file" | "broken pipe" }
  | { readonly type: "request"; readonly after: number; readonly harm: Harm }
  | { readonly type: "early end"; readonly at: keyof typeof ENDS };

const ENDS = {
  "the middle": (input: Buffer): number => input.length >> 1,
  "the last line": (input: Buffer): number => input.lastIndexOf("\n", -2) + 1 || input.length >> 2,
  "the last bytes": (input: Buffer): number => input.length - 3,
};

/** Registers the tests of rows that share a cluster. */
export function testRows(rows: readonly Row[]): void {
  let stage: Stage;
  const titled = (some: readonly Row[]) => some.map((row) => [titleOf(row), row] as const);
  beforeAll(async () => void (stage = await Stage.start()));
  afterAll(() => stage.end());

  describe("exit code 0 means a whole result", () => {
    test.each(titled(rows))("after a refusal, or with input cut short: %s", async (_, row) => {
      const { trial, requests } = await check(stage, row, { type: "none" });
      const faults = faultsOf(row, trial, requests.length);
      const isRefused = requests.length > 0 || trial.writes !== undefined;
      const isCut = requests.length > 0 || (trial.stdin ?? trial.reads) !== undefined;
      expect({ refusal: !isRefused, cut: !isCut }, "the faults for which the row must give a reason").toEqual(
        {
          refusal: row.spared?.refusal !== undefined,
          cut: row.spared?.cut !== undefined,
        },
      );
      for (const fault of faults) await check(stage, row, fault);
    });

    describe("with a node missing", () => {
      beforeAll(() => stage.loseNode());
      test.each(titled(rows.filter(({ spared }) => spared?.missingNode === undefined)))(
        "%s",
        async (_, row) => {
          await check(stage, row, { type: "missing node" });
        },
      );
    });
  });
}

function faultsOf(row: Row, { stdin, reads, writes }: Trial, requests: number): Fault[] {
  const all = Array.from({ length: requests }, (_, at) => at);
  const few = row.isSlow ? [requests >> 1] : [0, requests >> 1, requests - 1];
  const points = extent({ gate: all.filter((at) => few.includes(at)), soak: all });
  const faults = points.flatMap((after): Fault[] => [
    { type: "request", after, harm: "refused" },
    { type: "request", after, harm: "cut short" },
  ]);
  if (writes !== undefined) faults.push({ type: "unwritable file" });
  if (stdin !== undefined) faults.push({ type: "broken pipe" });
  if ((stdin ?? reads) !== undefined && row.spared?.earlyEnd === undefined)
    for (const at of Object.keys(ENDS) as (keyof typeof ENDS)[]) faults.push({ type: "early end", at });
  return faults;
}

let trials = 0;

async function check(stage: Stage, row: Row, fault: Fault) {
  const name = `t${++trials}x`;
  try {
    const trial = await row.prepare(stage, name);
    if (fault.type === "none") equal(await trial.isWhole(), row.idle !== undefined, "whole beforehand");
    if (fault.type === "unwritable file") mkdirSync(trial.writes!, { recursive: true });
    if (fault.type === "early end" && trial.reads !== undefined)
      truncateSync(trial.reads, ENDS[fault.at](readFileSync(trial.reads)));
    const line = `${row.command} ${trial.args}`.trim();
    const running = stage.cluster.nodes.filter(({ isRunning }) => isRunning);
    const { result, requests } = await interfere(
      {
        http: trial.otherPort === undefined ? running.map(({ ports }) => ports.http) : [trial.otherPort],
        resp: running.map(({ ports }) => ports.resp),
      },
      { counted: row.harms ?? /^(?!GET \/)/, ...(fault.type === "request" && { fault }) },
      () => stage.run(line, { stdin: Readable.from(piped(Buffer.from(trial.stdin ?? ""), fault)) }),
    );
    const harmed = fault.type === "request" ? requests[fault.after] : undefined;
    const story = `kvorum ${line} with ${JSON.stringify({ ...fault, harmed })} printed:\n${result.text}\n`;
    // Otherwise a command that always fails would pass.
    if (fault.type === "none") equal(result.code, 0, story);
    if (row.idle !== undefined && harmed !== undefined) notEqual(result.code, 0, story);
    if (result.code === 0) equal(await trial.isWhole(), true, `exit code 0 without a whole result: ${story}`);
    return { trial, requests };
  } finally {
    await stage.endTrial();
    if ((await stage.keyspace(name)) !== undefined) await stage.ok(`keyspace drop ${name} --yes`);
  }
}

async function* piped(input: Buffer, fault: Fault): AsyncGenerator<Buffer> {
  if (fault.type === "broken pipe") {
    yield input.subarray(0, ENDS["the middle"](input));
    throw Object.assign(new Error("read EIO"), { code: "EIO" });
  }
  yield fault.type === "early end" ? input.subarray(0, ENDS[fault.at](input)) : input;
}
