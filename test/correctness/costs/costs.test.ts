/** Holds the costs of typical operations against costs.txt. UPDATE_TRANSCRIPTS=1 rewrites it: read the difference. */
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { passing } from "../../../src/client/cluster.testkit.ts";
import type { Keyspaces } from "../../../src/client/connect.ts";
import { Failure, type Reply } from "../../../src/core/reply.ts";
import {
  counter,
  type Job,
  queue,
  replicated,
  served,
  servedContext,
  table as rows,
} from "../../../src/entries/client.ts";
import { type Gateway, gateway } from "../../../src/entries/gateway.ts";
import { HELLO, RawPage } from "../../../src/objects/gateway/scene.testkit.ts";
import type { SimulatedHost } from "../../../src/sim/simulated-host.ts";
import { NO_CLIENT_FAULTS } from "../../../src/sim/typed/client-network.ts";
import { commandCall } from "../../../src/sim/operations/workload.ts";
import { extent, seeds } from "../../extent.ts";
import { ALL_ROUNDS, COLUMNS, type Costs, costsBy, DISTANCE_MS, Meter, only } from "./meter.testkit.ts";
import { JOB_KEYS, JOB_SCRIPTS } from "./scripted-job.testkit.ts";

const FILE = new URL("costs.txt", import.meta.url);
const NETWORK = { ...NO_CLIENT_FAULTS, distance: (): number => DISTANCE_MS };
const VALUE = "x".repeat(100);
/** Random ids and times vary in length. All other columns are exact. */
const BYTES_TOLERANCE = 0.05;

type Table = Map<string, Costs>;

class Tally {
  count = 0;

  add(): number {
    return ++this.count;
  }

  read(): number {
    return this.count;
  }

  tell(name: string): void {
    const { db, send } = servedContext();
    send(db.owned, name).add();
  }

  addLater(): void {
    servedContext().timers.set("add", { after: 200 });
  }
}

class Board extends Tally {
  posts = rows<string>();

  post(): void {
    this.posts.add(VALUE);
  }

  latest(): Promise<unknown> {
    return this.posts.last(10);
  }

  addTomorrow(): void {
    servedContext().timers.set("add", { after: 86_400_000 });
  }
}

const send = ({ node }: SimulatedHost, name: string, ...args: string[]): Promise<Reply> =>
  new Promise((resolve, reject) =>
    node!.execute(commandCall(name, ...args), {}, (reply) =>
      reply instanceof Failure ? reject(new Error(reply.message)) : resolve(reply),
    ),
  );

async function create(meter: Meter, keyspaces: Keyspaces): Promise<void> {
  (await meter.open({ keyspaces, ensure: true }, NETWORK)).db.close();
  await meter.sleep(200);
}

async function measureAll(meter: Meter): Promise<Table> {
  const table: Table = new Map();
  const row = async (name: string, operation: () => Promise<unknown>): Promise<void> =>
    void table.set(name, await meter.measure(operation));
  const keyspaces = {
    left: counter({ shards: 1 }),
    right: counter({ shards: 1 }),
    jobs: queue<string>({ shards: 1 }),
    owned: served(Tally, { shards: 1, readOnly: ["read"] }),
    copied: replicated(Tally, { shards: 1 }),
  };
  // One by one, since their order decides where the leaders are.
  for (const [name, keyspace] of Object.entries(keyspaces)) await create(meter, { [name]: keyspace });
  await meter.sleep(2000);
  const { db } = await meter.open({ keyspaces }, NETWORK);

  const leader = meter.leaderOf("key");
  const pipeline = (prefix: string): Promise<unknown> =>
    Promise.all(Array.from({ length: 100 }, (_, at) => send(leader, "set", `${prefix}${at}`, VALUE)));
  await row("a write", () => send(leader, "set", "key", VALUE));
  await row("a read", () => send(leader, "get", "key"));
  await row("a read through a follower", () => send(meter.othersThan(leader)[0]!, "get", "key"));
  await row("100 pipelined writes", () => pipeline("key"));

  let isLoaded = false;
  await row("a job in scripts, as of BullMQ", async () => {
    for (const code of JOB_SCRIPTS) {
      const script = isLoaded ? createHash("sha1").update(code).digest("hex") : code;
      await send(leader, isLoaded ? "evalsha" : "eval", script, String(JOB_KEYS.length), ...JOB_KEYS, VALUE);
    }
    isLoaded = true;
  });

  await row("a write of the typed client", () => db.left.increment("a"));
  for (const [name, other] of [
    ["one shard", "left"],
    ["two shards", "right"],
  ] as const)
    await row(`a transaction in ${name}`, () =>
      db.transaction(async (tx) => {
        tx.left.increment("a", Math.sign(await tx.left.get("a")));
        tx[other].increment("b");
      }),
    );

  const jobs = db.jobs.consume()[Symbol.asyncIterator]();
  await row("a job of a queue", async () => {
    const next = jobs.next();
    await db.jobs.enqueue(VALUE);
    await ((await next).value as Job<string>).run(() => undefined);
  });

  const copy = await db.copied.open("a");
  await row("a call of a replicated object", () => copy.call.add());
  const { db: serving } = await meter.open({ keyspaces }, NETWORK);
  await serving.owned.serve();
  await row("a call of a served object", () => db.owned.get("a").call.add());
  // The server's periodic work falls into most rounds of a read, so it takes more of them to find a quiet one.
  const read = (): Promise<number> => db.owned.get("a").call.read();
  table.set("a read of a served object", await meter.measure(read, undefined, 4 * ALL_ROUNDS));

  for (const shards of [8, 64]) {
    await create(meter, { [`wide${shards}`]: counter({ shards }) });
    await row(`100 pipelined writes, ${shards} shards`, () => pipeline(`wide${shards}:`));
  }

  const { call } = db.owned.get("a");
  table.set("a call and its lone message", await meter.measureWrites(() => call.tell("b")));
  table.set("a call and its timer", await meter.measureWrites(() => call.addLater()));

  const app = await gateway(serving, {
    authenticate: () => ({ id: "ada" }),
    objects: { owned: { expose: ["add"], allow: () => true, view: ({ count }) => ({ count }) } },
  });
  const page = Object.assign(openPage(meter, app), { keyspace: "owned" });
  await page.open();
  let acknowledged = 0;
  await row("a page's call, with its view", () => page.call("add", [], { acknowledged: ++acknowledged }));
  return table;
}

