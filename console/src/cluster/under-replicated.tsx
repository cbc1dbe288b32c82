/** Under-replicated shards, grouped by the replicas that they lack. */
import type { ReactNode } from "react";
import { alike } from "../../../src/node/report/phrases.ts";
import { Badge, Card, formatCount, plural, Table, useFirst } from "../ui/index.ts";
import { holdersOf } from "./copies.ts";
import {
  HEALTH_TONES,
  isSystem,
  type Keyspace,
  keyspaceHref,
  NodeLink,
  type Overview,
  type Shard,
} from "./overview.tsx";

const NAMED_KEYSPACES = 8;

interface Short {
  readonly keyspace: Keyspace;
  readonly shard: Shard;
  readonly current: number;
  readonly wanted: number;
  readonly lacking: readonly { readonly node: string; readonly why: string }[];
}

function whyLacking({ role, lag }: Shard["replicas"][number]): string {
  if (role === "unreachable" || role === "catching up") return role;
  return lag ? "behind" : "stopped";
}

export const underReplicated = ({ keyspaces }: Overview): Short[] =>
  keyspaces.flatMap((keyspace) =>
    keyspace.shards.flatMap((shard) => {
      const holders = holdersOf(shard);
      const lacking = holders
        .filter(({ current }) => !current)
        .map((each) => ({ node: each.node, why: whyLacking(each) }));
      if (lacking.length === 0 && shard.missing === 0) return [];
      // A learner is a copy that is being made, so it is among the missing ones.
      const copies = holders.filter(({ role }) => role !== "learner" || shard.missing === 0);
      const current = copies.filter((each) => each.current).length;
      return { keyspace, shard, current, wanted: copies.length + shard.missing, lacking };
    }),
  );

const kindOf = ({ shard, current, wanted, lacking }: Short): string =>
  JSON.stringify([shard.health, shard.missing, current, wanted, lacking]);
const isDown = ({ shard }: Short): number => Number(shard.health === "unavailable");

export function UnderReplicated({ overview }: { readonly overview: Overview }): ReactNode {
  const worstFirst = alike(underReplicated(overview), kindOf).sort(
    ([a], [b]) => isDown(b) - isDown(a) || a.current - b.current,
  );
  const [rows, more] = useFirst(worstFirst, 5, "rows");
  if (rows.length === 0) return null;
  return (
    <Card title="Under-replicated shards">
      <Table
        label="Under-replicated shards"
        rows={rows}
        rowKey={([first]) => kindOf(first)}
        columns={[
          {
            header: "Shards",
            cell: (same) => <span className="cluster-whole">{plural(same.length, "shard")}</span>,
          },
          {
            header: "State",
            cell: ([{ shard }]) => <Badge tone={HEALTH_TONES[shard.health]}>{shard.health}</Badge>,
          },
          { header: "Current replicas", cell: ([first]) => `${first.current} of ${first.wanted}` },
          {
            header: "Lacking",
            cell: ([{ lacking, shard }]) => (
              <>
                {lacking.map(({ node, why }) => (
                  <div key={node} className="cluster-whole">
                    <NodeLink name={node} /> {why}
                  </div>
                ))}
                {shard.missing > 0 && (
                  <div className="cluster-whole">{plural(shard.missing, "more replica")}</div>
                )}
              </>
            ),
          },
          { header: "Keyspaces", cell: (same) => <KeyspaceLinks shards={same} /> },
        ]}
      />
      {more}
    </Card>
  );
}

function KeyspaceLinks({ shards }: { readonly shards: readonly Short[] }): ReactNode {
  const keyspaces = alike(shards, ({ keyspace }) => keyspace.name).sort((a, b) => b.length - a.length);
  return (
    <span>
      {keyspaces.slice(0, NAMED_KEYSPACES).map(([{ keyspace }], index) => (
        <span key={keyspace.name}>
          {index > 0 && ", "}
          <a href={keyspaceHref(keyspace)}>{isSystem(keyspace) ? "system group" : keyspace.name}</a>
        </span>
      ))}
      {keyspaces.length > NAMED_KEYSPACES && (
        <span className="muted"> and {formatCount(keyspaces.length - NAMED_KEYSPACES)} more</span>
      )}
    </span>
  );
}
