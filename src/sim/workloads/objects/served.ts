/**
 * Served objects whose owners are killed, paused, cut off and drained. Some calls also add a job and set an
 * alarm, and some go through another object. Names change as time passes, so that many objects are left with
 * an alarm and no caller. Callers also read, repeat calls under a key, read streams, and follow objects.
 * All servers but one have `batchWrites`, as during the deploy that adds it.
 */
import type { JobPage } from "../../../api/types/queue/replies.ts";
import type { Database } from "../../../client/connect.ts";
import { queue, type QueueOf } from "../../../client/queues/declare.ts";
import { KvorumError } from "../../../core/errors.ts";
import { ACCESS } from "../../../objects/classes/access.ts";
import { ObjectError } from "../../../objects/served/base/object-error.ts";
import { servedContext } from "../../../objects/served/context.ts";
import { served, type ServedOf } from "../../../objects/served/declare.ts";
import { MethodError } from "../../../objects/state/errors.ts";
import { currentRuntime } from "../../application/globals.ts";
import { checkedChoice } from "../../checkers/checked-choice.ts";
import type { SimulationOptions } from "../../simulate.ts";
import type { Simulation } from "../../testing/types.ts";
import { below, Journal } from "./journal.ts";
import { drawLimits } from "./limits.ts";
import type { ObjectWorkload, Recorder } from "./recorder.ts";

type Effect = readonly [kind: "job" | "alarm", object: string, id: number];

interface ServedJournal extends Journal {
  appendSlowly(id: number): Promise<number>;
  appendWithEffects(id: number): number;
  relay(to: string, id: number): Promise<number>;
  appendEach(ids: number[]): AsyncGenerator<number>;
}

type Keyspaces = { readonly sim: ServedOf<ServedJournal>; readonly effects: QueueOf<Effect> };

const SERVERS = 3;
const NAMES_LAST_MS = 1_500;
const WITH_EFFECTS = "effects";
/** All alarms have rung within this time after the last fault and call. */
const ALARM_LIMIT_MS = 15_000;

/** `own` returns the client of the process that serves the class. */
function classOf(own: () => Database<Keyspaces>): new () => ServedJournal {
  return class extends Journal {
    reminders: number[] = [];

    async appendSlowly(id: number): Promise<number> {
      const length = this.append(id);
      await new Promise((resolve) => setTimeout(resolve, below(60)));
      return length;
    }

    appendWithEffects(id: number): number {
      const { name, now, alarm, setAlarm, writes } = servedContext();
      writes(own()).effects.enqueue(["job", name, id]);
      this.reminders.push(id);
      if (alarm === null) setAlarm(now + below(NAMES_LAST_MS));
      return this.append(id);
    }

    relay(to: string, id: number): Promise<number> {
      return own().sim.get(to).call.append(id);
    }

    async *appendEach(ids: number[]): AsyncGenerator<number> {
      for (const id of ids) {
        const length = this.append(id);
        if (below(2) === 0) await new Promise((resolve) => setTimeout(resolve, below(40)));
        yield length;
      }
    }

    onAlarm(): void {
      const { name, writes } = servedContext();
      for (const id of this.reminders.splice(0)) writes(own()).effects.enqueue(["alarm", name, id]);
    }
  };
}

