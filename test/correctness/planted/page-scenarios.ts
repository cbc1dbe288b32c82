/** Directed scenarios of pages: the site and the browsers of the workload `visitors` follow a script. */
import { replicated } from "../../../src/objects/replicated/declare.ts";
import { served } from "../../../src/objects/served/declare.ts";
import { anyArguments } from "../../../src/sim/workloads/objects/any-arguments.ts";
import { simulateWith } from "../../../src/sim/simulate-application.ts";
import type { SimulatedProcess } from "../../../src/sim/testing/types.ts";
import { Browser } from "../../../src/sim/workloads/objects/browser.ts";
import { below, sleep } from "../../../src/sim/workloads/objects/journal.ts";
import { GRACE_MS, Site, tableSchemas, type Trait } from "../../../src/sim/workloads/objects/site.ts";
import { ServedTable, Table } from "../../../src/sim/workloads/objects/table.ts";
import { calmOptions, type Directed } from "./directed.ts";

/** Each browser has its views open when the script begins. */
type Script = (
  browsers: readonly [Browser, Browser],
  site: Site,
  gateway: SimulatedProcess<unknown>,
) => Promise<unknown>;

function directed(meaning: string, traits: readonly Trait[], script: Script): Directed {
  const run = async (seed: number): Promise<readonly string[]> => {
    let site: Site | undefined;
    const keyspaces = {
      sim: served(ServedTable, { shards: 1, schemas: { ...tableSchemas(false), ...anyArguments("watch") } }),
      copies: replicated(Table, { shards: 1, schemas: tableSchemas(false) }),
    };
    const transport = traits.includes("http") ? "http" : "websocket";
    const { problems } = await simulateWith<typeof keyspaces>(
      {
        client: { keyspaces },
        promises: { keepsOrder: true },
        verdict: () => site?.verdict(),
        async test({ spawn, visit, always, until }, recorder, isHealed) {
          const setting = {
            traits: new Set(traits),
            recorder,
            served: "sim",
            replicated: "copies",
            isHealed,
          };
          const own = (site = new Site({ ...setting, wasReset: () => false }));
          await spawn("server", (db) => db.sim.serve(own.serverOptions())).ready();
          const gateway = spawn("gateway", (db) => own.gateway(db, false));
          await gateway.ready();
          const browserOf = (number: number): Browser =>
            new Browser(own, number, (name, given) => visit(name, gateway, { ...given, transport }));
          const browsers = [browserOf(0), browserOf(1)] as const;
          always("the browsers are inspected", () => browsers.forEach((each) => each.inspect()));
          const players = browsers.flatMap((each) => each.players);
          for (const player of players) player.open();
          await until("the views are live", () => players.every(({ table }) => table.status === "live"));
          await script(browsers, own, gateway);
        },
      },
      { ...calmOptions(seed), cluster: { network: { delayMin: 1, delayMax: 40 } } },
    );
    return problems;
  };
  return { meaning, run };
}

/** Makes `count` calls at each of the browser's tables, without waiting for one before the next. */
async function play({ players }: Browser, count: number, maxPauseMs: number): Promise<void> {
  const calls: Promise<unknown>[] = [];
  for (let left = count; left > 0; left--, await sleep(below(maxPauseMs)))
    calls.push(...players.map((player) => player.play()));
  await Promise.all(calls);
}

export const PAGE_SCENARIOS = {
  "busy-pages": directed(
    "results and views race at a gateway that keeps losing its connection to the cluster",
    [],
    async (browsers, _, gateway) => {
      for (let round = 0; round < 12; round++) {
        const playing = Promise.all(browsers.map((each) => play(each, 4, 30)));
        await sleep(below(150));
        gateway.cutOff();
        await sleep(below(300));
        gateway.restore();
        await playing;
      }
    },
  ),
  "cut-responses": directed(
    "a proxy cuts the HTTP responses of pages whose views keep changing",
    ["http"],
    async (browsers) => {
      browsers[0].visitor.slowDown();
      await sleep(13_500);
      await Promise.all(browsers.map((each) => play(each, 30, 200)));
    },
  ),
  "lost-right": directed(
    "a visitor who only watches loses the right to an object",
    ["rights"],
    async ([watcher, other], site) => {
      site.setRight(watcher.user!, "sim", false);
      await sleep(2 * GRACE_MS);
      await play(other, 3, 200);
    },
  ),
} as const;
