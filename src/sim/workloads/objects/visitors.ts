/**
 * Pages that call, view and meet in a served and a replicated object, while their lines break, and gateways and
 * owners are killed, paused, cut off and drained. `site.ts` lists what else a seed may draw.
 */
import type { Database } from "../../../client/connect.ts";
import { replicated, type ReplicatedOf } from "../../../objects/replicated/declare.ts";
import { served, type ServedOf } from "../../../objects/served/declare.ts";
import { checkedChoice } from "../../checkers/checked-choice.ts";
import type { SimulationOptions } from "../../simulate.ts";
import { SimulatedRandom } from "../../simulated-random.ts";
import type { SimulatedProcess, Simulation } from "../../testing/types.ts";
import { Browser } from "./browser.ts";
import { below, sleep } from "./journal.ts";
import type { ObjectWorkload } from "./recorder.ts";
import { drawTraits, Site, TABLE, type TableGateway, tableSchemas } from "./site.ts";
import { nextRelease, ServedTable, Table } from "./table.ts";
import { VisitorsEnd } from "./visitors-end.ts";

type Keyspaces = { readonly sim: ServedOf<ServedTable, []>; readonly copies: ReplicatedOf<Table> };
type App = Pick<TableGateway, "accept" | "fetch" | "~shapes">;

const MAX_PAUSE_MS = 150;
const DRAIN_TIMEOUT_MS = 2_000;
const COPIES = { shards: 1, snapshotEvery: 20 };

/** A server, a gateway, and a process that is both and so reaches its own objects without the relay. */
interface Release {
  readonly keyspaces: Keyspaces;
  readonly server: SimulatedProcess<unknown>;
  readonly gateways: readonly SimulatedProcess<App>[];
}

export function visitors(options: SimulationOptions): ObjectWorkload<Keyspaces> {
  const choice = checkedChoice(options) as { readonly replication: "raft" };
  const random = new SimulatedRandom(options.seed).fork("visitors");
  const traits = new Set(drawTraits(random));
  // The record of who is a member cannot follow changes whose page has crashed.
  if (options.seed % 5 === 0) traits.add("reloads").delete("members");
  let site: Site | undefined;
  let isDeploying = false;

  /** The next release waits for the deploy, and raises the version of its served class in some runs. */
  function spawnRelease({ spawn }: Simulation<Keyspaces>, own: Site, isNext: boolean): Release {
    const migrate = own.misbehaviour.wrap("migrate", () => undefined);
    const sim = served(isNext ? nextRelease(ServedTable) : ServedTable, {
      ...choice,
      ...own.classOptions(isNext),
      ...(isNext && below(3) === 0 && { version: 2, migrations: { 2: migrate } }),
    });
    const keyspaces = {
      sim,
      copies: replicated(isNext ? nextRelease(Table) : Table, { ...COPIES, schemas: tableSchemas(isNext) }),
    };
    const hasBegun = (): boolean => !isNext || isDeploying;
    const start = <T>(name: string, main: (db: Database<Keyspaces>) => Promise<T>): SimulatedProcess<T> =>
      spawn(
        isNext ? `next ${name}` : name,
        async (db) => {
          while (!hasBegun()) await sleep(50);
          return main(db);
        },
        { keyspaces },
      );
    const serve = async (db: Database<Keyspaces>): Promise<void> => {
      await db.sim.serve(own.serverOptions());
      own.hasNextPages ||= isNext;
    };
    const gateways = [
      start("gateway and server", (db) => serve(db).then(() => startGateway(db, own, isNext))),
      start("gateway", async (db) => startGateway(db, own, isNext)),
    ];
    return { keyspaces, server: start("server", serve), gateways };
  }

  return {
    client: { keyspaces: { sim: served(ServedTable, choice), copies: replicated(Table, COPIES) } },
    promises: { keepsOrder: true },
    verdict: () => site?.verdict(),
    async test(simulation, recorder, isHealed) {
      const setting = { traits, recorder, served: "sim", replicated: "copies", isHealed };
      const own = (site = new Site({ ...setting, wasReset: () => false }));
      const releases = [spawnRelease(simulation, own, false)];
      if (own.has("deploy")) releases.push(spawnRelease(simulation, own, true));
      const gateways = releases.flatMap((release) => release.gateways);
      const browsers = Array.from(
        { length: options.clients },
        (_, number) => new Browser(own, number, (name, given) => simulation.visit(name, gateways, given)),
      );
      simulation.always("the browsers are inspected", () => browsers.forEach((each) => each.inspect()));
      await Promise.all([
        own.disturb(),
        own.has("deploy")
          ? deploy(releases[0]!, options.duration, () => (isDeploying = true))
          : killOnce(gateways[0]!, own, options.duration),
        ...browsers.map((browser) => browser.use(MAX_PAUSE_MS)),
      ]);
      const db = await simulation.connect<Keyspaces>({ keyspaces: releases.at(-1)!.keyspaces });
      const lists = await new VisitorsEnd(own, browsers).check(
        async (keyspace) => (keyspace === "sim" ? db.sim.get(TABLE) : await db.copies.open(TABLE)).call,
        own.has("deploy"),
      );
      for (const [at, keyspace] of own.keyspaces.entries())
        recorder.see({ session: "test", f: "final", key: `${keyspace}:${TABLE}` }, [...lists[at]!]);
    },
  };
}

/** Now and then it drains its gateway and starts another, as a restart does. */
function startGateway(db: Database<Keyspaces>, site: Site, isNextRelease: boolean): App {
  let app = site.gateway(db, isNextRelease);
  const restart = (): void => {
    if (site.setting.isHealed()) return;
    void app.drain({ timeout: DRAIN_TIMEOUT_MS });
    app = site.gateway(db, isNextRelease);
    setTimeout(restart, below(20_000));
  };
  setTimeout(restart, below(20_000));
  return {
    accept: (socket, handshake) => app.accept(socket, handshake),
    fetch: (request) => app.fetch(request),
  };
}

/** The drawn faults are spread over so many that most short runs would kill no gateway. */
async function killOnce(gateway: SimulatedProcess<App>, site: Site, duration: number): Promise<void> {
  await sleep(duration * (0.4 + Math.random() / 2));
  if (site.setting.isHealed()) return;
  gateway.kill();
  await sleep(below(1_000));
  gateway.restore();
}

/** Both releases run side by side for a while. Then the processes of the old one end, one after the other. */
async function deploy({ server, gateways }: Release, duration: number, begin: () => void): Promise<void> {
  await sleep(below(duration / 3));
  begin();
  for (const process of [server, ...gateways].sort(() => below(3) - 1)) {
    await sleep(below(duration / 4));
    process.kill();
  }
}
