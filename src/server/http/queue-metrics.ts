/** The part of `/metrics` that is about queues. */
import { isUtf8 } from "node:buffer";
import { createHash } from "node:crypto";
import { Counter, Gauge, type Registry } from "prom-client";
import { JOB_STATES, type Total, TOTALS } from "../../api/types/queue/limits.ts";
import type { QueueStats } from "../../api/types/queue/replies.ts";
import type { Access } from "../security/access.ts";
import { type Survey, SURVEY_LIMITS } from "./survey.ts";

const TOTAL_HELP: Readonly<Record<Total, string>> = {
  added: "Jobs added to the queue.",
  started: "Attempts that workers started.",
  completed:
    "Jobs that were acknowledged. A rate that stays below that of added jobs calls for more workers.",
  failed: "Attempts that a worker reported as failed.",
  expired: "Attempts whose lease ran out: workers die, stall or need a longer lease.",
  dead: "Jobs that became dead letters. `kvorum queue peek QUEUE --state dead` shows why.",
};

const MAX_LABEL_BYTES = 128;

/** A key that is long or no plain text is shortened, and kept distinct by a digest. */
export function labelOf(key: Uint8Array): string {
  const text = Buffer.from(key.subarray(0, MAX_LABEL_BYTES)).toString();
  const plain = text.replace(/\p{Cc}/gu, "?");
  if (key.length <= MAX_LABEL_BYTES && isUtf8(key) && plain === text) return text;
  return `${plain}~${createHash("sha256").update(key).digest("hex").slice(0, 12)}`;
}

/** Registers them, and returns the function that sets them to what a caller may see. */
export function queueMetrics(registry: Registry): (survey: Survey<QueueStats>, access: Access) => void {
  const described = (name: string, help: string, labelNames = ["keyspace", "queue"]) => ({
    name: `kvorum_queue_${name}`,
    help,
    labelNames,
    registers: [registry],
  });
  const jobs = new Gauge(
    described("jobs", "Jobs in each state. A queue is reported by the leader of its shard.", [
      "keyspace",
      "queue",
      "state",
    ]),
  );
  const age = new Gauge(
    described(
      "oldest_age_seconds",
      "How long the oldest waiting job has been due. Lasting growth: workers are too few or gone.",
    ),
  );
  const paused = new Gauge(
    described("paused", "1 while the queue hands out no jobs; `kvorum queue resume` ends that."),
  );
  const totals = TOTALS.map((total) => new Counter(described(`${total}_total`, TOTAL_HELP[total])));
  const incomplete = new Gauge(
    described(
      "metrics_incomplete",
      `1 if queues of the keyspace may be missing here: the node leads more than ${SURVEY_LIMITS.keys}, or a shard did not answer in time.`,
      ["keyspace"],
    ),
  );
  return (survey, access) => {
    for (const metric of [jobs, age, paused, incomplete, ...totals]) metric.reset();
    for (const keyspace of survey.incomplete) if (access.sees(keyspace)) incomplete.set({ keyspace }, 1);
    for (const { keyspace, key, stats } of survey.keys) {
      if (!access.sees(keyspace)) continue;
      const labels = { keyspace, queue: labelOf(key) };
      for (const state of JOB_STATES) jobs.set({ ...labels, state }, stats[state]);
      age.set(labels, stats.oldestAge / 1000);
      paused.set(labels, stats.paused ? 1 : 0);
      TOTALS.forEach((total, i) => totals[i]!.inc(labels, stats.totals[total]));
    }
  };
}
