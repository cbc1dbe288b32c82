import type { ReactNode } from "react";
import { useSession } from "../api/index.ts";
import {
  Badge,
  Card,
  type Column,
  Facts,
  formatBytes,
  formatCount,
  formatDuration,
  href,
  Table,
} from "../ui/index.ts";
import { ledBy, NodeLink, type Overview } from "./overview.tsx";
import { ShardTable } from "./shards.tsx";

type Node = Overview["nodes"][number];

const TONES = { ready: "good", "not ready": "warn", silent: "warn", unreachable: "bad" } as const;

const heldBy = ({ keyspaces }: Overview, name: string): Overview["keyspaces"] =>
  keyspaces.map((keyspace) => ({
    ...keyspace,
    shards: keyspace.shards.filter(({ replicas }) => replicas.some(({ node }) => node === name)),
  }));

const columnsOf = (overview: Overview): Column<Node>[] => [
  { header: "State", cell: ({ state }) => <Badge tone={TONES[state]}>{state}</Badge> },
  { header: "Membership", cell: ({ membership }) => membership },
  { header: "Leads", cell: ({ name }) => ledBy(overview, name) },
  { header: "Redis address", cell: ({ resp }) => <code>{resp}</code> },
  {
    header: "Replicas",
    end: true,
    cell: ({ name }) => formatCount(heldBy(overview, name).flatMap(({ shards }) => shards).length),
  },
  {
    header: "Uptime",
    end: true,
    cell: ({ report }) => report && formatDuration(Math.ceil(report.uptimeMilliseconds / 1000) * 1000),
  },
  {
    header: "Loop lag",
    end: true,
    cell: ({ report }) => report && `${report.loopLagMilliseconds.toFixed(1)} ms`,
  },
];

export function Nodes({ overview }: { readonly overview: Overview }): ReactNode {
  return (
    <Card title="Nodes">
      <Table
        label="Nodes"
        rows={overview.nodes}
        rowKey={({ name }) => name}
        columns={[{ header: "Node", cell: ({ name }) => <NodeLink name={name} /> }, ...columnsOf(overview)]}
      />
    </Card>
  );
}

export function NodeDetail({
  overview,
  node,
}: {
  readonly overview: Overview;
  readonly node: Node;
}): ReactNode {
  const { name, http, peer, zone, report } = node;
  const { dev } = useSession();
  return (
    <>
      <Card>
        <Facts
          items={{
            ...Object.fromEntries(columnsOf(overview).map(({ header, cell }) => [header, cell(node)])),
            "HTTP address": <code>{http}</code>,
            "Peer address": <code>{peer}</code>,
            Zone: zone,
            Version: report?.version,
            Log: report && formatBytes(report.logBytes),
          }}
        />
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
