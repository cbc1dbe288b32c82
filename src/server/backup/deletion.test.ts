/** Deletions of a tenant whose objects keep each other busy, while their servers run. */
import { rejects } from "node:assert/strict";
import { expect, onTestFinished, test } from "vitest";
import { passing } from "../../client/cluster.testkit.ts";
import { isClosedKey } from "../../client/machine/outcome.ts";
import { replicated, served, servedContext, table } from "../../entries/client.ts";
import { extent, seeds } from "../../../test/extent.ts";
import { surveyWaiting } from "../http/data/objects/waiting-survey.ts";
import { Restores } from "./cluster/restores.ts";
import { DEFAULT_WAIT_MS, Deletion } from "./deletion.ts";
import { BackupError, Interruption } from "./errors.ts";
import { CLOSED, Scene, SUPERVISION } from "./restore.testkit.ts";

const KEYSPACES = ["default", "chargers", "wallets", "sites"];
const PEERS = 3;

let sleep: (duration: number) => Promise<void>;

class Site {
  reports = 0;

  report(): void {
    this.reports++;
  }
}

/** Any one of them that is left creates the whole tenant anew. */
class Device {
  beats = 0;
  log = table<number>();

  wake(): void {
    const { timers, start, background } = servedContext();
    if (!timers.get("beat")) timers.set("beat", { every: 2000 });
    if (background.length === 0) start("_work");
  }
  async beat(): Promise<void> {
    const { db, name, send, random, repeatable } = servedContext();
    const peer = (): string => `${name.split("/")[0]}/${Math.floor(random() * PEERS)}`;
    this.log.set("last", ++this.beats);
    send(db.chargers, peer()).wake();
    send(db.wallets, peer()).wake();
    send(db.sites, peer()).report();
    // The first commit of a new object finds no deleted hash to conflict with.
    send(db.wallets, `${peer()}-${this.beats}`).touch();
    await repeatable(() => db.wallets.get(`${peer()}-called`).call.touch());
  }
  async callLate(): Promise<void> {
    const { db, name } = servedContext();
    await sleep(20_000);
    await db.wallets.get(name).call.touch();
  }
  plan(): void {
    servedContext().timers.set("fail", { after: 5000 });
  }
  fail(): void {
    throw new Error("broken");
  }
  touch(): void {
    this.beats++;
  }
  async *_work(): AsyncGenerator<void> {
    const { signal } = servedContext();
    yield await new Promise<void>((resolve) => signal.addEventListener("abort", () => resolve()));
  }
}

async function fleet(nodes: number, seed = 1) {
  const story = new Scene(nodes, seed);
  const wait = <T>(promise: Promise<T>): Promise<T> => passing(story.cluster, promise);
  const keyspaces = {
    chargers: served(Device, { shards: 1 }),
    wallets: served(Device, { shards: 2 }),
    sites: replicated(Site, { shards: 1 }),
  };
  const { db } = await wait(story.open({ keyspaces, ensure: true }));
  onTestFinished(() => void db.close());
  for (const objects of [db.chargers, db.wallets]) await wait(objects.serve({ onError() {} }));
  /** The command is killed after so many of its requests that write. */
  async function remove(pattern: string, requests = Infinity): Promise<void> {
    const endpoint = new Restores(story.host("n1").node!);
    for (const method of ["close", "recall", "clear", "open"] as const) {
      const send = endpoint[method].bind(endpoint) as (request: unknown) => Promise<never>;
      endpoint[method] = async (request: unknown) => {
        const answer = await send(request);
        if (--requests === 0) throw new Error("killed");
        return answer;
      };
    }
    const deletion = new Deletion(endpoint, [pattern], SUPERVISION);
    await wait(deletion.check(KEYSPACES).then(() => deletion.run(() => story.sleep(DEFAULT_WAIT_MS))));
  }
  async function list(prefix: string): Promise<string[]> {
    const all: string[] = [];
    for (const objects of [db.chargers, db.wallets, db.sites])
      for await (const name of objects.list({ prefix })) all.push(name);
    return all;
  }
  const names = (prefix: string): Promise<string[]> => wait(list(prefix));
  sleep = (duration) => story.sleep(duration);
  return { story, wait, db, remove, names };
}

const SEEDS = seeds(extent({ gate: 2, soak: 20 }));

