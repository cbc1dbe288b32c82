/** The cluster's nodes, and the detail of one node. */
import type { ReactNode } from "react";
import type { MetricsHistory, Series } from "../../../src/server/history/series.ts";
import { useSession } from "../api/index.ts";
import {
  ActionButton,
  Badge,
  Card,
  type Column,
  Facts,
  formatBytes,
  formatCount,
  formatDuration,
  href,
  plural,
  Table,
} from "../ui/index.ts";
import { holdersOf } from "./copies.ts";
import { colorsOf, ledBy, NodeLink, type Overview } from "./overview.tsx";
import { ShardTable } from "./shards.tsx";
import { formatRate, peakOf, rateOf } from "./vitals.tsx";

type Node = Overview["nodes"][number];

const TONES = { ready: "good", "not ready": "warn", silent: "warn", unreachable: "bad" } as const;

const heldBy = ({ keyspaces }: Overview, name: string): Overview["keyspaces"] =>
  keyspaces.map((keyspace) => ({
    ...keyspace,
    shards: keyspace.shards.filter((shard) => holdersOf(shard).some(({ node }) => node === name)),
  }));

const columnsOf = (overview: Overview): Column<Node>[] => [
  {
    header: "State",
    cell: ({ state, leaving, lost, maintenance }) => (
      <span className="cluster-whole">
        <Badge tone={TONES[state]}>{state}</Badge> {leaving && <Badge tone="warn">leaving</Badge>}{" "}
        {lost && <Badge tone="bad">lost</Badge>}
        {maintenance && <Badge tone="warn">maintenance</Badge>}
      </span>
    ),
  },
  { header: "Membership", cell: ({ membership }) => membership },
  { header: "Leads", cell: ({ name }) => ledBy(overview, name) },
  { header: "Redis address", cell: ({ resp }) => <code className="cluster-address">{resp}</code> },
  {
    header: "Replicas",
    end: true,
    cell: ({ name }) => formatCount(heldBy(overview, name).flatMap(({ shards }) => shards).length),
  },
  {
    header: "Uptime",
    end: true,
    cell: ({ report }) =>
      report && (
        <span className="cluster-whole">
          {formatDuration(Math.ceil(report.uptimeMilliseconds / 1000) * 1000)}
        </span>
      ),
  },
  {
    header: "Loop lag",
    end: true,
    cell: ({ report }) =>
      report && <span className="cluster-whole">{report.loopLagMilliseconds.toFixed(1)} ms</span>,
  },
];

/** Only those that some node has set. */
const siteColumns = ({ nodes }: Overview): Column<Node>[] => [
  ...(nodes.some(({ zone }) => zone !== null) ? [{ header: "Zone", cell: ({ zone }: Node) => zone }] : []),
  ...(nodes.some(({ weight }) => weight !== 1)
    ? [{ header: "Weight", end: true, cell: ({ weight }: Node) => weight }]
    : []),
];

function loadColumns(history: MetricsHistory | undefined): Column<Node>[] {
  const column = (
    header: string,
    read: (series: Series) => number | null,
    format: (value: number) => string,
  ): Column<Node> => ({
    header,
    end: true,
    cell({ name }) {
      const series = history?.nodes.find((node) => node.name === name && node.answered)?.series;
      const value = series ? read(series) : null;
      return value !== null && <span className="cluster-whole">{format(value)}</span>;
    },
  });
  return [
    column("Requests", (series) => rateOf(series, "reads", "writes"), formatRate),
    column("Disk used", (series) => peakOf(series, "diskUsed"), formatBytes),
  ];
}

interface NodesProps {
  readonly overview: Overview;
  readonly history: MetricsHistory | undefined;
}

export function Nodes({ overview, history }: NodesProps): ReactNode {
  const colors = colorsOf(overview);
  const link = ({ name }: Node): ReactNode => (
    <span className="cluster-node" data-node={colors.get(name)}>
      <NodeLink name={name} />
    </span>
  );
  const columns = [
    { header: "Node", cell: link },
    ...siteColumns(overview),
    ...columnsOf(overview),
    ...loadColumns(history),
  ];
  const hasRegions = overview.nodes.some(({ region }) => region !== null);
  return (
    <Card title="Nodes">
      <Table
        label="Nodes"
        rows={overview.nodes.toSorted((a, b) => (a.region ?? "").localeCompare(b.region ?? ""))}
        rowKey={({ name }) => name}
        columns={columns}
        groupOf={hasRegions ? ({ region }) => regionHeading(overview, region) : undefined}
      />
    </Card>
  );
}

function regionHeading({ nodes }: Overview, name: string | null): string {
  const members = nodes.filter(({ region }) => region === name);
  const ready = members.filter(({ state }) => state === "ready").length;
  return `${name === null ? "No region" : `Region ${name}`} · ${ready} of ${plural(members.length, "node")} ready`;
}

export function NodeDetail({
  overview,
  node,
}: {
  readonly overview: Overview;
  readonly node: Node;
}): ReactNode {
  const { name, http, peer, zone, region, weight, maintenance, report } = node;
  const { dev } = useSession();
  return (
    <>
      <Card>
        <Facts
          items={{
            ...Object.fromEntries(columnsOf(overview).map(({ header, cell }) => [header, cell(node)])),
            "HTTP address": <code>{http}</code>,
            "Peer address": <code>{peer}</code>,
            Region: region,
            Zone: zone,
            Weight: weight,
            Version: report?.version,
            Log: report && formatBytes(report.logBytes),
          }}
        />
        <div className="row">
          <ActionButton
            need={{ role: "admin" }}
            done={maintenance ? "The maintenance has ended." : "The node is not replaced while it is down."}
            run={(send) =>
              send("POST /v1/admin", { body: { type: "node-maintenance", node: name, on: !maintenance } })
            }
          >
            {maintenance ? "End maintenance" : "Begin maintenance"}
          </ActionButton>
        </div>
        {dev !== null && (
          <p>
            <a href={href(["break"])}>Kill, pause or cut off {name}</a>
          </p>
        )}
      </Card>
      <ShardTable keyspaces={heldBy(overview, name)} />
    </>
  );
}
