/** The code of docs/guides/fleets.md, under faults, and what a real node reports of its lists. */
import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { connect, type ListEntry, served, servedContext, table } from "../../../src/entries/client.ts";
import { simulate } from "../../../src/entries/testing.ts";
import { TestCluster } from "../../cluster/cluster.testkit.ts";

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");

test("every code block of the guide is in this file", () => {
  const blocks = [...read("../../../docs/guides/fleets.md").matchAll(/^`{3}ts\n([^]*?)^`{3}/gm)];
  expect(blocks).toHaveLength(2);
  for (const [, block] of blocks) expect(read(import.meta.url)).toContain(block);
});

type Row = { status: string };

class Charger {
  site = "";
  status = "idle";

  install(site: string) {
    this.site = site;
  }
  report(status: string) {
    this.status = status;
  }
  _listing(): ListEntry<Row> {
    return { in: this.site, row: { status: this.status } };
  }
}

class Site {
  chargers = table<Row>({ of: "chargers", by: ["status"] });

  offline(after?: string) {
    return this.chargers.by("status", "offline").first(50, { after });
  }
}

const keyspaces = {
  chargers: served(Charger, { createdBy: ["install"], listed: { _listing: "sites.chargers" } }),
  sites: served(Site, { readOnly: ["offline"] }),
};

class Wallet {
  cents = 0;

  open(cents: number) {
    if (servedContext().isNew) this.cents = cents;
  }
  charge(cents: number) {
    this.cents -= cents;
  }
}

const wallets = served(Wallet, { createdBy: ["open"] });

test("offline chargers are found, and a mistyped name creates nothing", () =>
  simulate({ keyspaces: { ...keyspaces, wallets }, seeds: 2 }, async ({ db, spawn, sleep }) => {
    spawn("server", (own) =>
      Promise.all(
        [own.chargers, own.sites, own.wallets].map((each) => each.serve({ onError: () => undefined })),
      ),
    );
    for (const name of ["a", "b"]) await db.chargers.get(name).call.install("north");
    await db.chargers.get("b").call.report("offline");
    await expect(db.chargers.get("c").call.report("offline")).rejects.toMatchObject({ code: "no-object" });
    const north = db.sites.get("north").call;
    while ((await north.offline()).length === 0) await sleep(100);
    expect(await north.offline()).toEqual([{ key: "b", value: { status: "offline" } }]);

    const { call } = db.wallets.get("ada");
    await expect(call.charge(5)).rejects.toMatchObject({ code: "no-object" });
    await call.open(0);
    await call.charge(5);
  }));

test("after a deletion without servers, the doctor, the console and a metric tell of the list until it is mended", async () => {
  const cluster = await TestCluster.create(1, { shards: 1 });
  onTestFinished(() => cluster.end());
  cluster.start();
  await cluster.untilReady();
  const node = cluster.nodes[0]!;
  const db = await connect(cluster.url, { keyspaces, ensure: true });
  onTestFinished(() => db.close());
  async function kvorum(...args: string[]): Promise<string> {
    const { run, out, err } = fakeProcess({ env: { KVORUM_URL: cluster.url } });
    await run(...args);
    return out() + err();
  }
  const problems = async () =>
    (await fetch(`http://127.0.0.1:${node.ports.http}/v1/cluster/problems`)).text();
  const offline = async () => (await db.sites.get("north").call.offline()).map(({ key }) => key);

  const sites = await db.sites.serve();
  const server = await db.chargers.serve();
  for (const { call } of ["acme/1", "other/1"].map((name) => db.chargers.get(name)))
    await Promise.all([call.install("north"), call.report("offline")]);
  await db.chargers.relist();
  await expect.poll(offline).toEqual(["acme/1", "other/1"]);
  await server.drain();
  expect(await kvorum("object", "delete", "--match", "chargers:acme/*", "--yes", "--wait", "0s")).toMatch(
    /eleted/,
  );

  expect(await kvorum("doctor")).toMatch(/sites\.chargers may be incomplete[^]*No\s+server\s+of\s+chargers/);
  await expect.poll(problems).toContain("list-incomplete");
  expect(await node.metric('waiting_lists{keyspace="chargers"}')).toBe(1);
  const next = await db.chargers.serve();
  await expect.poll(problems).not.toContain("list-incomplete");
  expect(await offline()).toEqual(["other/1"]);

  const deletion = await kvorum("object", "delete", "--match", "sites:*", "--yes", "--wait", "0s");
  expect(deletion).toMatch(/rows\s+of\s+lists\s+have\s+created\s+1\s+object\s+anew/);

  await Promise.all([next.drain(), sites.drain()]);
  await kvorum("keyspace", "drop", "sites", "--yes");
  await expect.poll(problems).toContain("list-incomplete");
});
