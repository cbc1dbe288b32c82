/**
 * Servers for a benchmark: started from `dist/` in a folder of their own, measured from outside through /proc, and gone
 * with everything they wrote when the benchmark ends.
 */
import { spawn } from "node:child_process";
import { readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { entryArguments, nodeLayout, serveArguments } from "../../dist/cli/shared/launch/layout.js";
import { atExit, temporaryFolder } from "./cleanup.mjs";
import { present } from "./present.mjs";
import { unlessSmoke } from "./smoke.mjs";

/**
 * @import { AdminRequest } from "../../dist/api/admin.js"
 * @import { KeyspaceDeclaration } from "../../dist/api/keyspaces.js"
 * @import { NodeStatus } from "../../dist/api/status.js"
 * @import { Entry, NodeLayout } from "../../dist/cli/shared/launch/layout.js"
 * @import { ChildProcess } from "node:child_process"
 */

/**
 * @typedef {NodeLayout & { process: ChildProcess | null }} BenchNode
 * @typedef {object} ClusterOptions
 * @property {number} nodes
 * @property {number} port Nodes take three ports each, from this one on, ten apart.
 * @property {string[]} [flags]
 * @property {string[]} [nodeFlags] For the runtime, such as --cpu-prof.
 * @property {boolean} [ipc] Whether the nodes take messages.
 * @property {string} [parent]
 * @property {string} [dist]
 */

/** KVORUM_DIST names another build for the nodes. What launches them is always this one's. */
const DIST = process.env["KVORUM_DIST"] ?? fileURLToPath(new URL("../../dist", import.meta.url));
/** The command line of this build. */
export const MAIN = fileURLToPath(new URL("../../dist/cli/main.js", import.meta.url));
/** Without what is meant for this process: a node takes variables of that prefix for its options. */
const ENVIRONMENT = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !name.startsWith("KVORUM_")),
);
/** Clock ticks of /proc/PID/stat: 100 a second on every Linux that Node runs on. */
const TICK_MICROSECONDS = 10_000;
const KIB = 1024;
const ELECTION_TIMEOUT_MS = 60_000;

/** @type {(milliseconds: number) => Promise<void>} */
export const sleep = (milliseconds) => new Promise((done) => setTimeout(done, milliseconds));

/**
 * `nodeFlags` that write a processor profile of each node into the folder, if one is named.
 * @param {string | undefined} folder
 */
export const profileFlags = (folder) =>
  folder === undefined ? [] : ["--conditions=development", "--cpu-prof", `--cpu-prof-dir=${folder}`];

export class Cluster {
  /** @param {ClusterOptions} options */
  constructor({ nodes, port, flags = [], nodeFlags = [], ipc = false, parent = tmpdir(), dist = DIST }) {
    this.main = join(dist, "cli/main.js");
    this.directory = temporaryFolder("kvorum-bench-", parent);
    this.flags = flags;
    this.nodeFlags = nodeFlags;
    /** @type {import("node:child_process").StdioOptions} */
    this.stdio = ipc ? ["ignore", "ignore", "inherit", "ipc"] : ["ignore", "ignore", "inherit"];
    /** @type {BenchNode[]} */
    this.nodes = Array.from({ length: nodes }, (_, i) => ({
      ...nodeLayout(i + 1, port, this.directory),
      process: null,
    }));
    atExit(() => {
      for (const node of this.nodes) node.process?.kill("SIGKILL");
    });
  }

  get ports() {
    return this.nodes.map((node) => node.resp);
  }

  /** For the typed client. */
  get url() {
    return `kvorum://${this.ports.map((port) => `127.0.0.1:${port}`).join(",")}`;
  }

