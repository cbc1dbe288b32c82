/** One chart: a plot with its legend, or the same values as a table. */
import { type ReactNode, useMemo, useState } from "react";
import type { MetricsHistory } from "../../../src/server/history/series.ts";
import { Button, Card, Empty, formatTime, Select, Table, useTheme } from "../ui/index.ts";
import {
  type Chart,
  choicesOf,
  type Line,
  nodeLines,
  type Palette,
  penOf,
  show,
  timesOf,
  totalLines,
} from "./charts.ts";
import { type Gestures, Plot } from "./plot.tsx";

interface ChartProps extends Gestures {
  readonly chart: Chart;
  readonly history: MetricsHistory;
  /** A line for each node. */
  readonly compares: boolean;
  readonly cursor: number | null;
}

export function ChartCard({ chart, history, compares, cursor, ...gestures }: ChartProps): ReactNode {
  const { title, about, unit } = chart;
  const theme = useTheme();
  const palette: Palette = compares ? "node" : "series";
  const choices = choicesOf(chart);
  const [choice, setChoice] = useState(choices[0]!);
  const [hidden, setHidden] = useState<readonly string[]>([]);
  const [isTable, setTable] = useState(false);
  const times = useMemo(() => timesOf(history), [history]);
  const lines = useMemo(
    () => (compares ? nodeLines(chart, history, choice) : totalLines(chart, history)),
    [chart, history, compares, choice],
  );
  const at = Math.min(cursor ?? Infinity, times.length - 1);
  const known = lines.flatMap(({ values }) => values.filter((value) => value !== null));
  const summary =
    known.length === 0 ? "Nothing measured in this time" : `At most ${show(unit, Math.max(...known))}`;
  const toggle = (label: string): void =>
    setHidden(hidden.includes(label) ? hidden.filter((each) => each !== label) : [...hidden, label]);
  const other = isTable ? "Plot" : "Table";
  const actions = (
    <>
      {compares && choices.length > 1 && (
        <Select
          label={`Compare ${title} by`}
          hideLabel
          options={choices}
          value={choice}
          onChange={setChoice}
        />
      )}
      <Button small variant="quiet" aria-label={`${other} of ${title}`} onPress={() => setTable(!isTable)}>
        {other}
      </Button>
    </>
  );
  return (
    <Card title={title} description={about} actions={actions}>
      {isTable ? (
        <Values chart={chart} times={times} lines={lines} />
      ) : (
        <div className="metrics-figure">
          <Plot
            key={theme}
            label={`${title}. ${summary}.`}
            {...{ unit, times, lines, hidden, palette }}
            {...gestures}
          />
          {known.length === 0 && <p className="metrics-nothing muted">{summary}</p>}
          <div className="metrics-legend" role="group" aria-label={`Legend of ${title}`}>
            {lines.map(({ label, values }, i) => (
              <button
                key={label}
                type="button"
                aria-pressed={!hidden.includes(label)}
                onClick={() => toggle(label)}
              >
                <svg width="18" height="4" aria-hidden>
                  <path
                    d="M0 2H18"
                    stroke={`var(${penOf(i, palette).color})`}
                    strokeDasharray={penOf(i, palette).dash.join()}
                  />
                </svg>
                {label} <strong>{show(unit, values[at])}</strong>
              </button>
            ))}
            <time>{formatTime(times[at]!)}</time>
          </div>
        </div>
      )}
    </Card>
  );
}

interface ValuesProps {
  readonly chart: Chart;
  readonly times: readonly number[];
  readonly lines: readonly Line[];
}

/** The newest first. Rows are keyed by their time, so that a reader keeps its place when new ones arrive. */
function Values({ chart: { title, unit }, times, lines }: ValuesProps): ReactNode {
  return useMemo(
    () => (
      <div className="metrics-values" role="region" aria-label={`Values of ${title}`} tabIndex={0}>
        <Table
          label={title}
          rows={[...times.keys()].filter((i) => lines.some(({ values }) => values[i] !== null)).reverse()}
          rowKey={(i) => times[i]!}
          columns={[
            { header: "Time", cell: (i) => formatTime(times[i]!) },
            ...lines.map(({ label, values }) => ({
              header: label,
              end: true,
              cell: (i: number) => show(unit, values[i]),
            })),
          ]}
          empty={<Empty title="Nothing measured in this time" />}
        />
      </div>
    ),
    [title, unit, times, lines],
  );
}
