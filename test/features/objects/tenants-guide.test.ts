/** The code and the commands of docs/guides/tenants.md, on real nodes and in simulations. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import {
  connect,
  context,
  type Database,
  queue,
  served,
  servedContext,
  table,
} from "../../../src/entries/client.ts";
import { gateway } from "../../../src/entries/gateway.ts";
import { TestCluster } from "../../cluster/cluster.testkit.ts";
import { simulateTakeovers, TURNS } from "./takeovers.testkit.ts";

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");
const GUIDE = read("../../../docs/guides/tenants.md");
const blocksOf = (language: string): string[] =>
  [...GUIDE.matchAll(new RegExp(`^\`{3}${language}\\n([^]*?)^\`{3}`, "gm"))].map(([, block]) => block!);

test("every code block of the guide is in this file", () => {
  expect(blocksOf("ts")).toHaveLength(4);
  for (const block of blocksOf("ts")) expect(read(import.meta.url)).toContain(block);
});

const allow = (visitor: { tenant: string }, name: string) =>
  name.startsWith(`${visitor.tenant}/`) && !name.includes(":");

class Team {
  members = new Set<string>();

  add(id: string): void {
    this.members.add(id);
  }
  has(id: string): boolean {
    return this.members.has(id);
  }
  remove(id: string): void {
    this.members.delete(id);
  }
}

const isMember = async (db: Db, visitor: { id: string; tenant: string }, name: string) =>
  allow(visitor, name) && (await db.teams.get(`${visitor.tenant}/main`).call.has(visitor.id));

class Ticket {
  subject = "";
  requester = "";
  comments = table<{ author: string; text: string }>({ by: ["author"] });

  open(subject: string, requester: string): string {
    Object.assign(this, { subject, requester });
    this.comments.add({ author: requester, text: "Help!" });
    servedContext().timers.set("remind", { every: 3_600_000 });
    return requester;
  }

  view(): string {
    return this.subject;
  }

  remind(): void {}

  _listing() {
    return { in: `${context().name.split("/")[0]}/main`, row: this.subject };
  }

  async forget(person: string): Promise<void> {
    if (this.requester === person) this.requester = "";
    for (let rows; (rows = await this.comments.by("author", person).first(100)).length > 0;)
      for (const { key } of rows) this.comments.delete(key);
  }
}

class Inbox {
  subjects = table<string>({ of: "tickets" });

  count(): Promise<number> {
    return this.subjects.count();
  }
}

const keyspaces = {
  tickets: served(Ticket, {
    shards: 1,
    listed: { _listing: "inboxes.subjects" },
    schemas: { open: z.tuple([z.string(), z.string()]) },
  }),
  inboxes: served(Inbox, { shards: 1 }),
  teams: served(Team, { shards: 1, readOnly: ["has"] }),
  mail: queue<string>({ shards: 1 }),
};
type Db = Database<typeof keyspaces>;

const [ERASED, KEPT] = ["zofia.quix@erased.example", "bjorn.wemp@kept.example"];

async function startCluster() {
  const cluster = await TestCluster.create(1, { shards: 1 });
  onTestFinished(() => cluster.end());
  cluster.start();
  await cluster.untilReady();
  const db = await connect(cluster.url, { keyspaces, ensure: true });
  onTestFinished(() => db.close());
  /** A young node has all that was ever written to it in its log, uncompressed. */
  const hasOnDisk = (text: string): boolean =>
    readdirSync(cluster.nodes[0]!.directory, { recursive: true, withFileTypes: true }).some(
      (entry) => entry.isFile() && readFileSync(join(entry.parentPath, entry.name)).includes(text),
    );
  return {
    url: cluster.url,
    db,
    hasOnDisk,
    serve: () => Promise.all([db.tickets.serve(), db.inboxes.serve(), db.teams.serve()]),
  };
}

