/**
 * Runs generated methods on a class with a table and on the same class with a `Map`, and compares all that they see.
 */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { served, servedContext, type Table, table } from "../../../entries/client.ts";
import { simulate } from "../../../entries/testing.ts";
import { addedKey } from "./catalog.ts";

class Attachment {
  size = 0;
}

const newRow = (count: number) => ({
  count,
  group: count % 2,
  tags: [] as number[],
  votes: new Map<number, Date>(),
  file: new Attachment(),
});

type Row = ReturnType<typeof newRow>;
type Rows = Pick<Table<Row>, "get" | "add" | "set" | "delete" | "clear" | "count" | "first"> & {
  by(field: "group", value: number): Pick<Table<Row>, "first" | "count">;
};

/** The last number of `add`. */
const added = new WeakMap<object, number>();

function asTable(map: Map<string, Row>): Rows {
  const first = (group?: number) => async (count: number) =>
    [...map.keys()]
      .sort()
      .map((key) => ({ key, value: map.get(key)! }))
      .filter(({ value }) => value.group === (group ?? value.group))
      .slice(0, count);
  return {
    get: async (key) => map.get(key),
    add(row) {
      const key = addedKey((added.get(map) ?? 0) + 1);
      added.set(map.set(key, row), Number(key));
      return key;
    },
    set: (key, row) => void map.set(key, row),
    delete: (key) => void map.delete(key),
    clear: () => map.clear(),
    count: async (range, max = Infinity) =>
      Math.min(max, [...map.keys()].filter((key) => key > (range?.after ?? "")).length),
    first: first(),
    by: (_, group) => ({ first: first(group), count: async () => (await first(group)(Infinity)).length }),
  };
}

const shown = (row: Row | undefined): string =>
  JSON.stringify(row && [row, [...row.votes], row.file instanceof Attachment]) ?? "none";

/** The variables of one run. */
interface Frame {
  readonly self: { total: number; kept?: Row | undefined };
  readonly rows: Rows;
  row?: Row | undefined;
  tags?: number[] | undefined;
}

type Statement = (frame: Frame, key: string, number: number) => unknown;

const READS: Record<string, Statement> = {
  get: async (frame, key) => shown((frame.row = await frame.rows.get(key))),
  find: async (frame, _, number) =>
    shown((frame.row = (await frame.rows.by("group", number % 2).first(1))[0]?.value)),
  list: async ({ rows }) => (await rows.first(9)).map(({ key, value }) => key + shown(value)).join(),
  count: async ({ rows, self }, after, number) =>
    [
      await rows.count(),
      await rows.count({ after }, number || 1),
      await rows.by("group", number % 2).count(),
      self.total,
    ].join(),
  look: ({ row }) => shown(row),
};

const WRITES: Record<string, Statement> = {
  create: (frame, key, number) => frame.rows.set(key, (frame.row = newRow(number))),
  async deposit(frame, key) {
    frame.row = await frame.rows.get(key);
    if (frame.row === undefined) frame.rows.set(key, (frame.row = newRow(0)));
    frame.row.count++;
    frame.self.total++;
  },
  replace: async ({ rows }, key) => rows.set(key, newRow(((await rows.get(key))?.count ?? 0) + 1)),
  async move({ rows }, key, number) {
    const row = await rows.get(key);
    rows.delete(key);
    if (row !== undefined) rows.set(KEYS[number % KEYS.length]!, row);
  },
  regroup: ({ row }) => row && (row.group = 1 - row.group),
  tag: (frame, _, number) => (frame.tags ??= frame.row?.tags)?.push(number),
  vote: ({ row }, _, number) => row?.votes.get(0)?.setTime(number) ?? row?.votes.set(0, new Date(0)).size,
  grow: ({ row }) => row && row.file.size++,
  remove: ({ rows }, key, number) => (number === 0 ? rows.clear() : rows.delete(key)),
};

/** Each may throw, where the table cannot do as a map does. `kept` outlasts the calls. */
const SHARING: Record<string, Statement> = {
  alias: ({ rows, row }, key) => row && rows.set(key, row),
  add: ({ rows, row }) => row && rows.add(row),
  addLike: ({ rows, row }) => row && rows.add({ ...row, count: 9 }),
  same: async ({ rows }, key, number) =>
    rows.set(key, copyOf(new Map([[key, (await rows.get(key)) ?? newRow(number)]])).get(key)!),
  async visit({ rows }, _, number) {
    for (const { key, value } of await rows.first(9)) if (value.count++ === number) rows.delete(key);
  },
  keep: (frame) => void (frame.self.kept = frame.row),
  recall: (frame) => void (frame.row = frame.self.kept),
};

