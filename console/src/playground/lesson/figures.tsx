/** What a lesson shows beside the stage: a table, a hash ring, or a walk down a hash tree. */
import type { ReactNode } from "react";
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

const RING_RADIUS = 105;

function arc(start: number, end: number): string {
  const [a, b] = [onCircle(start, RING_RADIUS), onCircle(end, RING_RADIUS)];
  return `M${a.x} ${a.y}A${RING_RADIUS} ${RING_RADIUS} 0 ${(end - start + 1) % 1 > 0.5 ? 1 : 0} 1 ${b.x} ${b.y}`;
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
        viewBox="-150 -140 300 280"
        role="img"
        aria-label={`Hash ring. ${shares.join(", ")}; ${moved} moved.`}
      >
        {nodes.map((node, n) => (
          <g key={node} className={nodeHue(node)}>
            <path
              d={points
                .map((point, i) =>
                  point.node === node ? arc(points.at(i - 1)!.position, point.position) : "",
                )
                .join("")}
            />
            <g transform={translate({ x: -46, y: 18 * (n - (nodes.length - 1) / 2) })}>
              <circle r={5} />
              <text x={11} y={4}>
                {shares[n]}
              </text>
            </g>
          </g>
        ))}
        {shards.map(({ position, label, node, movedFrom }) => (
          <g
            key={label}
            className={nodeHue(node)}
            transform={translate(onCircle(position, RING_RADIUS + 20))}
          >
            <title>{`${label}: ${movedFrom === null ? "" : `${movedFrom} → `}${node}`}</title>
            {movedFrom !== null && <circle className={`moved ${nodeHue(movedFrom)}`} r={9} />}
            <circle r={5.5} />
          </g>
        ))}
      </svg>
      <small>A dot is a shard. One that has moved is circled in its former owner's colour.</small>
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
