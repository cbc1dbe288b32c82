/**
 * Directed scenarios of buckets (src/data/types/directory/SPEC.md). Most servers take every object without an entry. The
 * stored states would hide two owners, since only one of them can commit, so these watch the methods as they run.
 */
import { serversKeyOf } from "../../../src/api/objects/served.ts";
import { directories } from "../../../src/client/directory/directory.ts";
import { ClientDriver } from "../../../src/client/driver.ts";
import { KvorumError } from "../../../src/core/errors.ts";
import { DEFAULT_LIMITS, LIMITS } from "../../../src/objects/served/capacity/limits.ts";
import { servedContext } from "../../../src/objects/served/context.ts";
import { served } from "../../../src/objects/served/declare.ts";
import type { ObjectServer } from "../../../src/objects/served/server.ts";
import { replyOf } from "../../../src/server/backup/cluster/shards.ts";
import type { Application } from "../../../src/sim/application/application.ts";
import { simulateWith } from "../../../src/sim/simulate-application.ts";
import type { SimulatedProcess, Simulation } from "../../../src/sim/testing/types.ts";
import { below, pick, sleep } from "../../../src/sim/workloads/objects/journal.ts";
import type { ObjectWorkload } from "../../../src/sim/workloads/objects/recorder.ts";
import { calmOptions, type Directed } from "./directed.ts";

const OBJECTS = 40;
const CHANGES = 14;

/** What the methods have done, also in runs that never commit. */
class Seen {
  readonly problems: string[] = [];
  /** The server of each run, by the id of its call or timer. */
  readonly runs = new Map<number, string[]>();
  readonly running = new Map<string, string>();
  readonly timers: number[] = [];
  implicitReads = 0;
  /** Further delays of requests, by command. */
  readonly delaysMs = new Map<string, number>();

  report(problem: string): void {
    this.problems.push(`violated: owners: ${problem}`);
  }
}

function keyspacesOf(seen: Seen, server: string, release?: string) {
  class Worker {
    /** A blank object is always claimed before it runs, which would hide some bugs. */
    runs = 0;

    async work(id: number, duration: number): Promise<void> {
      const { name } = servedContext();
      const other = seen.running.get(name);
      if (other !== undefined) seen.report(`${name} runs at ${other} and at ${server}`);
      seen.running.set(name, server);
      seen.runs.set(id, [...(seen.runs.get(id) ?? []), server]);
      this.runs++;
      await sleep(duration);
      seen.running.delete(name);
    }
    count(): number {
      return ++this.runs;
    }
    plan(id: number, after: number): void {
      servedContext().timers.set(`${id}`, { after, method: "work", args: [id, 20] });
    }
  }
  return { sim: served(Worker, { shards: 1, ...(release !== undefined && { release }) }) };
}

type Keyspaces = ReturnType<typeof keyspacesOf>;
type Server = SimulatedProcess<ObjectServer>;

interface ServerOptions {
  readonly idle?: number;
  readonly suspectAfter?: number;
  readonly weight?: number;
  readonly release?: string;
  /** Default: 0. */
  readonly entriesPerSecond?: number;
  onError?(): void;
}

interface Context extends Simulation<Keyspaces> {
  readonly seen: Seen;
  readonly application: Application;
  serve(name: string, options: ServerOptions): Promise<Server>;
}

/** Delays the directory's requests and replies, and delivers some requests that open or close a bucket again, late. */
function disturbDirectory(seen: Seen): () => void {
  const { submit } = ClientDriver.prototype;
  ClientDriver.prototype.submit = function (call, done) {
    const name = call.operation.kind === "command" ? call.operation.name : "";
    if (![".acquire", ".bucket", ".implicit", ...seen.delaysMs.keys()].includes(name))
      return submit.call(this, call, done);
    if (name === ".implicit") seen.implicitReads++;
    const later = (most: number, step: () => unknown): unknown => this.clock.setTimer(below(most), step);
    this.clock.setTimer(below(20) + (seen.delaysMs.get(name) ?? 0), () =>
      submit.call(this, call, (outcome) => void later(60, () => done(outcome))),
    );
    if (name === ".bucket")
      later(4_000, () => submit.call(this, { ...call, deadline: this.clock.now() + 1_000 }, () => undefined));
    return 0;
  };
  return () => (ClientDriver.prototype.submit = submit);
}