const KEYS = ["a", "b"];
const STATEMENTS = { ...READS, ...WRITES };

/** What a run does between two pauses. */
type Block = readonly (readonly [statement: string, key: string, number: number])[];

async function perform(frame: Frame, block: Block, seen: unknown[]): Promise<void> {
  for (const [name, key, number] of block)
    seen.push(`${name} ${key}: ${String(await (STATEMENTS[name] ?? SHARING[name])!(frame, key, number))}`);
}

const sleep = (delay: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delay));

/** Gives a generator one block at a time, and null to end it. */
class Script {
  readonly seen: unknown[] = [];
  readonly blocks: (Block | null)[] = [];
}

let scripts: Script[] = [];
/** The generators in the order in which they have performed a block. */
let order: number[] = [];

class Shelf {
  total = 0;
  rows = table<Row>({ by: ["group"] });

  async write(block: Block, fails: boolean): Promise<unknown[]> {
    const seen: unknown[] = [];
    await perform({ self: this, rows: this.rows }, block, seen);
    if (fails) throw new Error("on purpose");
    return seen;
  }
  read(block: Block): Promise<unknown[]> {
    return this.write(block, false);
  }
  start(id: number): void {
    servedContext().start("stream", id);
  }
  async *stream(id: number): AsyncGenerator<void> {
    const { blocks, seen } = scripts[id]!;
    for (const frame = { self: this, rows: this.rows }; blocks[0] !== null; yield) {
      await sleep(20);
      if (!blocks[0]) continue;
      await perform(frame, blocks[0], seen);
      order.push(id);
      blocks.shift();
    }
  }
  async *readStream(id: number): AsyncGenerator<void> {
    yield* this.stream(id);
  }
}

/** Its trigger keeps a copy of the rows in a field, and one in a second table, whose own trigger counts them. */
class WatchedShelf extends Shelf {
  override rows = table<Row>({ by: ["group"], onChange: "_onRow" });
  texts = table<string>({ onChange: "_onText" });
  copies = new Map<string, string>();
  size = 0;

  _onRow(key: string, row?: Row, old?: Row): void {
    expect(shown(old)).toBe(this.copies.get(key) ?? "none");
    expect(shown(row)).not.toBe(shown(old));
    for (const each of [this.copies, this.texts])
      if (row === undefined) each.delete(key);
      else each.set(key, shown(row));
  }
  _onText(_key: string, text?: string, old?: string): void {
    this.size += Number(text !== undefined) - Number(old !== undefined);
  }
  override async read(block: Block): Promise<unknown[]> {
    const rows = (await this.rows.first(9)).map(({ key, value }) => ({ key, value: shown(value) }));
    const copies = [...this.copies.keys()].sort().map((key) => ({ key, value: this.copies.get(key) }));
    expect([copies, await this.texts.first(9), this.size]).toEqual([rows, rows, rows.length]);
    return super.read(block);
  }
}

const blockOf = (statements: object) =>
  fc.array(fc.tuple(fc.constantFrom(...Object.keys(statements)), fc.constantFrom(...KEYS), fc.nat(5)), {
    minLength: 1,
    maxLength: 5,
  });

type Actor = "method" | "failure" | "reader" | "stream" | "work" | "both" | "export";

const historyOf = (actors: readonly Actor[], statements: object) =>
  fc.array(
    fc
      .constantFrom(...actors)
      .chain((actor) =>
        fc.tuple(fc.constant(actor), blockOf(actor === "reader" || actor === "export" ? READS : statements)),
      ),
    { minLength: 12, maxLength: 12 },
  );

const keyspacesOf = (classes: { Attachment?: typeof Attachment }, Class = Shelf) => ({
  shelves: served(Class, { shards: 1, readOnly: ["read", "readStream"], classes }),
});

const LIST: Block = [
  ["list", "", 0],
  ["count", "", 0],
  ["find", "", 1],
];
const RUNS = Number(process.env["MODEL_SEEDS"] ?? 8);

