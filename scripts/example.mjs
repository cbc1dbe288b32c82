/**
 * `npm run example NAME`: makes the clone ready, compiles the examples, starts a cluster of three nodes on free ports
 * (unless KVORUM_URL names one, or the example brings its own), then the example, with what else is said. PORT is the
 * first port of the site, else a free one; KVORUM_EXAMPLE_DIR is where the cluster's data is, else
 * examples/.kvorum/NAME.
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ensure, fail, ROOT } from "./ensure.mjs";
import { toolCommand } from "./programs.mjs";

const SITES = [0, 1, 2];
const DATA = join(ROOT, "examples/.kvorum");

const examples = readdirSync(join(ROOT, "examples")).filter((name) =>
  existsSync(join(ROOT, "examples", name, "main.ts")),
);
const [name, ...rest] = process.argv.slice(2);
if (name === undefined || !examples.includes(name))
  fail(
    `there is no example ${name ?? "without a name"}`,
    `Run one of them: npm run example ${examples.join(" | ")}.`,
  );

ensure();
const { isFree } = await import("../dist/cli/shared/launch/free-ports.js");
const { HOST, nodeLayout } = await import("../dist/cli/shared/launch/layout.js");
if (process.env.PORT !== undefined) {
  const { PORT } = process.env;
  if (!/^\d+$/.test(PORT) || Number(PORT) > 65_535)
    fail(`PORT is "${PORT}", which is no port`, "Set it to a number up to 65535, or unset it.");
  if (!(await isFree(Number(PORT)))) fail(`the port ${PORT} is in use`, "Set PORT to another, or unset it.");
}
const tsc = toolCommand(ROOT, "tsc", ["-p", "tsconfig.examples.json"]);
if (spawnSync(...tsc, { cwd: ROOT, stdio: "inherit" }).status !== 0)
  fail("the examples do not compile", "The compiler's lines above say where.");

/** @type {import("node:child_process").ChildProcess[]} */
const children = [];
let ending = false;
for (const signal of ["SIGTERM", "SIGHUP"]) process.on(signal, () => end());
process.on("SIGINT", () => {
  // On Windows, Ctrl-C has reached the children too, and `kill` would cut their graceful stop short.
  if (process.platform === "win32") children.length = 0;
  void end();
});

// An example with a cluster of its own starts it itself.
const bringsCluster = existsSync(join(ROOT, "examples", name, "cluster.ts"));
const directory = process.env.KVORUM_EXAMPLE_DIR ?? join(DATA, name);
const given = namedCluster();
const startsCluster = given === undefined && !bringsCluster;
const url = startsCluster ? await startCluster() : given;
const port =
  process.env.PORT ??
  String(await firstFree([8080, 8180, 8280, 8380], (first) => SITES.map((site) => first + site)));
const site = start(join(ROOT, `examples/dist/${name}/main.js`), rest, {
  PORT: port,
  // For an example that kills nodes with `kvorum dev`.
  EXAMPLE_CLUSTER_DIR: startsCluster ? directory : undefined,
  ...(url === undefined ? {} : { KVORUM_URL: url }),
});
site.on("exit", (code) => end(code ?? 1));

/** The typed client takes kvorum://host:port; the command line finds that out from any port of a node. */
function namedCluster() {
  const named = (process.env.KVORUM_URL ?? "").trim();
  if (named === "" || /^kvorums?:/.test(named)) return named === "" ? undefined : named;
  const words = [join(ROOT, "dist/cli/main.js"), "exec", "kvorum", "status"];
  const { status, stdout, stderr } = spawnSync(process.execPath, words, { encoding: "utf8" });
  if (status !== 0)
    fail(`the cluster of KVORUM_URL is not there: ${stderr.trim()}`, "Correct or unset KVORUM_URL.");
  /** @type {{ nodes: { resp: string }[] }} */
  const { nodes } = JSON.parse(stdout);
  const hosts = nodes.map(({ resp }) => resp);
  const [, login = ""] = /^[a-z]+:\/\/([^@/]*@)/i.exec(named) ?? [];
  return `${/^(https|rediss):/i.test(named) ? "kvorums" : "kvorum"}://${login}${hosts.join(",")}`;
}

/** Its data stays, with the ports that its nodes know of each other. */
async function startCluster() {
  /** @param {number} first */
  const nodesAt = (first) => [1, 2, 3].map((number) => nodeLayout(number, first, directory));
  /** @param {number} first */
  const portsAt = (first) => nodesAt(first).flatMap(({ resp, http, peer }) => [resp, http, peer]);
  // Prefer ports that no other example's data has, so that the examples can later run side by side.
  const taken = examples.map((other) => basePortIn(join(DATA, other)));
  const firsts = [7610, 7710, 7810, 7910].sort(
    (a, b) => Number(taken.includes(a)) - Number(taken.includes(b)),
  );
  const base = basePortIn(directory) ?? (await firstFree(firsts, portsAt));
  const nodes = nodesAt(base);
  console.log(`starting a cluster of three nodes (data in ${directory}) …`);
  const args = ["dev", "--nodes", "3", "--dir", directory, "--base-port", String(base)];
  // Ctrl-C would otherwise stop the cluster while the site still needs it to hand its objects over.
  const isDetached = process.platform !== "win32";
  const cluster = start(join(ROOT, "dist/cli/main.js"), args, {}, isDetached);
  let ended = false;
  cluster.on("exit", (code) => {
    ended = true;
    void end(code ?? 1);
  });
  // However long it takes: it says itself what it waits for.
  while (!(await isReady(nodes[0].http))) {
    if (ended) fail("the cluster did not start", "Its own lines above say why.");
    await new Promise((done) => void setTimeout(done, 200));
  }
  return `kvorum://${nodes.map(({ resp }) => `${HOST}:${resp}`).join(",")}`;
}

/** @type {(folder: string) => number | undefined} */
function basePortIn(folder) {
  const marker = join(folder, "kvorum-dev.json");
  return existsSync(marker) ? JSON.parse(readFileSync(marker, "utf8")).basePort : undefined;
}

/** @param {number} httpPort */
async function isReady(httpPort) {
  try {
    const response = await fetch(`http://${HOST}:${httpPort}/v1/status`, {
      signal: AbortSignal.timeout(10_000),
    });
    return /** @type {{ ready?: boolean }} */ (await response.json()).ready === true;
  } catch {
    // It does not listen yet.
    return false;
  }
}

/**
 * @param {string} file
 * @param {string[]} args
 */
function start(file, args, environment = {}, detached = false) {
  const child = spawn(process.execPath, [file, ...args], {
    cwd: ROOT,
    env: { ...process.env, ...environment },
    stdio: ["ignore", "inherit", "inherit"],
    detached,
  });
  children.push(child);
  return child;
}

/** The site first, then the cluster. */
async function end(code = 0) {
  if (ending) return;
  ending = true;
  process.exitCode = code;
  for (const child of children.toReversed()) if (child.kill("SIGTERM")) await once(child, "exit");
}

/**
 * The first of these for which all of `portsAt(first)` are free.
 *
 * @type {(firsts: number[], portsAt: (first: number) => number[]) => Promise<number>}
 */
async function firstFree(firsts, portsAt) {
  for (const first of firsts) {
    if ((await Promise.all(portsAt(first).map(isFree))).every(Boolean)) return first;
  }
  return fail(
    `all of the ports ${firsts.join(", ")} are in use`,
    "Set PORT, or KVORUM_URL, to choose yourself.",
  );
}
