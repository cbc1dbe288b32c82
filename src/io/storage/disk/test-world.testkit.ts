/** Small worlds for tests of storage: the real disk in a temporary folder, and the simulated one under a virtual clock. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SeededRandom } from "../../../core/seeded-random.testkit.ts";
import { DiskError } from "../../../core/world.ts";
import type { Clock, Disk, Done, Store } from "../../../core/world.ts";
import type { DiskFaults } from "../../../sim/world/disk-faults.ts";
import { realClock, VirtualClock } from "../../world/clocks.testkit.ts";
import { call } from "../state/world.testkit.ts";
import { NodeDisk } from "./node-disk.ts";
import { SimulatedDisk } from "../../../sim/world/simulated-disk.ts";

export interface TestWorld<D extends Disk = Disk> {
  readonly disk: D;
  readonly clock: Clock;
  /** Runs one operation to its end; rejects with its error. */
  call<T>(operation: (done: Done<T>) => void): Promise<T>;
  dispose(): void;
}

const noStore = (path: string, done: Done<Store>): void => {
  done(new DiskError("io", path, "this world has no store"));
};

export interface NodeWorld extends TestWorld {
  readonly root: string;
}

export function nodeWorld(): NodeWorld {
  const root = mkdtempSync(join(tmpdir(), "kvorum-disk-"));
  return {
    root,
    disk: new NodeDisk(root, { openStore: noStore }),
    clock: realClock,
    call,
    dispose: () => rmSync(root, { recursive: true, force: true }),
  };
}

export interface SimulatedWorld extends TestWorld<SimulatedDisk> {
  readonly clock: VirtualClock;
}

export function simulatedWorld(seed = 1, faults: Partial<DiskFaults> = {}): SimulatedWorld {
  const clock = new VirtualClock();
  const random = new SeededRandom(seed);
  return {
    disk: new SimulatedDisk({ clock, random, openStore: noStore, faults }),
    clock,
    call: (operation) => {
      let settled = false;
      const outcome = call<never>((done) => {
        operation((error, value) => {
          settled = true;
          done(error, value as never);
        });
      });
      clock.runUntil(() => settled);
      return outcome;
    },
    dispose: () => undefined,
  };
}
