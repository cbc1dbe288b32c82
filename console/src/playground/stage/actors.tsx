/** Nodes and clients on the stage. */
import { memo, type ReactNode } from "react";
import type { NodeView, OperationView } from "../../../../src/sim/playground/frame.ts";
import { classes, nodeHue, outcomeOf, shorten, statusOf, valuesOf } from "../words.ts";
import { type Place, translate } from "./geometry.ts";
import { asButton, type Select } from "./selection.ts";

interface ActorProps {
  readonly place: Place;
  readonly selected: boolean;
  readonly select: Select;
}

interface NodeProps extends ActorProps {
  readonly node: NodeView;
  /** The lesson's next step is about it. */
  readonly hinted: boolean;
  /** A figure tells the nodes apart by colour, so the stage uses the same colours. */
  readonly coloured: boolean;
}

const CROWN = "M-7 4V-4l4 3 3-5 3 5 4-3V4z";
const BADGES: Partial<Record<NodeView["state"], string>> = {
  down: "M-4-4l8 8m0-8-8 8",
  paused: "M-2.5-4v8m5-8v8",
};

export const NodeShape = memo(function NodeShape({
  node,
  place,
  selected,
  hinted,
  coloured,
  select,
}: NodeProps): ReactNode {
  const { name, state, replicas } = node;
  const { radius } = place;
  const leads = (state === "up" || state === "paused") && replicas.some((replica) => replica.leads);
  const campaigns = state === "up" && replicas.some(({ role }) => role.includes("candidate"));
  const held = node.heldBack.length > 0 ? `holds back ${node.heldBack.length}` : valuesOf(node);
  const [near, far] = place.captionAbove ? [-radius - 10, -radius - 25] : [radius + 18, radius + 33];
  const badge = BADGES[state];
  return (
    <g
      transform={translate(place)}
      className={classes(
        "node",
        state,
        leads && "leads",
        campaigns && "campaigns",
        hinted && "hinted",
        coloured && `coloured ${nodeHue(name)}`,
      )}
    >
      <g {...asButton(`${name}, ${statusOf(node)}`, selected, () => select({ kind: "node", name }))}>
        <circle className="halo" r={radius + 5} />
        <circle className="body" r={radius} />
        {leads && <path className="crown" d={CROWN} transform="translate(0 -12)" />}
        <text className="name" y={leads ? 11 : 6}>
          {name}
        </text>
        {badge !== undefined && (
          <g className="state" transform={translate({ x: radius * 0.75, y: -radius * 0.7 })}>
            <circle r={10} />
            <path d={badge} />
          </g>
        )}
      </g>
      <text className="caption" y={near} aria-hidden>
        {statusOf(node)}
      </text>
      <text className="caption value" y={far}>
        {shorten(held, 17)}
      </text>
    </g>
  );
});

/** `latest` is the client's most recent operation. */
export const ClientShape = memo(function ClientShape({
  latest,
  place,
  selected,
  select,
}: ActorProps & { readonly latest: OperationView }): ReactNode {
  const name = latest.client;
  return (
    <g transform={translate(place)} className={`client ${latest.state}`}>
      <g {...asButton(`${name}, client`, selected, () => select({ kind: "client", name }))}>
        <rect className="halo" x={-35} y={-17} width={70} height={34} rx={11} />
        <rect className="body" x={-31} y={-13} width={62} height={26} rx={7} />
        <text className="name" y={4}>
          {shorten(name, 7)}
        </text>
      </g>
      <text className="caption value" y={29}>
        {shorten(outcomeOf(latest), 9)}
      </text>
    </g>
  );
});

/** Fills while a follower hears from no leader. */
export const TimerRing = ({ place, share }: { readonly place: Place; readonly share: number }): ReactNode => (
  <circle
    className="timer"
    r={place.radius - 3}
    transform={`${translate(place)} rotate(-90)`}
    pathLength={100}
    strokeDasharray={`${Math.round(100 * Math.max(0, share))} 100`}
  />
);
