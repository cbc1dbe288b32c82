/** Backups, restores and rolling deploys within a test that uses `simulate`. */
import { vi } from "vitest";
import { type SelectingFlags, transfersOf } from "../../../src/cli/admin/backup/selecting.ts";
import { inMemory, simulatedEndpoints } from "../../../src/cli/tools/sim/backups.ts";
import type { KvorumError } from "../../../src/core/errors.ts";
import type { Database, Keyspaces } from "../../../src/entries/client.ts";
import { simulate, type SimulateOptions, type Simulation } from "../../../src/entries/testing.ts";
import { floorOf } from "../../../src/server/backup/fencing.ts";
import { countOf } from "../../../src/server/backup/repository/manifest.ts";
import { Restore } from "../../../src/server/backup/restore.ts";
import { takeBackup } from "../../../src/server/backup/take.ts";
import type { Application } from "../../../src/sim/application/application.ts";
import { Stage } from "../../../src/sim/testing/stage.ts";

/** What a program runs: servers of objects, and loops that end after `signal` has aborted. */
type Parts = readonly ({ drain(): Promise<unknown> } | Promise<unknown>)[];

interface Operations {
  /** Backs up all keyspaces. Returns the function that does `kvorum restore --replace` with this backup. */
  backUp(this: void): Promise<(selection: SelectingFlags) => Promise<void>>;
  /** Starts two processes of a build, one at a time, and after each stops a process of the previous build. */
  deploy<K extends Keyspaces>(
    this: void,
    keyspaces: K,
    start: (db: Database<K>, signal: AbortSignal) => Parts | Promise<Parts>,
  ): Promise<void>;
}

const SIDE_BY_SIDE_MS = 1000;

export async function simulateOperations<const K extends Keyspaces>(
  options: SimulateOptions<K>,
  story: (simulation: Simulation<K> & Operations) => Promise<void>,
): Promise<void> {
  const begins = vi.spyOn(Stage.prototype, "begin");
  await simulate(options, (simulation) => {
    const { application } = begins.mock.contexts.at(-1) as Stage<K>;
    const backUp = () => backUpIn(application, Object.keys(options.keyspaces ?? {}));
    return story({ ...simulation, backUp, deploy: deployerOf(simulation) });
  }).finally(() => begins.mockRestore());
}

async function backUpIn(application: Application, keyspaces: string[]): ReturnType<Operations["backUp"]> {
  const { backups, restores, supervision } = simulatedEndpoints({
    cluster: application.cluster,
    application,
  });
  const chunks = inMemory();
  const { manifest } = await takeBackup(backups, keyspaces, chunks, supervision);
  return async (selection) => {
    const counts = [countOf(manifest)];
    const floor = floorOf({ counts, tokens: [], isSource: true, now: Date.now() });
    const transfers = transfersOf(manifest, selection);
    const plan = { manifest, transfers, floor, code: false, users: false, merges: false, replaces: true };
    const restore = new Restore(restores, chunks, plan, supervision);
    await restore.check();
    await restore.run();
  };
}

/** If a fault ends a server's lease while it drains, its objects move as after a crash. */
function unlessFenced(error: KvorumError): void {
  if (error.code !== "fenced") throw error;
}

function deployerOf<K extends Keyspaces>({ spawn, sleep, until }: Simulation<K>): Operations["deploy"] {
  const stops: (() => Promise<void>)[] = [];
  let started = 0;
  return async (keyspaces, start) => {
    for (let replaced = 0; replaced < 2; replaced++) {
      let phase: "starting" | "running" | "stopping" | "stopped" = "starting";
      const isRunning = (): boolean => phase === "running";
      spawn(
        `program ${++started}`,
        async (db) => {
          // Faults can kill the process at any time, and it then begins here again.
          if (phase === "starting" || phase === "running") {
            const shutdown = new AbortController();
            const parts = await start(db, shutdown.signal);
            if (phase === "starting") phase = "running";
            while (isRunning()) await sleep(100);
            shutdown.abort();
            await Promise.all(
              parts.map((part) => ("drain" in part ? part.drain().catch(unlessFenced) : part)),
            );
          }
          phase = "stopped";
          db.close();
        },
        { keyspaces },
      );
      await until("the new program runs", isRunning);
      stops.push(() => {
        phase = "stopping";
        return until("the old program has stopped", () => phase === "stopped");
      });
      if (stops.length <= 2) continue;
      await sleep(SIDE_BY_SIDE_MS);
      await stops.shift()!();
    }
  };
}
