/** `npm run example shop`: starts PostgreSQL, three nodes, the site, a relay and a worker, and leaves nothing of them behind. */
import { randomBytes } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Client } from "pg";
import { CONNECT_MS, settings } from "../web/run.ts";
import { listen } from "../web/site.ts";
import { Cluster } from "./cluster.ts";
import { findPostgres, NO_POSTGRES, Postgres } from "./postgres.ts";
import { createShopSite } from "./server.ts";
import { furnish, openShop } from "./shop.ts";

const schema = `kvorum_shop_${randomBytes(4).toString("hex")}`;
/** Run from the last to the first. */
const closers: (() => unknown)[] = [];

async function execute(connectionString: string, statement: string): Promise<void> {
  const sql = new Client({ connectionString, connectionTimeoutMillis: CONNECT_MS });
  try {
    await sql.connect();
    await sql.query(statement);
  } catch (cause) {
    throw new Error(`PostgreSQL at ${sql.host}:${sql.port} cannot be used: ${String(cause)}`, { cause });
  } finally {
    await sql.end();
  }
}

async function startPostgres(): Promise<string> {
  if (findPostgres() === undefined)
    throw new Error(
      `${NO_POSTGRES}\nOr name a server: npm run example shop -- --postgres postgres://user:password@host/database`,
    );
  console.log("starting PostgreSQL …");
  const starting = Postgres.create({ detached: true });
  // Ctrl-C may come before it is up. One that fails to start has cleaned up, and is reported below.
  closers.push(async () => (await starting.catch(() => null))?.close());
  return (await starting).url;
}

async function start(): Promise<void> {
  const named = parseArgs({ options: { postgres: { type: "string" } } }).values.postgres;
  if (named !== undefined && !/^postgres(ql)?:\/\//i.test(named))
    throw new Error("--postgres takes a URL that begins with postgres://");
  const postgres = named ?? (await startPostgres());
  await execute(postgres, `CREATE SCHEMA ${schema}`);
  if (named !== undefined) closers.push(() => execute(named, `DROP SCHEMA ${schema} CASCADE`));

  console.log("starting three nodes of the shop's own, as it will kill them …");
  const directory = await mkdtemp(join(tmpdir(), "kvorum-shop-"));
  const cluster = new Cluster();
  closers.push(
    () => rm(directory, { recursive: true }),
    () => cluster.stop("node"),
  );
  const addresses = { kvorum: await cluster.startNodes(directory), postgres, schema };
  const shop = await openShop(addresses);
  closers.push(
    () => shop.db.close(),
    () => shop.pool.end(),
  );
  await furnish(shop);

  const server = createShopSite(shop, cluster);
  closers.push(() => server.close());
  const site = await listen(server, settings().port);
  for (const role of ["relay", "worker"] as const) {
    cluster.start(role, { ...addresses, site });
    closers.push(() => cluster.stop(role));
  }
  console.log(`the shop: ${site}`);
}

async function attempt(step: () => unknown): Promise<void> {
  try {
    await step();
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    process.exitCode = 1;
  }
}

const interrupted = new Promise((resolve) => {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, resolve);
});
await attempt(() => Promise.race([start().then(() => interrupted), interrupted]));
while (closers.length > 0) await attempt(closers.pop()!);
// A start that was interrupted may still be waiting for its cluster.
process.exit();
