/** What `onError` hears has to be true, and must not flood the log. */
import { expect, test } from "vitest";
import { served, servedContext, table } from "../../entries/client.ts";
import { gateway } from "../../entries/gateway.ts";
import { simulate } from "../../entries/testing.ts";

const LARGE = "x".repeat(2 ** 21);

class Chat {
  text = "";
  rows = table<string>();

  ask(): void {
    servedContext().timers.set("ask", { after: 3000 });
  }
  read(): string {
    return this.text;
  }
  async *overflow(what: string): AsyncGenerator<string> {
    yield (this.text = what);
    if (what === "row") this.rows.add(LARGE);
    else if (what === "state") this.text = LARGE;
    else yield LARGE;
  }
}

const options = { shards: 1, maxStateBytes: 10_000, maxResultBytes: 10_000 };
const calm = { keyspaces: { chats: served(Chat, options) }, nodes: 1, seed: 1, faults: [] } as const;

test("a generator that exceeds a limit does not deny its earlier changes", () =>
  simulate(calm, async ({ db }) => {
    await db.chats.serve();
    const { call } = db.chats.get("a");
    for (const what of ["row", "state", "item"]) {
      const stream = call.overflow(what);
      await stream.next();
      await expect(stream.next()).rejects.toMatchObject({
        code: "too-large",
        message: expect.not.stringMatching(/nothing/i),
      });
      expect(await call.read()).toBe(what);
    }
  }));

test("going back from a version is reported once a minute, however many objects and pages meet it", () =>
  simulate(calm, async ({ connect, spawn, visit, sleep }) => {
    const names = ["a", "b", "c", "d"];
    const chats = served(Chat, { ...options, version: 2, migrations: { 2: null } });
    const newer = await connect({ keyspaces: { chats } });
    const last = await newer.chats.serve();
    for (const name of names) await newer.chats.get(name).call.ask();
    await last.drain();

    const heard = { server: [] as string[], gateway: [] as string[] };
    const server = spawn("older", async (db) => {
      await db.chats.serve({ onError: (error) => heard.server.push(String(error)) });
      const allow = async (_: unknown, name: string) =>
        name !== "a" || (await db.chats.get("b").call.read()) === "";
      return gateway(db, {
        authenticate: async ({ token }) => ({
          id: token === "d" ? await db.chats.get("d").call.read() : token,
        }),
        onError: (error) => heard.gateway.push(String(error)),
        objects: { chats: { allow, views: { read: true } } },
      });
    });
    for (const token of names)
      visit(token, server, { token })
        .page.chats.get(token, "read")
        .subscribe(() => {});
    await sleep(75_000);
    // The health check reports once. Logins and views each report once a minute.
    expect(heard.gateway).toHaveLength(5);
    expect(heard.server).toEqual(Array(2).fill(expect.stringContaining("Its state has version 2")));
  }));
