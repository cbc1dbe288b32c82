/** Traffic, latency, disk use and replication at a glance. */
import type { ReactNode } from "react";
import type { Metric, MetricsHistory, Series } from "../../../src/server/history/series.ts";
import { formatBytes, formatCompact, formatCount, formatDuration, href, plural } from "../ui/index.ts";
import type { Overview } from "./overview.tsx";
import { underReplicated } from "./under-replicated.tsx";

/** The newest step may lack a node that is late, so figures come from several. */
const RECENT_STEPS = 5;

const recent = (series: Series, metric: Metric): number[] =>
  series[metric].slice(-RECENT_STEPS).filter((value) => value !== null);

/** The sum of `metrics` during the last seconds; null: unknown. */
export function rateOf(series: Series, ...metrics: readonly Metric[]): number | null {
  const steps = recent(series, "nodes").filter((nodes) => nodes > 0).length;
  const sum = metrics.flatMap((metric) => recent(series, metric)).reduce((a, b) => a + b, 0);
  return steps === 0 ? null : sum / steps;
}

export function peakOf(series: Series, metric: Metric): number | null {
  const values = recent(series, metric);
  return values.length === 0 ? null : Math.max(...values);
}

export const formatRate = (rate: number): string => `${formatCompact(rate)}/s`;

const shown = (value: number | null, format: (value: number) => string): string =>
  value === null ? "–" : format(value);

interface VitalsProps {
  readonly overview: Overview;
  readonly history: MetricsHistory | undefined;
}

export function Vitals({ overview, history }: VitalsProps): ReactNode {
  const total = history?.total;
  const rate = (...metrics: Metric[]): string => shown(total ? rateOf(total, ...metrics) : null, formatRate);
  const peak = (metric: Metric, format: (value: number) => string): string =>
    shown(total ? peakOf(total, metric) : null, format);
  const failing = (total && rateOf(total, "refused", "unknown")) ?? 0;
  const silent = history?.nodes.filter(({ answered }) => !answered).length ?? 0;
  const shards = overview.keyspaces.flatMap((keyspace) => keyspace.shards);
  const short = underReplicated(overview);
  const isDown = short.some(({ shard }) => shard.health === "unavailable");
  const requests = total?.reads.map((reads, i) => (reads === null ? null : reads + (total.writes[i] ?? 0)));
  return (
    <div className="cluster-vitals">
      <Vital title="Traffic" value={rate("reads", "writes")} trend={requests}>
        reads {rate("reads")} · writes {rate("writes")}
        {failing > 0 && <span data-tone="bad"> · failing {formatRate(failing)}</span>}
      </Vital>
      <Vital title="Write latency, p99" value={peak("writeP99", formatDuration)} trend={total?.writeP99}>
        reads {peak("readP99", formatDuration)}
      </Vital>
      <Vital title="Disk used" value={peak("diskUsed", formatBytes)} trend={total?.diskUsed}>
        {peak("diskFree", formatBytes)} free on the fullest volume
        {silent > 0 && `; ${plural(silent, "node")} not counted`}
      </Vital>
      <section
        className="card"
        aria-label="Replication"
        data-tone={short.length === 0 ? "good" : isDown ? "bad" : "warn"}
      >
        <h2>Under-replicated</h2>
        <strong>{short.length === 0 ? "None" : plural(short.length, "shard")}</strong>
        <p className="muted">
          {short.length === 0
            ? overview.nodes.length === 1
              ? "One node, so all data has a single copy"
              : "Every replica is up to date"
            : `of ${formatCount(shards.length)}, with the system group`}
        </p>
        <svg
          viewBox={`0 0 ${shards.length || 1} 1`}
          preserveAspectRatio="none"
          className="cluster-share"
          aria-hidden
        >
          <rect width={short.length} height="1" />
        </svg>
      </section>
    </div>
  );
}

interface VitalProps {
  readonly title: string;
  readonly value: string;
  readonly trend: readonly (number | null)[] | undefined;
  readonly children: ReactNode;
}

function Vital({ title, value, trend = [], children }: VitalProps): ReactNode {
  return (
    <section className="card" aria-label={title}>
      <h2>
        <a href={href(["metrics"])}>{title}</a>
      </h2>
      <strong>{value}</strong>
      <p className="muted">{children}</p>
      <Sparkline values={trend} />
    </section>
  );
}

/** Scaled from zero to the maximum. Starts at the first known value; later unknown values leave gaps. */
function Sparkline({ values }: { readonly values: readonly (number | null)[] }): ReactNode {
  const known = values.slice(
    Math.max(
      0,
      values.findIndex((value) => value !== null),
    ),
  );
  const top = Math.max(...known.map((value) => value ?? 0)) || 1;
  // "h0" draws a dot for a value between two gaps.
  const path = known.map((value, i) =>
    value === null
      ? ""
      : `${(known[i - 1] ?? null) === null ? "M" : "L"}${i} ${(1 - value / top).toFixed(3)}h0`,
  );
  return (
    <svg viewBox={`0 0 ${Math.max(known.length - 1, 1)} 1`} preserveAspectRatio="none" aria-hidden>
      <path d={path.join("")} />
    </svg>
  );
}
