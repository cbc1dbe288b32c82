/** What a large cluster should hold, in one byte for each record, and the clients that write and check it. */
import { connect, map, register, served, table, text } from "../../../src/entries/client.ts";
import { inParallel } from "../../../src/server/backup/attempts.ts";
import { SimulatedRandom } from "../../../src/sim/simulated-random.ts";
import { WAIT_LIMIT_MS } from "../../timeout.ts";
import type { TestCluster, TestNode } from "../cluster.testkit.ts";

export const upTo = (length: number): number[] => Array.from({ length }, (_, i) => i);

/** A *batch* of so many records is one hash, the table of one object, or plain keys with a common prefix. */
export const SLOTS = upTo(64);
/** Fields and rows of this size are stored in LevelDB. Plain keys may get slots. */
export const VALUE_BYTES = 4096;
const BATCHES_AT_ONCE = 8;
const NOISE = Buffer.from(new SimulatedRandom("noise").bytes(1 << 20)).toString("base64");

/** A record's name and value; null: it is absent. */
type Entry = readonly [string, string | null];

class Sheet {
  rows = table<string>();

  write(entries: readonly Entry[]): void {
    for (const [name, value] of entries) {
      if (value === null) this.rows.delete(name);
      else this.rows.set(name, value);
    }
  }
  lookUp(names: readonly string[]) {
    return Promise.all(names.map((name) => this.rows.get(name)));
  }
  scan() {
    return this.rows.first(SLOTS.length + 1);
  }
}

const keyspaces = {
  hashes: map({ codec: text() }),
  strings: register({ codec: text() }),
  sheets: served(Sheet, { readOnly: ["lookUp", "scan"], maxArgumentBytes: 1 << 20, maxResultBytes: 1 << 20 }),
};
type Kind = keyof typeof keyspaces;

const kindOf = (batch: number): Kind => (["sheets", "strings"] as const)[batch % 13] ?? "hashes";

// Writers go as fast as the nodes let them, so a call may have to outlast a compaction and an election.
const open = (url: string) => connect(url, { keyspaces, ensure: true, timeout: WAIT_LIMIT_MS });
type Db = Awaited<ReturnType<typeof open>>;

/** Runs `work` with a new client and object server, which have nothing in memory. */
export async function withClient<T>({ url }: TestCluster, work: (db: Db) => Promise<T>): Promise<T> {
  const db = await open(url);
  try {
    const server = await db.sheets.serve();
    const result = await work(db);
    await server.drain();
    return result;
  } finally {
    db.close();
  }
}

export class Model {
  /** For each batch and slot; 0: absent. */
  readonly #versions: readonly Uint8Array[];

  constructor(versions: readonly Uint8Array[]) {
    this.#versions = versions;
  }

  copy(): Model {
    return new Model(this.#versions.map((each) => each.slice()));
  }

  get liveBytes(): number {
    return VALUE_BYTES * this.#versions.reduce((sum, each) => sum + each.filter(Boolean).length, 0);
  }

  /** Gives the chosen slots of each batch this version, here and in the cluster. Version 0 deletes them. */
  async write(
    db: Db,
    batches: number[],
    version: number,
    chosen: (batch: number) => number[],
  ): Promise<void> {
    await inParallel(batches, BATCHES_AT_ONCE, (batch): Promise<unknown> => {
      const slots = chosen(batch);
      for (const slot of slots) this.#versions[batch]![slot] = version;
      const [key, entries] = [String(batch), this.#entries(batch, slots)];
      if (kindOf(batch) === "sheets") return db.sheets.get(key).call.write(entries);
      if (kindOf(batch) === "strings")
        return db.strings.batch((at) =>
          entries.map(([name, value]) => (value === null ? at.delete(name) : at.set(name, value))),
        );
      const fields = Object.fromEntries(entries.map(([name, value]) => [name, value ?? ""]));
      return version === 0 ? db.hashes.deleteMany(key, Object.keys(fields)) : db.hashes.setMany(key, fields);
    });
  }

  /** The hash fields and plain keys that this node's own replicas get wrong. */
  async wrongAt(node: TestNode): Promise<string[]> {
    const redis = await node.connected();
    try {
      await redis.call("KVORUM", "CONSISTENCY", "stale");
      const fields = await this.#compare("hashes", async (key, names) => {
        const lookUp = await redis.hmget(`hashes:${key}`, ...names);
        const pages: string[][] = await redis.hscanStream(`hashes:${key}`, { count: 40 }).toArray();
        return { lookUp, scan: pages.flat().filter((_, at) => at % 2 === 1) };
      });
      const listed = new Set((await redis.scanStream({ match: "strings:*", count: 1000 }).toArray()).flat());
      const strings = await this.#compare("strings", async (_key, names) => {
        const keys = names.map((name) => `strings:${name}`);
        const lookUp = await redis.mget(keys);
        // SCAN gives no values.
        return { lookUp, scan: keys.flatMap((key, at) => (listed.has(key) ? [lookUp[at] ?? key] : [])) };
      });
      return [...fields, ...strings];
    } finally {
      redis.disconnect();
    }
  }

  /** The rows that objects get wrong. They read from the leaders. */
  wrongRows(db: Db): Promise<string[]> {
    return this.#compare("sheets", async (key, names) => ({
      lookUp: await db.sheets.get(key).call.lookUp(names),
      scan: (await db.sheets.get(key).call.scan()).map(({ value }) => value),
    }));
  }

  async #compare(
    kind: Kind,
    read: (
      key: string,
      names: string[],
    ) => Promise<{ lookUp: (string | null | undefined)[]; scan: string[] }>,
  ): Promise<string[]> {
    const wrong: string[] = [];
    const label = (value?: string | null): string => value?.split(" ")[0] ?? "nothing";
    const batches = upTo(this.#versions.length).filter((batch) => kindOf(batch) === kind);
    await inParallel(batches, BATCHES_AT_ONCE, async (batch) => {
      const expected = new Map(this.#entries(batch, SLOTS));
      const { lookUp, scan } = await read(String(batch), [...expected.keys()]);
      for (const [at, value] of [...expected.values()].entries())
        if ((lookUp[at] ?? null) !== value)
          wrong.push(`look-up gives ${label(lookUp[at])} for ${label(value)}`);
      const unseen = new Set([...expected.values()].filter((value) => value !== null));
      for (const value of scan) if (!unseen.delete(value)) wrong.push(`scan adds ${label(value)}`);
      for (const value of unseen) wrong.push(`scan lacks ${label(value)}`);
    });
    return wrong.map((each) => `${kind}: ${each}`);
  }

  /** A value names its record and version, and does not compress. */
  #entries(batch: number, slots: readonly number[]): Entry[] {
    return slots.map((slot) => {
      const [name, version] = [`{${batch}}${slot}`, this.#versions[batch]![slot]!];
      const from = (batch * 104_729 + slot * 7919 + version * 1543) % (NOISE.length - VALUE_BYTES);
      return [name, version === 0 ? null : `${name}@${version} ${NOISE.slice(from, from + VALUE_BYTES)}`];
    });
  }
}
