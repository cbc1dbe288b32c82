/** The code of docs/guides/tables.md that sends rows elsewhere, through a deploy and a restore. */
import { readFileSync } from "node:fs";
import { context, type Database, queue, served, servedContext, table } from "kvorum-client";
import { expect, test } from "vitest";
import { z } from "zod";
import { extent } from "../../extent.ts";
import { simulateOperations } from "./operations.testkit.ts";
import { simulateTakeovers, TURNS } from "./takeovers.testkit.ts";

test("the guide's code for ids, triggers and copies is in this file", () => {
  const read = (path: string): string => readFileSync(new URL(path, import.meta.url), "utf8");
  const blocks = [...read("../../../docs/guides/tables.md").matchAll(/^```ts\n([^]*?)^```/gm)]
    .map(([, block]) => block!.replace(/\}\n$/, ""))
    .filter((block) => /newId|servedContext|toV2/.test(block));
  expect(blocks).toHaveLength(4);
  for (const block of blocks) expect(read(import.meta.url)).toContain(block);
});

type Member = { since: number };
type Message = { author: string; text: string; tags: string[] };
type MessageV2 = { userId: string; text: string; tags: string[] };
type Change = { channel: string; key?: string; text?: string | undefined };

const newId = () => `${context().now}-${context().random().toString(36).slice(2)}`;

class Channel {
  members = table<Member>({ onChange: "_onMember" });
  messages = table<Message>({ onChange: "_onMessage" });

  post(message: Message) {
    this.messages.set(newId(), message);
  }
  _onMember(user: string, member?: Member, old?: Member) {
    const { db, name, send } = servedContext();
    if (!member || !old) send(db.users, user).listChannel(name, !!member); // "my channels"
  }
  _onMessage(key: string, message?: Message) {
    const { db, name, send, writes } = servedContext<Db>();
    send(db.search, "all").index(`${name}/${key}`, message);
    writes(db).changes.enqueue({ channel: name, key, text: message?.text }, { group: name });
  }
  async copyAgain(after?: string): Promise<void> {
    const { db, name, send, writes } = servedContext<Db>();
    if (after === undefined) writes(db).changes.enqueue({ channel: name }, { group: name });
    const rows = await this.messages.first(100, { after });
    for (const { key, value } of rows) this._onMessage(key, value);
    if (rows.length > 0) send(db.channels, name).copyAgain(rows.at(-1)!.key);
  }
}

class User {
  heard: boolean[] = [];

  listChannel(_channel: string, isMember: boolean): void {
    this.heard.push(isMember);
  }
  read(): boolean[] {
    return this.heard;
  }
}

class OldSearch {
  entries = table<Message>({ by: ["tags"] });

  index(id: string, message?: Message) {
    if (message) this.entries.set(id, message);
    else this.entries.delete(id);
  }
  async all(): Promise<unknown[]> {
    return (await this.entries.first(1000)).map(({ value }) => value);
  }
}

const messageV1 = z.object({ author: z.string(), text: z.string(), tags: z.array(z.string()) });
const toV2 = ({ author, ...others }: Message): MessageV2 => ({ ...others, userId: author });
const schemas = { index: z.tuple([z.string(), messageV1.transform(toV2).optional()]) };

class Search {
  entries = table<MessageV2>({ by: ["tags"], migrations: { 2: toV2 } });

  index(id: string, message?: MessageV2) {
    this.indexV2(id, message);
  }
  indexV2(id: string, message?: MessageV2) {
    if (message) this.entries.set(id, message);
    else this.entries.delete(id);
  }
  async all(): Promise<unknown[]> {
    return (await this.entries.first(1000)).map(({ value }) => value);
  }
}

class NextChannel extends Channel {
  override messages = table<Message>({ onChange: "_onMessage", migrations: { 2: toV2 } });

  postV2(message: MessageV2) {
    this.post(message as never);
  }
  override _onMessage(key: string, message?: Message) {
    const { db, name, send, writes } = servedContext<Database<typeof next>>();
    send(db.search, "all").indexV2(`${name}/${key}`, message as never);
    writes(db).changes.enqueue({ channel: name, key, text: message?.text }, { group: name });
  }
}

const one = { shards: 1 };
const keyspaces = {
  channels: served(Channel, one),
  users: served(User, one),
  search: served(OldSearch, one),
  changes: queue<Change>(one),
};
type Db = Database<typeof keyspaces>;
const second = { ...one, version: 2, migrations: { 2: null } };
const next = {
  ...keyspaces,
  channels: served(NextChannel, second),
  search: served(Search, { ...second, schemas }),
};

