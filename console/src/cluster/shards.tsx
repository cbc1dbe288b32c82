/** The table of shards, and the detail of one shard. */
import { type ReactNode, useState } from "react";
import { useApi } from "../api/index.ts";
import {
  ActionButton,
  Badge,
  Card,
  Checkbox,
  type Column,
  Empty,
  Facts,
  Field,
  formatCount,
  href,
  Loaded,
  Table,
  useFirst,
} from "../ui/index.ts";
import { holdersOf, lagOf, standInsOf } from "./copies.ts";
import { HEALTH_TONES, isSystem, type Keyspace, NodeLink, type Shard, shardHref } from "./overview.tsx";

interface Props {
  readonly keyspace: Keyspace;
  readonly shard: Shard;
}

const EXPLAIN_EVERY_MS = 5000;

const PLACEMENTS: Readonly<Record<string, string>> = {
  spread: "The cluster spreads replicas over zones and regions, and over nodes by their weights.",
  range:
    "The cluster spreads replicas over zones, regions and nodes. Ranges of keys move between shards by size and load.",
  ring: "Consistent hashing chose these nodes: they follow the shard on the ring.",
  rendezvous: "Rendezvous hashing chose these nodes: they score highest for the shard.",
};

const nameOf = ({ keyspace, shard }: Props): string => `${keyspace.name}/${shard.shard}`;

const FACTS: readonly Column<Props>[] = [
  { header: "State", cell: ({ shard }) => <Badge tone={HEALTH_TONES[shard.health]}>{shard.health}</Badge> },
  {
    header: "Leader",
    cell: ({ keyspace, shard: { leader } }) =>
      leader !== null ? <NodeLink name={leader} /> : keyspace.hasLeaders ? "none" : "not needed",
  },
  {
    header: "Replicas",
    cell: ({ shard }) =>
      holdersOf(shard)
        .map(({ node, role }) => (role === "unreachable" ? `${node} (${role})` : node))
        .join(", "),
  },
  { header: "Term", end: true, cell: ({ shard }) => shard.term },
  {
    header: "Commit index",
    end: true,
    cell: ({ shard: { commitIndex } }) => commitIndex && formatCount(commitIndex),
  },
  { header: "Lag", end: true, cell: ({ shard }) => lagOf(shard) },
];

export function ShardTable({ keyspaces }: { readonly keyspaces: readonly Keyspace[] }): ReactNode {
  const [filter, setFilter] = useState("");
  const [onlyTroubled, setOnlyTroubled] = useState(false);
  const wanted = filter.trim().toLowerCase();
  const matching = keyspaces
    .flatMap((keyspace) => keyspace.shards.map((shard) => ({ keyspace, shard })))
    .filter((row) => nameOf(row).includes(wanted) || row.shard.leader?.toLowerCase() === wanted)
    .filter(({ shard }) => !onlyTroubled || shard.health !== "healthy");
  const [rows, more] = useFirst(matching, 16, "shards");
  return (
    <Card
      title="Shards"
      actions={
        <>
          <Checkbox isSelected={onlyTroubled} onChange={setOnlyTroubled}>
            Only with problems
          </Checkbox>
          <Field
            label="Shard or leader"
            placeholder="Shard or leader"
            hideLabel
            value={filter}
            onChange={setFilter}
          />
        </>
      }
    >
      <Table
        label="Shards"
        rows={rows}
        rowKey={({ shard }) => shard.group}
        empty={<Empty title="No shard matches" />}
        columns={[
          { header: "Shard", cell: (row) => <a href={shardHref(row.shard)}>{nameOf(row)}</a> },
          ...FACTS,
        ]}
      />
      {more}
    </Card>
  );
}

export function ShardDetail(props: Props): ReactNode {
  const { keyspace, shard } = props;
  const standIns = standInsOf(shard);
  const handOver: Column<Shard["replicas"][number]> = {
    header: "Leadership",
    end: true,
    cell: ({ node, role }) =>
      node !== shard.leader && (
        <ActionButton
          small
          need={{ role: "admin" }}
          isDisabled={role === "unreachable" || shard.leader === null}
          done={`The leadership has moved to ${node}.`}
          run={(send) =>
            send("POST /v1/admin", { body: { type: "transfer-leader", group: shard.group, to: node } })
          }
        >
          Move to {node}
        </ActionButton>
      ),
  };
  return (
    <>
      <Card>
        <Facts
          items={{
            ...Object.fromEntries(FACTS.map(({ header, cell }) => [header, cell(props)])),
            Protocol: keyspace.replication,
            Group: shard.group,
            Keyspace: isSystem(keyspace) ? null : (
              <a href={href(["cluster"], { keyspace: keyspace.name })}>{keyspace.name}</a>
            ),
          }}
        />
      </Card>
      <Card title={`Why ${shard.leader ?? "nobody"} leads`}>
        {isSystem(keyspace) ? (
          <p>
            The system group holds the catalog of nodes, keyspaces and users. It takes a majority of its
            replicas to elect a leader.
          </p>
        ) : (
          <Reason key={shard.leader} {...props} />
        )}
      </Card>
      <Card title="Replicas" description={PLACEMENTS[keyspace.placement ?? ""]}>
        <Table
          label="Replicas"
          rows={holdersOf(shard)}
          rowKey={({ node }) => node}
          columns={[
            { header: "Node", cell: ({ node }) => <NodeLink name={node} /> },
            { header: "Role", cell: ({ role }) => role },
            ...(keyspace.hasLeaders ? [BEHIND, handOver] : []),
          ]}
        />
      </Card>
      {standIns.length > 0 && (
        <Card
          title="Stand-ins"
          description="A stand-in is no replica. It keeps writes that a replica has missed, called hints, until it can hand them over."
        >
          {standIns.map((node) => (
            <div key={node}>
              <NodeLink name={node} />
            </div>
          ))}
        </Card>
      )}
    </>
  );
}

const BEHIND: Column<Shard["replicas"][number]> = {
  header: "Entries behind",
  end: true,
  cell: ({ lag }) => lag && formatCount(lag),
};

function Reason({ keyspace, shard }: Props): ReactNode {
  const explanation = useApi(
    "GET /v1/keyspaces/{keyspace}/explain",
    { params: { keyspace: keyspace.name } },
    { everyMs: EXPLAIN_EVERY_MS },
  );
  return (
    <Loaded query={explanation}>
      {({ leaders, summary, failover }) => (
        <>
          <p>{leaders?.find(({ group }) => group === shard.group)?.text ?? summary}</p>
          <p className="muted">{failover.text}</p>
        </>
      )}
    </Loaded>
  );
}
