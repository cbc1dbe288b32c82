/**
 * Measures the tables of docs/reference/performance.md, and writes them, the chart and the README's summary.
 *
 *   npm run bench -- [SECTION …] [--out FOLDER] [--keep] [--smoke]
 *
 * A section is written as soon as it is measured. If one fails, the others still run, and the exit code is 1.
 * `--out` writes copies of the files to another folder. `--smoke` needs it, since its figures mean nothing.
 * `--keep` leaves the tables of another machine or version in place, and names the setup below each new one.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { ensure, fail, ROOT } from "../scripts/ensure.mjs";
import { atExit } from "./lib/cleanup.mjs";
import { describeMachine, syncMicroseconds, untilQuiet } from "./lib/machine.mjs";
import { PEERS, requirePeers } from "./lib/peers.mjs";
import { IS_SMOKE } from "./lib/smoke.mjs";
import { milliseconds } from "./lib/table.mjs";

const SHORT = "--rounds 1 --seconds 0.1";
/**
 * Each benchmark prints its table in Markdown. `minutes` is its usual time on two slow cores.
 * @type {Record<string, { command: string, minutes: number, smoke: string, peers?: string[] }>}
 */
const SECTIONS = {
  peers: { command: "peers.mjs", minutes: 15, smoke: SHORT, peers: Object.keys(PEERS) },
  objects: { command: "cold-objects.mjs", minutes: 4, smoke: SHORT, peers: ["postgres"] },
  queues: { command: "queues.mjs", minutes: 2, smoke: SHORT, peers: ["redis"] },
  failover: { command: "failover.mjs", minutes: 1, smoke: "1 2" },
  slow: { command: "failover.mjs --slow", minutes: 4, smoke: "--only SIGTERM", peers: ["etcd"] },
  owners: { command: "objects.mjs --only failover --objects 1000 --rounds 5", minutes: 1, smoke: SHORT },
  deploys: { command: "gateway.mjs --only deploys", minutes: 1, smoke: "--rounds 1" },
  protocols: { command: "protocols.mjs", minutes: 7, smoke: SHORT },
  regions: { command: "wide-area.mjs", minutes: 2, smoke: "--rounds 1 --seconds 1 --delay 15" },
  bulk: { command: "bulk.mjs", minutes: 6, smoke: "--keys 1000" },
  size: { command: "scale.mjs", minutes: 7, smoke: `${SHORT} --keys 2000` },
};
const [PAGE, CHART, README] = [
  "docs/reference/performance.md",
  "docs/reference/performance.svg",
  "README.md",
];

/** @param {string} name */
async function measure(name) {
  const { command, minutes, smoke } = SECTIONS[name];
  const args = `bench/${command}${IS_SMOKE ? ` --smoke ${smoke}` : ""}`.split(" ");
  if (flags.port !== undefined) args.push("--port", flags.port);
  const timeout = (2 * minutes + 3) * 60_000;
  const child = spawn(process.execPath, args, { cwd: ROOT, stdio: ["ignore", "pipe", "inherit"], timeout });
  atExit(() => child.kill());
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (text) => (output += text));
  const [code, signal] = await once(child, "close");
  console.log(output);
  if (code !== 0) throw new Error(child.killed ? "it took too long" : `it ended with ${code ?? signal}`);
  const table = /^(\|.*\n)+/m.exec(output)?.[0];
  if (table === undefined || /NaN|undefined|∞/.test(table)) throw new Error("its table lacks figures");
  return table;
}

/** @type {(name: string, table: string) => void} */
function publish(name, table) {
  let page = readFileSync(join(out, PAGE), "utf8");
  // A table with its own setup may name this one too, so only the page's counts.
  const isOtherSetup = !page.includes(`<!-- bench: machine -->\n\n${setup}`);
  if (isOtherSetup && !flags.keep) {
    // Figures of different machines or versions must not stand side by side.
    for (const other of Object.keys(SECTIONS)) page = withBlock(page, other, "");
    page = withBlock(
      page,
      "machine",
      `${setup}- **Disk:** syncs a small write in ${milliseconds(sync)} ms.\n`,
    );
  }
  page = withBlock(
    page,
    name,
    isOtherSetup && flags.keep ? `${table}\nThis table has its own setup:\n\n${setup}` : table,
  );
  writeFileSync(join(out, PAGE), page);
  writeFileSync(join(out, CHART), comparisonPlot(page));
  writeFileSync(join(out, README), readmeWithFigures(page, readFileSync(join(out, README), "utf8")));
}

ensure();
// This module imports the build, which may not have existed until now.
const { readFlags } = await import("./lib/flags.mjs");
const flags = readFlags({ out: ROOT, keep: false, port: undefined, positionals: [] });
const out = resolve(flags.out);
const names = flags.positionals.length > 0 ? flags.positionals : Object.keys(SECTIONS);
for (const name of names)
  if (!Object.hasOwn(SECTIONS, name))
    fail(`there is no section "${name}"`, `Choose from: ${Object.keys(SECTIONS).join(" ")}`);
if (IS_SMOKE && out === ROOT) fail("figures of --smoke are not published", "Name another folder with --out.");
requirePeers(names.flatMap((name) => SECTIONS[name].peers ?? []));
if (names.includes("queues")) (await import("./lib/job-queues.mjs")).ecosystemPackages();
const { comparisonPlot, readmeWithFigures, withBlock } = await import("../scripts/pages/performance.ts");
const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
const setup = `- **Software:** Kvorum ${version} on Node.js ${process.versions.node}.\n- **Machine:** ${describeMachine()}.\n`;
const sync = syncMicroseconds();
if (out !== ROOT)
  for (const file of [PAGE, README]) cpSync(join(ROOT, file), join(out, file), { force: false });

const failed = [];
for (const name of names) {
  console.log(`${name}: about ${SECTIONS[name].minutes} min`);
  if (!IS_SMOKE && !(await untilQuiet())) console.error("warning: other work keeps this machine busy");
  const began = performance.now();
  try {
    publish(name, await measure(name));
    console.log(`${name}: written after ${((performance.now() - began) / 60_000).toFixed(1)} min\n`);
  } catch (error) {
    console.error(`${name} FAILED: ${error instanceof Error ? error.message : error}\n`);
    failed.push(name);
  }
}
if (failed.length > 0)
  fail(`these sections have failed: ${failed.join(" ")}`, "Name them to run them again.");
