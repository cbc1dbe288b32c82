/** Lines over time on a canvas. All plots of the page share one cursor. */
import { type ReactNode, useEffect, useEffectEvent, useRef } from "react";
import UPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import { colorOf } from "../ui/index.ts";
import { type Line, type Palette, penOf, type Unit } from "./charts.ts";

export interface Gestures {
  /** The step under the pointer. */
  readonly onCursor: (index: number | null) => void;
  readonly onZoom: (from: number, until: number) => void;
}

interface PlotProps extends Gestures {
  readonly label: string;
  readonly unit: Unit;
  readonly times: number[];
  readonly lines: readonly Line[];
  readonly palette: Palette;
  readonly hidden: readonly string[];
}

const MIN_DRAG_PIXELS = 8;

// Without any values, uPlot passes null for the extremes.
const LINEAR: UPlot.Scale = { range: (_self, _least, most) => [0, (most || 1) * 1.1] };
const LOGARITHMIC: UPlot.Scale = {
  distr: 3,
  range: (_self, least, most) => [10 ** decadeOf(least || 0.1), 10 ** (decadeOf(most || 1) + 1)],
};
const DECADES: UPlot.Axis = {
  splits: (_self, _axis, least, most) =>
    Array.from({ length: Math.round(Math.log10(most / least)) + 1 }, (_, i) => least * 10 ** i),
  filter: (_self, splits) => splits,
};

const decadeOf = (value: number): number => Math.floor(Math.log10(value));

/** A canvas keeps its colours: give it the theme as its key. */
export function Plot({ label, unit, times, lines, palette, hidden, onCursor, onZoom }: PlotProps): ReactNode {
  const holder = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot>(null);
  const moved = useEffectEvent(({ cursor }: UPlot) => onCursor(cursor.idx ?? null));
  const selected = useEffectEvent((self: UPlot) => {
    const { left, width } = self.select;
    self.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
    if (width >= MIN_DRAG_PIXELS) onZoom(self.posToVal(left, "x"), self.posToVal(left + width, "x"));
  });

  useEffect(() => {
    const element = holder.current!;
    const size = (): { width: number; height: number } => ({
      width: element.clientWidth,
      height: element.clientHeight,
    });
    const hooks = { setCursor: [moved], setSelect: [selected] };
    const made = new UPlot(
      { ...optionsOf(unit, lines.length, palette), ...size(), hooks },
      undefined,
      element,
    );
    const observer = new ResizeObserver(() => made.setSize(size()));
    observer.observe(element);
    plot.current = made;
    return () => {
      observer.disconnect();
      made.destroy();
    };
  }, [unit, lines.length, palette]);

  useEffect(() => {
    const shown = lines.map((line) =>
      hidden.includes(line.label) ? times.map(() => null) : [...line.values],
    );
    plot.current!.setData([times, ...shown]);
  }, [times, lines, hidden]);

  return <div ref={holder} className="metrics-plot" role="img" aria-label={label} />;
}

function optionsOf(
  { format, ticks, isLogarithmic }: Unit,
  lines: number,
  palette: Palette,
): Omit<UPlot.Options, "width" | "height"> {
  const axis: UPlot.Axis = {
    stroke: colorOf("--soft"),
    font: "11px system-ui, sans-serif",
    grid: { stroke: colorOf("--line"), width: 1 },
    ticks: { show: false },
  };
  return {
    ms: 1,
    padding: [8, 22, 0, 0],
    legend: { show: false },
    cursor: {
      y: false,
      points: { size: 7 },
      drag: { setScale: false },
      // A drag belongs to one plot: otherwise each would zoom the page.
      sync: { key: "time", filters: { pub: (type) => type === "mousemove" } },
    },
    scales: { y: isLogarithmic ? LOGARITHMIC : LINEAR },
    axes: [
      {
        ...axis,
        size: 22,
        space: 64,
        values: (_self, times, _axis, _space, distance) =>
          times.map((time) => new Date(time).toTimeString().slice(0, distance < 60_000 ? 8 : 5)),
      },
      {
        ...axis,
        size: 62,
        space: 24,
        values: (_self, values) => values.map(format),
        ...(ticks && { incrs: ticks }),
        ...(isLogarithmic && DECADES),
      },
    ],
    series: [
      {},
      ...Array.from({ length: lines }, (_, i): UPlot.Series => {
        const { color, dash } = penOf(i, palette);
        const stroke = colorOf(color);
        const points = { show: false, filter: isolated, size: 4, fill: stroke };
        return { stroke, width: 1.5, dash: dash.map((length) => length * devicePixelRatio), points };
      }),
    ],
  };
}

/** A value between two gaps makes no line, so it gets a dot. */
function isolated({ data }: UPlot, series: number): number[] {
  const has = (i: number): boolean => typeof data[series]![i] === "number";
  return [...data[0].keys()].filter((i) => has(i) && !has(i - 1) && !has(i + 1));
}
