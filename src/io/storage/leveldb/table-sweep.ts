/**
 * The tables' part of a sweep (`sweeper.ts`). It goes through the keys in *spans*, which end where a table ended when it
 * began. Tables come and go meanwhile, but a dead record stays in its span. Keys are binary strings.
 */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import type { Compactor } from "./compactor.ts";
import type { Database } from "./database.ts";
import { errorOf } from "./errors.ts";
import { damageOfTableInTurns, type Version, versionsIn } from "./table.ts";
import { nullIfMissing } from "./verify.ts";

const LOOKUPS_PER_TURN = 64;
/** Each compaction also flushes the write buffer, and rewrites the upper levels. */
const TABLES_PER_SPAN = 8;

/** By the end of a span: the first and the last key in it at which a table has a dead record. */
type DeadKeys = Map<string, readonly [first: string, last: string]>;

const bytesOf = (key: string): Buffer => Buffer.from(key, "latin1");

export class TableSweep {
  readonly #database: Database;
  readonly #compactor: Compactor;
  /** The last key of each span, in order. */
  readonly #ends: readonly string[];
  /** For each table of the last step. */
  #dead = new Map<number, DeadKeys>();

  private constructor(database: Database, compactor: Compactor, ends: readonly string[]) {
    this.#database = database;
    this.#compactor = compactor;
    this.#ends = ends;
  }

  static async begin(database: Database, compactor: Compactor): Promise<TableSweep> {
    const { tables } = await database.manifest();
    const lasts = Array.from(tables.values(), ({ last }) => last).sort();
    const ends = lasts.filter((_, at) => (lasts.length - 1 - at) % TABLES_PER_SPAN === 0);
    return new TableSweep(database, compactor, ends);
  }

  /** Sweeps the span that follows a key. Returns the key to go on after, which may be the same, or null at the end. */
  async step(after: string): Promise<string | null> {
    const end = this.#ends.find((key) => key > after);
    if (end === undefined) return null;
    const { tables } = await this.#database.manifest();
    const dead = new Map<number, DeadKeys>();
    for (const { number } of [...tables.values()].filter(({ first, last }) => first <= end && last > after)) {
      const spans = this.#dead.get(number) ?? (await this.#deadSpansIn(number));
      if (spans === null) return after;
      dead.set(number, spans);
    }
    this.#dead = dead;
    const found = [...dead.values()].map((spans) => spans.get(end)).filter((keys) => keys !== undefined);
    const keys = found.flat().sort().map(bytesOf);
    if (keys.length > 0) await this.#compactor.compact({ from: keys[0]!, to: keys.at(-1)! }, keys);
    return end;
  }

  /** Null if LevelDB has just replaced the table, or the store has stopped. */
  async #deadSpansIn(number: number): Promise<DeadKeys | null> {
    const file = `${String(number).padStart(6, "0")}.ldb`;
    const table = await readFile(join(this.#database.folder, file)).catch(nullIfMissing);
    if (table === null) return null;
    // A compaction would give damaged records new checksums.
    const damage = await damageOfTableInTurns(table);
    if (damage !== null) throw errorOf(this.#database.folder, { file, ...damage });
    const spans: DeadKeys = new Map();
    let [at, seen] = [0, 0];
    for (const version of versionsIn(table)) {
      if (++seen % LOOKUPS_PER_TURN === 0) await setImmediate();
      if (!this.#database.isWorking) return null;
      while (at < this.#ends.length && this.#ends[at]! < version.key) at++;
      const end = this.#ends[at];
      if (end === undefined) break;
      if (this.#isDead(version)) spans.set(end, [spans.get(end)?.[0] ?? version.key, version.key]);
    }
    return spans;
  }

  /** A deletion counts too, as it keeps the name of its key. */
  #isDead({ key, value }: Version): boolean {
    if (value === null) return true;
    const current = this.#database.level.getSync(bytesOf(key), { fillCache: false });
    return current === undefined || Buffer.compare(current, value) !== 0;
  }
}
