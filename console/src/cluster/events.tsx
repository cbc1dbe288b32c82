/** The cluster's events: one line per cause, which expands to its effects. */
import type { ReactNode } from "react";
import { alike } from "../../../src/node/report/phrases.ts";
import type { Output } from "../api/index.ts";
import { useLive } from "../live/use-live.ts";
import { Card, Empty, formatTime, Loading, plural, useFirst } from "../ui/index.ts";

type Event = Output<"GET /v1/cluster/events">[number];
type Line = Pick<Event, "at" | "tone" | "text">;

interface Entry extends Line {
  readonly id: string;
  /** The oldest first. */
  readonly effects: readonly Event[];
}

const idOf = ({ cause, at, text }: Event): string => cause?.id ?? `${at} ${text}`;

const entriesOf = (events: readonly Event[]): Entry[] =>
  alike(events, idOf)
    .map((same) => {
      const { at, tone, text } = same[0].cause ?? same[0];
      const effects = same.filter((event) => event.text !== text).reverse();
      return { id: idOf(same[0]), at, tone, text, effects };
    })
    .sort((a, b) => b.at - a.at);

function summaryOf(effects: readonly Event[]): string {
  const leaders = effects
    .filter(({ kind }) => kind === "leader")
    .reduce((sum, { shards }) => sum + shards, 0);
  return leaders > 0
    ? plural(leaders, "change of leader", "changes of leader")
    : plural(effects.length, "detail");
}

const Time = ({ at }: Pick<Line, "at">): ReactNode => (
  <time dateTime={new Date(at).toISOString()}>{formatTime(at)}</time>
);

export function WhatHappened(): ReactNode {
  const { data, error } = useLive<readonly Event[]>("events");
  const [entries, more] = useFirst(entriesOf(data ?? []), 10, "events");
  return (
    <Card title="What happened">
      {data === undefined && (error === null ? <Loading /> : <Empty title="No node can tell">{error}</Empty>)}
      {data?.length === 0 && <Empty title="Nothing yet">A node keeps its journal once it is ready.</Empty>}
      <ol className="cluster-events" aria-label="What happened">
        {entries.map(({ id, at, tone, text, effects }) => (
          <li key={id} data-tone={tone}>
            <Time at={at} />
            {effects.length === 0 ? (
              <span className="cluster-cause">{text}</span>
            ) : (
              <details>
                <summary>
                  <span className="cluster-cause">{text}</span>{" "}
                  <span className="cluster-fold folds">{summaryOf(effects)}</span>
                </summary>
                <Effects effects={effects} />
              </details>
            )}
          </li>
        ))}
      </ol>
      {more}
    </Card>
  );
}

function Effects({ effects }: Pick<Entry, "effects">): ReactNode {
  const [shown, more] = useFirst(effects, 12, "effects");
  return (
    <div className="cluster-effects">
      <ol>
        {shown.map(({ at, text }, index) => (
          <li key={index}>
            <Time at={at} />
            <span>{text}</span>
          </li>
        ))}
      </ol>
      {more}
    </div>
  );
}
