/** Metrics of objects in Prometheus' text format. */
import { metricFamily, quotedLabel } from "../../../core/text/prometheus.ts";
import type { Millis } from "../../../core/replication/machine.ts";

/** `interrupted`: it has no known outcome here, as when its commit was lost, and may run again. */
export type MethodOutcome = "ok" | "error" | "interrupted";

const BOUNDS_MS = [1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 10_000, 30_000, Infinity];

/** So few are named, since each name is a series of its own for Prometheus. */
const BUSIEST_OBJECTS = 5;

export class Durations {
  readonly #buckets = BOUNDS_MS.map(() => 0);
  #sum: Millis = 0;

  observe(duration: Millis): void {
    this.#buckets[BOUNDS_MS.findIndex((bound) => duration <= bound)]!++;
    this.#sum += duration;
  }

  /** The samples, each without the name of the metric. */
  histogram(labels: string): string[] {
    let count = 0;
    const buckets = BOUNDS_MS.map((bound, at) => {
      count += this.#buckets[at]!;
      return `_bucket{${labels},le="${bound === Infinity ? "+Inf" : bound / 1000}"} ${count}`;
    });
    return [...buckets, `_sum{${labels}} ${this.#sum / 1000}`, `_count{${labels}} ${count}`];
  }
}

export class MethodMetrics extends Durations {
  readonly outcomes: Record<MethodOutcome, number> = { ok: 0, error: 0, interrupted: 0 };

  add(outcome: MethodOutcome, duration: Millis): void {
    this.outcomes[outcome]++;
    this.observe(duration);
  }
}

/** What happens to a server's calls before their methods start. */
export interface Backlog {
  /** By object, the calls that wait now. */
  readonly waiting: ReadonlyMap<string, number>;
  readonly namesObjects: boolean;
  readonly waits: Durations;
  readonly expired: number;
}

export interface ClassMetrics {
  readonly keyspace: string;
  readonly className: string;
  readonly objects: number;
  readonly methods: ReadonlyMap<string, MethodMetrics>;
  /** For a server: the objects that it has unloaded, and the loads that it has refused, for lack of memory. */
  readonly shortage?: { readonly evicted: number; readonly refused: number };
  readonly backlog?: Backlog;
}

export const METRICS: unique symbol = /* @__PURE__ */ Symbol("metrics");

/** A server of objects, or a keyspace of replicated ones. */
export interface MetricsSource {
  [METRICS](): ClassMetrics;
}

export function metricsText(sources: readonly MetricsSource[]): string {
  const live: string[] = [];
  const evicted: string[] = [];
  const refused: string[] = [];
  const calls: string[] = [];
  const durations: string[] = [];
  const waiting: string[] = [];
  const busiest: string[] = [];
  const waits: string[] = [];
  const expired: string[] = [];
  for (const { keyspace, className, objects, methods, shortage, backlog } of sources.map((source) =>
    source[METRICS](),
  )) {
    const ofClass = `keyspace=${quotedLabel(keyspace)},class=${quotedLabel(className)}`;
    live.push(`{${ofClass}} ${objects}`);
    if (shortage !== undefined) {
      evicted.push(`{${ofClass}} ${shortage.evicted}`);
      refused.push(`{${ofClass}} ${shortage.refused}`);
    }
    if (backlog !== undefined) {
      const byCount = [...backlog.waiting].sort(([, a], [, b]) => b - a);
      waiting.push(`{${ofClass}} ${byCount.reduce((sum, [, count]) => sum + count, 0)}`);
      for (const [name, count] of byCount.slice(0, backlog.namesObjects ? BUSIEST_OBJECTS : 0))
        busiest.push(`{${ofClass},object=${quotedLabel(name)}} ${count}`);
      waits.push(...backlog.waits.histogram(ofClass));
      expired.push(`{${ofClass}} ${backlog.expired}`);
    }
    for (const [method, metrics] of methods) {
      const labels = `${ofClass},method=${quotedLabel(method)}`;
      for (const [outcome, count] of Object.entries(metrics.outcomes))
        calls.push(`{${labels},outcome="${outcome}"} ${count}`);
      durations.push(...metrics.histogram(labels));
    }
  }
  return (
    metricFamily("kvorum_objects_live", "gauge", "Objects that live in this process.", live) +
    metricFamily("kvorum_objects_evicted_total", "counter", "Objects unloaded for lack of memory.", evicted) +
    metricFamily(
      "kvorum_object_loads_refused_total",
      "counter",
      "Loads refused for lack of memory.",
      refused,
    ) +
    metricFamily("kvorum_object_calls_total", "counter", "Runs of methods.", calls) +
    metricFamily(
      "kvorum_object_call_seconds",
      "histogram",
      "From a method's start to its commit.",
      durations,
    ) +
    metricFamily("kvorum_object_calls_waiting", "gauge", "Calls that wait for their start.", waiting) +
    metricFamily(
      "kvorum_busiest_object_calls_waiting",
      "gauge",
      "The same for the objects with most.",
      busiest,
    ) +
    metricFamily("kvorum_object_wait_seconds", "histogram", "From a call's arrival to its start.", waits) +
    metricFamily(
      "kvorum_object_calls_expired_total",
      "counter",
      "Calls that outlasted their timeout.",
      expired,
    )
  );
}
