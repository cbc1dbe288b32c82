/** The section "Reports in SQL" of docs/guides/postgres.md: its blocks are compiled, and run as processes. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { queue, served } from "../../../src/entries/client.ts";
import { sleep, until } from "../../cluster/cluster.testkit.ts";
import { extent } from "../../extent.ts";
import { blocksOf, compileTypeScript, ROOT } from "../../release/scripts/readme.testkit.ts";
import { MAIN } from "../../runner/bundle.ts";
import { lacksPostgres, range, useStores } from "./stores.testkit.ts";

const guide = readFileSync(join(ROOT, "docs/guides/postgres.md"), "utf8");
const [ddl, shared, worker, backfill, rebuild] = blocksOf(
  /^## Reports in SQL$[^]*?^## /m.exec(guide)![0],
).map(({ code }) => code) as [string, string, string, string, string];

/** The application's own methods. `raise` adds a cent, so a row's history shows any lost or repeated change. */
const METHODS = `
  async raise(ids: string[]) {
    for (const id of ids) this.orders.set(id, { status: "open", cents: ((await this.orders.get(id))?.cents ?? 0) + 1 });
  }
  remove(id: string) { this.orders.delete(id); }
  async lines() {
    const rows = await this.orders.first(1000);
    return rows.map(({ key, value }) => [servedContext().name, key, value.status, value.cents].join(" "));
  }`;

interface Restaurant {
  raise(ids: string[]): void;
  remove(id: string): void;
  lines(): string[];
}

/** Records each write to the report during its commit, and rejects those of the restaurants in `rejected`. */
const AUDIT = `
  CREATE TABLE history (seq serial, restaurant text, id text, cents integer);
  CREATE TABLE rejected (restaurant text);
  CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF NEW.restaurant IN (SELECT restaurant FROM rejected) THEN RAISE 'rejected'; END IF;
    INSERT INTO history (restaurant, id, cents) VALUES (NEW.restaurant, NEW.id, NEW.cents);
    RETURN NULL;
  END $$;
  CREATE CONSTRAINT TRIGGER audit AFTER INSERT OR UPDATE ON order_report
    INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION audit()`;

/** Only addresses and waiting times differ from the guide. */
function compile(folder: string, url: string) {
  const start = shared
    .replace("kvorum://localhost:7410", url)
    .replace("queue<Change>()", "queue<Change>({ defaults: { backoff: 20, maxBackoff: 20 } })")
    .replace("class Restaurant {", `$&${METHODS}`);
  const serve = "await db.restaurants.serve({ ttl: 2000, suspectAfter: 500 });";
  const sources = {
    oldServer: start.replace('{ onChange: "_onOrder" }', "") + serve,
    server: start + serve,
    worker: start + worker.replace("concurrency: 8", "$&, lease: 1000"),
    backfill: `${start}${backfill}process.exit();`,
    rebuild: `${start}${rebuild}process.exit();`,
  };
  const blocks = Object.values(sources).map((code, line) => ({ language: "ts", code, line }));
  const paths = compileTypeScript(blocks, folder);
  return (name: keyof typeof sources): string => paths[Object.keys(sources).indexOf(name)]!;
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.kill("SIGKILL")) await once(child, "exit");
}

