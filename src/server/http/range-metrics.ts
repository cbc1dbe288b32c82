/** The part of `/metrics` that is about ranges. It comes from the catalog, so all nodes report the same. */
import { Counter, Gauge, type Registry } from "prom-client";
import type { KeyspaceInfo } from "../../api/keyspaces.ts";

/** Registers them, and returns the function that sets them. */
export function rangeMetrics(registry: Registry): (keyspaces: readonly KeyspaceInfo[]) => void {
  const described = (name: string, help: string, ...labels: string[]) => ({
    name: `kvorum_${name}`,
    help,
    labelNames: ["keyspace", ...labels],
    registers: [registry],
  });
  const count = new Gauge(described("ranges", "Ranges that are assigned to the shard.", "shard"));
  const bytes = new Gauge(described("range_bytes", "Their size, as last measured.", "shard"));
  const load = new Gauge(described("range_load", "Their requests a second, as last measured.", "shard"));
  const moving = new Gauge(
    described(
      "range_moving",
      "1 while a range moves. Alert if kvorum_range_steps_total stands still meanwhile: a shard is down.",
    ),
  );
  const steps = new Counter(described("range_steps_total", "Slices that were moved, and flushes."));
  const changes = new Counter(
    described("range_changes_total", "Completed splits, merges and moves.", "kind"),
  );
  return (keyspaces) => {
    for (const metric of [count, bytes, load, moving, steps, changes]) metric.reset();
    for (const { name: keyspace, layout } of keyspaces) {
      if (layout === undefined) continue;
      for (const { shard, figures } of layout.ranges) {
        count.inc({ keyspace, shard });
        bytes.inc({ keyspace, shard }, figures?.bytes ?? 0);
        load.inc({ keyspace, shard }, figures?.load ?? 0);
      }
      moving.set({ keyspace }, layout.move === null ? 0 : 1);
      steps.inc({ keyspace }, layout.step - 1);
      for (const [kind, total] of Object.entries(layout.totals)) changes.inc({ keyspace, kind }, total);
    }
  };
}
