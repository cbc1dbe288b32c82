/**
 * Objects that keep a table and a map alike, while their owners die and deploys add indexes and migrate rows. Calls and
 * read-only methods compare the two, since the map is part of the state, which other workloads check.
 * A trigger keeps a third copy. Half of the servers of some deploys lack it, as in a rollback.
 */
import type { Database } from "../../../client/connect.ts";
import { type Table, table } from "../../../objects/classes/table.ts";
import { served, type ServedOf } from "../../../objects/served/declare.ts";
import { checkedChoice } from "../../checkers/checked-choice.ts";
import type { SimulationOptions } from "../../simulate.ts";
import { below, Journal, ON_PURPOSE, pick, sleep } from "./journal.ts";
import { drawBuckets, nameSuffix } from "./limits.ts";
import type { ObjectWorkload, Recorder } from "./recorder.ts";
import { throwUnlessOfKvorum } from "./served.ts";

export interface Row {
  number: number;
  group: number;
  /** That of the class. */
  version: number;
}

/** A table, and the numbers of its rows. */
export interface Mirrored {
  readonly rows: Table<Row>;
  readonly numbers: Map<string, number>;
}

const GROUPS = 3;
/** More than one step of building an index takes. */
const MANY_ROWS = 520;

const someKey = ({ numbers }: Mirrored): string =>
  numbers.size > 0 && below(4) > 0 ? pick([...numbers.keys()]) : `${below(6)}`;

/** Makes a few writes without reading. */
export function writeRows(object: Mirrored, version: number, count = 1 + below(3)): void {
  const { rows, numbers } = object;
  for (let done = 0; done < count; done++) {
    const [number, choice] = [below(1_000), count < MANY_ROWS ? below(160) / 4 : 1];
    const [row, key] = [{ number, group: number % GROUPS, version }, choice < 20 ? "" : someKey(object)];
    if (choice === 0) for (const each of [rows, numbers]) each.clear();
    else if (choice < 20) numbers.set(rows.add(row), number);
    else if (choice < 30) for (const each of [rows, numbers]) each.delete(key);
    else {
      rows.set(key, row);
      numbers.set(key, number);
    }
  }
}

/** Compares a random range, and the count. Resolves to what differs, if anything. */
export async function compareRows(
  object: Mirrored,
  version: number,
  hasIndex: boolean,
): Promise<string | null> {
  const { rows, numbers } = object;
  const group = hasIndex && below(2) === 0 ? below(GROUPS) : null;
  const [count, before, end] = [
    pick([1, 2, 4, 8, 2 * MANY_ROWS]),
    pick([undefined, someKey(object)]),
    pick(["first", "last"] as const),
  ];
  const all = [...numbers]
    .filter(
      ([key, number]) =>
        (before === undefined || key < before) && (group ?? number % GROUPS) === number % GROUPS,
    )
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([key, number]) => `${key}=${number}/${version}`);
  const expected = `${numbers.size}: ${(end === "first" ? all.slice(0, count) : all.slice(-count)).join()}`;
  const entries = await (group === null ? rows : rows.by("group", group))[end](count, { before });
  const found = `${await rows.count()}: ${entries.map(({ key, value }) => `${key}=${value.number}/${value.version}`).join()}`;
  return found === expected
    ? null
    : `${end}(${count}) of group ${group} before ${before} is ${found.slice(0, 200)}, not ${expected.slice(0, 200)}`;
}

interface Shelf extends Journal {
  edit(id: number): Promise<number>;
  audit(): Promise<string | null>;
  auditTrigger(): string | null;
  auditInSteps(): AsyncGenerator<string | null>;
  editInSteps(): AsyncGenerator<null>;
}

type Keyspaces = { readonly sim: ServedOf<Shelf> };

const stepsTo = <Step>(version: number, step: Step): Record<number, Step> =>
  Object.fromEntries(Array.from({ length: version - 1 }, (_, at) => [at + 2, step]));

