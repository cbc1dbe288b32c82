/** Restores of served objects and directories, while their servers run. */
import { expect, onTestFinished, test, vi } from "vitest";
import { passing } from "../../client/cluster.testkit.ts";
import { directories, served, servedContext, table } from "../../entries/client.ts";
import { WITHOUT_ENTRIES } from "../../sim/workloads/objects/limits.ts";
import { Restores } from "./cluster/restores.ts";
import type { Selection } from "./endpoint.ts";
import type { Restore } from "./restore.ts";
import { CLOSED, Scene } from "./restore.testkit.ts";

const match = "*:acme/*";
/** What timers have done outside their objects. */
const mails: string[] = [];

class Ticket {
  notes = table<string>();

  write(text: string): void {
    this.notes.set("last", text);
  }
  async read(): Promise<string> {
    return (await this.notes.get("last")) ?? "none";
  }
  plan(text: string, after: number): void {
    servedContext().timers.set("mail", { after, args: [text] });
  }
  mail(text: string): void {
    const { send, db, name } = servedContext();
    mails.push(text);
    send(db.inboxes, name).write(text);
  }
}

async function helpDesk(nodes = 1) {
  const story = new Scene(nodes);
  const wait = <T>(promise: Promise<T>): Promise<T> => passing(story.cluster, promise);
  const keyspaces = { tickets: served(Ticket, { shards: 1 }), inboxes: served(Ticket, { shards: 2 }) };
  const { db } = await wait(story.open({ keyspaces, ensure: true }));
  const inboxServer = await wait(db.inboxes.serve({ onError() {} }));
  await wait(db.tickets.serve({ onError() {} }));
  onTestFinished(() => void db.close());
  mails.length = 0;
  const ticket = (name: string) => db.tickets.get(name).call;
  const read = (...names: string[]) => wait(Promise.all(names.map((name) => ticket(name).read())));
  return { story, wait, db, ticket, read, inboxServer };
}

test("a tenant stands still through interrupted restores and a failover, and then goes on from the backup", async () => {
  const { story, wait, db, ticket, read } = await helpDesk(3);
  for (const name of ["acme/1", "other/1"]) await wait(ticket(name).write("saved"));
  await wait(ticket("acme/1").plan("planned", 2000));
  await story.backUp("tickets,inboxes");
  await wait(story.sleep(4000));
  await wait(db.inboxes.get("acme/2").call.write("later"));
  for (const name of ["acme/1", "acme/2", "other/1"]) await wait(ticket(name).write("later"));
  await wait(ticket("acme/2").plan("taken back", 2000));
  await wait(ticket("other/1").plan("of another tenant", 3000));
  expect(mails.splice(0)).toEqual(["planned"]);

  for (const moment of ["clear", "keys", "open"] as const) {
    await expect(story.restore({ match, replaces: true }, moment)).rejects.toThrow("killed");
    if (moment === "keys") story.isolate(story.host("n2"));
    await wait(story.sleep(moment === "keys" ? 8000 : 2000));
    expect(story.do("n3", "exists inboxes:served/{acme/new}")).toMatch(CLOSED);
  }
  story.cluster.network.heal();
  expect(mails.splice(0)).toEqual(["of another tenant"]);
  await expect(story.restore({ match: "*:acme/1", replaces: true })).rejects.toThrow("is unfinished");
  await story.restore({ match, replaces: true });
  await wait(story.sleep(5000));
  expect(mails).toEqual(["planned"]);
  expect(await read("acme/1", "acme/2", "other/1")).toEqual(["saved", "none", "later"]);
  expect(await wait(db.inboxes.get("acme/1").call.read())).toBe("planned");
  expect(await wait(db.inboxes.get("acme/2").call.read())).toBe("none");
});

test("a restore unloads the objects that have no entry in the directory", async () => {
  const story = new Scene(1);
  const wait = <T>(promise: Promise<T>): Promise<T> => passing(story.cluster, promise);
  const keyspaces = { tickets: served(Ticket, { shards: 1 }) };
  const { db } = await wait(story.open({ keyspaces, ensure: true, directories }));
  const server = await wait(db.tickets.serve({ onError() {}, ...WITHOUT_ENTRIES }));
  onTestFinished(() => void db.close());
  await wait(db.tickets.get("acme/first").call.write("saved"));
  await story.backUp("tickets");
  await wait(db.tickets.get("acme/1").call.write("later"));
  expect(await wait(db.directory("tickets:servers").owners("acme/1"))).toEqual([]);
  await story.restore({ match, replaces: true });
  await wait(story.sleep(500));
  expect(server.objects()).not.toContain("acme/1");
  expect(await wait(db.tickets.get("acme/1").call.read())).toBe("none");
});

