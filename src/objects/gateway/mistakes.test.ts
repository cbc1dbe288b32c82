/** What a developer learns of a mistake in a class, and what a visitor reads. */
import { inspect } from "node:util";
import { expect, test } from "vitest";
import { z } from "zod";
import {
  type Database,
  PublicError,
  replicated,
  served,
  servedContext,
  table,
} from "../../entries/client.ts";
import { gateway } from "../../entries/gateway.ts";
import { simulate } from "../../entries/testing.ts";

const CALM = { faults: [], seeds: 1, nodes: 1 } as const;

function lineThatThrows(text: string, Kind = Error): void {
  throw new Kind(text);
}

class Board {
  fail(text: string): void {
    lineThatThrows(text);
  }
}

class Show extends Board {
  rows = table<number>({ onChange: "_onRow" });

  allow({ id }: { id: string }, method?: string): boolean {
    if (id === "eve") lineThatThrows(`allow of ${method ?? "a view"}`);
    return true;
  }
  plan(): unknown[] {
    return [lineThatThrows("view")];
  }
  async *stream(): AsyncGenerator<void> {
    yield lineThatThrows("stream");
  }
  _onRow(): void {
    lineThatThrows("trigger");
  }
  bug(text: string): void {
    lineThatThrows(text, TypeError);
  }
  async act(how: string): Promise<void> {
    const { db, send, timers, signal } = servedContext();
    if (how === "nested") await db.shows.get("b").call.fail(how);
    if (how === "message") send(db.shows, "b").fail(how);
    if (how === "message to a copy") send(db.boards, "b").fail(how);
    if (how === "timer") timers.set("fail", { after: 1, args: [how] });
    if (how === "trigger") this.rows.add(1);
    if (how === "public") throw new PublicError("Sold out.");
    if (how === "hang") await new Promise((resolve) => signal.addEventListener("abort", resolve));
    if (how !== "cause") return;
    try {
      lineThatThrows(how);
    } catch (cause) {
      throw new Error("wrapped", { cause });
    }
  }
}

const text = z.tuple([z.string().min(1, "Say something")]);
const keyspaces = {
  shows: served(Show, { schemas: { fail: text, act: text } }),
  boards: replicated(Board, { schemas: { fail: text } }),
};

async function start(db: Database<typeof keyspaces>) {
  const logs: string[] = [];
  const onError = (error: unknown): void => void logs.push(inspect(error, { depth: 5 }));
  await db.shows.serve({ onError, methodTimeout: 1000 });
  const app = gateway(db, {
    authenticate: ({ token }) => ({ id: token }),
    onError,
    objects: {
      shows: { expose: ["fail", "act", "stream"], views: { plan: true }, allow: "allow" },
      boards: { expose: ["fail"], allow: () => true },
    },
  });
  return { logs, ada: app.as({ id: "ada" }), eve: app.as({ id: "eve" }) };
}

const caught = (call: Promise<unknown>): Promise<unknown> => call.catch((error: unknown) => error);

test("onError gets the line that threw, wherever the code ran, and the page does not", () =>
  simulate({ keyspaces, ...CALM }, async ({ db, sleep }) => {
    const { logs, ada, eve } = await start(db);
    const show = ada.shows.get("a", "plan");
    const cases: Record<string, () => Promise<unknown>> = {
      call: () => show.call.fail("call"),
      view: () => show.read(),
      stream: () => show.call.stream().next(),
      replicated: () => ada.boards.get("a").call.fail("replicated"),
      "allow of act": () => eve.shows.get("a").call.act("x"),
      "allow of a view": () => eve.shows.get("a", "plan").read(),
    };
    for (const how of ["nested", "message", "message to a copy", "trigger", "cause", "timer"])
      cases[how] = () => show.call.act(how);
    for (const [name, run] of Object.entries(cases)) {
      expect(inspect(await caught(run()))).not.toContain("lineThatThrows");
      await sleep(500);
      expect(logs.splice(0).join()).toMatch(new RegExp(`: ${name}\\s+at lineThatThrows`));
    }
  }));

test("the length of a stack does not change a simulated run", async () => {
  const fingerprints = new Set<string>();
  for (const path of ["a", "é".repeat(200)]) {
    class Thrower {
      fail(): void {
        throw Object.assign(new Error("no"), { stack: `    at ${path}\n`.repeat(path.length) });
      }
    }
    const options = { keyspaces: { all: served(Thrower) }, seed: 1 };
    await simulate({ ...options, onRun: (run) => fingerprints.add(run.fingerprint) }, async ({ db }) => {
      await db.all.serve({ onError: () => {} });
      for (let i = 0; i < 15; i++) await expect(db.all.get("a").call.fail()).rejects.toThrow("no");
    });
  }
  expect(fingerprints.size).toBe(1);
});

test("only a PublicError comes from an idempotency key, says so, and keeps its message", () =>
  simulate({ keyspaces, ...CALM }, async ({ db }) => {
    const { ada } = await start(db);
    const key = { idempotencyKey: "k" };
    const board = await db.boards.open("a");
    for (const call of [
      () => db.shows.get("a", key).call.fail("no"),
      () => board.with(key).call.fail("no"),
      () => ada.boards.get("c", key).call.fail("no"),
      () => ada.shows.get("c", key).call.fail("no"),
    ])
      for (let i = 0; i < 2; i++) expect(await caught(call())).not.toHaveProperty("stored");
    const act = () => ada.shows.get("b", key).call.act("public");
    expect(await caught(act())).not.toHaveProperty("stored");
    await expect(act()).rejects.toMatchObject({ stored: true, message: "Sold out." });
  }));

test("a visitor reads neither the position of an argument, nor that they have aborted a slow method", () =>
  simulate({ keyspaces, ...CALM }, async ({ db }) => {
    const { call } = (await start(db)).ada.shows.get("a");
    await expect(call.act("")).rejects.toMatchObject({ message: "Say something.", issues: [{ path: [0] }] });
    await expect(call.act("hang")).rejects.toMatchObject({
      code: "aborted",
      message: expect.stringContaining("too long"),
    });
  }));
