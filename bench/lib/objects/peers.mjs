/** PySyncObj and workerd, which `scripts/install-peers.sh` installs. Each function returns null without it. */
import { spawnSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { homedir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { temporaryFolder } from "../cleanup.mjs";
import { sleep } from "../cluster.mjs";
import { Processes } from "../processes.mjs";
import { whole } from "../table.mjs";
import { Remote } from "./remote.mjs";

/**
 * @import { Orders as CopyOrders } from "./kvorum-process.mjs"
 * @import { callerOfMany } from "./load.mjs"
 */

const HOST = "127.0.0.1";
/** Debian's packages are for this interpreter, which may not be the first on the PATH. */
const PYTHON = "/usr/bin/python3";
const PEERS = process.env["KVORUM_PEERS"] ?? join(homedir(), ".cache/kvorum/peers");
/** A live Durable Object keeps the files of its database open. */
const FILES_PER_OBJECT = 3;
const FILES_FOR_SOCKETS = 2000;

/** By default it sends entries every 100 ms, which would limit 64 callers to a few hundred calls a second. */
const PYSYNCOBJ_SETTINGS = { appendEntriesPeriod: 0.002, autoTickPeriod: 0.001, connectionRetryTime: 0.2 };

/** @param {string} name */
const beside = (name) => fileURLToPath(new URL(name, import.meta.url));

/** @param {string} name */
function skipped(name) {
  console.error(`${name} is skipped: ./scripts/install-peers.sh installs it.`);
  return null;
}

/**
 * `start()` returns three new copies, in a group that has elected its leader.
 * @param {number} port
 */
export function findPySyncObj(port) {
  const askVersion = ["-c", "from pysyncobj.version import VERSION; print(VERSION)"];
  const { status, stdout } = spawnSync(PYTHON, askVersion, { encoding: "utf8" });
  if (status !== 0) return skipped("PySyncObj");
  const addresses = [0, 1, 2].map((i) => `${HOST}:${port + i}`);
  /**
   * @param {string} address
   * @param {number} i
   */
  const startCopy = async (address, i) => {
    /**
     * @type {Remote<Pick<CopyOrders, "callCopy" | "acknowledged" | "totals"> & { join(address: string, others:
     *   string[], files: string, settings: object): void }>}
     */
    const copy = new Remote(PYTHON, ["-Wignore::FutureWarning", beside("pysyncobj_process.py")]);
    const files = join(temporaryFolder("kvorum-pysyncobj-"), "copy");
    await copy.ask("join", address, addresses.toSpliced(i, 1), files, PYSYNCOBJ_SETTINGS);
    return copy;
  };
  return { title: `PySyncObj ${stdout.trim()}`, start: () => Promise.all(addresses.map(startCopy)) };
}

/**
 * Objects stay in memory, as Kvorum's do during the run, and each has a SQLite database on disk.
 * @param {number} port
 */
const workerdConfig = (port) => `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "main", worker = (
      compatibilityDate = "2025-09-01",
      modules = [(name = "worker.js", esModule = embed "worker.js")],
      durableObjectNamespaces = [
        (className = "Tally", uniqueKey = "tallies", enableSql = true, preventEviction = true),
        (className = "Channel", uniqueKey = "channels", enableSql = true, preventEviction = true),
      ],
      durableObjectStorage = (localDisk = "disk"),
      bindings = [
        (name = "TALLIES", durableObjectNamespace = "Tally"),
        (name = "CHANNELS", durableObjectNamespace = "Channel"),
      ],
    )),
    (name = "disk", disk = (path = "objects", writable = true)),
  ],
  sockets = [(name = "http", address = "${HOST}:${port}", http = (), service = "main")],
);
`;

/**
 * Returns with the number of `objects` that it can keep alive, which may be less than wanted.
 * @param {number} port
 * @param {number} wanted
 */
export async function startWorkerd(port, wanted) {
  const module = join(PEERS, "node_modules/workerd");
  if (!existsSync(module)) return skipped("workerd");
  const { default: program, version } = createRequire(import.meta.url)(module);
  const server = new Processes();
  server.start((folder) => {
    mkdirSync(join(folder, "objects"));
    copyFileSync(beside("workerd-worker.js"), join(folder, "worker.js"));
    writeFileSync(join(folder, "config.capnp"), workerdConfig(port));
    return [[program, "serve", "config.capnp", "--control-fd=1"]];
  });
  for (let tries = 0; !server.output().includes('"listen"'); tries++) {
    if (tries === 200) throw new Error(`workerd does not start: ${server.output()}`);
    await sleep(50);
  }
  const objects = Math.min(wanted, maxLiveObjects());
  const title = `workerd ${version}${objects < wanted ? `, ${whole(objects)} objects (ulimit -n)` : ""}`;
  /** @type {Remote<ReturnType<typeof callerOfMany>>} */
  const caller = new Remote(process.execPath, [beside("workerd-caller.mjs"), String(port)]);
  return { title, objects, server, caller };
}

function maxLiveObjects() {
  const limit = Number(/open files +(\d+)/.exec(readFileSync("/proc/self/limits", "utf8"))?.[1]);
  return Math.floor((limit - FILES_FOR_SOCKETS) / FILES_PER_OBJECT);
}