function directed(meaning: string, script: (context: Context) => Promise<void>): Directed {
  const run = async (seed: number): Promise<readonly string[]> => {
    const seen = new Seen();
    const test: ObjectWorkload<Keyspaces>["test"] = (simulation, _recorder, _isHealed, application) =>
      script({
        ...simulation,
        seen,
        application,
        async serve(name, { release, entriesPerSecond = 0, ...options }) {
          const onError = (error: unknown): void => seen.report(`${name} reports ${String(error)}`);
          const limits = { ...DEFAULT_LIMITS, entriesPerSecond };
          const terms = { onError, weight: 1 + below(2), ...options, [LIMITS]: limits };
          const keyspaces = keyspacesOf(seen, name, release);
          const server = simulation.spawn(name, (db) => db.sim.serve(terms), { keyspaces });
          await server.ready();
          return server;
        },
      });
    const client = { keyspaces: keyspacesOf(seen, "the test"), directories };
    const workload = { client, promises: { keepsOrder: false }, test };
    const restore = disturbDirectory(seen);
    const { problems } = await simulateWith<Keyspaces>(workload, { ...calmOptions(seed), nodes: 1 }).finally(
      restore,
    );
    if (seen.implicitReads === 0) seen.report("no object was taken without an entry");
    return [...seen.problems.slice(0, 3), ...problems];
  };
  return { meaning, run };
}

function watchOwners({ always, seen }: Context, servers: readonly Server[]): void {
  always("no object is loaded at two servers", () => {
    const loaded = servers.flatMap(({ value }) => value?.objects() ?? []);
    if (new Set(loaded).size === loaded.length) return true;
    // A test that only throws does not count as a catch.
    seen.report("an object is loaded at two servers");
    return false;
  });
}

function reportRepetitions(seen: Seen): void {
  for (const [id, servers] of seen.runs)
    if (servers.length > 1) seen.report(`the call ${id} has run at ${servers.join(" and at ")}`);
}

async function churn(context: Context): Promise<void> {
  const { db, seed, seen, serve, until } = context;
  const directory = db.directory("sim:servers");
  // With an even seed, the load hovers around each server's threshold.
  const options = () => ({ idle: 100 + below(1_500), entriesPerSecond: seed % 2 === 0 ? below(12) : 0 });
  const up = [await serve("first", options()), await serve("second", options())];
  const all = [...up];
  watchOwners(context, all);
  const [calls, progress] = [[] as Promise<unknown>[], { ids: 0, changes: 0 }];
  // The names change slowly, so that most objects are new or asleep.
  const anyObject = (): string => `object ${Math.floor(progress.ids / 4) + below(OBJECTS)}`;

  async function call(): Promise<void> {
    for (; progress.changes < CHANGES; await sleep(below(50))) {
      const [id, name] = [++progress.ids, anyObject()];
      const { call: object } = db.sim.get(name, { timeout: 30_000 });
      calls.push(id % 8 === 0 ? object.plan(id, below(4_000)) : object.work(id, below(below(800) + 1)));
      if (below(12) === 0) calls.push(directory.move(name).catch(unlessAlone));
    }
  }
  async function change(): Promise<void> {
    for (; progress.changes < CHANGES; progress.changes++, await sleep(below(2_000))) {
      const choice = below(4);
      if (up.length === 1 || (choice < 2 && up.length < 4)) {
        all.push(await serve(`server ${progress.changes}`, options()));
        up.push(all.at(-1)!);
      } else if (choice === 2) {
        const value = pick(up).value!;
        const { name } = value;
        await directory.drain(name);
        if (value.objects().length > 0) seen.report(`${name} has objects after its drain has ended`);
        await sleep(below(500));
        await directory.resume(name);
        await directory.rebalance();
      } else await up.splice(below(up.length), 1)[0]!.value!.drain();
    }
  }

  await Promise.all([call(), change()]);
  await Promise.all(calls);
  await until("every timer has run", () => seen.runs.size === progress.ids);
  reportRepetitions(seen);
}

