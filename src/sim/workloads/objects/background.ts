/**
 * Objects that write texts in the background, while their owners are killed, paused, cut off and drained, and one
 * server has an older class. The work of each call has to end once, with its whole text, or be cancelled, and then
 * have its ending once, before the work that replaces it begins. Work that fails has to stay. Names change as time
 * passes, so that many objects are left with work and no caller.
 */
import type { Database } from "../../../client/connect.ts";
import { KvorumError } from "../../../core/errors.ts";
import { ACCESS } from "../../../objects/classes/access.ts";
import { servedContext } from "../../../objects/served/context.ts";
import { served, type ServedOf } from "../../../objects/served/declare.ts";
import { checkedChoice } from "../../checkers/checked-choice.ts";
import type { SimulationOptions } from "../../simulate.ts";
import type { Simulation } from "../../testing/types.ts";
import { below, Journal, ON_PURPOSE, sleep } from "./journal.ts";
import { drawBuckets } from "./limits.ts";
import type { ObjectWorkload, Recorder } from "./recorder.ts";
import { throwUnlessOfKvorum } from "./served.ts";

/** The text is null for work that was cancelled. */
type Line = readonly [object: string, id: number, text: string | null];
type Keyspaces = { readonly sim: ServedOf<Writer> };
type Db = Database<Keyspaces>;

const SERVERS = 3;
const NAMES_LAST_MS = 1_500;
const LEDGER = "ledger";
/** The ledger of the endings. */
const ENDINGS = "endings";
/** That of the endings of objects that are erased while their work runs. */
const ERASURES = "erasures";
/** All work has ended within this time after the last fault and call. */
const END_LIMIT_MS = 40_000;

/** Endings fail for this long after a cancellation. */
const ENDINGS_FAIL_MS = 200;

const startsFailingWork = (id: number): boolean => id % 4 === 0;

const tokensOf = (id: number): string[] =>
  Array.from({ length: 6 }, (_, at) => `token ${at} of the call ${id}; `);

class Writer extends Journal {
  /** By the id of the call. */
  drafts = new Map<number, string>();
  /** The id of the last call, and that of its work. */
  last: readonly [call: number, work: string] | null = null;
  /** The calls whose work has ended, until its ending has run. */
  outcomes = new Map<number, string>();
  endingsFailUntil = 0;
  /** The calls whose work has begun before the ending of the work that they have cancelled. */
  early: number[] = [];
  ticks = 0;
  lines: Line[] = [];

  override append(id: number, replaced = -1): number {
    this.last = [id, servedContext().start(this._method(), id, replaced)];
    if (startsFailingWork(id)) servedContext().start("_fail");
    return super.append(id);
  }

  /** Tokens come while it awaits. If it `spoils` the drafts, it has to fail. */
  async appendSlowly(id: number, fails: boolean, spoils: boolean): Promise<number> {
    if (spoils) for (const key of this.drafts.keys()) this.drafts.set(key, "spoilt");
    await sleep(below(150));
    const length = this.append(id);
    if (fails) throw new Error(ON_PURPOSE);
    return length;
  }

  cancelAndAppend(id: number): number {
    const [call, work] = this.last ?? [-1, ""];
    if (servedContext().cancel(work)) {
      if (!this.outcomes.has(call)) this._report(call, null);
      this.outcomes.set(call, "cancelled");
      if (id % 2 === 0) this.endingsFailUntil = Date.now() + ENDINGS_FAIL_MS;
      return this.append(id, call);
    }
    if (this.outcomes.get(call) === "returned") this.outcomes.set(call, "missed by cancel");
    return this.append(id);
  }

  tick(id: number): void {
    servedContext().start("_tick", id);
  }

  erase(): void {
    servedContext().erase();
  }

  /** Zero for an object that was erased, and stayed so. */
  traces(): number {
    return this.ticks + servedContext().background.length;
  }

  note(...line: Line): void {
    this.lines.push(line);
  }

  noted(): Line[] {
    return this.lines;
  }

  _method(): string {
    return "_write";
  }

  _report(id: number, text: string | null): void {
    const { db, name, send } = servedContext<Db>();
    send(db.sim, LEDGER).note(name, id, text);
    this.outcomes.set(id, text === null ? "cancelled" : "returned");
  }

