/** The cluster's keyspaces with their shard maps, and the detail of one keyspace. */
import type { ReactNode } from "react";
import { useApi } from "../api/index.ts";
import { Badge, Card, Empty, Facts, formatCount, Loaded, plural, useFirst } from "../ui/index.ts";
import { Changes } from "./changes.tsx";
import {
  colorsOf,
  HEALTH_TONES,
  isSystem,
  type Keyspace,
  keyspaceHref,
  type Overview,
  shardHref,
} from "./overview.tsx";
import { ScaleButton } from "../data/scale.tsx";
import { ShardTable } from "./shards.tsx";

/** More shards than this are drawn as small squares without names. */
const MAX_TILES = 24;

interface Props {
  readonly overview: Overview;
  readonly keyspace: Keyspace;
}

export function Keyspaces({ overview }: Pick<Props, "overview">): ReactNode {
  const systemLast = overview.keyspaces.toSorted((a, b) => Number(isSystem(a)) - Number(isSystem(b)));
  const [keyspaces, more] = useFirst(systemLast, 12, "keyspaces");
  return (
    <Card title="Shards and their leaders">
      {keyspaces.length === 0 && (
        <Empty title="No keyspaces">There are none yet, or your roles cover none.</Empty>
      )}
      {keyspaces.map((keyspace) => (
        <div key={keyspace.name} className="cluster-keyspace">
          <div className="row">
            <h3>
              <a href={keyspaceHref(keyspace)}>{isSystem(keyspace) ? "System group" : keyspace.name}</a>
            </h3>
            <Summary keyspace={keyspace} />
          </div>
          <ShardMap overview={overview} keyspace={keyspace} />
        </div>
      ))}
      {more}
    </Card>
  );
}

function Summary({ keyspace: { replication, shards, hasLeaders } }: Pick<Props, "keyspace">): ReactNode {
  const retired = shards.filter((shard) => shard.retired).length;
  return (
    <>
      <span className="muted">
        {replication} · {plural(shards.length - retired, "shard")}
        {retired > 0 && ` and ${formatCount(retired)} retired`}
        {!hasLeaders && " · needs no leaders"}
      </span>
      {(["unavailable", "degraded"] as const).map((health) => {
        const count = shards.filter((shard) => shard.health === health).length;
        return (
          count > 0 && (
            <Badge key={health} tone={HEALTH_TONES[health]}>
              {formatCount(count)} {health}
            </Badge>
          )
        );
      })}
    </>
  );
}

/**
 * Shards coloured by leader. A dense map's squares are for the mouse only; the shard table has the same
 * links.
 */
function ShardMap({ overview, keyspace: { name, shards, hasLeaders } }: Props): ReactNode {
  const colors = colorsOf(overview);
  const isDense = shards.length > MAX_TILES;
  return (
    <>
      <div className="cluster-map" data-dense={isDense} aria-hidden={isDense}>
        {shards.map((shard) => (
          <a
            key={shard.group}
            href={shardHref(shard)}
            tabIndex={isDense ? -1 : undefined}
            data-node={colors.get(shard.leader ?? "")}
            data-health={shard.health}
            title={`Shard ${shard.shard} of ${name}${shard.retired ? " (retired)" : ""}: ${shard.health}${shard.leader === null ? "" : `, led by ${shard.leader}`}`}
          >
            {!isDense && (
              <>
                {shard.shard}{" "}
                {hasLeaders && (
                  <strong className={shard.leader === null ? undefined : "cluster-node"}>
                    {shard.leader ?? "none"}
                  </strong>
                )}
              </>
            )}
          </a>
        ))}
      </div>
      {isDense && hasLeaders && (
        <p className="cluster-legend">
          {[...colors].map(([node, color]) => (
            <span key={node} className="cluster-node" data-node={color}>
              {node} leads {formatCount(shards.filter(({ leader }) => leader === node).length)}
            </span>
          ))}
        </p>
      )}
    </>
  );
}

export function KeyspaceDetail({ overview, keyspace }: Props): ReactNode {
  const explanation = useApi(
    "GET /v1/keyspaces/{keyspace}/explain",
    { params: { keyspace: keyspace.name } },
    { everyMs: 5000 },
  );
  const settings = useApi("GET /v1/keyspaces", {}, { everyMs: 5000 }).data?.find(
    ({ name }) => name === keyspace.name,
  );
  return (
    <>
      <Changes changes={overview.changes.filter((change) => change.keyspace === keyspace.name)} />
      <Card>
        <div className="row">
          <Summary keyspace={keyspace} />
          {settings && <ScaleButton keyspace={settings} />}
        </div>
        <ShardMap overview={overview} keyspace={keyspace} />
      </Card>
      <ShardTable keyspaces={[keyspace]} />
      <Card title="Guarantees">
        <Loaded query={explanation}>
          {(said) => (
            <div className="cluster-guarantees">
              <Facts
                items={{
                  Protocol: said.summary,
                  Writes: said.acknowledged.text,
                  Reads: said.reads.text,
                  Failures: said.survives.text,
                  Failover: said.failover.text,
                  Conflicts: said.conflicts.text,
                  Quorum: said.quorum?.text,
                  Ranges: said.ranges?.text,
                  Size: said.size?.text,
                  Risk: said.risk?.text,
                  Staleness: said.staleness?.text,
                }}
              />
            </div>
          )}
        </Loaded>
      </Card>
    </>
  );
}
