/**
 * Directed scenarios of served objects. Each injects its fault at a point of the program rather than at a random time,
 * so it does not depend on the nodes' timing. The checker of objects judges what it records.
 */
import type { Database } from "../../../src/client/connect.ts";
import { table } from "../../../src/objects/classes/table.ts";
import { servedContext } from "../../../src/objects/served/context.ts";
import { served, type ServedOf } from "../../../src/objects/served/declare.ts";
import { simulateWith } from "../../../src/sim/simulate-application.ts";
import type { SimulatedProcess, Simulation } from "../../../src/sim/testing/types.ts";
import { Journal, ON_PURPOSE, sleep } from "../../../src/sim/workloads/objects/journal.ts";
import type { Recorder } from "../../../src/sim/workloads/objects/recorder.ts";
import { throwUnlessOfKvorum } from "../../../src/sim/workloads/objects/served.ts";
import { calmOptions, type Directed } from "./directed.ts";

const KEY = "journal";
const ROW = "row";
const WORK_MS = 300;
/** Another server has taken over, and woken the object, within this time. */
const TAKEOVER_MS = 15_000;

/** Some of its appends have an effect, which must happen once: their id is added to `effects`, or to a row. */
class Subject extends Journal {
  effects: number[] = [];
  rows = table<{ ids: number[] }>();

  appendWithAlarm(id: number): number {
    const { now, setAlarm } = servedContext();
    setAlarm(now + WORK_MS);
    return this.append(id);
  }

  appendWithWork(id: number): number {
    servedContext().start("_work", id);
    return this.append(id);
  }

  async appendToRow(id: number, way: "in place" | "replacing" | "failing"): Promise<number> {
    if (way === "replacing") this.rows.set(ROW, { ids: [...this.ids, id] });
    else (await this.rows.get(ROW))!.ids.push(id);
    if (way === "failing") throw new Error(ON_PURPOSE);
    return this.append(id);
  }

  /** Holds the row for a while, and then appends to it. */
  async *appendToRowLater(id: number): AsyncGenerator<number> {
    const held = await this.rows.get(ROW);
    yield held!.ids.length;
    await sleep(WORK_MS);
    yield await this.appendToRow(id, "in place");
  }

  /** Like `read`, but takes the length from the row, after other calls have had time to change it. */
  async readRowLater(): Promise<[length: number, checksum: number]> {
    const { checksum } = this;
    await sleep(WORK_MS);
    return [(await this.rows.first(1))[0]!.value.ids.length, checksum];
  }

  async listEffects(): Promise<number[]> {
    return (await this.rows.get(ROW))?.ids ?? this.effects;
  }

  onAlarm(): void {
    this._takeEffect(this.ids.at(-1)!);
  }

  async *_work(id: number): AsyncGenerator<void> {
    yield;
    await sleep(WORK_MS);
    this._takeEffect(id);
  }

  _takeEffect(id: number): void {
    this.effects.push(id);
  }
}

type Keyspaces = { readonly sim: ServedOf<Subject> };
type Db = Database<Keyspaces>;

interface Context extends Simulation<Keyspaces> {
  /** The ids whose effect a server has run, committed or not. Looking here wakes no object. */
  readonly attempted: readonly number[];
  /** Starts a server. The value of its process is its own client. */
  serve(name: string): Promise<SimulatedProcess<Db>>;
  append(call: (id: number) => Promise<number>): Promise<void>;
  read(call: () => Promise<[number, number]>): Promise<void>;
}

/** `script` resolves to the ids that have had their effect, or to null if its appends have none. */
function directed(meaning: string, script: (context: Context) => Promise<number[] | null>): Directed {
  const run = async (seed: number): Promise<readonly string[]> => {
    const attempted: number[] = [];
    class Observed extends Subject {
      override _takeEffect(id: number): void {
        attempted.push(id);
        super._takeEffect(id);
      }
    }
    const keyspaces = { sim: served(Observed, { shards: 1, readOnly: ["read", "readRowLater"] }) };
    const test = async (simulation: Simulation<Keyspaces>, recorder: Recorder): Promise<void> => {
      const effects = await script(contextOf(simulation, recorder, attempted));
      recorder.see({ session: "test", f: "final", key: KEY }, await simulation.db.sim.get(KEY).call.list());
      if (effects !== null)
        recorder.see({ session: "test", f: "effects", key: KEY, value: "effect" }, effects);
    };
    const workload = { client: { keyspaces }, promises: { keepsOrder: false }, test };
    return (await simulateWith<Keyspaces>(workload, calmOptions(seed))).problems;
  };
  return { meaning, run };
}