  _onWritten(id: number): void {
    if (Date.now() < this.endingsFailUntil) throw new KvorumError("aborted", ON_PURPOSE);
    const { db, name, send, ended } = servedContext<Db>();
    send(db.sim, ENDINGS).note(name, id, ended!.outcome === this.outcomes.get(id) ? null : ended!.outcome);
    this.outcomes.delete(id);
    this.drafts.delete(id);
  }

  _onTicked(id: number): void {
    const { db, name, send } = servedContext<Db>();
    send(db.sim, ERASURES).note(name, id, null);
  }

  /** What is wrong once all endings have run. */
  problem(): string | null {
    const kept = servedContext().background.filter(({ method }) => method === "_fail");
    if (kept.length !== this.ids.filter(startsFailingWork).length) return "work that has failed is not kept";
    if (this.early.length > 0) return "work has begun before the ending of the work that it replaces";
    return this.drafts.size > 0 ? "a draft has outlasted its work" : null;
  }

  async *_fail(): AsyncGenerator<void> {
    yield;
    throw new KvorumError("aborted", ON_PURPOSE);
  }

  async *_write(id: number, replaced: number): AsyncGenerator<void> {
    const { signal } = servedContext();
    if (this.outcomes.has(replaced)) this.early.push(id);
    this.drafts.set(id, "");
    for (const token of tokensOf(id)) {
      yield;
      if (below(3) > 0) await sleep(below(250));
      this.drafts.set(id, this.drafts.get(id)! + token);
    }
    if (!signal.aborted) this._report(id, this.drafts.get(id)!);
  }

  async *_tick(_id: number): AsyncGenerator<void> {
    // Its caller may die before it erases the object.
    for (let ticks = 0; ticks < 20; ticks++) {
      await sleep(below(100));
      this.ticks++;
      yield;
    }
  }
}

/** Its work cannot run at a server of the older class. */
class NextWriter extends Writer {
  override _method(): string {
    return "_writeAnew";
  }

  async *_writeAnew(id: number, replaced: number): AsyncGenerator<void> {
    yield* this._write(id, replaced);
  }
}

export function backgroundWork(options: SimulationOptions): ObjectWorkload<Keyspaces> {
  const choice = checkedChoice(options) as { readonly replication: "raft" };
  const endings = { _write: "_onWritten", _tick: "_onTicked" };
  const older: Keyspaces = { sim: served(Writer, { ...choice, endings }) };
  const newer: Keyspaces = {
    sim: served(NextWriter, { ...choice, endings: { ...endings, _writeAnew: "_onWritten" } }),
  };
  return {
    client: { keyspaces: newer },
    promises: { keepsOrder: true },
    async test(simulation, recorder, isHealed) {
      const { run, spawn } = simulation;
      const serve = async (db: Db): Promise<void> => {
        for (;;) {
          const server = await db.sim.serve({
            idle: 300 + below(1_500),
            onError: throwUnlessOfKvorum,
            ...drawBuckets(options.seed),
          });
          await sleep(below(5_000));
          if (isHealed()) return;
          const timeout = below(2) === 0 ? below(1_500) : undefined;
          await (below(2) === 0 ? server.drain({ timeout }) : server.close()).catch(throwUnlessOfKvorum);
        }
      };
      for (let i = 1; i <= SERVERS; i++) spawn(`server ${i}`, serve, { keyspaces: i === 1 ? older : newer });
      const erased: number[] = [];
      const callers = Array.from({ length: options.clients }, (_, i) =>
        run(`caller ${i + 1}`, async (db, incarnation) => {
          const calls: Promise<void>[] = [];
          for (; !isHealed(); await sleep(below(300)))
            calls.push(
              below(10) === 0
                ? startAndErase(db, recorder.nextId(), erased)
                : callOne(db, recorder, `caller ${i + 1}.${incarnation}`),
            );
          await Promise.all(calls);
        }),
      );
      const viewer = run("viewer", async (db) => {
        while (!isHealed()) await view(db, recorder);
      });
      await Promise.all([...callers, viewer]);
      await recordEnd(simulation, recorder, erased);
    },
  };
}