/** A server renews its lease every two seconds, and unloads idle objects then. */
const UNLOADING_MS = 6000;

/** These take too long to be free of periodic messages and reads. */
async function measureLifeOfObjects(meter: Meter): Promise<Table> {
  const table: Table = new Map();
  const row = async (name: string, operation: (round: number) => Promise<unknown>): Promise<void> =>
    void table.set(name, only(await meter.measure(operation), "entries", "trips"));
  const keyspaces = { boards: served(Board, { shards: 1 }) };
  await create(meter, keyspaces);
  const { db } = await meter.open({ keyspaces }, NETWORK);
  const { db: serving } = await meter.open({ keyspaces }, NETWORK);
  const server = await serving.boards.serve({ idle: 1000 });
  const board = (kind: string, number: number) => db.boards.get(`${kind} ${number}`).call;

  await row("the first call of an object", (round) => board("plain", round).add());
  for (let round = 0; round < ALL_ROUNDS; round++)
    await Promise.all([board("timer", round).addTomorrow(), board("rows", round).post()]);
  await meter.sleep(UNLOADING_MS);
  expect(server.objects()).toEqual([]);
  await row("a call that wakes an object", (round) => board("plain", round).add());
  await row("the same, if it has a timer", (round) => board("timer", round).add());

  const app = await gateway(serving, {
    authenticate: () => ({ id: "ada" }),
    objects: { boards: { expose: [], allow: () => true, views: { latest: true } } },
  });
  const page = openPage(meter, app);
  await row("a first view with a table", (id) => {
    page.send({ type: "watch", id: id + 2, keyspace: "boards", name: `rows ${id}`, view: "latest" });
    return meter.sleepUntil(() => page.all("view").length + page.all("closed").length > id);
  });
  expect(page.all("closed")).toEqual([]);
  await app.drain();

  const wake = async (): Promise<void> => {
    await Promise.all(Array.from({ length: 100 }, (_, number) => board("many", number).add()));
    await meter.sleep(2 * DISTANCE_MS);
  };
  const unloading = await meter.measure(() => meter.sleep(UNLOADING_MS), wake);
  return table.set("unloading 100 objects", only(unloading, "entries"));
}

function openPage(meter: Meter, app: Gateway): RawPage {
  const until = (_what: string, holds: () => unknown): Promise<void> =>
    meter.sleepUntil(() => holds() === true);
  const page = new RawPage({ until }, app);
  page.send({ ...HELLO, token: "ada" });
  return page;
}

function format(table: Table): string {
  const line = (name: string, cells: readonly (string | number)[]): string =>
    `${name.padEnd(32)}${cells.map((cell) => String(cell).padStart(12)).join("")}\n`;
  const rows = [...table].map(([name, costs]) =>
    line(
      name,
      Object.values(costs).map((count) => (Number.isNaN(count) ? "-" : count)),
    ),
  );
  return line("sums over three nodes", COLUMNS) + rows.join("");
}

function parse(text: string): Table {
  const rows = text
    .trim()
    .split("\n")
    .slice(1)
    .map((line) => line.split(/ {2,}/));
  return new Map(rows.map(([name, ...cells]) => [name!, costsBy((_, at) => Number(cells[at]))]));
}

/** Keeps the recorded figures that are close enough, so that small additions add up until they show. */
const withoutNoise = (costs: Costs, recorded = costs): Costs =>
  costsBy((column) => {
    const tolerance = column.endsWith("bytes") ? BYTES_TOLERANCE * recorded[column] : 0;
    return Math.abs(costs[column] - recorded[column]) <= tolerance ? recorded[column] : costs[column];
  });

test.each(seeds(extent({ gate: 1, soak: 6 })))(
  "typical operations cost what costs.txt records (seed %i)",
  async (seed) => {
    const measured: [string, Costs][] = [];
    for (const measure of [measureAll, measureLifeOfObjects]) {
      const meter = new Meter(seed);
      measured.push(...(await passing(meter.cluster, measure(meter))));
    }
    const recorded = parse(readFileSync(FILE, "utf8"));
    const text = format(
      new Map(measured.map(([name, costs]) => [name, withoutNoise(costs, recorded.get(name))])),
    );
    if (seed === 1 && process.env["UPDATE_TRANSCRIPTS"] === "1") writeFileSync(FILE, text);
    expect(text, "if the change is meant, record it with UPDATE_TRANSCRIPTS=1").toBe(
      readFileSync(FILE, "utf8"),
    );
  },
);
