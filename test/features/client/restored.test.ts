/** A typed client that outlives its keyspaces: its first call after they are back must succeed. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { fakeProcess } from "../../../src/cli/shared/context.testkit.ts";
import { connect, counter, createNode, register } from "../../../src/entries/index.ts";

const keyspaces = {
  notes: register<string>({ shards: 2 }),
  sorted: register<string>({ shards: 1, placement: "range" }),
  likes: counter({ shards: 1, replication: "gossip" }),
};
const open = (address: string, ensure = false) => connect(`kvorum://${address}`, { keyspaces, ensure });
type Db = Awaited<ReturnType<typeof open>>;

async function firstChange(db: Db, name: "notes" | "sorted"): Promise<unknown> {
  const watch = db[name].watch();
  await watch.started();
  await db[name].set("a", "saved");
  const { value } = await watch.next().finally(() => watch.return());
  return value?.kind === "set" && value.key;
}

const FIRST_CALLS: readonly (readonly [call: (db: Db) => Promise<unknown>, result: unknown])[] = [
  [(db) => db.notes.get("a"), "saved"],
  [(db) => db.notes.set("a", "saved").then(() => "done"), "done"],
  [(db) => db.notes.getMany(["a", "b"]), ["saved", undefined]],
  [(db) => db.notes.count(), 1],
  [async (db) => (await db.notes.keys().next()).value, "a"],
  [async (db) => (await db.sorted.entryPage()).entries, [["a", "saved"]]],
  [(db) => db.likes.get("a"), 1],
  [(db) => db.likes.increment("b").then(() => "done"), "done"],
  [(db) => firstChange(db, "notes"), "a"],
  [(db) => firstChange(db, "sorted"), "a"],
];

test("keyspaces are dropped and restored: clients go on, whether they have seen them missing or not", async () => {
  const root = mkdtempSync(join(tmpdir(), "kvorum-restored-"));
  const node = await createNode({ dataDir: join(root, "node"), respPort: 0, httpPort: 0, defaultShards: 1 });
  const clients: Db[] = [];
  onTestFinished(async () => {
    for (const client of clients) client.close();
    await node.close();
    rmSync(root, { recursive: true });
  });
  const cli = async (...words: string[]): Promise<void> => {
    const { run, err } = fakeProcess({ env: { KVORUM_URL: node.addresses.http! } });
    if ((await run(...words)) !== 0) throw new Error(err());
  };
  await node.ready();
  for (let i = 0; i < 2 * FIRST_CALLS.length; i++) clients.push(await open(node.addresses.resp!, true));
  const db = clients[0]!;
  await Promise.all([db.notes.set("a", "saved"), db.sorted.set("a", "saved"), db.likes.increment("a")]);
  await cli("backup", join(root, "backups"));
  for (const name of Object.keys(keyspaces)) await cli("keyspace", "drop", name, "--yes");
  await Promise.all(
    clients
      .slice(FIRST_CALLS.length)
      .map((client) => expect(client.notes.count()).rejects.toMatchObject({ code: "unknown-keyspace" })),
  );

  await cli("restore", join(root, "backups"));
  const callOf = (i: number) => FIRST_CALLS[i % FIRST_CALLS.length]!;
  const results = await Promise.all(clients.map((client, i) => callOf(i)[0](client).catch(String)));
  expect(results).toEqual(clients.map((_, i) => callOf(i)[1]));
});
