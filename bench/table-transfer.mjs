/**
 * `kvorum export` and `import` of a served object with a large table, on three nodes. Rows have 150 bytes and one
 * index. This process serves the object, and calls it every 20 ms meanwhile. The import replaces it.
 *
 *   node bench/table-transfer.mjs [--rows 1000000] [--port 24400]
 */
import { execFile } from "node:child_process";
import { statSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { connect, served, table as tableOf } from "../dist/entries/client.js";
import { atExit } from "./lib/cleanup.mjs";
import { Cluster, MAIN, sleep } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { mib, table, times, whole } from "./lib/table.mjs";

const flags = readFlags({ rows: 1_000_000, port: 24400 });
const ROWS_PER_CALL = 1_000;
const METER = `data:text/javascript,process.on("exit", () => console.log(process.resourceUsage().maxRSS))`;

class Channel {
  /** @type {import("../dist/entries/client.js").Table<{ author: string, text: string }>} */
  messages = tableOf({ by: ["author"] });

  /** @param {number} count */
  post(count) {
    for (let at = 0; at < count; at++)
      this.messages.add({ author: `user ${at % 100}`, text: "x".repeat(120) });
  }
  async edit() {
    for (const { value } of await this.messages.by("author", "user 0").last(1))
      value.text = String(Math.random());
  }
  count() {
    return this.messages.count();
  }
}

const cluster = new Cluster({ nodes: 3, port: flags.port });
await cluster.start();
const db = await connect(cluster.url, {
  keyspaces: { channels: served(Channel, { shards: 1 }) },
  ensure: true,
});
const server = await db.channels.serve();
const channel = db.channels.get("large", { timeout: 600_000 }).call;
const file = join(cluster.directory, "objects.jsonl");

/**
 * Returns the most memory that the command took.
 *
 * @param {string[]} args
 */
async function kvorum(...args) {
  const run = promisify(execFile)(process.execPath, [
    "--import",
    METER,
    MAIN,
    ...args,
    `--address=127.0.0.1:${flags.port}`,
  ]);
  atExit(() => run.child.kill("SIGKILL"));
  return mib(1024 * Number((await run).stdout.split("\n")[1]));
}

/** @param {() => Promise<string>} work */
async function measure(work) {
  const [done, start] = [new AbortController(), performance.now()];
  let [longest, ofNode] = [0, 0];
  const calling = async () => {
    for (; !done.signal.aborted; await sleep(20)) {
      const from = performance.now();
      await channel.edit();
      longest = Math.max(longest, performance.now() - from);
      ofNode = Math.max(ofNode, ...cluster.nodes.map((node) => cluster.memory(node).own));
    }
  };
  const [ofCommand] = await Promise.all([work().finally(() => done.abort()), calling()]);
  const seconds = (performance.now() - start) / 1000;
  return { seconds, cells: [seconds.toFixed(1), whole(longest), ofCommand, mib(ofNode)] };
}

const results = {
  add: await measure(async () => {
    for (let left = flags.rows; left > 0; left -= ROWS_PER_CALL)
      await channel.post(Math.min(left, ROWS_PER_CALL));
    return "";
  }),
  export: await measure(() => kvorum("export", file)),
  import: await measure(() => kvorum("import", file, "--existing", "replace")),
};
if ((await channel.count()) !== flags.rows) throw new Error("The import has another number of rows.");
console.log(
  table(
    [
      `${whole(flags.rows)} rows`,
      "s",
      "longest call, ms",
      "command, MiB",
      "largest node, MiB",
      "time against adding",
    ],
    Object.entries(results).map(([name, { seconds, cells }]) => [
      name,
      ...cells,
      times(seconds / results.add.seconds),
    ]),
  ),
);
console.log(`The file has ${mib(statSync(file).size)} MiB.`);
await server.close();
db.close();
await cluster.stop();
