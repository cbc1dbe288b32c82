/**
 * The part of the feature `objects` in which pages use a table of each kind through gateways. A deploy never ends
 * here: one gateway has the next release, and serves it beside the servers of the old one.
 */
import { replicated, type ReplicatedOf } from "../../../objects/replicated/declare.ts";
import { served, type ServedOf } from "../../../objects/served/declare.ts";
import { Browser } from "../../workloads/objects/browser.ts";
import { drawTraits, Site, TABLE, tableSchemas } from "../../workloads/objects/site.ts";
import { nextRelease, type ServedTable, Table } from "../../workloads/objects/table.ts";
import { VisitorsEnd } from "../../workloads/objects/visitors-end.ts";
import { type KeyspaceName, type SwarmContext, sleep, until } from "../scene.ts";
import type { Team } from "../team.ts";

const BROWSERS = 2;

export function useGateways(
  team: Team,
  scene: SwarmContext,
  Class: new () => ServedTable,
  [one, other]: readonly [served: KeyspaceName, replicated: KeyspaceName],
): Site {
  const traits = drawTraits(scene.cluster.random.fork("visitors"));
  const site = new Site({
    traits,
    recorder: team.recorder,
    served: one,
    replicated: other,
    isHealed: () => scene.isCalm,
    wasReset: (keyspace) => scene.resetsOf(keyspace).length > 0,
  });
  // The names are drawn, so the types take `a` for the served keyspace.
  const keyspacesOf = (isNext: boolean) =>
    ({
      [one]: served(isNext ? nextRelease(Class) : Class, site.classOptions(isNext)),
      [other]: replicated(isNext ? nextRelease(Table) : Table, {
        snapshotEvery: 12,
        schemas: tableSchemas(isNext),
      }),
    }) as { a: ServedOf<ServedTable, []>; b: ReplicatedOf<Table> };
  const gateways = [false, site.has("deploy")].map((isNext, at) =>
    team.spawn(keyspacesOf(isNext), async (db) => {
      const serve = async (): Promise<boolean> => Boolean(await db[one as "a"].serve(site.serverOptions()));
      if (at > 0) while ((await team.call("serve", `${one}:`, serve)) === null) await sleep(300);
      site.hasNextPages ||= isNext;
      return site.gateway(db, isNext);
    }),
  );

  let browsers: readonly Browser[] | null = null;
  team.operate(async () => {
    const all = Array.from(
      { length: BROWSERS },
      (_, number) => new Browser(site, number, (name, options) => team.visit(name, gateways, options)),
    );
    scene.application.afterTurn.add(() => all.forEach((browser) => browser.inspect()));
    await Promise.all([site.disturb(), ...all.map((browser) => browser.use(team.maxPause / 2))]);
    browsers = all;
  });
  team.spawn(keyspacesOf(site.has("deploy")), async (db) => {
    const tableOf = async (keyspace: string) =>
      (keyspace === one ? db[one as "a"].get(TABLE) : await db[other as "b"].open(TABLE)).call;
    const audit = (keyspace: string): Promise<unknown> =>
      team.call("audit", `${keyspace}:${TABLE}`, async () => (await tableOf(keyspace)).list());
    await team.repeat(() => audit(one));
    await until(() => browsers !== null);
    await new VisitorsEnd(site, browsers!).check(tableOf, false);
    await Promise.all(site.keyspaces.map(audit));
  });
  return site;
}