function copyOf(map: Map<string, Row>): Map<string, Row> {
  const copy = structuredClone(map);
  for (const { file } of copy.values()) Object.setPrototypeOf(file, Attachment.prototype);
  return copy;
}

const REPLACING = { replace: WRITES["replace"], remove: WRITES["remove"] };

test.each<[string, Actor[], object, typeof Shelf?]>([
  ["methods", ["method", "method", "failure", "reader"], STATEMENTS],
  ["a read-only stream", ["method", "export"], REPLACING],
  ["a stream, and methods that fail", ["stream", "stream", "method", "failure"], STATEMENTS],
  ["streams and background work", ["stream", "work", "both", "method", "reader", "export"], STATEMENTS],
  ["streams that run at once", ["both"], REPLACING],
  ["methods, with triggers", ["method", "method", "failure"], STATEMENTS, WatchedShelf],
  ["generators, with triggers", ["stream", "work", "both", "method"], WRITES, WatchedShelf],
])("a table behaves as a map does in %s", (_, actors, statements, Class = Shelf) =>
  simulate(
    { keyspaces: keyspacesOf({ Attachment }, Class), nodes: 1, seed: 1, faults: [] },
    async ({ db }) => {
      const errors: unknown[] = [];
      await db.shelves.serve({ onError: (error) => errors.push(error) });
      for (const [run, history] of (
        await fc.sample(historyOf(actors, statements), { seed: 1, numRuns: RUNS })
      ).entries()) {
        const { call } = db.shelves.get(`shelf ${run}`);
        const [self, map] = [{ total: 0 }, new Map<string, Row>()];
        const fresh = (): Frame => ({ self, rows: asTable(map) });
        const frames = new Map<number, Frame>();
        const story: string[] = [];
        const compare = async (seen: unknown[], frame: Frame, block: Block): Promise<void> => {
          const expected: unknown[] = [];
          await perform(frame, block, expected);
          expect({ story, seen, errors }).toEqual({ story, seen: expected, errors: [] });
        };
        const drain = async (items: AsyncIterable<void>): Promise<void> => {
          for await (const item of items) expect(item).toBeUndefined();
        };
        const streams: Promise<unknown>[] = [];
        scripts = Array.from({ length: 4 }, () => new Script());
        for (const [actor, block] of history) {
          story.push(`${actor}: ${block.join(" ")}`);
          if (actor === "method") await compare(await call.write(block, false), fresh(), block);
          else if (actor === "reader") await compare(await call.read(block), fresh(), block);
          else if (actor === "failure")
            await call
              .write(block, true)
              .catch((error: Error) => error.message === "on purpose" || errors.push(error));
          else {
            const ids = { stream: [0], both: [0, 1], work: [2], export: [3] }[actor];
            // From its first read to its next pause, nothing may come between the statements of a generator.
            const whole: Block = actor === "both" ? [["replace", "c", 0], ...block] : block;
            for (const id of ids.filter((each) => !frames.has(each))) {
              frames.set(
                id,
                actor === "export" ? { self: { ...self }, rows: asTable(copyOf(map)) } : fresh(),
              );
              const begun =
                actor === "work"
                  ? call.start(id)
                  : drain(call[actor === "export" ? "readStream" : "stream"](id));
              streams.push(begun.catch((error: unknown) => errors.push(error)));
            }
            order = [];
            for (const id of ids) scripts[id]!.blocks.push(whole);
            while (order.length < ids.length && errors.length === 0) await sleep(10);
            for (const id of order) await compare(scripts[id]!.seen.splice(0), frames.get(id)!, whole);
          }
          await compare(await call.read(LIST), fresh(), LIST);
        }
        for (const { blocks } of scripts) blocks.push(null);
        await Promise.all(streams);
      }
    },
  ),
);

