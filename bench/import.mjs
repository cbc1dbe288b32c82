/**
 * `kvorum import` and `export` between a local Redis and a cluster, check and comparison included. Nine keys in ten
 * are strings of 100 bytes, the rest hashes of five fields; one in five expires.
 *
 *   npm run build && node bench/import.mjs [--keys 50000] [--nodes 3] [--only live] [--no-compare] [--early] [--port 24900]
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { atExit } from "./lib/cleanup.mjs";
import { Cluster, MAIN } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";

const METER = `data:text/javascript,process.on("exit", () => console.log(JSON.stringify(process.resourceUsage())))`;
const FILL = `for i = 1, tonumber(ARGV[1]) do
  local key = 'key:' .. i
  if i % 10 == 0 then redis.call('HSET', key, 'a', i, 'b', key, 'c', i, 'd', key, 'e', i)
  else redis.call('SET', key, string.rep(redis.sha1hex(key), 3):sub(1, 100)) end
  if i % 5 == 0 then redis.call('EXPIRE', key, 86400) end
end`;

const flags = readFlags({ keys: 50_000, nodes: 3, only: "", port: 24900, compare: true, early: false });
const { port } = flags;
const redisPort = String(port - 1);
const url = `redis://127.0.0.1:${redisPort}`;
const cluster = new Cluster({ nodes: flags.nodes, port });
/** @type {(at: number | string, ...words: string[]) => void} */
const tell = (at, ...words) => execFileSync("redis-cli", ["-e", "-p", String(at), ...words]);

/**
 * @param {string} program
 * @param {string[]} args
 */
function start(program, args) {
  const child = spawn(program, args, { cwd: cluster.directory });
  atExit(() => child.kill("SIGKILL"));
  return child;
}

/** @type {(title: string, args: string[], onProgress?: (text: string) => void) => Promise<void>} */
async function measure(title, args, onProgress = () => {}) {
  const [from, before] = [performance.now(), cluster.cpuOfAll().all];
  const child = start(process.execPath, ["--import", METER, MAIN, ...args, `--address=127.0.0.1:${port}`]);
  let [out, err] = ["", ""];
  child.stdout.on("data", (text) => (out += text));
  child.stderr.on("data", (text) => onProgress((err += text)));
  if ((await once(child, "close"))[0] !== 0) throw new Error(err);
  const [summary, usage] = out.split("\n");
  const { userCPUTime, systemCPUTime, maxRSS } = JSON.parse(usage);
  const [seconds, cpu] = [(performance.now() - from) / 1e3, (userCPUTime + systemCPUTime) / 1e6];
  const nodes = (cluster.cpuOfAll().all - before) / 1e6;
  console.log(
    `${title.padEnd(18)} ${seconds.toFixed(1)} s; the tool: ${cpu.toFixed(1)} CPU-s, ${maxRSS >> 10} MiB; the nodes: ${nodes.toFixed(1)} CPU-s; ${summary}`,
  );
}

const redis = start("redis-server", [
  "--port",
  redisPort,
  "--bind",
  "127.0.0.1",
  "--save",
  "",
  "--notify-keyspace-events",
  "EA",
]);
await cluster.start();
if (redis.exitCode !== null) throw new Error(`redis-server did not start on port ${redisPort}`);
tell(redisPort, "EVAL", FILL, "0", String(flags.keys));

const choices = [...(flags.compare ? [] : ["--no-compare"]), ...(flags.early ? ["--early-expiry"] : [])];
/** @type {Promise<void> | undefined} */
let switching;
await measure("live, with switch", ["import", url, "--live", ...choices], (text) => {
  if (text.includes("following changes")) switching ??= measure("the switch alone", ["import", "--switch"]);
});
await switching;
if (flags.only !== "live") {
  tell(redisPort, "SAVE");
  tell(redisPort, "FLUSHALL");
  await measure("to Redis", ["export", url]);
  await measure("to keys.jsonl", ["export", "keys.jsonl"]);
  for (const file of ["dump.rdb", "keys.jsonl"]) {
    tell(port, "FLUSHALL");
    await measure(`from ${file}`, ["import", join(cluster.directory, file)]);
  }
}
redis.kill();
await cluster.stop();
