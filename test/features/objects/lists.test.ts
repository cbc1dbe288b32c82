/**
 * Listed objects change, move, go and come back under faults, deploys, rollbacks, restores and imports. Whenever all is
 * quiet and nothing is reported, each list equals what its objects say (src/objects/served/lists/SPEC.md).
 */
import { expect, test } from "vitest";
import { simulateTransfers } from "../../../src/cli/tools/transfer/objects/simulated.testkit.ts";
import { KvorumError } from "../../../src/core/errors.ts";
import { type Database, served } from "../../../src/entries/client.ts";
import { simulate } from "../../../src/entries/testing.ts";
import {
  build,
  Charger,
  CountingSite,
  type Fleet,
  fleetOf,
  keyspaces,
  LoudCharger,
  PlainCharger,
  type Row,
  Site,
} from "../../../src/objects/served/lists/fleet.testkit.ts";
import { extent, seeds } from "../../extent.ts";
import { simulateOperations } from "./operations.testkit.ts";

const SITES = ["north", "south", "west"];
const CHARGERS = Array.from({ length: 8 }, (_, at) => `c${at}`);
const STATUSES = ["idle", "busy", "offline", "broken"];
const ROUNDS = 6;

/** Each with the row that it gives a charger of some status. */
const BUILDS = {
  first: { keyspaces: build(), rowOf: (status: string): Row | null => ({ status }) },
  second: {
    keyspaces: build(LoudCharger),
    rowOf: (status: string) => (status === "broken" ? null : { status, loud: status.toUpperCase() }),
  },
};
/** A build from before the listing, beside sites that keep their lists. It says nothing of them. */
const UNLISTED = { chargers: served(PlainCharger, { shards: 2 }), sites: served<Site>({ shards: 1 }) };

const pick = <T>(among: readonly T[]): T => among[Math.floor(Math.random() * among.length)]!;

/** A call may time out while a fault lasts. The check reads what has become of the objects. */
async function change({ charger, sim }: Fleet): Promise<void> {
  const name = pick(CHARGERS);
  const act = pick<() => Promise<unknown>>([
    () => charger(name).move(pick(SITES)),
    () => charger(name).move(pick([...SITES, ""])),
    () => charger(name).report(pick(STATUSES)),
    () => charger(name).report(pick(STATUSES)),
    () => charger(name).beat(),
    () => pick([() => charger(name).retire(), () => sim.db.chargers.delete(name)])(),
  ]);
  await act().catch((error: unknown) => (error instanceof KvorumError ? undefined : Promise.reject(error)));
  await sim.sleep(pick([0, 0, 20, 700]));
}

async function changes(fleet: Fleet, count: number): Promise<void> {
  for (let done = 0; done < count; done += 3)
    await Promise.all([change(fleet), change(fleet), change(fleet)]);
}

/** Waits only for reports and for rows on their way, and then compares once. */
async function check(fleet: Fleet, rowOf: (status: string) => Row | null): Promise<void> {
  const isQuiet = async (): Promise<boolean> => {
    if ((await fleet.incomplete()) !== null) return false;
    // A deleted site asks for its rows first.
    const asked = await Promise.all(SITES.map((name) => fleet.records(name, "q", "sites")));
    const sent = await Promise.all(CHARGERS.map((name) => fleet.records(name, "q")));
    return [...asked, ...sent].flat().length === 0;
  };
  while (!(await isQuiet())) await fleet.sim.sleep(100);
  const found = await Promise.all(SITES.map((site) => fleet.site(site).rows()));
  const expected = SITES.map((): Record<string, Row> => ({}));
  for (const name of CHARGERS) {
    const { site, status } = await fleet.charger(name).read();
    const row = rowOf(status);
    if (site !== "" && row !== null) expected[SITES.indexOf(site)]![name] = row;
  }
  expect(found).toEqual(expected);
}

const quietly = { idle: 1500, onError: () => undefined };
const serveChargers = async (db: Database<typeof keyspaces>) => [await db.chargers.serve(quietly)];

