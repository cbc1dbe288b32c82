/**
 * Served objects whose owners are killed, paused, cut off and drained. Some calls also add a job and set an
 * alarm, and some go through another object. Names change as time passes, so that many objects are left with
 * an alarm and no caller.
 */
import type { Database } from "../../../client/connect.ts";
import { MethodError } from "../../../client/objects/errors.ts";
import { served, type ServedOf } from "../../../client/objects/passive/declare.ts";
import { servedContext } from "../../../client/objects/passive/run.ts";
import { queue, type QueueOf } from "../../../client/queues/declare.ts";
import { KvorumError } from "../../../core/errors.ts";
import { currentRuntime } from "../../application/globals.ts";
import { checkedChoice } from "../../checkers/checked-choice.ts";
import type { SimulationOptions } from "../../simulate.ts";
import type { Simulation } from "../../testing/types.ts";
import { below, Journal } from "./journal.ts";
import type { ObjectWorkload, Recorder } from "./recorder.ts";

type Effect = readonly [kind: "job" | "alarm", object: string, id: number];

interface ServedJournal extends Journal {
  appendSlowly(id: number): Promise<number>;
  appendWithEffects(id: number): number;
  relay(to: string, id: number): Promise<number>;
}

type Keyspaces = { readonly sim: ServedOf<ServedJournal>; readonly effects: QueueOf<Effect> };

const SERVERS = 3;
const NAMES_LAST_MS = 1_500;
const WITH_EFFECTS = "effects";
/** Alarms have rung, and the calls of dead callers have ended, this long after the last fault and call. */
const SETTLE_MS = 12_000;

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
      if (alarm === null) setAlarm(now + below(2 * NAMES_LAST_MS));
      return this.append(id);
    }

    relay(to: string, id: number): Promise<number> {
      return own().sim.get(to).call.append(id);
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

  function spawnServer({ spawn, sleep }: Simulation<Keyspaces>, name: string, isHealed: () => boolean): void {
    let own: Database<Keyspaces>;
    const sim = served(
      classOf(() => own),
      choice,
    );
    const serve = async (db: Database<Keyspaces>): Promise<void> => {
      own = db;
      for (;;) {
        const server = await db.sim.serve({ idle: 500 + below(3_000), onError: throwUnlessOfKvorum });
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
      const { db, run, sleep } = simulation;
      for (let i = 1; i <= SERVERS; i++) spawnServer(simulation, `server ${i}`, isHealed);
      const callers = Array.from({ length: options.clients }, (_, i) =>
        run(`caller ${i + 1}`, async (own, incarnation) => {
          const calls: Promise<unknown>[] = [];
          for (; !isHealed(); await sleep(below(250)))
            calls.push(...callSome(own, recorder, `caller ${i + 1}.${incarnation}`));
          await Promise.all(calls);
        }),
      );
      await Promise.all(callers);
      await sleep(SETTLE_MS);
      await recordEnd(db, recorder);
    },
  };
}

/** Faults cause errors of Kvorum, such as a lost lease. Any other is a bug. */
function throwUnlessOfKvorum(error: unknown): void {
  if (!(error instanceof KvorumError)) currentRuntime()!.onUncaught(error);
}

/** Makes a few calls of one object at once. */
function callSome({ sim }: Database<Keyspaces>, recorder: Recorder, session: string): Promise<unknown>[] {
  const hasEffects = below(3) === 0;
  const key = `${hasEffects ? WITH_EFFECTS : `plain ${below(2)}`} ${Math.floor(Date.now() / NAMES_LAST_MS) % 100}`;
  const { call } = sim.get(key);
  return Array.from({ length: 1 + below(3) }, () => {
    const choice = below(10);
    if (choice < 2) return recorder.call({ session, f: "read", key }, () => call.read());
    const id = recorder.nextId();
    const append = { session, f: "append", key, value: id };
    if (choice === 2) return recorder.call(append, () => call.appendAndThrow(id));
    if (hasEffects) return recorder.call(append, () => call.appendWithEffects(id));
    if (choice > 4) return recorder.call(append, () => call.append(id));
    if (choice === 4) return recorder.call(append, () => call.appendSlowly(id));
    // Such a call has no place in its caller's order, and may have run even if the relay failed.
    return recorder.call({ ...append, session: `relayed ${id}` }, () =>
      sim
        .get("relay")
        .call.relay(key, id)
        .catch((error: unknown) => Promise.reject(error instanceof MethodError ? new KvorumError("unknown") : error)),
    );
  });
}

/** Reads the effects first, since a call would wake an object whose alarm had been forgotten. */
async function recordEnd({ sim, effects }: Database<Keyspaces>, recorder: Recorder): Promise<void> {
  const all: Effect[] = [];
  let cursor: string | null = null;
  do {
    const page = await effects.list("waiting", { cursor, count: 1000 });
    all.push(...page.jobs.map(({ data }) => data));
    ({ cursor } = page);
  } while (cursor !== null);
  for (const key of recorder.objects()) {
    recorder.see({ session: "test", f: "final", key }, await sim.get(key).call.list());
    for (const kind of key.startsWith(WITH_EFFECTS) ? ["job", "alarm"] : []) {
      const ids = all.flatMap(([each, object, id]) => (each === kind && object === key ? [id] : []));
      recorder.see({ session: "test", f: "effects", key, value: kind }, ids);
    }
  }
}