const seeds = extent({ gate: 1, soak: 10 });
const quietly = { onError: () => {} };
const message = (text: string): Message => ({ author: "ada", text, tags: [] });

test("rows that old and new servers send during a deploy all get the new shape", () =>
  simulateOperations({ keyspaces, nodes: 1, seeds: 1, faults: [] }, async ({ db, connect, until }) => {
    await Promise.all([db.channels.serve(quietly), db.search.serve(quietly)]);
    const newer = await connect({ keyspaces: next });
    const indexed = async (count: number, { search }: Db | typeof newer) => {
      await until(`${count} rows`, async () => (await search.get("all").call.all()).length === count);
      return search.get("all").call.all();
    };
    await db.channels.get("a").call.post(message("before"));
    await indexed(1, db);

    // A new sender meets the index at the old server.
    await newer.channels.serve(quietly);
    await newer.channels.get("b").call.postV2(toV2(message("new")));
    await newer.search.serve(quietly);
    await indexed(2, newer);
    // An old sender meets the migrated index.
    await db.channels.get("a").call.post(message("old"));

    expect(await indexed(3, newer)).toEqual(["before", "old", "new"].map((text) => toV2(message(text))));
  }));

test.each([
  ["without", ["channels", "search"]],
  ["with", ["channels", "search", "changes"]],
])("an outside copy equals its table after a deploy and a restore %s the queue", (_, keyspace) =>
  simulateOperations({ keyspaces, seeds }, async ({ db, connect, until, backUp, deploy }) => {
    /** The other database, with an inbox, and every text that each key has ever had in it. */
    const [copy, applied, history] = [new Map<string, string>(), new Set<string>(), new Set<string>()];
    async function work(changes: Db["changes"], signal: AbortSignal): Promise<void> {
      for await (const job of changes.consume({ signal, lease: 3000, ...quietly }))
        await job.run(({ key, text }) => {
          if (applied.has(job.idempotencyKey)) return;
          applied.add(job.idempotencyKey);
          if (key === undefined) copy.clear();
          else if (text === undefined) copy.delete(key);
          else copy.set(key, text);
          if (text !== undefined) history.add(`${key} ${text}`);
        });
    }
    const start = async (own: Db | Database<typeof next>, signal: AbortSignal) => [
      await own.channels.serve(quietly),
      await own.search.serve(quietly),
      work(own.changes, signal),
    ];
    const copied = (texts: string) => until(texts, () => [...copy.values()].sort().join() === texts);
    await deploy(keyspaces, start);
    await db.channels.get("a").call.post(message("saved"));
    const restore = await backUp();

    await Promise.all([deploy(next, start), db.channels.get("a").call.post(message("undone"))]);
    const { call } = (await connect({ keyspaces: next })).channels.get("a");
    await copied("saved,undone");
    await db.changes.pause();
    await call.postV2(toV2(message("queued")));
    await restore({ keyspace });
    await call.postV2(toV2(message("then")));
    await call.copyAgain();
    await db.changes.resume();

    await copied("saved,then");
    const keys = [...history].map((entry) => entry.split(" ")[0]);
    expect(keys).toEqual([...new Set(keys)]);
  }),
);

test("the index, the users and an outside copy follow two writers through a drain and a kill", () => {
  class Joinable extends Channel {
    setMember(user: string, isMember: boolean): void {
      if (isMember) this.members.set(user, { since: context().now });
      else this.members.delete(user);
    }
  }
  return simulateTakeovers(
    { ...keyspaces, channels: served(Joinable, one) },
    async ({ db, spawn, inTakeovers, sleep }) => {
      const copy = new Map<string, string | undefined>();
      spawn("worker", async (own) => {
        for await (const job of own.changes.consume())
          await job.run(({ key, text }) => void (key === undefined ? copy.clear() : copy.set(key, text)));
      });
      const texts = await inTakeovers(async (own, user, turn) => {
        const { call } = own.channels.get("a");
        await Promise.all([call.post(message(user + turn)), call.setMember(user, turn % 2 === 0)]);
        if (user === "ada" && turn % 3 === 1) await call.copyAgain();
        return user + turn;
      });
      await sleep(15_000);
      const indexed = (await db.search.get("all").call.all()) as Message[];
      expect(indexed.map(({ text }) => text).sort()).toEqual(texts.sort());
      expect([...copy.values()].map(String).sort()).toEqual(texts);
      expect(await db.users.get("bob").call.read()).toEqual(
        Array.from({ length: TURNS }, (_, turn) => turn % 2 === 0),
      );
    },
  );
});