function classOf(version: number, hasTrigger: boolean): new () => Shelf {
  const hasIndex = version % 3 !== 0;
  // A row whose step is skipped or repeated has the wrong version.
  const step = (old: Row): Row => ({ ...old, version: old.version + 1 });
  return class extends Journal {
    rows = table<Row>({
      by: hasIndex ? ["group"] : [],
      migrations: stepsTo(version, step),
      ...(hasTrigger && { onChange: "_onRow" }),
    });
    numbers = new Map<string, number>();
    /** Its one row counts the edits in a member, so that nothing else of it changes. */
    tallies = table<{ edits: { count: number } }>();
    edits = 0;
    /** Counts only if its call commits. */
    problem: string | null = null;

    /** The row that a generator has last held, which edits prefer. */
    steppedKey = "0";
    triggered = new Map<string, number>();

    _onRow(key: string, row?: Row, old?: Row): void {
      if (old?.number !== this.triggered.get(key))
        this.problem ??= `the trigger got ${old?.number} as the old row ${key}, not ${this.triggered.get(key)}`;
      if (row === undefined) this.triggered.delete(key);
      else this.triggered.set(key, row.number);
    }

    /** Holds once the trigger has no backlog. */
    auditTrigger(): string | null {
      const { numbers, triggered } = this;
      const missed = [...numbers.keys(), ...triggered.keys()].find(
        (key) => numbers.get(key) !== triggered.get(key),
      );
      return (
        this.problem ?? (missed === undefined ? null : `the trigger has missed a change of the row ${missed}`)
      );
    }

    override append(id: number): number {
      writeRows(this, version, this.ids.length === 0 && below(4) === 0 ? MANY_ROWS : undefined);
      return super.append(id);
    }

    /** Changes a row in place, and reads its own writes. */
    async edit(id: number): Promise<number> {
      let tally = await this.tallies.get("all");
      if (tally === undefined) this.tallies.set("all", (tally = { edits: { count: 0 } }));
      if (++tally.edits.count !== ++this.edits)
        this.problem ??= `a row has counted ${tally.edits.count} of ${this.edits} edits`;
      const key = below(2) === 0 ? this.steppedKey : someKey(this);
      const row = await this.rows.get(key);
      if (row?.number !== this.numbers.get(key)) this.problem ??= `the row ${key} has ${row?.number}`;
      if (row !== undefined)
        this.numbers.set(key, Object.assign(row, { number: id, group: id % GROUPS }).number);
      if (this.numbers.size < MANY_ROWS / 2 && below(6) === 0)
        for (const each of [this.rows, this.numbers]) each.clear();
      const length = this.append(id);
      this.problem ??= await compareRows(this, version, hasIndex);
      if (below(8) === 0) throw new Error(ON_PURPOSE);
      return length;
    }

    /** Gets a row or stores a new one, and then changes it. */
    async *editInSteps(): AsyncGenerator<null> {
      for (let key = (this.steppedKey = someKey(this)), step = 0; step < 3; step++) {
        let row = await this.rows.get(key);
        if (row?.number !== this.numbers.get(key)) this.problem ??= `the row ${key} has ${row?.number}`;
        if (row === undefined) this.rows.set(key, (row = { number: 0, group: 0, version }));
        row.group = ++row.number % GROUPS;
        this.numbers.set(key, row.number);
        if (below(2) === 0) writeRows(this, version);
        await sleep(below(30));
        yield null;
      }
    }

    async *auditInSteps(): AsyncGenerator<string | null> {
      for (let step = 0; step < 2; step++) yield await this.audit();
    }

    /** Slow, so that other calls commit meanwhile. */
    async audit(): Promise<string | null> {
      await sleep(below(100));
      return this.problem ?? compareRows(this, version, hasIndex);
    }
  };
}

const SERVERS = 2;
const NAMES = ["a", "b"];

