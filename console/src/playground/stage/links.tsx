/** The network: a line for a healthy link, and an arrow for each direction of one with a fault. */
import { memo, type ReactNode } from "react";
import type { LinkView, OperationView } from "../../../../src/sim/playground/frame.ts";
import { classes, faultOf } from "../words.ts";
import { along, heading, lane, type Layout, pathOf, type Segment, translate } from "./geometry.ts";
import type { Select, Selection } from "./selection.ts";

interface Props {
  readonly layout: Layout;
  readonly nodes: readonly string[];
  readonly faults: readonly LinkView[];
  readonly operations: readonly OperationView[];
  readonly selection: Selection | null;
  readonly select: Select;
}

export const findLink = (faults: readonly LinkView[], from: string, to: string): LinkView | undefined =>
  faults.find((link) => link.from === from && link.to === to);

const pairOf = ({ from, to }: Pick<LinkView, "from" | "to">): string => [from, to].sort().join(" ");

/** Not in the tab order, which 36 links would swamp: the keyboard reaches them through their nodes. */
export const Links = memo(function Links({
  layout,
  nodes,
  faults,
  operations,
  selection,
  select,
}: Props): ReactNode {
  const chosen = selection?.kind === "link" ? [selection] : [];
  const links = [
    ...faults,
    ...chosen,
    ...operations.map(({ client, node }) => ({ from: client, to: node })),
    ...nodes.flatMap((from, i) => nodes.slice(i + 1).map((to) => ({ from, to }))),
  ];
  return [...new Map(links.map((link) => [pairOf(link), link]))].map(([pair, { from, to }]) => {
    const [a, b] = [layout.places.get(from), layout.places.get(to)];
    if (a === undefined || b === undefined) return null;
    const [there, back] = [findLink(faults, from, to), findLink(faults, to, from)];
    const middle = lane(a, b, 0);
    return (
      <g
        key={pair}
        aria-hidden
        data-link={pair}
        className={classes(
          "link",
          chosen.some((link) => pairOf(link) === pair) && "selected",
          !nodes.includes(from) && "of-client",
        )}
        onClick={() => select({ kind: "link", from, to })}
      >
        <path className="reach" d={pathOf(middle)} />
        {faultOf(there) === faultOf(back) ? (
          <Wire segment={middle} fault={there} directed={false} />
        ) : (
          <>
            <Wire segment={lane(a, b, 6)} fault={there} directed />
            <Wire segment={lane(b, a, 6)} fault={back} directed />
          </>
        )}
      </g>
    );
  });
});

interface WireProps {
  readonly segment: Segment;
  readonly fault: LinkView | undefined;
  readonly directed: boolean;
}

function Wire({ segment, fault, directed }: WireProps): ReactNode {
  const mark = translate(along(segment, directed ? 0.4 : 0.5));
  return (
    <g className={classes("wire", fault !== undefined && (fault.cut ? "cut" : "impaired"))}>
      <path className="line" d={pathOf(segment)} />
      {directed && (
        <path d="M-8-4 0 0-8 4" transform={`${translate(segment.to)} rotate(${heading(segment)})`} />
      )}
      {fault?.cut === true && <path className="cross" d="M-5-5 5 5M5-5-5 5" transform={mark} />}
      {fault?.cut === false && (
        <text className="caption" y={4} transform={mark}>
          {faultOf(fault)}
        </text>
      )}
    </g>
  );
}
