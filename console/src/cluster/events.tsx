import type { ReactNode } from "react";
import type { Output } from "../api/index.ts";
import { useLive } from "../live/use-live.ts";
import { Card, Empty, formatTime, Loading } from "../ui/index.ts";
import { useFirst } from "./use-first.tsx";

export function WhatHappened(): ReactNode {
  const { data, error } = useLive<Output<"GET /v1/cluster/events">>("events");
  const [events, more] = useFirst(data ?? [], 10, "events");
  return (
    <Card title="What happened">
      {data === undefined && (error === null ? <Loading /> : <Empty title="No node can tell">{error}</Empty>)}
      {data?.length === 0 && <Empty title="Nothing yet">A node keeps its journal once it is ready.</Empty>}
      <ol className="cluster-events" aria-label="What happened">
        {events.map(({ at, tone, text }, index) => (
          <li key={index} data-tone={tone}>
            <time dateTime={new Date(at).toISOString()}>{formatTime(at)}</time>
            <span>{text}</span>
          </li>
        ))}
      </ol>
      {more}
    </Card>
  );
}
