/** The metrics of requests and syncs. Rendered as text, since prom-client's histograms accept no weighted samples. */
import { ERRORS, type ErrorCode } from "../../../core/errors.ts";
import { LATENCY_BOUNDS } from "../../../io/storage/latency.ts";
import type { MeterTotals } from "../../../node/api.ts";
import { DURATION_BOUNDS } from "../../../node/calls/meter.ts";

/** `rate` misses the first increase of a series that does not start at 0. */
const CODES = [null, ...(Object.keys(ERRORS) as ErrorCode[])];

const family = (name: string, type: string, help: string, samples: readonly string[]): string =>
  `\n# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${samples.map((sample) => `${name}${sample}\n`).join("")}`;

type Durations = { readonly counts: readonly number[]; readonly sum: number };

function histogram(bounds: readonly number[], { counts, sum }: Durations, ...labels: string[]): string[] {
  let count = 0;
  const buckets = bounds.map((bound, i) => {
    count += counts[i]!;
    return `_bucket{${[...labels, `le="${bound === Infinity ? "+Inf" : bound / 1000}"`].join()}} ${count}`;
  });
  const series = labels.length > 0 ? `{${labels.join()}}` : "";
  return [...buckets, `_sum${series} ${sum / 1000}`, `_count${series} ${count}`];
}

export function requestMetrics({ durations, errors }: MeterTotals): string {
  const accesses = Object.entries(durations);
  return [
    family(
      "kvorum_requests_total",
      "counter",
      "Requests that came in at this node. A transaction is one write.",
      accesses.map(([access, { started }]) => `{access="${access}"} ${started}`),
    ),
    family(
      "kvorum_request_errors_total",
      "counter",
      "Failed requests, once for each shard that failed them. docs/reference/errors.md has the codes; `command` is an error such as WRONGTYPE.",
      CODES.map((code) => `{code="${code ?? "command"}"} ${errors.get(code) ?? 0}`),
    ),
    family(
      "kvorum_request_duration_seconds",
      "histogram",
      "From when this node takes a request until it has the reply. Estimated from a sample beyond 512 requests a second.",
      accesses.flatMap(([access, totals]) => histogram(DURATION_BOUNDS, totals, `access="${access}"`)),
    ),
  ].join("");
}

export const syncMetrics = (totals: Durations): string =>
  family(
    "kvorum_log_sync_duration_seconds",
    "histogram",
    "Durable writes to the write-ahead log, with their waits for the event loop. Every write waits for one.",
    histogram(LATENCY_BOUNDS, totals),
  );