test.each(seeds(extent({ gate: 2, soak: 30 })))("seed %i: each list equals what its objects say", (seed) =>
  simulateOperations({ keyspaces, seed, timeLimit: 1_200_000 }, async (sim) => {
    const fleet = await fleetOf(sim);
    const sites = { chargers: keyspaces.chargers, sites: served(Site, { shards: 1 }) };
    sim.spawn("sites", (db) => db.sites.serve(quietly), { keyspaces: sites });
    const deploy = (declared: object) => sim.deploy(declared as typeof keyspaces, serveChargers);
    let running = BUILDS.first;
    await deploy(running.keyspaces);
    await changes(fleet, 15);
    const [restore] = await Promise.all([sim.backUp(), changes(fleet, 6)]);
    const events = [
      () => deploy((running = running === BUILDS.first ? BUILDS.second : BUILDS.first).keyspaces),
      () => deploy(UNLISTED).then(() => changes(fleet, 6).then(() => deploy(running.keyspaces))),
      () => restore(pick([{ keyspace: ["chargers"] }, { keyspace: ["sites"] }, {}])),
      () => restore(pick([{ match: ["chargers:c*"] }, { match: ["sites:*"] }])),
      () => sim.db.sites.delete(pick(SITES)),
      () => sim.sleep(0),
    ];
    for (let round = 0; round < ROUNDS; round++) {
      await Promise.all([events[(seed + round) % events.length]!(), changes(fleet, 9)]);
      await check(fleet, running.rowOf);
    }
  }),
);

test.each(seeds(extent({ gate: 1, soak: 15 })))(
  "seed %i: lists and totals are right as sites come and go",
  (seed) =>
    simulate({ keyspaces, seed, timeLimit: 1_200_000 }, async (sim) => {
      const fleet = await fleetOf(sim);
      const declared = build(Charger, CountingSite, { createdBy: ["open"] });
      await Promise.all([fleet.serve(declared), fleet.serve(declared)]);
      for (let round = 0; round < 3; round++) {
        for (let turn = 0; turn < 4; turn++) {
          const name = pick(SITES);
          const act = pick<() => Promise<unknown>>([
            () => sim.db.sites.delete(name),
            () => fleet.site(name).open(),
          ]);
          await Promise.all([act(), changes(fleet, 6)]);
        }
        for (const name of SITES) await fleet.site(name).open();
        await check(fleet, BUILDS.first.rowOf);
        for (const site of SITES.map(fleet.site))
          await fleet.comesTo(
            async () => (site as unknown as CountingSite).total(),
            (await site.having("offline")).length,
          );
      }
    }),
);

test("an import of objects or of a list is reported until the lists are right again", () =>
  simulateTransfers({ keyspaces, nodes: 1, seed: 1, faults: [] }, async (sim) => {
    const fleet = await fleetOf(sim);
    await fleet.serve();
    await Promise.all([fleet.charger("c0").move("north"), fleet.charger("c1").move("south")]);
    await check(fleet, BUILDS.first.rowOf);
    await sim.sleep(3000);
    for (const file of [await sim.exported("chargers:*"), await sim.exported("sites:*")]) {
      await Promise.all([fleet.charger("c0").move("west"), fleet.charger("c1").report(pick(STATUSES))]);
      await check(fleet, BUILDS.first.rowOf);
      await sim.sleep(3000);
      await sim.imported(file);
      expect(await fleet.incomplete()).toMatchObject({ state: "under-way" });
      await check(fleet, BUILDS.first.rowOf);
    }
  }));

test.each([0, 3000])(
  "the rows of an absent list come through an export %i ms later, and an import",
  (pause) =>
    simulateTransfers({ keyspaces, nodes: 1, seed: 1, faults: [] }, async (sim) => {
      const fleet = await fleetOf(sim);
      await fleet.serve(build(Charger, Site, { createdBy: ["open"] }));
      await fleet.site("south").open();
      await Promise.all([fleet.complete(), fleet.charger("c0").move("north")]);
      await sim.sleep(100 + pause);
      const file = await sim.exported("*");
      await sim.sleep(3000);
      await sim.imported(file);
      expect(await sim.db.sites.exists("north")).toBe(false);
      for (const name of SITES) await fleet.site(name).open();
      await check(fleet, BUILDS.first.rowOf);
    }),
);