test("calls that share and keep rows do as with a map, or throw and change nothing", () => {
  let kept: Row | undefined;
  class Keeping extends Shelf {
    get kept(): Row | undefined {
      return kept;
    }
    set kept(row) {
      kept = row;
    }
  }
  const keyspaces = {
    shelves: served(Keeping, { shards: 1, readOnly: ["read"], classes: { Attachment } }),
  };
  return simulate({ keyspaces, nodes: 1, seed: 1, faults: [] }, async ({ db }) => {
    await db.shelves.serve();
    const outcomes = new Set<string>();
    const histories = historyOf(["method", "method", "method", "reader"], { ...STATEMENTS, ...SHARING });
    for (const [run, history] of (await fc.sample(histories, { seed: 1, numRuns: 4 * RUNS })).entries()) {
      const { call } = db.shelves.get(`shelf ${run}`);
      let [map, total] = [new Map<string, Row>(), 0];
      let isRow = false;
      kept = undefined;
      for (const [actor, statements] of history) {
        const block: Block = [
          ["get", "a", 0],
          ...(actor === "reader" ? [["grow", "", 0] as const] : []),
          ...statements,
        ];
        // Between calls, rows share no objects.
        const next = new Map([...map].flatMap((entry) => [...copyOf(new Map([entry]))]));
        added.set(next, added.get(map) ?? 0);
        const self = { total, kept: kept && copyOf(new Map([["", kept]])).get("") };
        const [real, old, before, expected] = [kept, self.kept, shown(self.kept), []];
        const seen = await (actor === "reader" ? call.read(block) : call.write(block, false)).catch(
          (error: Error) => {
            outcomes.add(/would be lost|plainCopy/.exec(error.message)?.[0] ?? error.message);
          },
        );
        if (seen !== undefined) {
          await perform({ self, rows: asTable(next) }, block, expected);
          [map, total] = [next, self.total];
        }
        // A call that succeeds has not changed what an earlier one has kept of a row.
        expect({ block, seen: seen ?? [], old: isRow ? shown(old) : before }).toEqual({
          block,
          seen: expected,
          old: before,
        });
        isRow = (isRow && kept === real) || (seen !== undefined && [...next.values()].includes(self.kept!));
        const listed: unknown[] = [];
        await perform({ self: { total }, rows: asTable(map) }, LIST, listed);
        expect({ block, seen: await call.read(LIST) }).toEqual({ block, seen: listed });
      }
    }
    expect(outcomes).toEqual(new Set(["would be lost", "plainCopy"]));
  });
});

test("instances in rows keep their class through whatever a release without it does", () =>
  simulate(
    { keyspaces: keyspacesOf({ Attachment }), nodes: 1, seed: 1, faults: [] },
    async ({ db, connect }) => {
      const old = await connect({ keyspaces: keyspacesOf({}) });
      const { move, regroup, tag, vote, grow } = WRITES;
      const map = new Map<string, Row>();
      const both = async ({ shelves }: typeof db, block: Block): Promise<unknown[][]> => {
        const [server, expected] = [await shelves.serve(), []];
        const seen = await shelves.get("shelf").call.write(block, false);
        await perform({ self: { total: 0 }, rows: asTable(map) }, block, expected);
        await server.drain();
        return [seen, expected];
      };
      for (const block of await fc.sample(blockOf({ move, regroup, tag, vote, grow }), {
        seed: 1,
        numRuns: 4,
      })) {
        await both(db, [["create", "a", 0]]);
        await both(old, [["get", "a", 0], ...block]);
        const [seen, expected] = await both(db, LIST);
        expect(seen).toEqual(expected);
      }
    },
  ));

test("a map that becomes a table, whose rows are then migrated, goes on as the map would", () =>
  simulate({ keyspaces: keyspacesOf({ Attachment }), nodes: 1, seed: 1, faults: [] }, async ({ connect }) => {
    const migrate = (row: Row): void => void (row.group = 1 - row.group);
    const map = new Map(KEYS.map((key, at) => [key, newRow(at)]));
    const self = { total: 0 };
    const blocks = await fc.sample(blockOf(STATEMENTS), { seed: 1, numRuns: RUNS });
    for (const [at, block] of [[], ...blocks.map((each) => [...each, ...LIST])].entries()) {
      const migrations = Object.fromEntries(Array.from({ length: at }, (_, step) => [step + 2, migrate]));
      class Release extends Shelf {
        override rows = at === 0 ? (copyOf(map) as never) : table<Row>({ by: ["group"], migrations });
        touch(): void {
          this.total++;
        }
      }
      const { shelves } = await connect({
        keyspaces: { shelves: served(Release, { shards: 1, version: at + 1, classes: { Attachment } }) },
      });
      const [server, { call }, expected] = [await shelves.serve(), shelves.get("shelf"), []];
      if (at > 0) map.forEach(migrate);
      await perform({ self, rows: asTable(map) }, block, expected);
      expect(await call.write(block, false)).toEqual(expected);
      await call.touch();
      self.total++;
      await server.drain();
    }
  }));
