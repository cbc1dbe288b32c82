/** A directed scenario of computed methods. Concurrent calls compare each result with what a plain method returns. */
import { table } from "../../../src/objects/classes/table.ts";
import { served } from "../../../src/objects/served/declare.ts";
import { simulateWith } from "../../../src/sim/simulate-application.ts";
import { below, ON_PURPOSE, sleep } from "../../../src/sim/workloads/objects/journal.ts";
import { calmOptions, type Directed } from "./directed.ts";

const ROUNDS = 20;
const CALLS_PER_ROUND = 6;
const MAX_PAUSE_MS = 40;

class Bill {
  rate = 1;
  items = table<{ cents: number }>();

  _rate(): number {
    return this.rate;
  }

  _sum(): Promise<number> {
    return this._plainSum();
  }

  async _plainSum(): Promise<number> {
    return (await this.items.first(100)).reduce((sum, { value }) => sum + value.cents, 0);
  }

  /** Pauses, so that other calls change what it has read before it ends. */
  async _total(pauseMs: number): Promise<number> {
    const total = this._rate() * (await this._sum());
    await sleep(pauseMs);
    return total;
  }

  /** Resolves to a sentence for each wrong result. */
  async compare(pauseMs: number): Promise<string[]> {
    await sleep(pauseMs);
    const got = [this._rate(), await this._sum(), await this._total(MAX_PAUSE_MS / 2)].join();
    const sum = await this._plainSum();
    const expected = [this.rate, sum, this.rate * sum].join();
    return got === expected ? [] : [`computed: the results are ${got}, and fresh runs give ${expected}`];
  }

  async change(what: number, fails: boolean): Promise<string[]> {
    if (what === 0) this.rate++;
    else if (what === 1) this.items.add({ cents: this.rate });
    else for (const { value } of await this.items.last(1)) value.cents++;
    const problems = below(2) === 0 ? await this.compare(0) : [];
    if (fails) throw new Error(ON_PURPOSE);
    return problems;
  }
}

async function run(seed: number): Promise<readonly string[]> {
  const wrong: string[] = [];
  const computed = ["_rate", "_sum", "_total"];
  const keyspaces = { sim: served(Bill, { shards: 1, readOnly: ["compare"], computed }) };
  const { problems } = await simulateWith<typeof keyspaces>(
    {
      client: { keyspaces },
      promises: { keepsOrder: false },
      async test({ db, spawn }) {
        await spawn("server", (own) => own.sim.serve()).ready();
        const { call } = db.sim.get("bill");
        const change = (): Promise<string[]> =>
          call.change(below(3), below(4) === 0).catch((error: Error) => {
            if (error.message !== ON_PURPOSE) throw error;
            return [];
          });
        const act = async (): Promise<void> => {
          await sleep(below(2 * MAX_PAUSE_MS));
          wrong.push(
            ...(await (below(4) === 0 ? change() : call.compare(below(2) * below(2 * MAX_PAUSE_MS)))),
          );
        };
        for (let round = 0; round < ROUNDS; round++)
          await Promise.all(Array.from({ length: CALLS_PER_ROUND }, act));
      },
    },
    calmOptions(seed),
  );
  return [...problems, ...wrong.slice(0, 3)];
}

export const COMPUTED_SCENARIOS = {
  "computed-results": {
    meaning:
      "readers and writers use nested computed methods while fields and rows change, and some calls fail",
    run,
  },
} as const satisfies Record<string, Directed>;
