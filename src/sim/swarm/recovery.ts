/** Switches all machines off, and makes a new cluster from some of their disks, as `kvorum recover` does. */
import { DiskError } from "../../core/world.ts";
import { examine, newestCatalog } from "../../node/lifecycle/recovery/examine.ts";
import type { Examination } from "../../node/lifecycle/recovery/losses.ts";
import { rebuild } from "../../node/lifecycle/recovery/rebuild.ts";
import { type OfflineWorld, openSurvivor, type Survivor } from "../../node/lifecycle/recovery/survivor.ts";
import { SimulatedClock } from "../simulated-clock.ts";
import type { SimulatedHost } from "../simulated-host.ts";
import { gateDisk } from "../world/gated-disk.ts";
import { type SwarmContext, until } from "./scene.ts";

/** Resolves when as many new machines serve. `mayBeDamaged`: disks that cannot be opened are left out. */
export async function recoverFrom(
  scene: SwarmContext,
  left: readonly SimulatedHost[],
  mayBeDamaged: boolean,
): Promise<Examination> {
  const { cluster } = scene;
  const old = [...cluster.hosts];
  for (const host of old) cluster.retire(host);
  cluster.beginNewHistory();
  // Should it lose its directory, it joins through the others.
  const first = cluster.addHost(
    "r1",
    old.slice(1).map((_, at) => `r${at + 2}`),
  );
  const clock = new SimulatedClock(cluster.scheduler);
  const random = cluster.random.fork("recovery");
  const worldOf = ({ disk }: SimulatedHost): OfflineWorld => ({
    clock,
    random,
    disk: gateDisk(disk, clock, () => true, false),
  });
  const open = (host: SimulatedHost): Promise<Survivor | null> =>
    openSurvivor(worldOf(host), host.box).catch((error: unknown) => {
      if (mayBeDamaged && error instanceof DiskError) return null;
      throw error;
    });
  const examination = await scene.withTool(async () => {
    const survivors = (await Promise.all(left.map(open))).filter((each) => each !== null);
    const found = await examine(survivors, await newestCatalog(survivors));
    // The old machines never start again, so they need no fence.
    await rebuild(found, worldOf(first), { name: first.name, fence: false }, () => Promise.resolve());
    return found;
  });
  clock.kill();
  first.crash();
  for (let number = 1; number <= old.length; number++) {
    const host = number === 1 ? first : cluster.addHost(`r${number}`, [first.name]);
    host.start();
    await until(() => host.node?.ready === true);
  }
  return examination;
}
