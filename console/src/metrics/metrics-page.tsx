/** The cluster's metrics over time. The URL holds the view, so a link shares it and Back undoes a zoom. */
import { type ReactNode, useState } from "react";
import type { NodeInfo } from "../../../src/api/status.ts";
import { MAX_COMPARED_NODES, type MetricsHistory } from "../../../src/server/history/series.ts";
import { useLive } from "../live/use-live.ts";
import {
  Badge,
  Button,
  formatDuration,
  formatTime,
  href,
  Loaded,
  navigate,
  Notice,
  Page,
  Select,
  usePlace,
} from "../ui/index.ts";
import { ChartCard } from "./chart-card.tsx";
import { CHARTS } from "./charts.ts";
import { useHistory } from "./use-history.ts";
import "./metrics.css";

const RANGES = [1, 5, 15, 60, 180, 360, 1440].map((minutes) => minutes * 60_000);
const DEFAULT_RANGE = RANGES[1]!;
const MIN_STEPS = 10;
/** Stands for every node, in place of a node's name. */
const EACH = "*";
const STATES = {
  connecting: ["neutral", "Connecting"],
  live: ["good", "Live"],
  offline: ["warn", "Offline"],
} as const;

const fitRange = (range: number, step = 1000): number =>
  Math.min(RANGES.at(-1)!, step * Math.max(MIN_STEPS, Math.round(range / step)));

export function MetricsPage(): ReactNode {
  const { query } = usePlace();
  const range = fitRange(Number(query.get("range")) || DEFAULT_RANGE);
  const until = Number(query.get("until")) || undefined;
  const scope = query.get("node") ?? "";
  const node = scope === "" || scope === EACH ? undefined : scope;
  const [history, state] = useHistory({ range, until, node });
  const names = useLive<readonly NodeInfo[]>("nodes").data?.map(({ name }) => name) ?? [];
  const [cursor, setCursor] = useState<number | null>(null);

  const go = (changes: Readonly<Record<string, string | undefined>>): void =>
    navigate(href(["metrics"], { ...Object.fromEntries(query), ...changes }));
  const zoom = (from: number, to: number): void =>
    go({ range: String(fitRange(to - from, history.data?.step)), until: String(Math.round(to)) });
  const end = history.data === undefined ? Date.now() : endOf(history.data);
  const pan = (by: number): void => zoom(end + by - range, end + by);
  const [tone, status] = until === undefined ? STATES[state] : (["neutral", "Paused"] as const);
  const ranges = [...new Set([...RANGES, range])].sort((a, b) => a - b);

  const actions = (
    <>
      <Select
        label="Nodes shown"
        hideLabel
        value={scope}
        onChange={(value) => go({ node: value || undefined })}
        options={[
          { value: "", label: "Whole cluster" },
          ...(names.length <= MAX_COMPARED_NODES ? [{ value: EACH, label: "Compare nodes" }] : []),
          ...new Set(names.concat(node ?? [])),
        ]}
      />
      <Select
        label="Range"
        hideLabel
        value={String(range)}
        onChange={(value) => go({ range: value })}
        options={ranges.map((each) => ({ value: String(each), label: formatDuration(each) }))}
      />
      <div className="row">
        <Button aria-label="Earlier" onPress={() => pan(-range / 2)}>
          ←
        </Button>
        <Button aria-label="Later" isDisabled={until === undefined} onPress={() => pan(range / 2)}>
          →
        </Button>
        <Button
          variant={until === undefined ? "normal" : "primary"}
          onPress={() =>
            until === undefined
              ? pan(0)
              : go({ until: undefined, range: String(RANGES.find((each) => each >= range)) })
          }
        >
          {until === undefined ? "Pause" : "Go live"}
        </Button>
      </div>
    </>
  );
  const description = history.data && (
    <>
      <Badge tone={tone}>{status}</Badge> {formatTime(history.data.from)} to {formatTime(end)}, in steps of{" "}
      {formatDuration(history.data.step)}. <span className="metrics-hint">Drag to zoom.</span>
    </>
  );
  return (
    <Page title="Metrics" description={description} actions={actions}>
      <Loaded query={history}>
        {(shown) => (
          <>
            <Silent nodes={shown.nodes} />
            <div className="metrics-charts" aria-busy={history.isPlaceholderData}>
              {CHARTS.map((chart) => (
                <ChartCard
                  key={chart.title}
                  chart={chart}
                  history={shown}
                  compares={scope === EACH}
                  cursor={cursor}
                  onCursor={setCursor}
                  onZoom={zoom}
                />
              ))}
            </div>
          </>
        )}
      </Loaded>
    </Page>
  );
}

const endOf = ({ from, step, total }: MetricsHistory): number => from + step * total.nodes.length;

function Silent({ nodes }: Pick<MetricsHistory, "nodes">): ReactNode {
  const names = nodes.filter(({ answered }) => !answered).map(({ name }) => name);
  if (names.length === 0) return null;
  return (
    <Notice tone="warn" title={`No answer from ${names.join(", ")}`}>
      Each node keeps its own history. The totals lack a node that is down or cut off.
    </Notice>
  );
}
