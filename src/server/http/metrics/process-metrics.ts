/** prom-client's metrics of the process: memory, processor time, garbage collection. */
import { collectDefaultMetrics, Registry } from "prom-client";

export const PREFIX = "kvorum_";

/** The longest that a timer can be. */
const NEVER_MS = 2 ** 31 - 1;

/** prom-client's observers cannot be stopped, so all nodes that a process ever has share them. */
let shared: Registry | null = null;

/** A new registry that has them. */
export function processMetrics(): Registry {
  if (shared === null) {
    shared = new Registry();
    // It would look at the event loop every 10 ms, which costs an idle process more than all that it does.
    collectDefaultMetrics({ register: shared, prefix: PREFIX, eventLoopMonitoringPrecision: NEVER_MS });
    // These gauges are named like counters, to which promtool objects. They are sums of those without `_total`.
    for (const what of ["handles", "requests", "resources"])
      shared.removeSingleMetric(`${PREFIX}nodejs_active_${what}_total`);
  }
  return Registry.merge([shared]);
}
