/**
 * Objects that send messages and set timers, while their owners are killed, paused, cut off and drained. Each
 * call of a sender has to show in a ledger once by each route. Names change as time passes, so that many
 * senders are left with work and no caller. A method that runs twice writes once, and no call passes a due timer.
 */
import type { Database } from "../../../client/connect.ts";
import { counter } from "../../../client/keyspaces/declare.ts";
import type { Counter } from "../../../client/schema/keyspaces.ts";
import { KvorumError } from "../../../core/errors.ts";
import { context } from "../../../objects/classes/context.ts";
import { replicated, type ReplicatedOf } from "../../../objects/replicated/declare.ts";
import { servedContext } from "../../../objects/served/context.ts";
import { served, type ServedOf } from "../../../objects/served/declare.ts";
import { MAX_TIMERS_MS } from "../../../objects/served/owner/order.ts";
import { MethodError } from "../../../objects/state/errors.ts";
import { checkedChoice } from "../../checkers/checked-choice.ts";
import type { SimulationOptions } from "../../simulate.ts";
import type { Simulation } from "../../testing/types.ts";
import { below, Journal, ON_PURPOSE, sleep } from "./journal.ts";
import { drawLimits } from "./limits.ts";
import type { ObjectWorkload, Recorder } from "./recorder.ts";
import { throwUnlessOfKvorum } from "./served.ts";

const ORDERED = ["message", "message to a replicated object", "message of an erased sender"] as const;
const ROUTES = [...ORDERED, "refund", "timer", "schedule"] as const;

type Line = readonly [route: (typeof ROUTES)[number], sender: string, id: number];
type Keyspaces = {
  readonly sim: ServedOf<Sender>;
  readonly copies: ReplicatedOf<Ledger>;
  readonly relays: Counter;
};
type Db = Database<Keyspaces>;

const SERVERS = 3;
const NAMES_LAST_MS = 1_500;
const REFUSED_FOR_MS = 500;
const LEDGER = "ledger";
const RELAYED = "relayed";
/** All has arrived within this time after the last fault and call. */
const ARRIVAL_LIMIT_MS = 20_000;
/** The clocks of two processes drift apart by less than this in a run. */
const DRIFT_MS = 200;
const REPORTING = { onError: throwUnlessOfKvorum } as const;

class Ledger extends Journal {
  lines: Line[] = [];

  note(...line: Line): void {
    this.lines.push(line);
  }

  /** An early message is refused, and has to hold up the later ones. */
  noteFrom(time: number, ...line: Line): void {
    if (context().now < time) throw new Error(ON_PURPOSE);
    this.note(...line);
  }

  refuse(...line: Line): void {
    this.note(...line);
    throw new Error(ON_PURPOSE);
  }

  noted(): Line[] {
    return this.lines;
  }
}

class Sender extends Ledger {
  scheduled: number[] = [];

  override append(id: number): number {
    const { db, name, now, send, timers } = servedContext<Db>();
    const from = id % 4 === 0 ? now + REFUSED_FOR_MS : 0;
    send(db.sim, LEDGER).noteFrom(from, "message", name, id);
    send(db.copies, LEDGER).noteFrom(from, "message to a replicated object", name, id);
    send(db.sim, `envoy of ${name}`).reportAndErase("message of an erased sender", name, id);
    send(id % 2 === 0 ? db.sim : db.copies, LEDGER, { onRefused: "report" }).refuse("refund", name, id);
    timers.set(`${id}`, { after: below(2 * NAMES_LAST_MS), method: "report", args: ["timer", name, id] });
    timers.set("sweep", { cron: "* * * * * *" });
    this.scheduled.push(id);
    return super.append(id);
  }

  report(...line: Line): void {
    const { db, send } = servedContext<Db>();
    send(db.sim, LEDGER).note(...line);
  }

  reportAndErase(...line: Line): void {
    this.report(...line);
    servedContext().erase();
  }

  /** Takes half at a time, so that the schedule has to repeat. */
  sweep(): void {
    const { name, timers } = servedContext();
    for (const id of this.scheduled.splice(0, 1 + this.scheduled.length / 2))
      this.report("schedule", name, id);
    if (this.scheduled.length === 0) timers.cancel("sweep");
  }

  echo(value: number): number {
    return value;
  }

  /** Slow, so that it often runs twice. */
  async relay(id: number): Promise<number> {
    const { db, now } = servedContext<Db>();
    await db.relays.increment(`${id}`);
    await db.sim.get("mirror").call.echo(now);
    const copy = await db.copies.open(RELAYED, REPORTING);
    const length = await copy.call.append(id).finally(() => copy.close());
    await sleep(1000);
    return length;
  }

  /** The offer expires behind a slow timer, so that a call finds it due. */
  offer(): void {
    servedContext().timers.set("dawdle", { after: 0 });
    servedContext().timers.set("expire", { after: 1 });
  }

  dawdle(): Promise<void> {
    return sleep(MAX_TIMERS_MS);
  }

  expire(): void {}

  /** A method's call counts from its arrival, so only the clock of the offer's owner matters. */
  askOffer(name: string, madeAt: number): Promise<boolean> {
    return servedContext<Db>().db.sim.get(name).call.hasPassedTimer(madeAt);
  }

  /** It is the only call that waits here, so it may pass timers only after its own wait (OR4 in owner/ORDER.md). */
  hasPassedTimer(madeAt: number): boolean {
    const { now, timers } = servedContext();
    const longestWait = Date.now() - madeAt + DRIFT_MS;
    return longestWait < MAX_TIMERS_MS && (timers.get("expire")?.at ?? Infinity) < now - longestWait;
  }
}

