/** The last minute of read and write probes at each node. */
import { type ReactNode, useState } from "react";
import { type Output, useApi } from "../api/index.ts";
import { Badge, Card, formatDuration, formatTime, KeyspacePicker, Loaded, Table } from "../ui/index.ts";

type Report = Output<"POST /v1/dev/probes">;
type Lane = Report["lanes"][number];

const TONES = { ok: "good", slow: "warn", error: "bad" } as const;
/** Bar heights in percent, so that states differ in more than colour. */
const HEIGHTS = { ok: 30, slow: 65, error: 100 };

const spanText = ({ from, to, outcome, detail }: Lane["spans"][number]): string =>
  `${formatTime(from)}: ${detail || outcome} for ${formatDuration(to - from)}`;

export function WhatClientsSee({ keyspaces }: { readonly keyspaces: readonly string[] }): ReactNode {
  const [keyspace, setKeyspace] = useState("default");
  const probes = useApi("POST /v1/dev/probes", { body: { keyspace } }, { everyMs: 500, keepPrevious: true });
  return (
    <Card
      title="What clients see"
      description="Real requests through each node, which leave no keys behind."
      actions={<KeyspacePicker names={keyspaces} value={keyspace} onChange={setKeyspace} />}
    >
      <Loaded query={probes}>
        {(report) => (
          <div className="cluster-probes">
            <Table
              label="What clients see"
              rows={report.lanes}
              rowKey={({ node, operation }) => `${node} ${operation}`}
              columns={[
                {
                  header: "Client",
                  cell: ({ node, operation }) => (
                    <>
                      <strong>{node}</strong> {operation}s
                    </>
                  ),
                },
                { header: "Last minute", cell: (lane) => <Strip lane={lane} report={report} /> },
                { header: "Now", cell: latest },
                {
                  header: "Longest gap",
                  end: true,
                  cell: ({ gapMilliseconds }) => formatDuration(gapMilliseconds),
                },
              ]}
            />
          </div>
        )}
      </Loaded>
      <p className="cluster-legend">
        <span data-tone="good">ok</span>
        <span data-tone="warn">slow (100 ms or more)</span>
        <span data-tone="bad">error</span>
      </p>
    </Card>
  );
}

function latest({ spans, latencyMilliseconds }: Lane): ReactNode {
  const last = spans.at(-1);
  if (last === undefined) return <Badge>waiting</Badge>;
  return (
    <>
      <Badge tone={TONES[last.outcome]}>{last.detail || last.outcome}</Badge>{" "}
      {latencyMilliseconds !== null && (
        <span className="muted">{formatDuration(Math.ceil(latencyMilliseconds))}</span>
      )}
    </>
  );
}

function Strip({
  lane: { spans },
  report: { from, to },
}: {
  readonly lane: Lane;
  readonly report: Report;
}): ReactNode {
  const trouble = spans.findLast(({ outcome }) => outcome !== "ok");
  return (
    <svg
      role="img"
      aria-label={trouble ? `Last trouble at ${spanText(trouble)}` : "No trouble"}
      viewBox={`0 0 ${to - from} 100`}
      preserveAspectRatio="none"
    >
      {spans.map((span) => (
        <rect
          key={span.from}
          data-tone={TONES[span.outcome]}
          x={span.from - from}
          width={span.to - span.from}
          y={100 - HEIGHTS[span.outcome]}
          height={HEIGHTS[span.outcome]}
        >
          <title>{spanText(span)}</title>
        </rect>
      ))}
    </svg>
  );
}
