/** The stage: an SVG drawing of the nodes, clients, links and messages. */
import { type ReactNode, useLayoutEffect, useMemo, useRef, useState } from "react";
import type { Action } from "../../../../src/sim/playground/history.ts";
import type { LessonView } from "../../../../src/sim/playground/lessons/view.ts";
import { type Player, usePlayer } from "../player.ts";
import { ClientShape, NodeShape, TimerRing } from "./actors.tsx";
import { type Layout, layOut, type Size } from "./geometry.ts";
import { Links } from "./links.tsx";
import { Messages } from "./messages.tsx";
import type { Select, Selection } from "./selection.ts";

export interface StageProps {
  readonly player: Player;
  readonly selection: Selection | null;
  readonly select: Select;
}

const wantedBy = (lesson: LessonView | null): readonly Action[] =>
  lesson?.phase === "act" ? lesson.actions : [];

export function Stage(props: StageProps): ReactNode {
  const box = useRef<HTMLDivElement>(null);
  const [size, setSize] = useState<Size>({ width: 600, height: 450 });
  useLayoutEffect(() => {
    const measure = (): void => {
      const { width = 0, height = 0 } = box.current?.getBoundingClientRect() ?? {};
      if (width > 0 && height > 0) setSize({ width, height });
    };
    measure();
    const observer = new ResizeObserver(measure);
    observer.observe(box.current!);
    return () => observer.disconnect();
  }, []);
  return (
    <div className="stage" ref={box}>
      <Drawing {...props} size={size} />
    </div>
  );
}

function Drawing({ size, ...props }: StageProps & { readonly size: Size }): ReactNode {
  const { player, selection, select } = props;
  const nodes = usePlayer(player, "nodes");
  const names = usePlayer(player, "names");
  const clients = usePlayer(player, "clients");
  const faults = usePlayer(player, "links");
  const operations = usePlayer(player, "operations");
  const lesson = usePlayer(player, "lesson");
  const latest = useMemo(
    () => [...new Map(operations.map((each) => [each.client, each])).values()],
    [operations],
  );
  const layout = useMemo(() => layOut(size, names, clients), [size, names, clients]);

  const chosen = selection !== null && "name" in selection ? selection.name : null;
  const viewBox = `0 0 ${layout.width} ${layout.height}`;
  // Two layers, so that moving messages do not repaint the cluster.
  return (
    <>
      <svg viewBox={viewBox} role="group" aria-label="Nodes and clients">
        <rect className="backdrop" width={layout.width} height={layout.height} onClick={() => select(null)} />
        <Links
          layout={layout}
          nodes={names}
          faults={faults}
          operations={operations}
          selection={selection}
          select={select}
        />
        {nodes.map((node) => (
          <NodeShape
            key={node.name}
            node={node}
            place={layout.places.get(node.name)!}
            selected={node.name === chosen}
            hinted={wantedBy(lesson).some((action) => "node" in action && action.node === node.name)}
            coloured={lesson?.figure?.kind === "ring"}
            select={select}
          />
        ))}
        {latest.map((operation) => (
          <ClientShape
            key={operation.client}
            latest={operation}
            place={layout.places.get(operation.client)!}
            selected={operation.client === chosen}
            select={select}
          />
        ))}
      </svg>
      <svg viewBox={viewBox} className="traffic" aria-hidden>
        <Traffic {...props} layout={layout} />
      </svg>
    </>
  );
}

function Traffic({ player, selection, select, layout }: StageProps & { readonly layout: Layout }): ReactNode {
  const messages = usePlayer(player, "messages");
  const time = usePlayer(player, "time");
  const lesson = usePlayer(player, "lesson");
  const silences = usePlayer(player, "silences");
  const selected = selection?.kind === "message" ? selection.message.id : null;
  const hinted = wantedBy(lesson).flatMap((action) => ("message" in action ? action.message : []));
  return (
    <>
      {silences.map(({ node, since, timeout }) => (
        <TimerRing key={node} place={layout.places.get(node)!} share={(time - since) / timeout} />
      ))}
      <Messages
        layout={layout}
        messages={messages}
        time={time}
        selected={selected}
        hinted={hinted}
        select={select}
      />
    </>
  );
}