export function servedObjects(options: SimulationOptions): ObjectWorkload<Keyspaces> {
  const effects = queue<Effect>({ shards: 1 });
  const choice = checkedChoice(options) as { readonly replication: "raft" };

  const declared = (own: () => Database<Keyspaces>, batchWrites = false): ServedOf<ServedJournal> =>
    served(classOf(own), { ...choice, readOnly: ["read"], batchWrites });

  function spawnServer({ spawn, sleep }: Simulation<Keyspaces>, name: string, isHealed: () => boolean): void {
    let own: Database<Keyspaces>;
    const sim = declared(() => own, name !== "server 1");
    const serve = async (db: Database<Keyspaces>): Promise<void> => {
      own = db;
      for (;;) {
        // With the default, few pauses would be long enough to give an object two owners.
        const server = await db.sim.serve({
          suspectAfter: 250,
          idle: 500 + below(3_000),
          onError: throwUnlessOfKvorum,
          ...drawLimits(options.seed, name),
        });
        await sleep(below(8_000));
        if (isHealed()) return;
        await (below(3) > 0 ? server.drain() : server.close()).catch(throwUnlessOfKvorum);
      }
    };
    spawn(name, serve, { keyspaces: { sim, effects } });
  }

  return {
    client: { keyspaces: { sim: served<ServedJournal>(choice), effects } },
    promises: { keepsOrder: true },
    async test(simulation, recorder, isHealed) {
      const { run, sleep } = simulation;
      for (let i = 1; i <= SERVERS; i++) spawnServer(simulation, `server ${i}`, isHealed);
      const callers = Array.from({ length: options.clients }, (_, i) =>
        run(`caller ${i + 1}`, async (own, incarnation) => {
          const calls: Promise<unknown>[] = [];
          for (; !isHealed(); await sleep(below(250)))
            calls.push(...callSome(own, recorder, `caller ${i + 1}.${incarnation}`));
          await Promise.all(calls);
        }),
      );
      // With the class, it reads objects that have no owner, and can follow.
      const keyspaces = { sim: declared(() => simulation.db), effects };
      const reader = run(
        "reader",
        async (own, incarnation) => {
          while (!isHealed()) await readAndFollow(own, recorder, `reader ${incarnation}`, sleep);
        },
        { keyspaces },
      );
      await Promise.all([...callers, reader]);
      await recordEnd(simulation, recorder);
    },
  };
}

/** Faults cause errors of Kvorum, such as a lost lease. Any other is a bug. */
export function throwUnlessOfKvorum(error: unknown): void {
  const cause = error instanceof ObjectError ? error.cause : error;
  if (!(cause instanceof KvorumError)) currentRuntime()!.onUncaught(error);
}

const period = (): number => Math.floor(Date.now() / NAMES_LAST_MS) % 100;

/** For a while, follows an object, and reads those of the last, this and the next period. */
async function readAndFollow(
  { sim }: Database<Keyspaces>,
  recorder: Recorder,
  session: string,
  sleep: (milliseconds: number) => Promise<void>,
): Promise<void> {
  const peek = { session: `follower ${recorder.nextId()}`, f: "peek", key: `plain 0 ${period()}` };
  const follower = sim[ACCESS]().follow(peek.key, () => {
    if (follower.error !== null) recorder.see({ ...peek, f: "stopped" }, follower.error.message);
    else if (follower.state !== null) recorder.see(peek, (follower.state as Journal).read());
  });
  const reads: Promise<void>[] = [];
  for (; reads.length < 15; await sleep(below(150))) {
    const key = `plain ${below(2)} ${period() - 1 + below(3)}`;
    reads.push(recorder.call({ session, f: "read", key }, () => sim.get(key).call.read()));
  }
  await Promise.all(reads);
  follower.close();
}

/** Each item is an append. Those after an interruption may have happened. */
function appendByStream({ sim }: Database<Keyspaces>, recorder: Recorder, key: string): Promise<unknown> {
  const ids = Array.from({ length: 4 }, () => recorder.nextId());
  const stream = sim.get(key).call.appendEach(ids);
  let last = Promise.resolve(0);
  const next = (): Promise<number> => (last = last.then(async () => (await stream.next()).value as number));
  const appends = ids.map((value) =>
    recorder.call({ session: `stream ${ids[0]}`, f: "append", key, value }, next),
  );
  return Promise.all(appends).then(() => last.then(() => stream.return!(), throwUnlessOfKvorum));
}