/** A canary runs beside two servers of the earlier release, which are then replaced one by one. Most calls are cold. */
async function deploy(context: Context): Promise<void> {
  const { connect, seen, serve } = context;
  const all: Server[] = [];
  const start = async (name: string, release: string): Promise<void> =>
    void all.push(await serve(name, { release, idle: 100 + below(1_500) }));
  watchOwners(context, all);
  for (const name of ["old 1", "old 2"]) await start(name, "1");
  const [calls, progress] = [[] as Promise<void>[], { ids: 0, isDone: false }];

  async function call(release: string): Promise<void> {
    const { sim } = await connect({ keyspaces: keyspacesOf(seen, "a caller", release) });
    for (; !progress.isDone; await sleep(below(80))) {
      const id = ++progress.ids;
      const object = sim.get(`object ${Math.floor(id / 4) + below(OBJECTS)}`, { timeout: 30_000 });
      const check = (): void => {
        if (release === "2" && seen.runs.get(id)![0]!.startsWith("old"))
          seen.report(`the call ${id} has run on an earlier release`);
      };
      calls.push(object.call.work(id, below(200)).then(check));
    }
  }

  const callers = [call("1")];
  await sleep(2_000);
  await start("canary", "2");
  await sleep(2_000);
  callers.push(call("2"));
  for (const [at, old] of all.slice(0, 2).entries()) {
    await sleep(1_000 + below(2_000));
    await start(`new ${at}`, "2");
    await sleep(below(1_000));
    await old.value!.drain();
  }
  progress.isDone = true;
  await Promise.all(callers);
  await Promise.all(calls);
  reportRepetitions(seen);
}

/** One server dies soon after each start, and so keeps closing the others' buckets. Once, a holder hangs meanwhile. */
async function restartLoop({ db, seen, serve }: Context): Promise<void> {
  const options = { idle: 1_000, suspectAfter: 250, onError() {} };
  await serve("steady", options);
  const hanging = await serve("hanging", options);
  const [calls, progress] = [[] as Promise<number>[], { restarts: 0 }];

  async function call(): Promise<void> {
    for (let id = 1; progress.restarts < 8; id++, await sleep(below(80)))
      calls.push(
        db.sim.get(`object ${Math.floor(id / 4) + below(OBJECTS)}`, { timeout: 20_000 }).call.count(),
      );
  }
  async function restart(): Promise<void> {
    for (; progress.restarts < 8; progress.restarts++) {
      await sleep(below(1_500));
      if (progress.restarts === 3) hanging.pause();
      const server = await serve(`restart ${progress.restarts}`, options);
      await sleep(below(1_500));
      server.kill();
      if (progress.restarts === 5) hanging.restore();
    }
  }

  await Promise.all([call(), restart()]);
  await Promise.all(calls);
  const names = Array.from({ length: Math.floor(calls.length / 4) + OBJECTS }, (_, at) => `object ${at}`);
  const counts = await Promise.all(names.map((name) => db.sim.get(name).call.count()));
  const counted = counts.reduce((sum, count) => sum + count - 1, 0);
  if (counted !== calls.length) seen.report(`${calls.length} calls have counted ${counted} times`);
}

