/**
 * `node bench/proxy.mjs [--seconds 1] [--rounds 3]`: `kvorum proxy` and nginx, one process each, in front of the same
 * `node:http` service, which does no work. Needs nginx and wrk. They take turns, and each figure is the median of the
 * rounds.
 *
 * `--smoke` only shows that the program works: see lib/smoke.mjs.
 */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { Cluster, MAIN, sleep } from "./lib/cluster.mjs";
import { readFlags } from "./lib/flags.mjs";
import { locate } from "./lib/peers.mjs";
import { present } from "./lib/present.mjs";
import { Processes } from "./lib/processes.mjs";
import { unlessSmoke } from "./lib/smoke.mjs";
import { ratioOf, spreadOf, table } from "./lib/table.mjs";

/** @import { Rounds } from "./lib/table.mjs" */

const { seconds, rounds, port } = readFlags({ seconds: 1, rounds: 3, port: 17710 });
/** @type {Record<string, number>} */
const ports = { direct: port + 3, nginx: port + 4, kvorum: port + 5 };
const KEYS = 1000;
const ALL_LOADS = [
  { name: "GET 100 B", connections: 1, size: 100, body: 0 },
  { name: "GET 100 B", connections: 32, size: 100, body: 0 },
  { name: "POST 1 KiB", connections: 32, size: 100, body: 1024 },
  { name: "GET 64 KiB", connections: 32, size: 65_536, body: 0 },
];
/** wrk runs for a second at least, so `--smoke` takes one load only. */
const LOADS = unlessSmoke(
  ALL_LOADS,
  ALL_LOADS.filter(({ body }) => body > 0),
);

const SERVICE = `
const bytes = Buffer.alloc(65536, "x");
require("node:http").createServer((request, response) => {
  request.resume().on("end", () => response.end(bytes.subarray(0, Number(request.url.split("?")[1] ?? 0))));
}).listen(${ports.direct}, "127.0.0.1");`;

const NGINX = `
daemon off; master_process off; pid nginx.pid;
events {}
http {
  access_log off; keepalive_requests 100000000;
  ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${kind};`).join(" ")}
  upstream service { hash $key consistent; server 127.0.0.1:${ports.direct}; keepalive 64; keepalive_requests 100000000; }
  server {
    listen 127.0.0.1:${ports.nginx};
    location ~ ^/rooms/(?<key>[^/]+) {
      proxy_pass http://service; proxy_http_version 1.1; proxy_buffer_size 64k; proxy_buffers 8 64k;
      proxy_set_header Connection ""; proxy_set_header Host $http_host; proxy_set_header X-Forwarded-Host $http_host;
      proxy_set_header X-Forwarded-For $remote_addr; proxy_set_header X-Forwarded-Proto $scheme;
    }
  }
}`;

const WRK = `
local requests, at = {}, 0
function init(args)
  local body = args[2] ~= "0" and string.rep("x", tonumber(args[2])) or nil
  for i = 1, ${KEYS} do requests[i] = wrk.format(body and "POST" or "GET", "/rooms/" .. i .. "?" .. args[1], nil, body) end
end
function request() at = at % ${KEYS} + 1; return requests[at] end
function done(all, latency)
  local e = all.errors
  print(all.requests, all.duration, latency:percentile(50), latency:percentile(99), e.connect + e.read + e.write + e.status + e.timeout)
end`;

const cluster = new Cluster({ nodes: 1, port });
/** @type {Record<string, Processes>} */
const processes = { direct: new Processes(), nginx: new Processes(), kvorum: new Processes() };
/** @param {string} way */
const urlOf = (way) => `http://127.0.0.1:${ports[way]}`;

/** @type {(name: string, content: string) => string} */
function file(name, content) {
  writeFileSync(join(cluster.directory, name), content);
  return join(cluster.directory, name);
}

/** @type {(way: string, command: string[]) => Promise<void>} */
async function start(way, command) {
  processes[way].start(() => [command]);
  for (let tries = 0; !(await fetch(`${urlOf(way)}/rooms/1`).catch(() => null))?.ok; tries++) {
    if (tries === 200) throw new Error(`${way} does not answer: ${processes[way].output()}`);
    await sleep(100);
  }
}

/**
 * @param {string} way
 * @param {(typeof LOADS)[number]} load
 */
async function measure(way, { connections, size, body }) {
  const before = processes[way].cpu();
  const args = [
    "-t1",
    `-c${connections}`,
    `-d${seconds}`,
    "-s",
    file("load.lua", WRK),
    urlOf(way),
    "--",
    size,
    body,
  ];
  const { stdout } = await promisify(execFile)("wrk", args.map(String));
  const [count, micros, p50, p99, errors] = present(stdout.trim().split("\n").at(-1)).split("\t").map(Number);
  if (errors !== 0) throw new Error(`${way}: ${stdout}`);
  return { count, p50, p99, rate: (1e6 * count) / micros, cpu: (processes[way].cpu() - before) / count };
}

try {
  await cluster.start();
  await start("direct", [process.execPath, "-e", SERVICE]);
  await start("nginx", [
    locate("nginx") ?? "nginx",
    "-e",
    "stderr",
    "-p",
    cluster.directory,
    "-c",
    file("nginx.conf", NGINX),
  ]);
  const flags = `--key path:/rooms/:key --listen ${ports.kvorum} --backend ${urlOf("direct")} --url 127.0.0.1:${port + 1}`;
  await start("kvorum", [process.execPath, MAIN, "proxy", "rooms", ...flags.split(" ")]);
  // Assigns the keys, and warms up the compilers.
  for (let count = 0; count < unlessSmoke(100_000, 1);)
    for (const load of LOADS.filter(({ connections }) => connections > 1))
      count += (await measure("kvorum", load)).count;
  const rows = [];
  for (const load of LOADS) {
    /** @type {Record<string, Rounds>} */
    const runs = { direct: [], nginx: [], kvorum: [] };
    for (let round = 0; round < rounds; round++)
      for (const way of Object.keys(runs)) runs[way].push(await measure(way, load));
    for (const way of Object.keys(runs)) {
      const figures = ["p50", "p99", "rate", "cpu"].map((figure) => spreadOf(runs[way], figure, Math.round));
      rows.push([load.name, load.connections, way, ...figures, ratioOf(runs[way], runs.nginx, "p50")]);
    }
  }
  console.log(
    table(["", "connections", "", "p50, µs", "p99, µs", "per second", "own CPU, µs", "p50 / nginx"], rows),
  );
} finally {
  for (const each of Object.values(processes).toReversed()) await each.stop();
  await cluster.stop();
}