describe.skipIf(lacksPostgres())("a report in PostgreSQL", () => {
  const stores = useStores();

  test("follows a backfill, kills, failing jobs, deletions and restores", async () => {
    const { postgres, url, sqlUrl, pool, open, column, waiters } = await stores();
    const folder = mkdtempSync(join(tmpdir(), "kvorum-reports-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const program = compile(folder, url);
    const env = { ...process.env, DATABASE_URL: sqlUrl, KVORUM_URL: url };
    const run = (...args: string[]) => promisify(execFile)(process.execPath, args, { env, cwd: folder });
    const start = (name: "oldServer" | "server" | "worker"): ChildProcess => {
      const child = spawn(process.execPath, [program(name)], { env, stdio: "ignore" });
      onTestFinished(() => kill(child));
      return child;
    };
    await pool.query(ddl + AUDIT);
    const db = await open({ restaurants: served<Restaurant>(), changes: queue() });
    const at = (name: string) => db.restaurants.get(name).call;
    const many = range(130).map((n) => `order${n}`);
    const reported = (name: string) =>
      column(`SELECT cents::integer FROM order_report WHERE restaurant = '${name}' AND id = 'hot'`);

    async function expectEqualCopy(): Promise<void> {
      const expected: string[] = [];
      for await (const name of db.restaurants.list()) expected.push(...(await at(name).lines()));
      await until(async () => {
        await db.changes.retryAll();
        const { waiting, delayed, blocked, active, dead } = await db.changes.stats();
        return waiting + delayed + blocked + active + dead === 0;
      }, "the workers to catch up");
      const lines = "SELECT concat_ws(' ', restaurant, id, status, cents) FROM order_report";
      await expect.poll(async () => (await column(lines)).sort()).toEqual(expected.sort());
    }
    async function amidChanges(action: () => Promise<unknown>): Promise<void> {
      const done = new AbortController();
      const write = async (name: string): Promise<void> => {
        for (; !done.signal.aborted; await sleep(60)) await at(name).raise(["hot"]);
      };
      await Promise.all([write("a"), write("b"), action().finally(() => done.abort())]);
    }

    // Rows that are older than the trigger. Only the backfill loads the restaurant "quiet".
    let server = start("oldServer");
    for (const name of ["a", "quiet"]) await at(name).raise([...many, "hot"]);
    await kill(server);
    server = start("server");
    let workers = [start("worker"), start("worker")];
    await amidChanges(() => run(program("backfill")));
    await until(async () => (await reported("quiet")).length === 1, "the backfill");
    await expectEqualCopy();

    // Workers die while PostgreSQL commits their jobs, so the jobs run again. Then a server and PostgreSQL die.
    await amidChanges(async () => {
      const sql = await pool.connect();
      await sql.query("BEGIN; LOCK history");
      await until(async () => (await waiters()) === 2, "the commits of two restaurants");
      await Promise.all(workers.map(kill));
      await sql.query("COMMIT").finally(() => sql.release());
      workers = [start("worker"), start("worker")];
      await kill(server);
      server = start("server");
      const { completed } = (await db.changes.stats()).totals;
      await until(async () => (await db.changes.stats()).totals.completed > completed + 10, "progress");
      await postgres.crash();
      await postgres.start();
    });
    await expectEqualCopy();

    // A job uses up its attempts. It holds up its own restaurant alone.
    await pool.query("INSERT INTO rejected VALUES ('a')");
    for (const name of ["a", "a", "other"]) await at(name).raise(["hot"]);
    await until(async () => (await db.changes.stats()).heldGroups === 1, "a held group");
    await expect.poll(() => reported("other")).toEqual([1]);
    await pool.query("DELETE FROM rejected");
    await expectEqualCopy();
    const steps =
      "SELECT cents - lag(cents) OVER (PARTITION BY restaurant, id ORDER BY seq) AS step FROM history";
    expect(await column(`SELECT DISTINCT step FROM (${steps}) steps WHERE step IS NOT NULL`)).toEqual([1]);

    // Keys that PostgreSQL cannot store as they are stay apart.
    const odd = ["\0", "\\u0000", "\\"];
    const oddIds = () => column(`SELECT id FROM order_report WHERE restaurant = 'odd' ORDER BY length(id)`);
    await at("odd").raise(odd);
    await expect.poll(oddIds).toEqual(["\\\\", "\\u0000", "\\\\u0000"]);
    for (const id of odd) await at("odd").remove(id);
    await expect.poll(oddIds).toEqual([]);

    // A restaurant is erased, and at once has a new row under an old key.
    await at("a").remove("order0");
    await db.restaurants.delete("other");
    await Promise.all([db.restaurants.delete("quiet"), at("quiet").raise(["order99"])]);
    await expectEqualCopy();

    // The server dies before the trigger has seen the rows of an erased restaurant, which nobody calls again.
    // It takes half a minute until the next server wakes it.
    if (extent({ gate: false, soak: true })) {
      await at("closed").raise(range(600).map(String));
      await db.restaurants.delete("closed");
      await kill(server);
      start("server");
      await expectEqualCopy();
    }

    // A restore undoes changes that are in the report, and others whose jobs are active or still queued.
    await run(MAIN, "backup", "backups");
    for (const restored of [["restaurants"], ["restaurants", "changes"]]) {
      await at("a").remove("order1");
      for (const name of ["a", "undone"]) await at(name).raise(["order2", "undone"]);
      await expectEqualCopy();
      await Promise.all(workers.map(kill));
      await at("queued").raise(["first", "second"]);
      await run(MAIN, "exec", "QUEUE.TAKE", "changes:default", "LEASE", "10000");
      await run(MAIN, "restore", "backups", "--replace", ...restored.flatMap((name) => ["--keyspace", name]));
      await amidChanges(() => run(program("rebuild")));
      workers = [start("worker"), start("worker")];
      await expectEqualCopy();
      expect(await column("SELECT DISTINCT restaurant FROM order_report ORDER BY 1")).toEqual([
        "a",
        "b",
        "quiet",
      ]);
    }
  });
});
