/** The part of `/metrics` that is about queues. */
import type { Registry } from "prom-client";
import { JOB_STATES, type Total, TOTALS } from "../../../api/types/queue/limits.ts";
import type { QueueStats } from "../../../api/types/queue/replies.ts";
import { surveyMetrics } from "./metric-family.ts";

const TOTAL_HELP: Readonly<Record<Total, string>> = {
  added: "Jobs added to the queue.",
  started: "Attempts that workers started.",
  completed:
    "Jobs that were acknowledged. A rate that stays below that of added jobs calls for more workers.",
  failed: "Attempts that a worker reported as failed.",
  expired: "Attempts whose lease ran out: workers die, stall or need a longer lease.",
  dead: "Jobs that became dead letters. `kvorum queue peek QUEUE --state dead` shows why.",
};

export const queueMetrics = (registry: Registry) =>
  surveyMetrics<QueueStats>(registry, ["queue", "queues"], ({ gauge, counter }) => {
    const jobs = gauge(
      "jobs",
      "Jobs in each state. A queue is reported by the leader of its shard.",
      "state",
    );
    const age = gauge(
      "oldest_age_seconds",
      "How long the oldest waiting job has been due. Lasting growth: workers are too few or gone.",
    );
    const activeAge = gauge(
      "oldest_active_age_seconds",
      "How long the oldest active job has been running. Lasting growth: its handler hangs.",
    );
    const held = gauge("held_groups", "Groups that wait until a dead letter is retried or removed.");
    const paused = gauge("paused", "1 while the queue hands out no jobs; `kvorum queue resume` ends that.");
    const totals = TOTALS.map((total) => counter(`${total}_total`, TOTAL_HELP[total]));
    return (labels, stats) => {
      for (const state of JOB_STATES) jobs.set({ ...labels, state }, stats[state]);
      age.set(labels, stats.oldestAge / 1000);
      activeAge.set(labels, stats.oldestActiveAge / 1000);
      held.set(labels, stats.heldGroups);
      paused.set(labels, stats.paused ? 1 : 0);
      TOTALS.forEach((total, i) => totals[i]!.inc(labels, stats.totals[total]));
    };
  });
