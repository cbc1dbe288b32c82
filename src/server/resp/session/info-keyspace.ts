/** The lines of INFO's section `keyspace`. A shard that does not answer promptly is skipped. */
import { databaseOfKeyspace } from "../../../core/keys/databases.ts";
import { listingShards } from "../../../core/placement/layout.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { onEach } from "../../../node/calls/on-each.ts";
import { ALL_DATABASES } from "../endpoint.ts";
import type { Session } from "../session.ts";
import { type Portion, portionsOf } from "./portions.ts";
import { onShard } from "../on-shards.ts";

/** Counting must not hold up the INFO that many clients wait for at connect. */
const COUNT_TIMEOUT_MS = 200;

type Lines = readonly (readonly [database: string, counts: string])[];

/** The part of a shard that belongs to another node of the cluster port counts proportionally less. */
export function describeDatabases(session: Session, done: (lines: Lines) => void): void {
  const { node, shared } = session.server;
  const portions = portionsOf(session, ALL_DATABASES);
  if (portions instanceof Failure) return done([]);
  const sums = ALL_DATABASES.map(() => ({ keys: 0, expires: 0, ttl: 0 }));
  const options = { consistency: "stale", timeout: COUNT_TIMEOUT_MS } as const;
  const ofKeys = portions.map(({ keyspace, group, share }) => (counted: (reply: Reply) => void): void => {
    onShard(node, group, ".dbsize", [], options, (count) => {
      if (typeof count === "number") sums[databaseOfKeyspace(keyspace)]!.keys += Math.round(count * share);
      counted(null);
    });
  });
  const ofExpiries = withExpiryIndex(node, portions).map(
    ({ keyspace, group, share }) =>
      (counted: (reply: Reply) => void): void => {
        shared.expiryCounts.ask(group, COUNT_TIMEOUT_MS, (report) => {
          const [count = 0, meanTtl = 0] = report ?? [];
          const sum = sums[databaseOfKeyspace(keyspace)]!;
          sum.expires += count * share;
          sum.ttl += count * share * meanTtl;
          counted(null);
        });
      },
  );
  const linesOf = ({ keys, expires, ttl }: (typeof sums)[number], database: number): Lines => {
    // The index also has the keys that are due and not freed yet.
    const live = Math.min(keys, Math.round(expires));
    const average = live === 0 ? 0 : Math.round(ttl / expires);
    return keys > 0 ? [[`db${database}`, `keys=${keys},expires=${live},avg_ttl=${average}`]] : [];
  };
  return onEach(
    [...ofKeys, ...ofExpiries],
    (count, counted) => count(counted),
    () => done(sums.flatMap(linesOf)),
  );
}

/** The shards that can count the portions' expiring keys. Where keys move, a portion lists those of several. */
function withExpiryIndex(
  node: KvorumNode,
  portions: readonly Portion[],
): readonly Pick<Portion, "keyspace" | "group" | "share">[] {
  return node.keyspaces().flatMap((keyspace) => {
    const { ordered, external } = promisesOf(keyspace.replication);
    const own = portions.filter((portion) => portion.keyspace === keyspace.name);
    if (!ordered || external === true || own.length === 0) return [];
    if (keyspace.layout === undefined) return own;
    const share = own.reduce((sum, portion) => sum + portion.share, 0) / listingShards(keyspace);
    return keyspace.shardList.map(({ group }) => ({ keyspace: keyspace.name, group, share }));
  });
}
