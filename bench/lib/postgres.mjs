/** PostgreSQL with a synchronous standby: a commit is on two disks before it is acknowledged. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Pool } from "pg";
import { sleep, ticks } from "./cluster.mjs";
import { locate } from "./peers.mjs";
import { Processes } from "./processes.mjs";

const HOST = "127.0.0.1";
/** PostgreSQL refuses to run as root, so root runs it as nobody. */
const USER = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : undefined;
const START_TIMEOUT_MS = 60_000;

/** @type {(primary: Pool, servers: Processes) => Promise<void>} */
async function untilSynchronous(primary, servers) {
  let cause;
  for (const end = performance.now() + START_TIMEOUT_MS; performance.now() < end; await sleep(100))
    try {
      if ((await primary.query("SELECT FROM pg_stat_replication WHERE sync_state = 'sync'")).rowCount === 1)
        return;
    } catch (error) {
      cause = error;
    }
  throw new Error(`PostgreSQL has no synchronous standby:\n${servers.output()}`, { cause });
}

/**
 * Returns null if it is not installed. The standby takes the next port.
 * @param {number} port
 * @param {number} connections
 */
export async function startPostgres(port, connections) {
  const [initdb, postgres] = ["initdb", "postgres"].map(locate);
  if (initdb === undefined || postgres === undefined) {
    console.error("PostgreSQL is skipped: ./scripts/install-peers.sh installs it.");
    return null;
  }
  const servers = new Processes(USER);
  servers.start((cwd) => {
    const options = { ...USER, cwd };
    execFileSync(
      initdb,
      ["-D", "primary", "-U", "postgres", "--auth=trust", "--no-locale", "--no-sync"],
      options,
    );
    execFileSync("cp", ["-a", "primary", "standby"], options);
    writeFileSync(join(cwd, "standby/standby.signal"), "");
    // A standby must allow at least the 100 connections with which initdb has run.
    const common = [postgres, "-h", HOST, "-k", "", `--max_connections=${connections + 100}`];
    return [
      [...common, "-D", "primary", `--port=${port}`, "--synchronous_standby_names=*"],
      [
        ...common,
        "-D",
        "standby",
        `--port=${port + 1}`,
        `--primary_conninfo=host=${HOST} port=${port} user=postgres`,
      ],
    ];
  });
  const settings = {
    host: HOST,
    user: "postgres",
    database: "postgres",
    max: connections,
    idleTimeoutMillis: 0,
  };
  const pools = [port, port + 1].map((each) => new Pool({ ...settings, port: each }));
  await untilSynchronous(pools[0], servers);
  return {
    pool: pools[0],
    version: parseInt((await pools[0].query("SHOW server_version")).rows[0].server_version),
    /** Microseconds of processor time of both servers, without the workers of autovacuum, which come and go. */
    async cpu() {
      const lasting = "SELECT pid FROM pg_stat_activity WHERE backend_type <> 'autovacuum worker'";
      const results = await Promise.all(pools.map((pool) => pool.query(lasting)));
      return results
        .flatMap(({ rows }) => rows)
        .reduce((sum, { pid }) => sum + ticks(`/proc/${pid}/stat`), 0);
    },
    async stop() {
      await Promise.all(pools.map((pool) => pool.end()));
      await servers.stop();
    },
  };
}