export function objectTables(options: SimulationOptions): ObjectWorkload<Keyspaces> {
  const choice = checkedChoice(options) as { readonly replication: "raft" };
  let version = 1;
  return {
    client: { keyspaces: { sim: served<Shelf>(choice) } },
    promises: { keepsOrder: true },
    async test({ db, run, spawn, connect }, recorder, isHealed) {
      const declared = (hasTrigger: boolean): Keyspaces => ({
        sim: served(classOf(version, hasTrigger), {
          ...choice,
          version,
          // A new version without the trigger removes it, and it then gets all rows anew.
          migrations: stepsTo(version, (old: { triggered: Map<string, number> }) =>
            hasTrigger ? undefined : old.triggered.clear(),
          ),
          readOnly: ["audit", "auditInSteps"],
        }),
      });
      const serving = { suspectAfter: 250, onError: throwUnlessOfKvorum };
      const deploy = (): void => {
        const own = version;
        const isRecent = (): boolean => version <= own + 1;
        const serve = async ({ sim }: Database<Keyspaces>): Promise<void> => {
          while (isRecent() && !isHealed()) {
            const server = await sim.serve({
              ...serving,
              idle: 300 + below(3_000),
              ...drawBuckets(options.seed),
            });
            await sleep(below(6_000));
            await (below(3) > 0 ? server.drain() : server.close()).catch(throwUnlessOfKvorum);
          }
        };
        for (let i = 1; i <= SERVERS; i++)
          spawn(`server ${own}.${i}`, serve, { keyspaces: declared(version % 2 === 0 || i === 1) });
      };
      const callers = Array.from({ length: options.clients }, (_, i) =>
        run(`caller ${i + 1}`, async (own, incarnation) => {
          const calls: Promise<unknown>[] = [];
          for (; !isHealed(); await sleep(below(700)))
            calls.push(...callSome(own, recorder, `caller ${i + 1}.${incarnation}`, options.seed));
          await Promise.all(calls);
        }),
      );
      for (; !isHealed(); version++) {
        deploy();
        await sleep(1_000 + below(3_000));
      }
      const { sim: last } = await connect({ keyspaces: declared(true) });
      await last.serve(serving);
      await Promise.all(callers);
      for (const { name, error } of (await last.upgrade()).failed)
        recorder.refuse(name, `its upgrade failed: ${String(error)}`);
      for (const key of new Set([...NAMES, ...recorder.objects()])) {
        const { call } = db.sim.get(key);
        report(recorder, key, await call.auditTrigger());
        await recorder.demandAppend(key, (id) => call.append(id));
        for (let round = 0; round < 4; round++) report(recorder, key, await call.audit());
        recorder.see({ session: "test", f: "final", key }, await call.list());
      }
    },
  };
}

function report(recorder: Recorder, key: string, problem: string | null): void {
  if (problem !== null) recorder.refuse(key, `its table differs from its map: ${problem}`);
}

function callSome(
  { sim }: Database<Keyspaces>,
  recorder: Recorder,
  session: string,
  seed: number,
): Promise<unknown>[] {
  const key = pick(NAMES) + nameSuffix(seed);
  const { call } = sim.get(key);
  const follow = async (problems: AsyncIterable<string | null>): Promise<void> => {
    for await (const problem of problems) report(recorder, key, problem);
  };
  return Array.from({ length: 1 + below(4) }, () => {
    const choice = below(10);
    if (choice >= 8)
      return follow(choice === 8 ? call.editInSteps() : call.auditInSteps()).catch(throwUnlessOfKvorum);
    if (choice < 3)
      return call.audit().then((problem) => report(recorder, key, problem), throwUnlessOfKvorum);
    const id = recorder.nextId();
    const method = choice < 5 ? "edit" : choice === 5 ? "appendAndThrow" : "append";
    return recorder.call({ session, f: "append", key, value: id }, () => call[method](id));
  });
}