test("a tenant is listed, removed and restored, and an erased person's bytes stay out of a new cluster", async () => {
  const directory = mkdtempSync(join(tmpdir(), "kvorum-tenants-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [old, fresh] = await Promise.all([startCluster(), startCluster()]);
  async function shell(lines: string): Promise<string> {
    const { run, out, err } = fakeProcess({ env: { KVORUM_URL: old.url } });
    for (const line of lines.trim().split("\n")) {
      const words = line.replace("$OLD", old.url).replace("$NEW", fresh.url).replaceAll("'", "").split(" ");
      const args = words
        .slice(1)
        .map((word) => (/backups?$|\.jsonl$/.test(word) && word !== "backup" ? join(directory, word) : word));
      if ((await run(...args)) !== 0) throw new Error(`${line}: ${out()}${err()}`);
    }
    return out() + err();
  }
  const [listing, restoring, removing, checking, moving] = blocksOf("sh");
  const { db } = old;
  const servers = await old.serve();
  const app = gateway(db, {
    authenticate: () => ({ id: "ada", tenant: "acme" }),
    objects: { tickets: { allow, expose: ["open"] } },
  });
  const { tickets } = app.as({ id: "ada", tenant: "acme" });
  await tickets.get("acme/1").call.open("Printer ".repeat(100), ERASED);
  await tickets.get("acme/2").call.open("Lamp", KEPT);
  await expect(tickets.get("acme2/1").call.open("", "")).rejects.toMatchObject({ code: "forbidden" });
  await app.close();
  await db.tickets.get("acme2/1").call.open("Door", KEPT);
  await db.teams.get("acme/main").call.add("ada");
  await db.mail.enqueue("Welcome aboard");

  await expect.poll(() => db.inboxes.get("acme/main").call.count()).toBe(2);
  expect(await shell(listing!)).toMatch(/inboxes:acme\/main[^]*tickets:acme\/2/);

  await shell("kvorum backup backups");
  await shell(`${removing!.trim()} --yes --wait 1s`);
  expect((await shell("kvorum object ls")).match(/\w+:acme\S*/g)).toEqual([
    "inboxes:acme2/main",
    "tickets:acme2/1",
  ]);
  const [dryRun, restore] = restoring!.replaceAll(/ --at \S+/g, "").split("\n");
  expect(await shell(dryRun!)).toMatch(/add\(\) will repeat the keys .* in the tables tickets.comments$/m);
  await shell(restore!);
  expect(await db.inboxes.get("acme/main").call.count()).toBe(2);

  await db.tickets.get("acme/1").call.forget(ERASED);
  await shell(checking!);
  const exported = readFileSync(join(directory, "check.jsonl"), "utf8");
  expect([exported.includes(ERASED), exported.includes(KEPT), old.hasOnDisk(ERASED)]).toEqual([
    false,
    true,
    true,
  ]);

  // One row is undelivered during the move.
  await servers[1].drain();
  await db.tickets.get("acme2/2").call.open("Window", KEPT);
  await Promise.all([servers[0].drain(), servers[2].drain()]);
  await shell(moving!);
  await fresh.serve();
  await expect.poll(() => fresh.db.inboxes.get("acme2/main").call.count()).toBe(2);
  expect(await fresh.db.inboxes.get("acme/main").call.count()).toBe(2);
  expect(await shell("kvorum object show tickets:acme/1 --url $NEW")).toMatch(/Printer[^]*remind\(\)/);
  expect([ERASED, KEPT, "Welcome aboard"].map(fresh.hasOnDisk)).toEqual([false, true, true]);

  // This is why the guide does not move objects by a backup.
  await shell(
    "kvorum backup later-backups\nkvorum restore later-backups --keyspace tickets --as copy --url $NEW",
  );
  expect(fresh.hasOnDisk(ERASED)).toBe(true);
});

test("removed members lose their open pages at every gateway, and the others keep theirs", () =>
  simulateTakeovers(keyspaces, async ({ db, spawn, visit, inTakeovers, sleep, until }) => {
    const gateways = ["left", "right"].map((name) =>
      spawn(name, (own) =>
        gateway(own, {
          authenticate: ({ token }) => ({ id: token, tenant: "acme" }),
          objects: {
            tickets: {
              allow: (visitor, name) => isMember(own, visitor, name),
              expose: ["open"],
              view: "view",
            },
          },
        }),
      ),
    );
    const ids = [...Array.from({ length: TURNS }, (_, turn) => `member${turn}`), "staying"];
    for (const id of ids) await db.teams.get("acme/main").call.add(id);
    const tabs = ids.map((token, at) => visit(token, gateways[at % 2]!, { token }));
    const tickets = tabs.map(({ page }) => page.tickets.get("acme/1"));
    for (const ticket of tickets) ticket.subscribe(() => {});
    await until("all see the ticket", () => tickets.every(({ view }) => view === ""));

    await inTakeovers((own, _, turn) => own.teams.get("acme/main").call.remove(ids[turn]!));
    await sleep(1500);
    await db.tickets.get("acme/1").call.open("Salaries", "ada");
    await sleep(10_000);
    expect(ids.filter((_, at) => tabs[at]!.frames.join().includes("Salaries"))).toEqual(["staying"]);
    const again = visit("again", gateways, { token: ids[0]! }).page.tickets.get("acme/1");
    await expect(again.read()).rejects.toMatchObject({ code: "forbidden" });
  }));
