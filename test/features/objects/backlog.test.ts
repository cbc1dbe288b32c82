/** Nodes report a backlog of served objects truly (src/objects/served/schedule/SPEC.md, SW4 and SW5). */
import { expect, onTestFinished, test, vi } from "vitest";
import { ALARMS_KEY, INDEX_OFFSETS } from "../../../src/api/objects/served.ts";
import { sumUp } from "../../../src/cli/admin/object/waiting-summary.ts";
import { Failure } from "../../../src/core/reply.ts";
import { served, servedContext, sortedSet, text } from "../../../src/entries/client.ts";
import { simulate, type Simulation } from "../../../src/entries/testing.ts";
import type { KvorumNode } from "../../../src/node/api.ts";
import { ServerHost } from "../../../src/objects/served/host/host.ts";
import type { Keys } from "../../../src/server/http/data/objects/summaries.ts";
import { candidates, CURSOR } from "../../../src/server/http/data/objects/waiting-index.ts";
import { summaryOf, surveyWaiting } from "../../../src/server/http/data/objects/waiting-survey.ts";
import { waitingAmong } from "../../../src/server/http/data/objects/waiting.ts";
import { surveyLedKeyspaces } from "../../../src/server/http/metrics/waiting-metrics.ts";

class Hook {
  plan(method: string, time: { after: number } | { every: number }): void {
    servedContext().timers.set(method, time);
  }
  _fail(): void {
    throw new Error("gone");
  }
  _slow(): Promise<void> {
    return new Promise((resolve) => setTimeout(resolve, 20_000));
  }
  onAlarm(): Promise<void> {
    return this._slow();
  }
}

const keyspaces = { hooks: served(Hook, { shards: 1 }) };
const namesOf = (length: number, prefix = "h"): string[] => Array.from({ length }, (_, at) => prefix + at);

async function sceneOf(sim: Simulation<typeof keyspaces>) {
  const starts = vi.spyOn(ServerHost.prototype, "start");
  onTestFinished(() => starts.mockRestore());
  // A server that has left lends its client, which reads as a node would.
  await (await sim.db.hooks.serve()).close();
  const { caller, names } = starts.mock.contexts[0] as ServerHost;
  const keys: Keys = (name) => async (call) => {
    const key = names.inside(name);
    const command = { kind: "command", name: call.name, args: [key, ...call.rest] } as const;
    return call.decode(await caller.read({ kind: "keys", keyspace: "hooks", keys: [key] }, command));
  };
  const serve = () => sim.spawn("server", (db) => db.hooks.serve({ onError: () => undefined }));
  return { sim, keys, serve };
}

const play = (story: (scene: Awaited<ReturnType<typeof sceneOf>>) => Promise<void>): Promise<void> =>
  simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async (sim) => story(await sceneOf(sim)));

test.each([1, 7, 1000])(
  "a listing misses no object while the index changes, with %i entries of each time",
  (ties) =>
    play(async ({ sim, keys }) => {
      const { hooks: index } = await sim.connect({ keyspaces: { hooks: sortedSet({ codec: text() }) } });
      const names = namesOf(200);
      const add = (member: string, part: "wake" | "waiting", at: number) =>
        index.add(ALARMS_KEY, member, INDEX_OFFSETS[part] + Math.floor(at / ties));
      await Promise.all(names.map((name, at) => add(`b:${name}`, at % 2 === 0 ? "wake" : "waiting", at)));

      const seen = new Set<string>();
      let [cursor, pages] = [undefined as string | null | undefined, 0];
      for (; cursor !== null; pages++) {
        const page = await candidates(keys, Date.now(), 10, cursor);
        ({ cursor } = page);
        expect(cursor === null || CURSOR.test(cursor)).toBe(true);
        for (const name of page.names) seen.add(name);
        // Listed work ends, new entries come before the cursor, and an overdue timer fails.
        if (pages % 3 === 2) for (const name of seen) await index.remove(ALARMS_KEY, `b:${name}`);
        if (pages === 4) for (const name of namesOf(30, "new")) await add(`a:${name}`, "wake", 0);
        if (pages === 6) {
          await add("a:h198", "waiting", 0);
          await index.remove(ALARMS_KEY, "b:h198");
        }
      }
      expect(names.filter((name) => !seen.has(name))).toEqual([]);
      expect(pages).toBeLessThan(30);
    }),
);

test("a running timer does not wait, unless its server has died", () =>
  play(async ({ sim, keys, serve }) => {
    const server = serve();
    await sim.db.hooks.get("once").call.plan("_slow", { after: 0 });
    await sim.db.hooks.get("alarm").call.plan("onAlarm", { after: 0 });
    await sim.db.hooks.get("repeating").call.plan("_slow", { every: 1000 });
    for (const end = Date.now() + 45_000; Date.now() < end; await sim.sleep(500))
      expect(await summaryOf(keys, Date.now())).toBeNull();

    server.kill();
    await sim.sleep(12_000);
    expect(await summaryOf(keys, Date.now())).toMatchObject({ objects: 1, oldest: { object: "repeating" } });
  }));

test("failing timers count once and keep their error when their retries are late, beside running ones", () =>
  play(async ({ sim, keys, serve }) => {
    serve();
    const plan = (names: string[], method: string) =>
      Promise.all(names.map((name) => sim.db.hooks.get(name).call.plan(method, { after: 0 })));
    await plan(namesOf(15, "slow"), "_slow");
    await sim.sleep(11_000);
    await plan(namesOf(250), "_fail");
    await sim.sleep(500);

    const later = Date.now() + 15_000;
    for (const now of [Date.now(), later]) expect((await summaryOf(keys, now))?.objects).toBe(250);
    const names: string[] = [];
    for (let cursor: string | null | undefined; cursor !== null;) {
      const page = await candidates(keys, later, 20, cursor);
      for (const { name } of await waitingAmong(keys, page.names, later, { skipsNoted: page.precedesNotes }))
        names.push(name);
      ({ cursor } = page);
    }
    expect(new Set(names).size).toBe(250);
    expect(names.length).toBeLessThanOrEqual(250 + 3 * 20);
    const listed = await waitingAmong(keys, namesOf(30), later);
    expect(sumUp(listed.map((each) => ({ keyspace: "hooks", ...each })))).toMatchObject([
      { kind: "timer", method: "_fail", objects: 30, reasons: [{ reason: "gone", tasks: 30 }] },
    ]);
  }));

test.each([false, true])("a keyspace that cannot be read has no figure (cut off: %s)", async (isCutOff) => {
  const node = {
    execute: (_call: unknown, _options: unknown, done: (reply: Failure) => void) =>
      done(new Failure("TIMEOUT No answer.", "timeout")),
    keyspaces: () => [{ name: "hooks", replication: "raft" }],
    status: () => ({ replicas: [{ keyspace: "hooks", group: 1, shard: 0, role: "leader" }] }),
    wall: () => 0,
    isCutOff: () => isCutOff,
  } as unknown as KvorumNode;
  expect(await surveyWaiting(node)).toEqual({ waitingWork: [], waitingWorkUnknown: ["hooks"] });
  expect((await surveyLedKeyspaces(node)).size).toBe(0);
});