function contextOf(
  simulation: Simulation<Keyspaces>,
  recorder: Recorder,
  attempted: readonly number[],
): Context {
  return {
    ...simulation,
    attempted,
    async serve(name) {
      const server = simulation.spawn(name, async (db) => {
        await db.sim.serve({ suspectAfter: 250, onError: throwUnlessOfKvorum });
        return db;
      });
      await server.ready();
      return server;
    },
    append(call) {
      const value = recorder.nextId();
      return recorder.call({ session: "test", f: "append", key: KEY, value }, () => call(value));
    },
    read: (call) => recorder.call({ session: "test", f: "read", key: KEY }, call),
  };
}

/** A former owner calls its object just before it reconnects. That races the news of its successor, hence the rounds. */
async function replaceOwner({ db, serve, append }: Context, act: (own: Db) => Promise<void>): Promise<null> {
  const { call } = db.sim.get(KEY);
  for (let round = 1; round <= 10; round++) {
    const owner = await serve(`owner ${round}`);
    await append((id) => call.append(id));
    await owner.value!.sim.get(KEY).call.list();
    owner.cutOff();
    const successor = await serve(`successor ${round}`);
    await append((id) => call.append(id));
    const acting = act(owner.value!);
    await sleep(5);
    owner.restore();
    await acting;
    for (const server of [owner, successor]) server.kill();
  }
  await serve("last owner");
  return null;
}

async function abandon(context: Context, method: "appendWithAlarm" | "appendWithWork"): Promise<number[]> {
  const { db, serve, append, attempted } = context;
  const owner = await serve("owner");
  await append((id) => db.sim.get(KEY).call[method](id));
  owner.kill();
  await serve("successor");
  await sleep(TAKEOVER_MS);
  return [...new Set(attempted)];
}

export const OWNER_SCENARIOS = {
  "former-owner-reads": directed("an owner is cut off and replaced, and then reads its object", (context) =>
    replaceOwner(context, (own) => context.read(() => own.sim.get(KEY).call.read())),
  ),
  "former-owner-writes": directed("an owner is cut off and replaced, and then writes its object", (context) =>
    replaceOwner(context, (own) => context.append((id) => own.sim.get(KEY).call.append(id))),
  ),
  "abandoned-alarm": directed("an owner dies before an alarm, and nobody calls the object", (context) =>
    abandon(context, "appendWithAlarm"),
  ),
  "abandoned-work": directed("an owner dies during background work, and nobody calls the object", (context) =>
    abandon(context, "appendWithWork"),
  ),
  "crash-as-work-ends": directed(
    "an owner dies in each of the first milliseconds after the last step of background work",
    async ({ db, serve, append, until, attempted }) => {
      const { call } = db.sim.get(KEY);
      const owner = await serve("owner");
      for (const delayMs of [0, 1, 2, 3, 4]) {
        await append((id) => call.appendWithWork(id));
        const before = attempted.length;
        await until("the work takes its last step", () => attempted.length > before);
        await sleep(delayMs);
        owner.kill();
        owner.restore();
        await call.list();
        await sleep(10 * WORK_MS);
      }
      return call.listEffects();
    },
  ),
  "shared-row": directed(
    "calls change a row while a reader uses it, and fail while a generator holds it",
    async ({ db, serve, append, read }) => {
      const { call } = db.sim.get(KEY);
      await serve("owner");
      await append((id) => call.appendToRow(id, "replacing"));
      const reading = read(() => call.readRowLater());
      await sleep(WORK_MS / 3);
      await append((id) => call.appendToRow(id, "in place"));
      await Promise.all([reading, read(() => call.read())]);
      await append(async (id) => {
        const steps = call.appendToRowLater(id);
        await steps.next();
        await append((other) => call.appendToRow(other, "failing"));
        const { value } = await steps.next();
        await steps.next();
        return value as number;
      });
      return call.listEffects();
    },
  ),
} as const;
