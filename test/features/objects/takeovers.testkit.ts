/** What every class that people copy has to survive: two callers at once, while one server drains and the next is killed. */
import type { Database, Keyspaces } from "../../../src/entries/client.ts";
import { simulate, type Simulation } from "../../../src/entries/testing.ts";
import { extent } from "../../extent.ts";

/** The turns that each caller takes: a third of them undisturbed, a third in the drain, and a third in the kill. */
export const TURNS = 9;
export const CALLERS = ["ada", "bob"] as const;

type Act<K extends Keyspaces, R> = (db: Database<K>, caller: string, turn: number) => Promise<R>;

interface Takeovers<K extends Keyspaces> {
  /** Has both callers take their turns, each with a client of its own. Returns all results. */
  inTakeovers<R>(this: void, act: Act<K, R>): Promise<R[]>;
}

interface Servable {
  serve?(options: { onError(error: unknown): void }): Promise<{ drain(): Promise<unknown> }>;
}

/** Runs `story` beside a server of all served classes. An error of a class's own code that has no caller fails the test. */
export function simulateTakeovers<const K extends Keyspaces>(
  keyspaces: K,
  story: (simulation: Simulation<K> & Takeovers<K>) => Promise<void>,
): Promise<void> {
  return simulate(
    { keyspaces, nodes: 1, faults: [], seeds: extent({ gate: 1, soak: 20 }) },
    async (simulation) => {
      const { spawn, connect, sleep } = simulation;
      const errors: unknown[] = [];
      // Leases end in `fastForward`.
      const onError = (error: unknown): unknown =>
        (error as { code?: string }).code === "fenced" || errors.push(error);
      let started = 0;
      async function startServer() {
        const servers: ({ drain(): Promise<unknown> } | undefined)[] = [];
        const spawned = spawn(`server ${++started}`, async (db) => {
          for (const name of Object.keys(keyspaces))
            servers.push(await (db[name] as Servable).serve?.({ onError }));
        });
        await spawned.ready();
        return {
          kill: async () => spawned.kill(),
          drain: () => Promise.all(servers.map(async (each) => each?.drain())),
        };
      }
      let owner = await startServer();

      async function inTakeovers<R>(act: Act<K, R>): Promise<R[]> {
        const clients = await Promise.all(CALLERS.map(() => connect({ keyspaces })));
        const results: R[] = [];
        let turn = 0;
        async function takeTurn(): Promise<void> {
          results.push(...(await Promise.all(clients.map((db, at) => act(db, CALLERS[at]!, turn)))));
          turn++;
        }
        while (turn < TURNS / 3) await takeTurn();
        for (const end of ["drain", "kill"] as const) {
          const began = performance.now();
          await takeTurn();
          const turnMs = performance.now() - began;
          const old = owner;
          owner = await startServer();
          await Promise.all([
            takeTurn().then(takeTurn),
            sleep(Math.random() * turnMs).then<unknown>(old[end]),
          ]);
        }
        return results;
      }
      await story({ ...simulation, inTakeovers });
      if (errors.length > 0) throw errors[0];
    },
  );
}