  /** All nodes, until each is ready. */
  async start() {
    // Or another cluster would be taken for this one, and be written to.
    for (const node of this.nodes)
      if (node.process === null && (await this.#statusIfUp(node)) !== null)
        throw new Error(`another node already answers at port ${node.http}`);
    for (const node of this.nodes) this.startNode(node);
    await this.untilAllReady();
  }

  untilAllReady() {
    return Promise.all(this.nodes.map((node) => this.untilReady(node)));
  }

  /**
   * A node that is alone needs no `entry`.
   * @param {BenchNode} node
   * @param {Entry | null} entry
   */
  startNode(node, entry = this.nodes.length > 1 ? { initial: this.nodes } : null) {
    const serve = [...serveArguments(node), ...(entry === null ? [] : entryArguments(entry))];
    const args = [...this.nodeFlags, this.main, ...serve, "--log-level=error", ...this.flags];
    node.process = spawn(process.execPath, args, { stdio: this.stdio, env: ENVIRONMENT });
  }

  statuses(nodes = this.nodes) {
    return Promise.all(nodes.map((node) => this.status(node)));
  }

  async status(node = this.nodes[0]) {
    return /** @type {NodeStatus} */ (await (await fetch(`http://127.0.0.1:${node.http}/v1/status`)).json());
  }

  /** The node that leads the keyspace `default`. Requests to other nodes cost more, as they are forwarded. */
  async leader() {
    for (const end = performance.now() + ELECTION_TIMEOUT_MS; performance.now() < end; await sleep(100)) {
      const at = (await this.statuses()).findIndex(({ replicas }) =>
        replicas.some(({ keyspace, role }) => keyspace === "default" && role === "leader"),
      );
      if (at >= 0) return this.nodes[at];
    }
    throw new Error("the keyspace default has no leader");
  }

  /** @param {BenchNode} node */
  async #statusIfUp(node) {
    try {
      return await this.status(node);
    } catch {
      // It does not run (yet).
      return null;
    }
  }

  /**
   * Milliseconds until the node serves, from this call on.
   * @param {BenchNode} node
   */
  async untilReady(node, { seconds = 300 } = {}) {
    const from = performance.now();
    for (;;) {
      if ((await this.#statusIfUp(node))?.ready === true) return performance.now() - from;
      const { exitCode } = present(node.process);
      if (exitCode !== null) throw new Error(`${node.name} ended with ${exitCode}`);
      if (performance.now() - from > seconds * 1000) throw new Error(`${node.name} is not ready`);
      await sleep(10);
    }
  }

  /** Milliseconds until every replica sleeps. */
  async untilAsleep({ seconds = 300 } = {}) {
    const from = performance.now();
    for (;;) {
      const awake = (await this.statuses()).flatMap(({ replicas }) =>
        replicas.filter(({ detail }) => !(/** @type {{ asleep?: boolean }} */ (detail).asleep)),
      ).length;
      if (awake === 0) return performance.now() - from;
      if (performance.now() - from > seconds * 1000) throw new Error(`${awake} replicas do not fall asleep`);
      await sleep(unlessSmoke(2000, 100));
    }
  }

  /** @param {AdminRequest} request */
  async admin(request) {
    const body = JSON.stringify(request);
    const headers = { "content-type": "application/json" };
    const url = `http://127.0.0.1:${this.nodes[0].http}/v1/admin`;
    const response = await fetch(url, { method: "POST", headers, body });
    if (!response.ok) throw new Error(`${request.type}: ${await response.text()}`);
  }

  /** @param {KeyspaceDeclaration} spec */
  createKeyspace(spec) {
    return this.admin({ type: "keyspace-create", spec });
  }

  /**
   * Ends one node and waits until it is gone.
   * @type {(node: BenchNode, signal?: NodeJS.Signals) => Promise<void>}
   */
  async stopNode(node, signal = "SIGTERM") {
    const { process: child } = node;
    if (child === null || child.exitCode !== null || child.signalCode !== null) return;
    const gone = new Promise((done) => child.once("exit", done));
    child.kill(signal);
    await gone;
  }

  async stop() {
    await Promise.all(this.nodes.map((node) => this.stopNode(node)));
    rmSync(this.directory, { recursive: true, force: true });
  }

  /**
   * Microseconds of processor time since the start: of the whole process, and of its event loop alone.
   * @param {BenchNode} node
   */
  cpu(node) {
    const { pid } = present(node.process);
    return { all: ticks(`/proc/${pid}/stat`), loop: ticks(`/proc/${pid}/task/${pid}/stat`) };
  }

  /** Of the nodes that run. */
  cpuOfAll() {
    const sum = { all: 0, loop: 0 };
    for (const node of this.nodes) {
      if (node.process?.exitCode !== null || node.process.signalCode !== null) continue;
      const { all, loop } = this.cpu(node);
      sum.all += all;
      sum.loop += loop;
    }
    return sum;
  }

  /**
   * Bytes. `file` counts pages that the kernel can take back at any time.
   * @param {{ process: Pick<ChildProcess, "pid"> | null }} node
   */
  memory(node) {
    const text = readFileSync(`/proc/${present(node.process).pid}/status`, "utf8");
    /** @param {string} name */
    const kib = (name) => Number(new RegExp(`${name}:\\s+(\\d+)`).exec(text)?.[1] ?? 0);
    return { resident: kib("VmRSS") * KIB, own: kib("RssAnon") * KIB, file: kib("RssFile") * KIB };
  }

  /**
   * Bytes on the disk, of the log, of the state store, and of all.
   * @param {BenchNode} node
   */
  disk(node) {
    return {
      log: bytesIn(join(node.dataDir, "log")),
      state: bytesIn(join(node.dataDir, "state")),
      all: bytesIn(node.dataDir),
    };
  }
}

/**
 * Stops one of the nodes at a time for `milliseconds`, after pauses of `pause()`. Returns what ends that.
 * @type {(nodes: BenchNode[], milliseconds: number, pause: () => number) => () => void}
 */
export function stallNodes(nodes, milliseconds, pause) {
  /** @type {NodeJS.Timeout} */
  let timer;
  const resume = () => nodes.forEach((node) => node.process?.kill("SIGCONT"));
  const later = () => {
    resume();
    timer = setTimeout(stop, pause());
  };
  const stop = () => {
    nodes[Math.floor(Math.random() * nodes.length)].process?.kill("SIGSTOP");
    timer = setTimeout(later, milliseconds);
  };
  later();
  return () => {
    clearTimeout(timer);
    resume();
  };
}

/**
 * Microseconds of processor time that /proc says for a process or a thread.
 * @param {string} path
 */
export function ticks(path) {
  const text = readFileSync(path, "utf8");
  // The name, in parentheses, may hold anything; user and system time are fields 14 and 15.
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) * TICK_MICROSECONDS;
}

/** @param {string} path */
function bytesIn(path) {
  let bytes = 0;
  for (const entry of list(path)) {
    const at = join(path, entry.name);
    if (entry.isDirectory()) bytes += bytesIn(at);
    else bytes += (statSync(at, { throwIfNoEntry: false })?.blocks ?? 0) * 512;
  }
  return bytes;
}

/**
 * Empty when there is no such folder; LevelDB removes files while this looks at them.
 * @param {string} path
 */
function list(path) {
  try {
    return readdirSync(path, { withFileTypes: true });
  } catch (error) {
    if (/** @type {NodeJS.ErrnoException} */ (error).code === "ENOENT") return [];
    throw error;
  }
}