/** The command with which a restore begins to recall objects. It lists only those with an entry afterwards. */
async function restoreTokens({ application, db, seen, serve }: Context): Promise<void> {
  const server = (await serve("holder", {})).value!;
  const directory = db.directory("sim:servers");
  const implicit: string[] = [];
  for (let at = 0; at < 6; at++) {
    await db.sim.get(`object ${at}`).call.work(0, 0);
    if ((await directory.owners(`object ${at}`)).length === 0) implicit.push(`object ${at}`);
  }
  const node = application.cluster.hosts[0]!.node!;
  const [shard] = node.keyspaces().find(({ name }) => name === "sim")!.shardList;
  const replied = replyOf(node, shard!, ".restore-tokens", [serversKeyOf("sim"), "0"]);
  await sleep(2_000);
  await replied;
  for (const name of implicit)
    if (server.objects().includes(name)) seen.report(`${name} is still loaded after a restore`);
}

function unlessAlone(error: unknown): void {
  if (!(error instanceof KvorumError && error.code === "no-server")) throw error;
}

/** The former owner ends its method while the next one's runs. Only a claim keeps it from committing. */
async function takeOver({ db, connect, seen, serve, spawn, until }: Context): Promise<void> {
  const former = await serve("former", { suspectAfter: 250, idle: 100, onError() {} });
  const names = Array.from({ length: 6 }, (_, at) => `object ${at}`);
  for (const name of names) await db.sim.get(name).call.work(0, 0);
  await until("the objects sleep", () => former.value!.objects().length === 0);
  await sleep(500);
  await db.sim.get("another").call.work(0, 0);
  const caller = spawn("caller", (own) =>
    Promise.all(names.map((name) => own.sim.get(name).call.work(1, 1_000))),
  );
  await until("the methods run", () => seen.running.size === names.length);
  caller.kill();
  former.pause();
  seen.running.clear();
  await serve("next", {});
  const directory = db.directory("sim:servers");
  await until("the lease has ended", async () => (await directory.info()).servers.length === 1);
  // A caller that knew the former owner would look the objects up, and so have them claimed.
  const { sim } = await connect();
  const calls: Promise<void>[] = [];
  for (const [at, name] of names.entries()) {
    calls.push(sim.get(name, { timeout: 30_000 }).call.work(2 + at, 5_000));
    await until("the method runs", () => seen.running.has(name));
  }
  former.restore();
  await Promise.all(calls);
  for (const [id, servers] of seen.runs)
    if (id > 1 && servers.length > 1)
      seen.report(`a server without a lease has made the call ${id} run again`);
}

/** The next owner reads the object before the former's last commit, and asks for it after the bucket has closed. */
async function drainEarly({ db, connect, seen, serve, until }: Context): Promise<void> {
  await serve("next", { weight: 0.001 });
  const { sim } = await connect();
  await sim.get("first").call.work(0, 0);
  const former = (await serve("former", { weight: 1000 })).value!;
  // Until that caller has forgotten the servers, and the bucket of its call is closed and taken over.
  await sleep(5_000);
  await db.sim.get("another").call.work(0, 0);
  await db.sim.get("object").call.work(1, 0);
  const last = db.sim.get("object").call.work(2, 100);
  await until("the method runs", () => seen.running.has("object"));
  // The former owner hears of its drain only after its commit, so the object leaves without an entry.
  // All happens within 0.5 s, after which the caller would look the object up.
  seen.delaysMs.set("directory.orders", 150).set(".acquire", 350).set(".implicit", 350);
  const drained = db.directory("sim:servers").drain(former.name);
  await sleep(20);
  await Promise.all([drained, last, sim.get("object").call.work(3, 0)]);
  if (seen.runs.get(3)!.length > 1) seen.report("a call has run on a state from before the last commit");
}

export const BUCKET_SCENARIOS = {
  "bucket-is-drained": directed("a server drains while the next owner reads its object early", drainEarly),
  "buckets-in-churn": directed("healthy servers join, drain and move objects that have no entries", churn),
  "bucket-is-lost": directed("a server is paused in methods of objects that have no entries", takeOver),
  "buckets-in-a-deploy": directed("a canary and a rolling deploy meet objects that have no entries", deploy),
  "buckets-in-restarts": directed("a server restarts in a loop, also while a holder hangs", restartLoop),
  "bucket-is-dropped": directed("a restore recalls objects that have no entries", restoreTokens),
} as const;
