/** The state of every replica. Logs are aligned by index, so that a divergence shows in one column. */
import { memo, type ReactNode, useLayoutEffect, useRef, useState } from "react";
import type { EntryView, Facts, NodeView, ReplicaView } from "../../../../src/sim/playground/frame.ts";
import { Choice, FactList, Panel } from "../controls.tsx";
import { type PlayerProps, usePlayer } from "../player.ts";
import { classes, hue, shorten } from "../words.ts";

interface Row {
  readonly node: NodeView;
  readonly replica: ReplicaView | undefined;
}

const ascending = (numbers: readonly number[]): number[] => [...new Set(numbers)].sort((a, b) => a - b);

export function Replicas({ player }: PlayerProps): ReactNode {
  const nodes = usePlayer(player, "nodes");
  const [chosen, setShard] = useState<number | null>(null);
  const all = nodes.flatMap(({ replicas }) => replicas);
  const shards = ascending(all.map((replica) => replica.shard));
  const shard = chosen ?? all.find(({ values }) => values.length > 0)?.shard ?? 0;
  const rows = nodes.map((node) => ({ node, replica: node.replicas.find((each) => each.shard === shard) }));
  return (
    <Panel title="Replicas">
      {shards.length > 1 && (
        <div className="row">
          <Choice label="Shard" value={shard} options={shards} onChange={setShard} />
        </div>
      )}
      {rows.some(({ replica }) => replica?.log.length) && <Logs rows={rows} />}
      <States rows={rows} />
    </Panel>
  );
}

function Logs({ rows }: { readonly rows: readonly Row[] }): ReactNode {
  const indexes = ascending(rows.flatMap(({ replica }) => replica?.log.map(({ index }) => index) ?? []));
  const epoch = rows.find(({ replica }) => replica?.epoch)?.replica?.epoch?.name ?? "term";
  const box = useRef<HTMLDivElement>(null);
  const last = indexes.at(-1);
  useLayoutEffect(() => {
    if (last !== undefined) box.current!.scrollLeft = box.current!.scrollWidth;
  }, [last]);
  return (
    <>
      <div className="logs" ref={box} tabIndex={0} role="group" aria-label="Logs">
        <table>
          <thead>
            <tr>
              <th>log</th>
              {indexes.map((index) => (
                <th key={index} scope="col">
                  {index}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.map(({ node, replica }) => (
              <tr key={node.name} className={node.state}>
                <th scope="row">{node.name}</th>
                <Cells log={replica?.log} columns={indexes.join()} epoch={epoch} />
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <small>Number and colour: {epoch}. Dashed: uncommitted.</small>
    </>
  );
}

interface CellsProps {
  readonly log: readonly EntryView[] | undefined;
  /** Comma-separated indexes: a string, so that it compares by value. */
  readonly columns: string;
  readonly epoch: string;
}

const Cells = memo(function Cells({ log, columns, epoch }: CellsProps): ReactNode {
  return columns.split(",").map((column) => {
    const entry = log?.find(({ index }) => index === Number(column));
    return <td key={column}>{entry && <Entry entry={entry} epoch={epoch} />}</td>;
  });
});

function Entry({ entry, epoch }: { readonly entry: EntryView; readonly epoch: string }): ReactNode {
  const { term, text, committed } = entry;
  const title = `${text}, ${epoch} ${term}, ${committed ? "committed" : "not committed"}`;
  return (
    <span className={classes("entry", hue(term), committed && "committed")} role="img" title={title}>
      <b>{term}</b> {shorten(text, 12)}
    </span>
  );
}

function factsOf({ node: { delivered, heldBack }, replica }: Row): Facts {
  const members = replica?.epoch?.name === "view" ? `view ${replica.epoch.number}` : "members";
  return {
    ...(replica?.epoch && { [members]: replica.members.join(" ") }),
    ...replica?.facts,
    ...(delivered.length > 0 && { delivered: delivered.map(({ text }) => text).join(", ") }),
    ...(heldBack.length > 0 && { "held back": heldBack.join(", ") }),
  };
}

/** Nodes in the same state share a row, so that the odd one stands out. */
function States({ rows }: { readonly rows: readonly Row[] }): ReactNode {
  const groups = new Map<string, Row[]>();
  for (const row of rows) {
    const state = JSON.stringify([row.replica?.values, factsOf(row)]);
    groups.set(state, [...(groups.get(state) ?? []), row]);
  }
  return (
    <table className="states" aria-label="State">
      <tbody>
        {[...groups.values()].map((group, i) => (
          <State
            key={i}
            who={groups.size === 1 ? "all" : group.map(({ node }) => node.name).join(" ")}
            row={group[0]!}
          />
        ))}
      </tbody>
    </table>
  );
}

const State = ({ who, row }: { readonly who: string; readonly row: Row }): ReactNode => (
  <tr>
    <th scope="row">{who}</th>
    <td>
      {!row.replica?.values.length && <small>{row.replica ? "no values yet" : "no replica"}</small>}
      {row.replica?.values.map(({ key, value, facts }) => (
        <div key={key} className="row">
          <code>
            {key} = {value ?? "(nil)"}
          </code>
          <FactList facts={facts} />
        </div>
      ))}
      <FactList facts={factsOf(row)} />
    </td>
  </tr>
);