test.each(SEEDS)("none of a tenant comes back, after kills and a lost node (seed %i)", async (seed) => {
  const { story, wait, db, remove, names } = await fleet(3, seed);
  const random = story.cluster.random.fork("deletion");
  await wait(db.chargers.get("acme/0", { idempotencyKey: "first" }).call.wake());
  await wait(db.chargers.get("acme2/0").call.touch());
  await wait(story.sleep(8000 + 2000 * random.next()));
  expect((await names("acme/")).length).toBeGreaterThan(2 * PEERS);

  // Odd seeds have no pause in which the calls of the deleted objects could time out.
  if (seed % 2 === 0) {
    await rejects(remove("*:acme/*", 1 + Math.floor(random.next() * 10)), /killed/);
    story.isolate(story.host(random.next() < 0.5 ? "n2" : "n3"));
    await wait(story.sleep(5000 * random.next()));
  }
  for (let isDone = false, attempts = 0; !isDone; attempts++)
    isDone = await remove("*:acme/*").then(
      () => true,
      (error: unknown) => {
        if (attempts > 5 || !(error instanceof BackupError || error instanceof Interruption)) throw error;
        return wait(story.sleep(2000)).then(() => false);
      },
    );
  story.cluster.network.heal();
  await wait(story.sleep(40_000));
  expect(await names("acme")).toEqual(["acme2/0"]);
  expect(story.do("n1", "exists chargers:served/{acme/0}/default%00first")).toBe(0);
});

test("a deletion that is killed after any request is finished by the next run", async () => {
  const { story, wait, db, remove, names } = await fleet(1);
  story.do("n1", "set chargers:acme/plain kept");
  await wait(db.chargers.get("other/1:acme/1").call.touch());
  for (let requests = 1, isKilled = true; isKilled; requests++) {
    await wait(db.chargers.get("acme/1", { idempotencyKey: `${requests}` }).call.touch());
    await wait(db.wallets.get("acme/1").call.touch());
    expect(story.do("n1", `exists chargers:served/{acme/1}/default%00${requests}`)).toBe(1);
    isKilled = await remove("*:acme/*", requests).then(
      () => false,
      (error: Error) => (expect(error.message).toBe("killed"), true),
    );
    if (isKilled) await remove("*:acme/*");
    expect(await names("")).toEqual(["other/1:acme/1"]);
    expect(story.statusOf("n1").restoring).toBeUndefined();
  }
  expect(story.do("n1", "get chargers:acme/plain")).toBe("kept");
});

test("a method that calls another object long after the closing does not create it", async () => {
  const { story, wait, db, remove, names } = await fleet(1);
  await expect(wait(db.chargers.get("acme/1", { timeout: 1000 }).call.callLate())).rejects.toThrow(
    "not answered",
  );
  await remove("*:acme/*");
  await wait(story.sleep(40_000));
  expect(await names("")).toEqual([]);
});

test("an unfinished deletion holds up only the commands for its own names", async () => {
  const { story, wait, db, remove, names } = await fleet(1);
  for (const tenant of ["acme", "other", "third"]) await wait(db.chargers.get(`${tenant}/1`).call.touch());
  await story.backUp("chargers");
  await expect(remove("*:acme/*", 1)).rejects.toThrow("killed");
  expect(story.do("n1", "exists wallets:served/{acme/new}")).toMatch(CLOSED);
  expect(story.statusOf("n1").restoring).not.toContain("default");
  await expect(remove("chargers:a*")).rejects.toThrow("the deletion of 'chargers:acme/*' is unfinished");
  await expect(story.restore({ match: "*:third/*", replaces: true })).rejects.toThrow("a deletion of");
  await remove("*:other/*");
  await remove("*:acme/*");
  expect(await names("")).toEqual(["third/1"]);

  await expect(story.restore({ match: "*:acme/*", merges: true }, "keys")).rejects.toThrow("killed");
  await expect(remove("*:acme/*")).rejects.toThrow("a restore of chargers is unfinished");
  await story.restore({ match: "*:acme/*", merges: true });
  expect((await names("")).sort()).toEqual(["acme/1", "third/1"]);
});

test("waiting work passes over closed objects, and a listing that fails names the deletion", async () => {
  const { story, wait, db, remove, names } = await fleet(1);
  for (const tenant of ["acme", "other"]) await wait(db.chargers.get(`${tenant}/1`).call.plan());
  await expect(remove("*:acme/*", 1)).rejects.toThrow("killed");
  await wait(story.sleep(30_000));
  expect(await wait(surveyWaiting(story.host("n1").node!))).toEqual({
    waitingWork: [
      { keyspace: "chargers", objects: 1, oldest: expect.objectContaining({ object: "other/1" }) },
    ],
  });
  const refusal = await names("").catch((error: unknown) => error);
  expect(isClosedKey(refusal) && refusal.message).toContain('A deletion has closed these keys of "chargers"');
  expect(story.do("n1", "exists chargers:served/{acme/1}")).toContain("A deletion has closed");
});

test("waiting work is unknown, not absent, while a large tenant's closed objects come first", async () => {
  const { story, wait, db, remove } = await fleet(1);
  await wait(Promise.all(Array.from({ length: 210 }, (_, at) => db.chargers.get(`acme/${at}`).call.plan())));
  await wait(story.sleep(5500));
  await wait(db.chargers.get("other/1").call.plan());
  await expect(remove("*:acme/*", 1)).rejects.toThrow("killed");
  await wait(story.sleep(30_000));
  const survey = await wait(surveyWaiting(story.host("n1").node!));
  expect(survey).toEqual({ waitingWork: [], waitingWorkUnknown: ["chargers"] });
});
