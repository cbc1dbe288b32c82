/** The card table's clock and seats, in virtual time. */
import { expect, test } from "vitest";
import { z } from "zod";
import { DECK } from "../../../examples/cards/rules.ts";
import { Table } from "../../../examples/cards/table.ts";
import { served } from "../../../src/entries/client.ts";
import { gateway } from "../../../src/entries/gateway.ts";
import { simulate, type Simulation } from "../../../src/entries/testing.ts";
import { CALLERS, simulateTakeovers } from "../../features/objects/takeovers.testkit.ts";

const keyspaces = { tables: served(Table, { shards: 1, schemas: { draw: z.tuple([z.int()]) } }) };

async function sceneOf({ spawn, visit }: Simulation<typeof keyspaces>) {
  const server = spawn("server", async (db) => {
    await db.tables.serve();
    return gateway(db, {
      authenticate: ({ token }) => ({ id: token, name: token }),
      objects: {
        tables: {
          allow: () => true,
          expose: ["draw"],
          view: "view",
          presence: { show: ({ id }) => ({ id }), join: "join", leave: "leave" },
        },
      },
    });
  });
  await server.ready();
  const sit = async (tab: string, token: string) => {
    const { page } = visit(tab, server, { token });
    const table = page.tables.get("friday");
    table.subscribe(() => undefined);
    await table.read();
    return { page, table };
  };
  return { server, sit };
}

const calm = { keyspaces, seed: 1, faults: [], nodes: 1 };

test("a waiting tab gets the seat of a player who has left, and not of one who reloads", () =>
  simulate(calm, async (sim) => {
    const { sit } = await sceneOf(sim);
    const ada = await sit("first", "ada");
    for (const name of ["bob", "cleo", "dara"]) await sit(name, name);
    const emil = await sit("fifth", "emil");
    const { hand } = ada.table.view!;
    ada.page.close();
    await sim.sleep(8_000);
    const again = await sit("reloaded", "ada");
    await sim.sleep(15_000);
    expect([again.table.view, emil.table.view]).toMatchObject([
      { me: 0, hand },
      { me: -1, hand: [] },
    ]);
    again.page.close();
    await sim.sleep(15_000);
    expect(emil.table.view!.me).toBe(0);
  }));

test.each([4_000, 30_000])("a move late in a turn counts after an outage of %i ms", (outageMs) =>
  simulate(calm, async (sim) => {
    const { server, sit } = await sceneOf(sim);
    const { table } = await sit("first", "ada");
    await sim.until("the turn is nearly over", () => table.view!.secondsLeft <= 5);
    server.kill();
    const move = table.call.draw(table.view!.moves);
    await sim.sleep(outageMs);
    server.restore();
    await move;
    expect(table.view!.hand).toHaveLength(6);
  }),
);

test("a turn lasts a minute whoever joins or leaves, and a player who reloads keeps it", () =>
  simulate(calm, async (sim) => {
    const { sleep } = sim;
    const { sit } = await sceneOf(sim);
    const ada = await sit("first", "ada");
    await sleep(45_000);
    const bob = await sit("second", "bob");
    ada.page.close();
    await sleep(5_000);
    await sit("third", "ada");
    await sleep(7_000);
    expect(bob.table.view).toMatchObject({ moves: 1, turn: 0 });
    await sleep(4_000);
    expect(bob.table.view!.moves).toBeGreaterThan(1);
  }));

test("through a drain and a kill, each move counts once, the bots play on, and no card is lost", () => {
  class Counted extends Table {
    cards(): string[] {
      return [...this.stock, ...this.pile, ...this.seats.flatMap(({ hand }) => hand)].sort();
    }
  }
  const schemas = { join: z.tuple([z.string()]), draw: z.tuple([z.int()]) };
  return simulateTakeovers(
    { tables: served(Counted, { shards: 1, schemas }) },
    async ({ db, inTakeovers, until }) => {
      const app = gateway(db, {
        authenticate: ({ token }) => ({ id: token, name: token }),
        objects: { tables: { allow: () => true, view: "view", expose: ["join", "draw"] } },
      });
      const as = (id: string) => app.as({ id, name: id }).tables.get("friday").call;
      const { call } = db.tables.get("friday");
      for (const id of CALLERS) await as(id).join(id);
      await inTakeovers(async (_, id) => {
        const view = () => call.view({ id, name: id });
        await until("the bots have moved", () => view().then(({ turn, isOver }) => turn < 2 && !isOver));
        const { me, turn, moves } = await view();
        // A double click, also by the player whose turn it is not.
        const clicks = await Promise.allSettled([as(id).draw(moves), as(id).draw(moves)]);
        expect(clicks.filter(({ status }) => status === "fulfilled")).toHaveLength(me === turn ? 1 : 0);
        expect(await call.cards()).toEqual([...DECK].sort());
      });
    },
  );
});
