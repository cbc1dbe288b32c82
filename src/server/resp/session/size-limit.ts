/** Redis' `maxmemory` and `maxmemory-policy`: the size limit of the connection's keyspace, in the catalog. */
import type { KeyspaceInfo, KeyspaceLimits } from "../../../api/keyspaces.ts";
import { keyspaceOfDatabase } from "../../../core/keys/databases.ts";
import { EVICTION_POLICIES } from "../../../core/keys/eviction.ts";
import type { Reply } from "../../../core/reply.ts";
import type { SizeReport } from "../../../data/shard/eviction/commands.ts";
import { DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import { shareOf } from "../../../node/replicas/eviction/share.ts";
import { onEach } from "../../../node/calls/on-each.ts";
import { administer } from "../../security/administer.ts";
import { hasDatabase, openDatabases } from "../databases.ts";
import type { Session } from "../session.ts";
import { onShard } from "../on-shards.ts";

export type SizeLimit = Required<Pick<KeyspaceLimits, "maxBytes" | "eviction">>;

/** Asking must not hold up the INFO that many clients wait for at connect. */
const ASK_TIMEOUT_MS = 200;
const POLL_MS = 10;
/** Measuring and shrinking a large keyspace take longer, and go on after the reply. */
const MAX_WAIT_MS = 2000;

export interface Occupancy extends SizeLimit {
  /** What counts against the limit, and the sum of the shards' peaks; null without a limit. */
  readonly size: { readonly used: number; readonly peak: number } | null;
}

const nameOf = (database: number): string =>
  database === 0 ? DEFAULT_KEYSPACE : keyspaceOfDatabase(database);

const keyspaceOf = ({ server }: Session, database: number): KeyspaceInfo | undefined =>
  server.node.keyspaces().find(({ name }) => name === nameOf(database));

export function sizeLimitOf(session: Session, database: number): SizeLimit {
  const { maxBytes = 0, eviction = "noeviction" } = keyspaceOf(session, database)?.limits ?? {};
  return { maxBytes, eviction };
}

/** By shard; null for one that does not answer promptly. */
function askSizes(
  { server: { node } }: Session,
  { shardList }: KeyspaceInfo,
  done: (reports: readonly (SizeReport | null)[]) => void,
): void {
  const options = { timeout: ASK_TIMEOUT_MS, unmetered: true };
  const ask = ({ group }: (typeof shardList)[number], answered: (reply: Reply) => void): void =>
    onShard(node, group, ".size", [], options, answered);
  onEach(shardList, ask, (replies) =>
    done(replies.map((reply) => (Array.isArray(reply) ? (reply as unknown as SizeReport) : null))),
  );
}

export function askSize(session: Session, database: number, done: (occupancy: Occupancy) => void): void {
  const limit = sizeLimitOf(session, database);
  if (limit.maxBytes === 0) return done({ ...limit, size: null });
  return askSizes(session, keyspaceOf(session, database)!, (reports) => {
    const sum = (at: number): number => reports.reduce((total, report) => total + (report?.[at] ?? 0), 0);
    done({ ...limit, size: { used: sum(0), peak: sum(1) } });
  });
}

/** The bytes that count against a keyspace's limit; null without a limit, or if a shard does not answer promptly. */
export function askUsedBytes(session: Session, name: string, done: (bytes: Reply) => void): void {
  const keyspace = session.server.node.keyspaces().find((each) => each.name === name);
  if (!keyspace?.limits.maxBytes || session.access?.in(name, "read") !== true) return done(null);
  return askSizes(session, keyspace, (reports) =>
    done(reports.includes(null) ? null : reports.reduce((sum, report) => sum + report![0], 0)),
  );
}

/** Calls back with the reason for a refusal, or with null once the shards keep the new limit. */
export function changeSizeLimit(
  session: Session,
  database: number,
  change: Partial<SizeLimit>,
  done: (problem: string | null) => void,
): void {
  const { server, access, address } = session;
  const { node, security } = server;
  const request = { type: "keyspace-alter", name: nameOf(database), limits: change } as const;
  const alter = async (): Promise<void> => {
    const result = await administer(node, security, { access, address, endpoint: "resp" }, request);
    if (result.ok) whenKept(session, database, change, performance.now() + MAX_WAIT_MS, () => done(null));
    else done(result.message);
  };
  if (hasDatabase(node, database)) return void alter();
  return openDatabases(node, { databases: [database], creates: true }, (failure) =>
    failure === null ? void alter() : done(failure.message),
  );
}

function whenKept(
  session: Session,
  database: number,
  change: Partial<SizeLimit>,
  deadline: number,
  done: () => void,
): void {
  const later = (): void =>
    void setTimeout(() => whenKept(session, database, change, deadline, done), POLL_MS);
  const { maxBytes, eviction } = sizeLimitOf(session, database);
  const keyspace = keyspaceOf(session, database);
  const isKnown = (change.maxBytes ?? maxBytes) === maxBytes && (change.eviction ?? eviction) === eviction;
  if (keyspace === undefined || performance.now() > deadline) done();
  else if (!isKnown) later();
  else
    askSizes(session, keyspace, (reports) =>
      reports.every((report, shard) => keeps(keyspace, shard, report)) ? done() : later(),
    );
}

function keeps(keyspace: KeyspaceInfo, shard: number, report: SizeReport | null): boolean {
  if (report === null) return false;
  const [, , limit, policy, isSettled] = report;
  const { eviction = "noeviction" } = keyspace.limits;
  const share = shareOf(keyspace, shard);
  return limit === share && EVICTION_POLICIES[policy] === eviction && isSettled === 1;
}