/** An impatient call, and its repetition. If that fails, the first may still have run. */
async function appendTwice({ sim }: Database<Keyspaces>, key: string, id: number): Promise<number> {
  const idempotencyKey = String(id);
  await sim
    .get(key, { idempotencyKey, timeout: 1 + below(200) })
    .call.append(id)
    .catch(throwUnlessOfKvorum);
  return sim
    .get(key, { idempotencyKey })
    .call.append(id)
    .catch((error: unknown) => {
      throwUnlessOfKvorum(error);
      throw new KvorumError("unknown");
    });
}

/** Makes a few calls of one object at once. */
function callSome(db: Database<Keyspaces>, recorder: Recorder, session: string): Promise<unknown>[] {
  const { sim } = db;
  const hasEffects = below(3) === 0;
  const key = `${hasEffects ? WITH_EFFECTS : `plain ${below(2)}`} ${period()}`;
  const { call } = sim.get(key);
  return Array.from({ length: 1 + below(3) }, () => {
    const choice = below(12);
    if (choice < 2) return recorder.call({ session, f: "read", key }, () => call.read());
    const id = recorder.nextId();
    const append = { session, f: "append", key, value: id };
    if (choice === 2) return recorder.call(append, () => call.appendAndThrow(id));
    if (hasEffects) return recorder.call(append, () => call.appendWithEffects(id));
    if (choice === 11) return appendByStream(db, recorder, key);
    if (choice === 10)
      return recorder.call({ ...append, session: `keyed ${id}` }, () => appendTwice(db, key, id));
    if (choice > 4) return recorder.call(append, () => call.append(id));
    if (choice === 4) return recorder.call(append, () => call.appendSlowly(id));
    // Such a call has no place in its caller's order, and may have run even if the relay failed.
    return recorder.call({ ...append, session: `relayed ${id}` }, () =>
      sim
        .get("relay")
        .call.relay(key, id)
        .catch((error: unknown) =>
          Promise.reject(error instanceof MethodError ? new KvorumError("unknown") : error),
        ),
    );
  });
}

/** Returns the effects once every job has its alarm, or null if that takes too long. Calls no object. */
async function settledEffects({ db, sleep }: Simulation<Keyspaces>): Promise<readonly Effect[] | null> {
  for (const end = Date.now() + ALARM_LIMIT_MS; Date.now() < end; await sleep(500)) {
    const all = await effectsIn(db);
    if (2 * all.filter(([kind]) => kind === "alarm").length >= all.length) return all;
  }
  return null;
}

async function effectsIn({ effects }: Database<Keyspaces>): Promise<readonly Effect[]> {
  const all: Effect[] = [];
  for (let cursor: string | null = null; ;) {
    const page: JobPage<{ readonly data: Effect | null }> = await effects.list("waiting", {
      cursor,
      count: 1000,
    });
    all.push(...page.jobs.map(({ data }) => data!));
    if ((cursor = page.cursor) === null) return all;
  }
}

async function recordEnd(simulation: Simulation<Keyspaces>, recorder: Recorder): Promise<void> {
  const { db } = simulation;
  const last = `${WITH_EFFECTS} last`;
  await recorder.demandAppend(last, (id) => db.sim.get(last).call.appendWithEffects(id));
  // Before the lists are read, since a call wakes an object whose alarm has been forgotten.
  const incomplete = (await settledEffects(simulation)) === null ? await effectsIn(db) : null;
  const keys = recorder.objects();
  for (const [index, list] of (await Promise.all(keys.map((key) => db.sim.get(key).call.list()))).entries())
    recorder.see({ session: "test", f: "final", key: keys[index]! }, list);
  // The call of a dead caller may have run only now.
  const all = incomplete ?? (await settledEffects(simulation)) ?? (await effectsIn(db));
  for (const key of keys.filter((each) => each.startsWith(WITH_EFFECTS))) {
    for (const kind of ["job", "alarm"]) {
      const ids = all.flatMap(([each, object, id]) => (each === kind && object === key ? [id] : []));
      recorder.see({ session: "test", f: "effects", key, value: kind }, ids);
    }
  }
}