export function objectMessages(options: SimulationOptions): ObjectWorkload<Keyspaces> {
  const choice = checkedChoice(options) as { readonly replication: "raft" };
  return {
    client: {
      keyspaces: {
        sim: served(Sender, choice),
        copies: replicated(Ledger, { shards: 1, snapshotEvery: 20 }),
        relays: counter({ shards: 1 }),
      },
    },
    promises: { keepsOrder: true },
    async test(simulation, recorder, isHealed) {
      const { run, spawn } = simulation;
      for (let i = 1; i <= SERVERS; i++) {
        spawn(`server ${i}`, async (db) => {
          for (;;) {
            const server = await db.sim.serve({
              idle: 300 + below(1_500),
              ...REPORTING,
              ...drawLimits(options.seed, `server ${i}`),
            });
            await sleep(below(4_000));
            if (isHealed()) return;
            await (below(3) === 0 ? server.drain() : server.close()).catch(throwUnlessOfKvorum);
          }
        });
      }
      const callers = Array.from({ length: options.clients }, (_, i) =>
        run(`caller ${i + 1}`, async (db, incarnation) => {
          const calls: Promise<void>[] = [];
          for (; !isHealed(); await sleep(below(400)))
            calls.push(
              below(8) === 0
                ? callLate(db, recorder)
                : callOne(db, recorder, `caller ${i + 1}.${incarnation}`),
            );
          await Promise.all(calls);
        }),
      );
      await Promise.all(callers);
      await recordEnd(simulation, recorder);
    },
  };
}

function callOne({ sim }: Db, recorder: Recorder, session: string): Promise<void> {
  const [id, choice] = [recorder.nextId(), below(8)];
  if (choice < 2) {
    const relay = () =>
      sim
        .get(`relay ${id}`)
        .call.relay(id)
        .catch((error: unknown) => asUnknown(error, recorder));
    return recorder.call({ session: `relay ${id}`, f: "append", key: RELAYED, value: id }, relay);
  }
  const key = `sender ${below(2)} ${Math.floor(Date.now() / NAMES_LAST_MS) % 100}`;
  const { call } = sim.get(key);
  return recorder.call({ session, f: "append", key, value: id }, () =>
    choice === 2 ? call.appendAndThrow(id) : call.append(id),
  );
}

async function callLate({ sim }: Db, recorder: Recorder): Promise<void> {
  const name = `offer ${recorder.nextId()}`;
  try {
    await sim.get(name).call.offer();
    await sleep(2 * DRIFT_MS + below(MAX_TIMERS_MS));
    if (await sim.get(`asker of ${name}`).call.askOffer(name, Date.now()))
      recorder.refuse(name, "a call has passed a timer that was due when it was made");
  } catch (error) {
    if (!isOfFault(error)) throw error;
  }
}

const isOfFault = (error: unknown): error is MethodError | KvorumError =>
  (error instanceof MethodError || error instanceof KvorumError) && error.code !== undefined;

/** A relayed call may have run even if its relay failed. A mismatch means that `now` has not repeated. */
function asUnknown(error: unknown, recorder: Recorder): never {
  if (!isOfFault(error)) throw error;
  if (error.code === "idempotency-mismatch")
    recorder.see({ session: "test", f: "mismatch", key: RELAYED }, error.message);
  throw new KvorumError("unknown");
}

async function recordEnd({ db }: Simulation<Keyspaces>, recorder: Recorder): Promise<void> {
  await recorder.demandAppend("sender last", (id) => db.sim.get("sender last").call.append(id));
  const [ledger, relayed] = await Promise.all([db.copies.open(LEDGER), db.copies.open(RELAYED)]);
  const deadline = Date.now() + ARRIVAL_LIMIT_MS;
  const linesOf = async (calls: number): Promise<readonly Line[]> => {
    for (; ; await sleep(500)) {
      const lines = [...(await db.sim.get(LEDGER).call.noted()), ...(await ledger.sync()).lines];
      const expected = ROUTES.length * Math.max(calls, new Set(lines.map(([, , id]) => id)).size);
      if (lines.length >= expected || Date.now() > deadline) return lines;
    }
  };
  // Before the lists are read, since a call wakes a sender whose work has been forgotten.
  let lines = await linesOf(1);
  const keys = recorder.objects().filter((key) => key.startsWith("sender"));
  const lists = await Promise.all(keys.map((key) => db.sim.get(key).call.list()));
  if (Date.now() <= deadline) lines = await linesOf(lists.flat().length);
  const ids = [...(await relayed.sync()).ids];
  recorder.see({ session: "test", f: "final", key: RELAYED }, ids);
  const counts = await Promise.all(ids.map((id) => db.relays.get(`${id}`)));
  const written = ids.flatMap((id, at) => Array.from({ length: counts[at]! }, () => id));
  recorder.see({ session: "test", f: "effects", key: RELAYED, value: "direct write" }, written);
  for (const [at, key] of keys.entries()) {
    recorder.see({ session: "test", f: "final", key }, lists[at]!);
    for (const route of ROUTES) {
      const ids = lines.flatMap(([each, sender, id]) => (each === route && sender === key ? id : []));
      const f = (ORDERED as readonly string[]).includes(route) ? "arrivals" : "effects";
      recorder.see({ session: "test", f, key, value: route }, ids);
    }
  }
}
