/**
 * How long it takes to roll back one of ten tenants, by `--match` and by the `--prefix` of the same keys, and how long
 * the calls of another tenant take meanwhile. Each object has a table and a timer, and both tenants are being called.
 *
 *   npm run build && node bench/tenant.mjs [--objects 50000] [--nodes 1] [--rounds 3] [--port 23730]
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { Redis } from "ioredis";
import { servedKey } from "../dist/api/objects/served.js";
import { connect, served, servedContext, table } from "../dist/entries/client.js";
import { atExit } from "./lib/cleanup.mjs";
import { Cluster, MAIN, sleep } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";

const flags = readFlags({ objects: 50_000, nodes: 1, rounds: 3, port: 23730 });
const TENANTS = 10;
const ROWS = 3;
const CALLERS = 250;
const URL = `kvorum://127.0.0.1:${flags.port}`;

class Ticket {
  /** @type {import("../dist/entries/client.js").Table<string>} */
  comments = table();

  open() {
    for (let row = 0; row < ROWS; row++) this.comment();
    servedContext().timers.set("comment", { after: 86_400_000 });
  }
  /** Returns the number of the new row. */
  comment() {
    return Number(this.comments.add("It does not work. ".repeat(5)));
  }
}

const cluster = new Cluster({ nodes: flags.nodes, port: flags.port });
await cluster.start();
const db = await connect(URL, { keyspaces: { tickets: served(Ticket) }, ensure: true, timeout: 60_000 });
/** @param {number} number */
const nameOf = (number) => `t${number % TENANTS}/${number}`;
/** @param {number} number */
const ticket = (number) => db.tickets.get(nameOf(number)).call;
const redis = new Redis(flags.port, "127.0.0.1", { enableAutoPipelining: true });
try {
  const directory = join(cluster.directory, "backups");
  await db.tickets.serve();
  await ticket(0).open();
  // Copying the first object is much quicker than calling each.
  const first = await redis.hgetallBuffer(`tickets:${servedKey(nameOf(0))}`);
  let next = 1;
  const fill = async () => {
    while (next < flags.objects) await redis.hset(`tickets:${servedKey(nameOf(next++))}`, first);
  };
  await Promise.all(Array.from({ length: CALLERS }, fill));
  await kvorum("backup", directory);
  await ticket(0).comment();
  for (let round = 0; round < flags.rounds; round++)
    for (const selection of ["--match=*:t0/*", "--prefix=tickets:served/{t0/"]) {
      const start = performance.now();
      const run = kvorum("restore", directory, "--replace", selection);
      const [own, other] = await Promise.all([slowestCall(TENANTS, run), slowestCall(1, run)]);
      const { end, stdout } = await run;
      assert.equal(await ticket(0).comment(), ROWS + 1);
      console.log(
        `${selection}: ${((end - start) / 1000).toFixed(1)} s; slowest call ${own} ms, of another tenant ${other} ms; ` +
          stdout.trim().split("\n").at(-1),
      );
    }
} finally {
  redis.disconnect();
  db.close();
  await cluster.stop();
}

/** @param {string[]} args */
async function kvorum(...args) {
  const env = { ...process.env, XDG_STATE_HOME: cluster.directory };
  const run = promisify(execFile)(process.execPath, [MAIN, ...args, "--url", URL], { env });
  atExit(() => run.child.kill("SIGKILL"));
  return { stdout: (await run).stdout, end: performance.now() };
}

/** @type {(number: number, until: Promise<object>) => Promise<number>} */
async function slowestCall(number, until) {
  let slowest = 0;
  while ((await Promise.race([until, sleep(20)])) === undefined) {
    const sent = performance.now();
    await ticket(number).comment();
    slowest = Math.max(slowest, performance.now() - sent);
  }
  return Math.round(slowest);
}
