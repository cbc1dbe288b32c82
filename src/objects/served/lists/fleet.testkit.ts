/** Chargers that are listed at their sites, and what the tests of lists ask about them. */
import { expect } from "vitest";
import { incompleteLists, type ReadKey } from "../../../api/objects/lists.ts";
import { textOf } from "../../../api/objects/messages.ts";
import { servedKey } from "../../../api/objects/served.ts";
import { fieldRange } from "../../../api/objects/tables.ts";
import { type Waiting, WAITING_PREFIX } from "../../../api/objects/waiting.ts";
import type { Caller } from "../../../client/calls/caller.ts";
import { openedBy } from "../../../client/schema/keyspaces.ts";
import { Names } from "../../../client/schema/names.ts";
import { type Keyspaces, type ListEntry, served, servedContext, table } from "../../../entries/client.ts";
import type { Simulation } from "../../../entries/testing.ts";
import { read } from "../../classes/releases/published.ts";
import type { ServedOptions } from "../declare.ts";

export type Row = { status: string; loud?: string };

export class PlainCharger {
  site = "";
  status = "idle";
  beats = 0;

  move(site: string): void {
    this.site = site;
  }
  report(status: string): void {
    this.status = status;
  }
  beat(): void {
    this.beats++;
  }
  retire(): void {
    servedContext().erase();
  }
  read(): { site: string; status: string } {
    return { site: this.site, status: this.status };
  }
}

export class Charger extends PlainCharger {
  _listing(): ListEntry<Row> {
    return { in: this.site, row: { status: this.status } };
  }
}

/** A later build, which gives each row another field, and has none for a broken charger. */
export class LoudCharger extends PlainCharger {
  _listing(): ListEntry<Row> {
    if (this.status === "broken") return undefined;
    return { in: this.site, row: { status: this.status, loud: this.status.toUpperCase() } };
  }
}

export class PlainSite {
  open(): void {}
}

export class Site extends PlainSite {
  chargers = table<Row>({ of: "chargers", by: ["status"] });

  async rows(): Promise<Record<string, Row>> {
    return Object.fromEntries((await this.chargers.first(10_000)).map(({ key, value }) => [key, value]));
  }
  async having(status: string): Promise<string[]> {
    return (await this.chargers.by("status", status).first(100)).map(({ key }) => key);
  }
}

export class CountingSite extends Site {
  override chargers = table<Row>({ of: "chargers", by: ["status"], onChange: "_count" });
  offline = 0;

  _count(_name: string, row?: Row, old?: Row): void {
    if (row?.status === "bad") throw new Error("a bad status");
    this.offline += Number(row?.status === "offline") - Number(old?.status === "offline");
  }
  total(): number {
    return this.offline;
  }
}

export const listed = { _listing: "sites.chargers" } as const;

export const build = (Class = Charger, SiteClass = Site, siteOptions: ServedOptions<Site> = {}) => ({
  chargers: served(Class, { shards: 2, listed, readOnly: ["read"] }),
  sites: served(SiteClass, { shards: 1, readOnly: ["rows"], ...siteOptions }),
});

export const UNLISTED = {
  chargers: served(PlainCharger, { shards: 2, readOnly: ["read"] }),
  sites: served(PlainSite, { shards: 1 }),
};

/** For callers, which work with every build. */
export const keyspaces = { chargers: served<Charger>({ shards: 2 }), sites: served<Site>({ shards: 1 }) };

export async function fleetOf(sim: Simulation<typeof keyspaces>) {
  const probe = { chargers: openedBy({ shards: 2 }, (caller: Caller) => ({ caller })) };
  const { caller } = (await sim.connect({ keyspaces: probe })).chargers;
  const readKey: ReadKey = (keyspace, key, call) => read({ caller, names: new Names(keyspace) }, call, key);
  const errors: string[] = [];
  let servers = 0;
  const fleet = {
    sim,
    errors,
    readKey,
    charger: (name: string) => sim.db.chargers.get(name).call,
    site: (name: string) => sim.db.sites.get(name).call,
    /** What health and `kvorum doctor` get. */
    incomplete: () => incompleteLists(readKey, "chargers"),
    async serve(declared: Keyspaces = build(), names = ["chargers", "sites"]) {
      const options = { idle: 2000, onError: (error: unknown) => void errors.push((error as Error).message) };
      const server = sim.spawn(
        `server ${++servers}`,
        (db) =>
          Promise.all(names.map((name) => (db as unknown as typeof sim.db)[name as "sites"].serve(options))),
        { keyspaces: declared },
      );
      const running = await server.ready();
      return {
        ...server,
        running,
        drain: () => Promise.all(running.map((each) => each.drain())),
        process: server,
      };
    },
    /** The records of an object's hash whose fields begin with this letter. */
    async records<T>(name: string, letter: string, keyspace = "chargers"): Promise<T[]> {
      const range = fieldRange({ from: letter, to: `${letter}~` }, 1000);
      const { fields } = await readKey(keyspace, servedKey(name), range);
      return fields.map(([, value]) => JSON.parse(textOf(value)) as T);
    },
    notes: (name: string): Promise<Waiting[]> => fleet.records<Waiting>(name, WAITING_PREFIX),
    /** Waits for up to a minute until `find` gives what is expected. */
    async comesTo(find: () => Promise<unknown>, expected: unknown): Promise<void> {
      for (let tries = 0; ; tries++, await sim.sleep(250)) {
        const found = await find();
        try {
          return expect(found).toEqual(expected);
        } catch (error) {
          if (tries === 240) throw error;
        }
      }
    },
    lists: (name: string, rows: Record<string, Row>): Promise<void> =>
      fleet.comesTo(() => fleet.site(name).rows(), rows),
    complete: (): Promise<void> => fleet.comesTo(fleet.incomplete, null),
  };
  return fleet;
}

export type Fleet = Awaited<ReturnType<typeof fleetOf>>;
