/** The part of `/metrics` that is about the waiting work of served objects. */
import type { Registry } from "prom-client";
import type { WaitingSummary } from "../../../api/objects/waiting.ts";
import type { KvorumNode } from "../../../node/api.ts";
import type { Access } from "../../security/access.ts";
import { surveyWaiting } from "../data/objects/waiting-survey.ts";
import { metricFamily } from "./metric-family.ts";

/** By keyspace. One that could not be read is left out, rather than shown as 0. */
type Surveyed = ReadonlyMap<string, { readonly work: WaitingSummary | undefined; readonly lists: number }>;

/** One node reports each keyspace, so that sums over the nodes are right. */
export async function surveyLedKeyspaces(node: KvorumNode): Promise<Surveyed> {
  const led = node
    .status()
    .replicas.filter(({ group, shard, role }) => group !== 0 && shard === 0 && role === "leader")
    .map(({ keyspace }) => keyspace);
  const {
    waitingWork = [],
    incompleteLists = [],
    waitingWorkUnknown = [],
  } = await surveyWaiting(node, new Set(led));
  const known = led.filter((name) => !waitingWorkUnknown.includes(name));
  return new Map(
    known.map((name) => [
      name,
      {
        work: waitingWork.find(({ keyspace }) => keyspace === name),
        lists: incompleteLists.find(({ keyspace }) => keyspace === name)?.lists.length ?? 0,
      },
    ]),
  );
}

/** Registers them, and returns the function that sets them. */
export function waitingMetrics(registry: Registry): (all: Surveyed, access: Access) => void {
  const { gauge, reset } = metricFamily(registry, "kvorum_waiting_", ["keyspace"]);
  const count = gauge(
    "objects",
    "Served objects with timers, messages, background work or triggers that fail or are overdue. " +
      "The leader of the keyspace's first shard reports it.",
  );
  const age = gauge("oldest_age_seconds", "For how long the oldest such work of served objects has waited.");
  const incomplete = gauge(
    "lists",
    "The lists of the keyspace's served objects that wait to be checked, and may be wrong.",
  );
  return (all, access) => {
    reset();
    for (const [keyspace, { work: found, lists }] of all) {
      if (!access.sees(keyspace)) continue;
      count.set({ keyspace }, found?.objects ?? 0);
      incomplete.set({ keyspace }, lists);
      age.set({ keyspace }, (found?.oldest.ageMilliseconds ?? 0) / 1000);
    }
  };
}