const nameOf = (number: number): string => `writer ${number} ${Math.floor(Date.now() / NAMES_LAST_MS) % 100}`;

function callOne({ sim }: Db, recorder: Recorder, session: string): Promise<void> {
  const [id, choice, key] = [recorder.nextId(), below(10), nameOf(below(2))];
  const { call } = sim.get(key);
  return recorder.call({ session, f: "append", key, value: id }, () => {
    if (choice < 4) return call.appendSlowly(id, choice > 0, choice === 1);
    return choice === 4 ? call.appendAndThrow(id) : choice === 5 ? call.cancelAndAppend(id) : call.append(id);
  });
}

async function startAndErase({ sim }: Db, id: number, erased: number[]): Promise<void> {
  const { name, call } = sim.get(`erased ${id}`);
  try {
    await call.tick(id);
    await sleep(below(500));
    await (id % 2 === 0 ? call.erase() : sim.delete(name));
    erased.push(id);
  } catch (error) {
    throwUnlessOfKvorum(error);
  }
}

/** Follows an object for a while. Each draft that it sees has to be the beginning of its text. */
async function view({ sim }: Db, recorder: Recorder): Promise<void> {
  const key = nameOf(0);
  const follower = sim[ACCESS]().follow(key, () => {
    if (follower.error !== null) recorder.refuse(key, `a follower has stopped: ${follower.error.message}`);
    for (const [id, draft] of (follower.state as Writer | null)?.drafts ?? [])
      if (!tokensOf(id).join("").startsWith(draft)) recorder.refuse(key, `a follower has seen "${draft}"`);
  });
  await sleep(NAMES_LAST_MS);
  follower.close();
}

async function recordEnd(
  { db }: Simulation<Keyspaces>,
  recorder: Recorder,
  erased: readonly number[],
): Promise<void> {
  await recorder.demandAppend("writer last", (id) => db.sim.get("writer last").call.append(id));
  const deadline = Date.now() + END_LIMIT_MS;
  const linesOf = async (ids: readonly unknown[], ledger = LEDGER): Promise<readonly Line[]> => {
    for (; ; await sleep(500)) {
      const lines = await db.sim.get(ledger).call.noted();
      if (ids.every((id) => lines.some((line) => line[1] === id)) || Date.now() > deadline) return lines;
    }
  };
  // Before the lists are read, since a call wakes an object whose work has been forgotten.
  const acknowledged = new Set(
    recorder.events.flatMap(({ type, process }) => (type === "ok" ? process : [])),
  );
  const calls = recorder.events.filter(
    ({ type, f, process }) => type === "invoke" && f === "append" && acknowledged.has(process),
  );
  let lines = await linesOf(calls.map(({ value }) => value));
  const keys = recorder.objects();
  const lists = await Promise.all(keys.map((key) => db.sim.get(key).call.list()));
  if (Date.now() <= deadline) lines = await linesOf(lists.flat());
  for (const [key, id, text] of lines)
    if (text !== null && text !== tokensOf(id).join(""))
      recorder.refuse(key, `background work has written "${text}"`);
  const endings = await linesOf(lists.flat(), ENDINGS);
  for (const [key, , outcome] of endings)
    if (outcome !== null) recorder.refuse(key, `an ending was wrongly told "${outcome}"`);
  const erasures = await linesOf(erased, ERASURES);
  for (const id of erased) {
    const [name, count] = [`erased ${id}`, erasures.filter((line) => line[1] === id).length];
    if (count !== 1) recorder.refuse(name, `erased work has had ${count} endings`);
    if ((await db.sim.get(name).call.traces()) > 0)
      recorder.refuse(name, "background work has outlasted an erasure");
  }
  for (const [at, key] of keys.entries()) {
    recorder.see({ session: "test", f: "final", key }, lists[at]!);
    const ended = lines.flatMap(([object, id]) => (object === key ? id : []));
    recorder.see({ session: "test", f: "effects", key, value: "end of the work" }, ended);
    const run = endings.flatMap(([object, id]) => (object === key ? id : []));
    recorder.see({ session: "test", f: "effects", key, value: "ending" }, run);
    const problem = await db.sim.get(key).call.problem();
    if (problem !== null) recorder.refuse(key, problem);
  }
}
