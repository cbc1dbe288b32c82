/** The stores that Kvorum is compared with, and how three processes of each are started. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import process from "node:process";
import { fail } from "../../scripts/ensure.mjs";

/** @import { Load } from "./generator.mjs" */

/** The jar names what else it needs. */
const ZOOKEEPER_JAR = "/usr/share/java/zookeeper.jar";
const HOST = "127.0.0.1";
const NODES = [0, 1, 2];

const POSTGRES = "/usr/lib/postgresql";
/** Debian keeps some programs outside the PATH, and those of PostgreSQL in a folder for each version. */
const FOLDERS = [
  ...(existsSync(POSTGRES) ? readdirSync(POSTGRES) : [])
    .sort((a, b) => Number(b) - Number(a))
    .map((version) => join(POSTGRES, version, "bin")),
  ...(process.env["PATH"] ?? "").split(delimiter),
  "/usr/sbin",
];
/**
 * The program's path, or undefined.
 * @param {string} program
 */
export const locate = (program) =>
  FOLDERS.map((folder) => join(folder, program)).find((path) => existsSync(path));

/**
 * The file's path; its lines are written to it.
 * @type {(directory: string, name: string, lines: string[]) => string}
 */
function config(directory, name, lines) {
  const path = join(directory, name);
  writeFileSync(path, `${lines.join("\n")}\n`);
  return path;
}

/**
 * @typedef {object} Peer
 * @property {string} title
 * @property {string[]} version The command that prints it, and fails if the store is not installed.
 * @property {(port: number) => number[]} clientPorts
 * @property {(directory: string, port: number) => string[][]} commands Three processes, with ports from `port` on.
 * @property {Partial<Load>} load What the generator has to know.
 * @property {number} [warmUpSeconds] The shortest warm-up for each load.
 */

/** @type {Record<string, Peer>} */
export const PEERS = {
  etcd: {
    title: "etcd",
    version: ["etcd", "--version"],
    clientPorts: (port) => NODES.map((i) => port + i),
    commands(directory, port) {
      /** @param {number} i */
      const peer = (i) => `http://${HOST}:${port + 10 + i}`;
      /** @param {number} i */
      const client = (i) => `http://${HOST}:${port + i}`;
      const cluster = NODES.map((i) => `n${i}=${peer(i)}`).join(",");
      /** @param {number} i */
      const flags = (i) => ({
        name: `n${i}`,
        "data-dir": join(directory, `n${i}`),
        "log-level": "error",
        "listen-client-urls": client(i),
        "advertise-client-urls": client(i),
        "listen-peer-urls": peer(i),
        "initial-advertise-peer-urls": peer(i),
        "initial-cluster": cluster,
        "initial-cluster-state": "new",
      });
      return NODES.map((i) => [
        "etcd",
        ...Object.entries(flags(i)).map(([name, value]) => `--${name}=${value}`),
      ]);
    },
    load: { protocol: "etcd" },
  },
  redis: {
    title: "Redis",
    version: ["redis-server", "--version"],
    clientPorts: (port) => [port],
    commands(directory, port) {
      return NODES.map((i) => {
        const folder = join(directory, `n${i}`);
        mkdirSync(folder);
        const path = config(directory, `n${i}.conf`, [
          `bind ${HOST}`,
          `port ${port + i}`,
          `dir ${folder}`,
          'save ""',
          "appendonly yes",
          "appendfsync always",
          "loglevel warning",
          "repl-diskless-sync-delay 0",
          ...(i === 0 ? [] : [`replicaof ${HOST} ${port}`]),
        ]);
        return ["redis-server", path];
      });
    },
    load: { protocol: "resp", wait: 1, replicas: 2 },
  },
  nats: {
    title: "NATS",
    version: ["nats-server", "--version"],
    clientPorts: (port) => NODES.map((i) => port + i),
    commands(directory, port) {
      const routes = NODES.map((i) => `nats://${HOST}:${port + 10 + i}`).join(", ");
      return NODES.map((i) => {
        const path = config(directory, `n${i}.conf`, [
          `server_name: n${i}`,
          `listen: "${HOST}:${port + i}"`,
          `jetstream { store_dir: "${join(directory, `n${i}`)}" }`,
          `cluster { name: bench, listen: "${HOST}:${port + 10 + i}", routes: [${routes}] }`,
        ]);
        return ["nats-server", "-c", path];
      });
    },
    load: { protocol: "nats" },
  },
  zookeeper: {
    title: "ZooKeeper",
    version: ["java", "-cp", ZOOKEEPER_JAR, "org.apache.zookeeper.Version"],
    clientPorts: (port) => NODES.map((i) => port + i),
    commands(directory, port) {
      const servers = NODES.map((i) => `server.${i + 1}=${HOST}:${port + 10 + i}:${port + 20 + i}`);
      return NODES.map((i) => {
        const folder = join(directory, `n${i}`);
        mkdirSync(folder);
        config(folder, "myid", [String(i + 1)]);
        const path = config(directory, `n${i}.cfg`, [
          "tickTime=2000",
          "initLimit=10",
          "syncLimit=5",
          "maxClientCnxns=0",
          "admin.enableServer=false",
          `dataDir=${folder}`,
          `clientPortAddress=${HOST}`,
          `clientPort=${port + i}`,
          ...servers,
        ]);
        return [
          "java",
          "-Xmx1g",
          "-cp",
          ZOOKEEPER_JAR,
          "org.apache.zookeeper.server.quorum.QuorumPeerMain",
          path,
        ];
      });
    },
    load: { protocol: "zookeeper" },
    // Three JVMs compile their code on the same cores that serve the load.
    warmUpSeconds: 90,
  },
};

/**
 * The version of one of `PEERS`, or of another program. Undefined if it is not installed.
 * @param {string} name
 */
export function versionOf(name) {
  const [program, ...args] = PEERS[name]?.version ?? [name, "--version"];
  const { status, stdout } = spawnSync(locate(program) ?? program, args, { encoding: "utf8" });
  return status === 0 ? /\d+\.\d+/.exec(stdout)?.[0] : undefined;
}

/**
 * Ends the process unless all are installed.
 * @param {string[]} names
 */
export function requirePeers(names) {
  const missing = [...new Set(names)].filter((name) => versionOf(name) === undefined);
  if (missing.length > 0) fail(`not installed: ${missing.join(", ")}`, "Run ./scripts/install-peers.sh.");
}
