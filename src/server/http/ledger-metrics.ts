/** The part of `/metrics` that is about ledgers. */
import { Gauge, type Registry } from "prom-client";
import type { LedgerHead } from "../../api/types/ledger/verify.ts";
import type { Access } from "../security/access.ts";
import { labelOf } from "./queue-metrics.ts";
import { type Survey, SURVEY_LIMITS } from "./survey.ts";

/** Registers them, and returns the function that sets them to what a caller may see. */
export function ledgerMetrics(registry: Registry): (survey: Survey<LedgerHead>, access: Access) => void {
  const entries = new Gauge({
    name: "kvorum_ledger_entries",
    help: "Entries of a ledger, reported by the leader of its shard. If it falls, the ledger was dropped or rolled back.",
    labelNames: ["keyspace", "ledger"],
    registers: [registry],
  });
  const incomplete = new Gauge({
    name: "kvorum_ledger_metrics_incomplete",
    help: `1 if ledgers of the keyspace may be missing here: the node leads more than ${SURVEY_LIMITS.keys}, or a shard did not answer in time.`,
    labelNames: ["keyspace"],
    registers: [registry],
  });
  return (survey, access) => {
    entries.reset();
    incomplete.reset();
    for (const keyspace of survey.incomplete) if (access.sees(keyspace)) incomplete.set({ keyspace }, 1);
    for (const { keyspace, key, stats } of survey.keys)
      if (access.sees(keyspace)) entries.set({ keyspace, ledger: labelOf(key) }, stats.size);
  };
}
