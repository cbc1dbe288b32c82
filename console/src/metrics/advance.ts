/** Merges live metrics into a loaded history. */
import { byMetric, type MetricsHistory, type Series } from "../../../src/server/history/series.ts";

/**
 * Extends a history to the end of `latest`, for all nodes or the one named. Returns null if steps were missed
 * and the history must be reloaded.
 */
export function advance(held: MetricsHistory, latest: MetricsHistory, only?: string): MetricsHistory | null {
  const { length } = held.total.nodes;
  const offset = (latest.from - held.from) / held.step;
  const shift = Math.max(0, offset + latest.total.nodes.length - length);
  const before = new Map(held.nodes.map((node) => [node.name, node]));
  const members = latest.nodes.filter(({ name }) => only === undefined || name === only);
  // Unlike one that has restarted, a node that was cut off can fill its gap.
  const isBack = members.some(({ name, series }) => before.get(name)?.answered === false && series?.nodes[0]);
  if (offset > length || offset < -length || isBack) return null;

  const join = (old: Series | null = null, fresh: Series | null = null): Series =>
    byMetric((metric) =>
      Array.from({ length }, (_, i) => {
        const at = i + shift;
        // Keep what a node reported before it died.
        const keeps = (old?.nodes[at] ?? 0) > (fresh?.nodes[at - offset] ?? 0);
        return (keeps ? old?.[metric][at] : fresh?.[metric][at - offset]) ?? null;
      }),
    );
  return {
    from: held.from + shift * held.step,
    step: held.step,
    total: join(held.total, only === undefined ? latest.total : members[0]?.series),
    nodes: members.map((node) => ({ ...node, series: join(before.get(node.name)?.series, node.series) })),
  };
}
