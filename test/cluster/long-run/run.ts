/** Runs a light, steady load for hours, samples the processes, and then checks the data. */
import { appendFileSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Command, InvalidArgumentError } from "commander";
import { whyNoControlGroups } from "../../control-group.testkit.ts";
import type { Counts } from "../year/counts.testkit.ts";
import { BACKUPS, Cluster, MEASURED, NODE_MEMORY_BYTES } from "./cluster.ts";
import { compare, type Row } from "./comparison.ts";

function positive(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError("It must be a positive whole number.");
  return Number(text);
}

const command = new Command("npm run long-run --")
  .option("--minutes <count>", "how long the load runs", positive, 120)
  .option("--pace <ms>", "from one round of the load to the next", positive, 3000)
  .option("--port <port>", "the first of 32 free ports on loopback", positive, 7700)
  .parse();
const { minutes, pace, port } = command.opts<{ minutes: number; pace: number; port: number }>();
const obstacle = whyNoControlGroups({ memoryBytes: NODE_MEMORY_BYTES });
if (obstacle !== null)
  command.error(`error: cannot make a control group (${obstacle}).\nThe run needs Linux, and usually root.`, {
    exitCode: 2,
  });

/** Half an hour, or a quarter of a shorter run. Every period has the same work. */
const periodMs = Math.min(30, minutes / 4) * 60_000;
const sampleMs = periodMs / 30;
const endMs = minutes * 60_000;
const folder = mkdtempSync(join(tmpdir(), "kvorum-long-run-"));
const cluster = new Cluster(folder, port);
const samples: Counts[] = [];
const [tried, succeeded]: [Counts, Counts] = [{}, {}];
const stopping = new AbortController();
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => stopping.abort());
let began = 0;

const elapsedMs = (): number => performance.now() - began;
const total = (counts: Counts): number => Object.values(counts).reduce((sum, count) => sum + count, 0);
const say = (text: string): void => console.log(`minute ${(elapsedMs() / 60_000).toFixed(1)}: ${text}`);

/** A failure is counted and printed, and the run goes on. */
async function attempt(kind: string, work: () => Promise<unknown>): Promise<void> {
  tried[kind] = (tried[kind] ?? 0) + 1;
  try {
    await work();
    succeeded[kind] = (succeeded[kind] ?? 0) + 1;
  } catch (error) {
    say(`${kind} failed: ${(error as Error).message.split("\n")[0]}`);
  }
}

/** Works at fixed times until the run ends. Turns that pass during slow work are skipped. */
async function every(
  intervalMs: number,
  firstMs: number,
  work: (turn: number) => Promise<unknown>,
): Promise<void> {
  for (let turn = 0; firstMs + turn * intervalMs <= endMs;) {
    await sleep(Math.max(0, firstMs + turn * intervalMs - elapsedMs()), null, { signal: stopping.signal });
    await work(turn);
    turn = Math.max(turn + 1, Math.ceil((elapsedMs() - firstMs) / intervalMs));
  }
}

async function sample(turn: number): Promise<void> {
  const counts = await cluster.measure(turn % 5 === 0);
  samples.push({ dueMs: turn * sampleMs, actions: total(succeeded), ...counts });
  appendFileSync(join(folder, "samples.jsonl"), `${JSON.stringify(samples.at(-1))}\n`);
}

/** A count must include every request that succeeded, and may include those that failed. */
async function checkData(): Promise<void> {
  for (const [kinds, count] of Object.entries(await cluster.load<Counts>("check"))) {
    const [least, most] = [succeeded, tried].map((counts) =>
      kinds.split(" ").reduce((sum, kind) => sum + (counts[kind] ?? 0), 0),
    );
    if (!(count >= least! && count <= most!))
      throw new Error(`${kinds}: counted ${count}, not ${least} to ${most}`);
  }
  await cluster.kvorum("verify");
  await cluster.kvorum("backup", "verify", BACKUPS);
}

async function runLoad(): Promise<void> {
  const kinds = await cluster.load<string[]>("kinds");
  const backUp = (): Promise<void> => cluster.kvorum("backup", BACKUPS, "--keep=2");
  began = performance.now();
  await Promise.all([
    ...kinds.map((kind) => every(pace, 0, () => attempt(kind, () => cluster.load("churn", kind)))),
    every(periodMs / 15, sampleMs / 2, () => attempt("deploy", () => cluster.load("deploy", periodMs))),
    every(periodMs, periodMs / 2, () => attempt("backup", backUp)),
    every(endMs, periodMs / 4, () => cluster.restart("n3")),
    every(sampleMs, 0, sample),
  ]);
}

/** Prints the comparison, and returns what is wrong. */
function report(): string[] {
  const rows = compare(samples, MEASURED, periodMs, endMs);
  const span = (fromMs: number): string => `minutes ${fromMs / 60_000} to ${(fromMs + periodMs) / 60_000}`;
  const cells = ({ second, last }: Row): Counts => ({
    [span(periodMs)]: Number(second.toFixed(1)),
    [span(endMs - periodMs)]: Number(last.toFixed(1)),
  });
  console.table(Object.fromEntries(rows.map((row) => [row.figure, cells(row)])));
  const terms = samples.flatMap((each) => each["terms"] ?? []);
  console.log(`${total(tried) - total(succeeded)} of ${total(tried)} actions failed.`);
  console.log(`The groups held ${terms.at(-1)! - terms[0]!} elections, including those of the restart.`);
  return [...cluster.ended(), ...rows.filter((row) => row.hasGrown).map((row) => `${row.figure} has grown`)];
}

try {
  console.log(`Samples and logs are in ${folder}`);
  await cluster.start();
  await runLoad();
  const problems = report();
  for (const problem of problems) console.log(problem);
  await checkData();
  console.log("The data is correct.");
  process.exitCode = problems.length === 0 ? 0 : 1;
} catch (error) {
  console.error(stopping.signal.aborted ? "Interrupted." : error);
  process.exitCode = 1;
} finally {
  stopping.abort();
  await cluster.end();
  if (process.exitCode === 0) cluster.removeData();
}
