/** Keeps reading from each keyspace, to see whether one stalls. The features' own calls also wait for each other. */
import { Incarnation } from "../application/incarnation.ts";
import type { HistoryEvent } from "../history/event.ts";
import { Recorder } from "../workloads/objects/recorder.ts";
import { getCommand } from "../operations/workload.ts";
import { send } from "./raw-client.ts";
import { KEYSPACES, type SwarmContext, sleep } from "./scene.ts";

const PAUSE_MS = 100;

/** A keyspace is closed until its restore has ended, however long that takes. From then on it must serve. */
const isBeingRestored = (scene: SwarmContext, name: string): boolean =>
  scene.resetsOf(name).at(-1)?.cause === "restore" &&
  scene.absences.some(({ keyspace, until }) => keyspace === name && until > scene.now);

/** Returns the history, which grows until the cluster is calm. */
export function probeKeyspaces(scene: SwarmContext): readonly HistoryEvent[] {
  const recorder = new Recorder(scene.cluster.scheduler);
  for (const name of KEYSPACES)
    new Incarnation(scene.application, `probe ${name}`, 0, "A probe").start(async () => {
      const key = `${name}:probe`;
      for (; !scene.isCalm; await sleep(PAUSE_MS))
        if (!isBeingRestored(scene, name))
          await recorder.call({ session: key, f: `get ${key}`, key }, () =>
            send(scene, getCommand(key)).then(() => null),
          );
    });
  return recorder.events;
}
