/** The part of `/metrics` that is about the waiting work of served objects. */
import type { Registry } from "prom-client";
import type { WaitingSummary } from "../../../api/objects/waiting.ts";
import type { KvorumNode } from "../../../node/api.ts";
import type { Access } from "../../security/access.ts";
import { surveyWaiting } from "../data/objects/waiting-survey.ts";
import { metricFamily } from "./metric-family.ts";

/** By keyspace. Undefined where nothing waits. A keyspace that could not be read is left out, rather than shown as 0. */
type Surveyed = ReadonlyMap<string, WaitingSummary | undefined>;

/** One node reports each keyspace, so that sums over the nodes are right. */
export async function surveyLedKeyspaces(node: KvorumNode): Promise<Surveyed> {
  const led = node
    .status()
    .replicas.filter(({ group, shard, role }) => group !== 0 && shard === 0 && role === "leader")
    .map(({ keyspace }) => keyspace);
  const { waitingWork = [], waitingWorkUnknown = [] } = await surveyWaiting(node, new Set(led));
  const known = led.filter((name) => !waitingWorkUnknown.includes(name));
  return new Map(known.map((name) => [name, waitingWork.find(({ keyspace }) => keyspace === name)]));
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
  return (all, access) => {
    reset();
    for (const [keyspace, found] of all) {
      if (!access.sees(keyspace)) continue;
      count.set({ keyspace }, found?.objects ?? 0);
      age.set({ keyspace }, (found?.oldest.ageMilliseconds ?? 0) / 1000);
    }
  };
}