test("closed objects delay neither the commits nor the loads that share their requests", async () => {
  const { story, wait, ticket } = await helpDesk();
  const write = (name: string) => ticket(name).plan("", 1e9);
  for (const name of ["acme/loaded", "other/loaded"]) await wait(write(name));
  await story.backUp("tickets");
  await expect(story.restore({ match, replaces: true }, "create")).rejects.toThrow("killed");
  const waiting: Promise<void>[] = [];
  for (const name of ["loaded", "asleep"]) {
    waiting.push(write(`acme/${name}`));
    expect(await wait(story.timed(write(`other/${name}`)))).toBeLessThan(300);
  }
  await story.restore({ match, replaces: true });
  await wait(Promise.all(waiting));
});

test("a merge brings deleted objects back, except one whose message has yet to arrive", async () => {
  const { story, wait, db, ticket, read, inboxServer } = await helpDesk();
  const names = ["acme/deleted", "acme/sending", "acme/changed"];
  for (const name of names) await wait(ticket(name).write("saved"));
  await story.backUp("tickets");
  await wait(inboxServer.drain());
  await wait(ticket("acme/sending").mail("farewell"));
  await wait(ticket("acme/changed").write("later"));
  for (const name of names.slice(0, 2)) await wait(db.tickets.delete(name));
  const afterCheck = vi.fn<(restore: Restore) => void>();
  await story.restore({ merges: true, afterCheck });
  expect([...afterCheck.mock.lastCall![0].busyObjects]).toEqual(["tickets:acme/sending"]);
  expect(await read(...names)).toEqual(["saved", "none", "later"]);
  await wait(db.inboxes.serve());
  await wait(story.sleep(10_000));
  await story.restore({ match, merges: true });
  expect(await read(...names)).toEqual(["saved", "saved", "later"]);
  expect(await wait(db.inboxes.get("acme/sending").call.read())).toBe("farewell");
});

test.each(["raft", "gossip", "paxos"] as const)(
  "patterns replace the keys of a %s keyspace",
  async (replication) => {
    const story = new Scene();
    story.createKeyspace({ name: "p", shards: 2, replication });
    story.do("n1", "set p:acme/1 saved");
    await story.backUp("p");
    const keys = ["p:acme/1", "p:acme/2", "p:other/1"];
    for (const key of keys) story.do("n1", `set ${key} later`);
    await story.restore({ match, replaces: true });
    expect(keys.map((key) => story.do("n1", `get ${key}`))).toEqual(["saved", null, "later"]);
  },
);

test("a search that runs out of time goes on where it stopped", async () => {
  const story = new Scene();
  story.do("n1", `mset ${Array.from({ length: 2100 }, (_, at) => `k${at} v`).join(" ")} z saved`);
  await story.backUp("default");
  story.do("n1", "set z later");
  let now = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => (now += 20_000));
  onTestFinished(() => clock.mockRestore());
  const selection: Selection = { keyspace: "default", prefix: "", match: ["z"] };
  expect(await passing(story.cluster, new Restores(story.host("n1").node!).find(selection))).toHaveProperty(
    "cursor",
  );
  await expect(story.restore({ match: "z" })).rejects.toThrow("already has keys");
  await story.restore({ match: "z", replaces: true });
  expect(story.do("n1", "mget z k1")).toEqual(["saved", "v"]);
});

test.each(["merges", "replaces"])(
  "a restore that %s raises the tokens of a directory in use",
  async (mode) => {
    const story = new Scene();
    story.do("n1", "set k v");
    await story.backUp("default");
    const { db } = await passing(
      story.cluster,
      story.open<Record<never, never>>({ keyspaces: {}, directories }),
    );
    const serving = await passing(story.cluster, db.directory("rooms").serve({ url: "a" }, { error() {} }));
    const tokenOf = (key: string) =>
      passing(
        story.cluster,
        story.sleep(1500).then(() => serving.handle(key, ({ token }) => token)),
      );
    expect(await tokenOf("held")).toBeLessThan(1e9);
    await story.restore({ [mode]: true, leastToken: 1e9 });
    for (const key of ["held", "new"]) expect(await tokenOf(key)).toBeGreaterThan(1e10);
  },
);
