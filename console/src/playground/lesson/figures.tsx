/** What a lesson shows beside the stage: a table, a hash ring, or a walk down a hash tree. */
import type { ReactNode } from "react";
import { firstAtOrAfter } from "../../../../src/core/placement/ring.ts";
import { plural } from "../../../../src/core/text/plural.ts";
import type { RingFigure, TableFigure, TreeFigure } from "../../../../src/sim/playground/lessons/view.ts";
import { Prose } from "../controls.tsx";
import { type PlayerProps, usePlayer } from "../player.ts";
import { onCircle, translate } from "../stage/geometry.ts";
import { classes, nodeHue } from "../words.ts";

export function LessonFigure({ player }: PlayerProps): ReactNode {
  const figure = usePlayer(player, "lesson")?.figure;
  if (!figure) return null;
  return (
    <figure className="panel">
      <figcaption>
        <Prose text={figure.caption} />
      </figcaption>
      {figure.kind === "table" && <Table {...figure} />}
      {figure.kind === "ring" && <Ring {...figure} />}
      {figure.kind === "tree" && <Tree {...figure} />}
    </figure>
  );
}

const Table = ({ columns, rows }: TableFigure): ReactNode => (
  <table className="states">
    <thead>
      <tr>
        {columns.map((column, i) =>
          column === "" ? (
            <td key={i} />
          ) : (
            <th key={i} scope="col">
              <Prose text={column} />
            </th>
          ),
        )}
      </tr>
    </thead>
    <tbody>
      {rows.map((row, r) => (
        <tr key={r}>
          {row.map((cell, i) => (
            <td key={i}>
              <Prose text={cell} />
            </td>
          ))}
        </tr>
      ))}
    </tbody>
  </table>
);

const RING_RADIUS = 118;
/** An arrow ends this fraction of the circle before its point. */
const ARROW_GAP = 0.004;

/** Draws at the top of the ring, and turns that to `position`. */
const onRing = (position: number): string => `rotate(${360 * position}) translate(0 ${-RING_RADIUS})`;

function Arrow({ from, to }: { readonly from: number; readonly to: number }): ReactNode {
  const [a, b] = [onCircle(from, RING_RADIUS), onCircle(to - 2 * ARROW_GAP, RING_RADIUS)];
  return (
    <>
      <path className="way" d={`M${a.x} ${a.y}A${RING_RADIUS} ${RING_RADIUS} 0 0 1 ${b.x} ${b.y}`} />
      <path d="M0 0l-7-4.5v9z" transform={onRing(to - ARROW_GAP)} />
    </>
  );
}

function Ring({ points, shards }: RingFigure): ReactNode {
  const nodes = [...new Set(points.map(({ node }) => node))].sort();
  const shares = nodes.map(
    (node) => `${node}: ${plural(shards.filter((shard) => shard.node === node).length, "shard")}`,
  );
  const moved = shards.filter(({ movedFrom }) => movedFrom !== null).length;
  return (
    <>
      <svg
        className="ring"
        viewBox="-158 -148 316 296"
        role="img"
        aria-label={`Hash ring. ${shares.join(", ")}; ${moved} moved.`}
      >
        <circle className="circle-line" r={RING_RADIUS} />
        {nodes.map((node, n) => (
          <g
            key={node}
            className={nodeHue(node)}
            transform={translate({ x: -46, y: 18 * (n - (nodes.length - 1) / 2) })}
          >
            <circle r={5} />
            <text x={11} y={4}>
              {shares[n]}
            </text>
          </g>
        ))}
        {points.map(({ position, node }) => (
          <g key={position} className={nodeHue(node)}>
            <rect x={-1.75} y={-10} width={3.5} height={20} transform={onRing(position)} />
            <text className="owner" {...onCircle(position, RING_RADIUS + 20)}>
              {node}
            </text>
          </g>
        ))}
        {shards.map(({ position, label, node, movedFrom }) => {
          const next = points[firstAtOrAfter(points, position)]!;
          return (
            <g key={label} className={nodeHue(next.node)}>
              <Arrow from={position} to={next.position} />
              <g className={nodeHue(node)} transform={onRing(position)}>
                <title>{`${label}: ${movedFrom === null ? "" : `${movedFrom} → `}${node}`}</title>
                {movedFrom !== null && <circle className={`moved ${nodeHue(movedFrom)}`} r={8} />}
                <circle r={5.5} />
              </g>
            </g>
          );
        })}
      </svg>
      <small>
        Dots are shards, circled in the former owner's colour if they moved. Bars are the few points that
        matter here. Not to scale.
      </small>
    </>
  );
}

const TREE = { width: 340, level: 56, cell: 20 };

function Tree({ levels }: TreeFigure): ReactNode {
  const rows = levels.map((cells) => {
    const step = Math.min(76, TREE.width / cells.length);
    return {
      cells,
      step,
      left: (TREE.width - step * cells.length) / 2,
      odd: cells.findIndex(({ differs }) => differs),
    };
  });
  const summary = levels.map(
    (cells, depth) =>
      `Level ${depth}: ${cells.filter(({ differs }) => differs).length} of ${cells.length} differ.`,
  );
  return (
    <svg
      className="tree"
      viewBox={`0 -2 ${TREE.width} ${Math.max(0, levels.length - 1) * TREE.level + TREE.cell + 4}`}
      role="img"
      aria-label={`Hash tree. ${summary.join(" ")}`}
    >
      {rows.map(({ cells, step, left }, depth) =>
        cells.map(({ hash, differs }, i) => {
          const parent = rows[depth - 1];
          const x = left + (i + 0.5) * step;
          return (
            <g
              key={`${depth} ${i}`}
              className={classes(differs && "differs")}
              transform={translate({ x, y: depth * TREE.level })}
            >
              <title>{hash}</title>
              {parent !== undefined && parent.odd >= 0 && (
                <path
                  d={`M0 0L${parent.left + (parent.odd + 0.5) * parent.step - x} ${TREE.cell - TREE.level}`}
                />
              )}
              <rect x={-0.45 * step} width={0.9 * step} height={TREE.cell} rx={3} />
              <text y={14}>{hash.slice(0, Math.floor(step / 8))}</text>
            </g>
          );
        }),
      )}
    </svg>
  );
}
