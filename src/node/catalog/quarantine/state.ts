/**
 * The catalog's part in quarantine: the cases, and the fate of a quarantined write that is already in a log.
 *
 * A *hold* stops the replicas of a shard before such a write. Each replica *promises* not to apply it, until
 * the catalog records a *decision*: `skip` or `run`.
 *
 * - Q1. A replica that has promised does not apply the held entry before the decision, even after a
 *   restart.
 * - Q2. `skip` is decided only when every replica has promised, and is final. So either no state shows the
 *   write, or all do. That includes read replicas, which show their state and may be promoted.
 * - Q3. Unless an operator asks, every promise must be `untouched`. So no acknowledged write is dropped.
 * - Q4. A read replica need not promise if every promise says that it was never sent the entry. No replica feeds
 *   it then until it has promised late, which it does once it has saved the decision `skip`.
 */
import type { Case, Finding, Fingerprint, QuarantineOrder } from "../../../api/quarantine.ts";
import type { GroupId, NodeId } from "../../../core/ids.ts";
import type { LogIndex, Millis } from "../../../core/replication/machine.ts";
import { release, withFinding } from "./cases.ts";

/** What quarantine reads of the catalog, which stores the state. */
export interface CatalogView {
  readonly nodes: readonly { readonly id: NodeId; readonly name: string }[];
  readonly nextNode: number;
  readonly groups: readonly {
    readonly id: GroupId;
    readonly keyspace: string;
    readonly shard: number;
    readonly replicas: readonly NodeId[];
    readonly settled: readonly NodeId[];
    readonly readers?: readonly NodeId[];
  }[];
  readonly nextGroup: number;
  readonly quarantine?: QuarantineState;
}

/** A write at its place in a log. */
export interface LoggedWrite {
  readonly group: GroupId;
  readonly index: LogIndex;
  /** The batch's time and seed: an index alone may be used again after a primary has lost writes. */
  readonly stamp: string;
  /** The node whose log it is: in merging keyspaces each replica has its own. */
  readonly owner: NodeId | null;
  readonly fingerprint: Fingerprint;
}

export interface HoldPromise {
  readonly node: NodeId;
  /** The replica knows that none of its processes has ever completed the entry. */
  readonly untouched: boolean;
  /** The read replicas to which it has never sent the entry. Absent if none. */
  readonly unfed?: readonly NodeId[];
}

export interface Hold extends LoggedWrite {
  /** Incremented when the write crashes a process again after the decision `run`. */
  readonly round: number;
  /** The replicas when it was opened: one that has left since may have acknowledged the write. */
  readonly replicas: readonly NodeId[];
  /** The promises so far. This key and the next are stored in the catalog, so their names are fixed. */
  readonly pledges: readonly HoldPromise[];
  /** The decision; null while the shard waits. */
  readonly ruling: "skip" | "run" | null;
}

export interface QuarantineState {
  /** Counts its changes. */
  readonly version: number;
  readonly cases: readonly Case[];
  /** Kept as long as their shard, whose log may be replayed at any time. */
  readonly holds: readonly Hold[];
}

export const EMPTY_QUARANTINE: QuarantineState = { version: 0, cases: [], holds: [] };

/** Beyond this many holds, writes are skipped only on an operator's request. */
const MAX_HOLDS = 1000;

/** A node's report of what it observed. Any node may submit it, any number of times. */
export type QuarantineReport =
  | Finding
  | {
      readonly type: "quarantine-pledge";
      readonly write: LoggedWrite;
      readonly round: number;
      readonly pledge: HoldPromise;
    }
  /** A replica has applied it. */
  | { readonly type: "quarantine-applied"; readonly write: LoggedWrite };

export type QuarantineCommand =
  | QuarantineReport
  | QuarantineOrder
  /** Removes the cases that have ended by this wall-clock time, since each names a key. */
  | { readonly type: "quarantine-forget"; readonly until: Millis };

export const holdOf = ({ holds }: QuarantineState, write: LoggedWrite): Hold | undefined =>
  holds.find(
    ({ group, index, stamp, owner, fingerprint }) =>
      index === write.index &&
      group === write.group &&
      stamp === write.stamp &&
      owner === write.owner &&
      fingerprint === write.fingerprint,
  );

function replicasOf({ groups }: CatalogView, { group, owner }: LoggedWrite): readonly NodeId[] {
  const { replicas = [], settled = [], readers = [] } = groups.find(({ id }) => id === group) ?? {};
  return owner === null ? [...new Set([...replicas, ...settled, ...readers])] : [owner];
}

/** The read replicas from which the entry is kept, because they may not know of the hold. */
export function unfedOf({ pledges, ruling }: Hold): readonly NodeId[] {
  const named = ruling === "run" ? [] : (pledges[0]?.unfed ?? []);
  return named.filter((node) => pledges.every(({ unfed }) => unfed?.includes(node)));
}

/** Like `unfedOf`, for all holds of the group. */
export const unfedIn = ({ holds }: QuarantineState, group: GroupId): readonly NodeId[] =>
  holds.flatMap((hold) => (hold.group === group ? unfedOf(hold) : []));

/** Those of the nodes whose promise is needed. A reader that is being promoted is fed in any case. */
function neededAmong({ groups }: CatalogView, hold: Hold, nodes: readonly NodeId[]): readonly NodeId[] {
  const { replicas = [], settled = [] } = groups.find(({ id }) => id === hold.group) ?? {};
  const unfed = unfedOf(hold);
  return nodes.filter((node) => !unfed.includes(node) || replicas.includes(node) || settled.includes(node));
}

/** Its keyspace was dropped, or the node that had the log is gone. An outdated catalog errs towards no. */
export const isObsolete = (
  { groups, nextGroup, nodes, nextNode }: CatalogView,
  { group, owner }: LoggedWrite,
): boolean =>
  (group < nextGroup && !groups.some(({ id }) => id === group)) ||
  (owner !== null && owner < nextNode && !nodes.some(({ id }) => id === owner));

/** The names of the replicas that have not promised. */
export const awaitedBy = (catalog: CatalogView, hold: Hold): readonly string[] =>
  neededAmong(catalog, hold, replicasOf(catalog, hold))
    .filter((id) => !hold.pledges.some(({ node }) => node === id))
    .map((id) => catalog.nodes.find((node) => node.id === id)?.name ?? `node ${id}`);

/** Returns the same state if the report contains nothing new. */
export function withReport(
  catalog: CatalogView,
  state: QuarantineState,
  report: QuarantineReport,
): QuarantineState {
  if (!("write" in report)) {
    const cases = withFinding(state.cases, report);
    return cases === state.cases ? state : { ...state, cases };
  }
  if (isObsolete(catalog, report.write)) return state;
  const known = holdOf(state, report.write);
  let hold = known;
  if (report.type === "quarantine-pledge")
    hold = withPromise(catalog, known, report, state.holds.length < MAX_HOLDS);
  // A replica has applied it, so all must. In later rounds, running it has been tried already.
  else if (known?.ruling === null && known.round === 0) hold = { ...known, ruling: "run" };
  if (hold === known || hold === undefined) return state;
  return {
    ...state,
    holds: [...state.holds.filter((other) => other !== known && !isObsolete(catalog, other)), hold],
  };
}

function withPromise(
  catalog: CatalogView,
  known: Hold | undefined,
  { write, round, pledge }: Extract<QuarantineReport, { readonly type: "quarantine-pledge" }>,
  maySkip: boolean,
): Hold {
  const replicas = replicasOf(catalog, write);
  const isNew = known === undefined || (known.ruling === "run" && round > known.round);
  const hold: Hold = isNew ? { ...write, round, replicas, pledges: [], ruling: null } : known;
  if (hold.round !== round || hold.pledges.some(({ node }) => node === pledge.node)) return hold;
  const pledges = [...hold.pledges, pledge];
  if (hold.ruling !== null) return unfedOf(hold).includes(pledge.node) ? { ...hold, pledges } : hold;
  const isUntouched = neededAmong(catalog, { ...hold, pledges }, [...hold.replicas, ...replicas]).every(
    (id) => pledges.some(({ node, untouched }) => node === id && untouched),
  );
  return { ...hold, pledges, ruling: isUntouched && maySkip ? "skip" : null };
}

type Outcome =
  | { readonly state: QuarantineState; readonly detail: string }
  | { readonly code: "bad-request" | "contradiction"; readonly message: string };

export function changeQuarantineState(catalog: CatalogView, command: QuarantineCommand): Outcome {
  const state = catalog.quarantine ?? EMPTY_QUARANTINE;
  if (command.type === "quarantine-forget") {
    const cases = state.cases.filter(({ until }) => until > command.until);
    return { state: cases.length === state.cases.length ? state : { ...state, cases }, detail: "forgotten" };
  }
  if (command.type !== "quarantine-release" && command.type !== "quarantine-skip")
    return { state: withReport(catalog, state, command), detail: "noted" };
  const { fingerprint } = command;
  const open = state.holds.filter(
    (hold) => hold.fingerprint === fingerprint && hold.ruling === null && !isObsolete(catalog, hold),
  );
  const decided = (ruling: Hold["ruling"]): readonly Hold[] =>
    state.holds.map((hold) => (open.includes(hold) ? { ...hold, ruling } : hold));
  if (command.type === "quarantine-release") {
    const cases = release(state.cases, fingerprint);
    if (cases === state.cases && open.length === 0)
      return {
        code: "bad-request",
        message: `Nothing is quarantined as ${fingerprint} (kvorum quarantine list).`,
      };
    return { state: { ...state, cases, holds: decided("run") }, detail: `${fingerprint} is released` };
  }
  if (open.length === 0)
    return { code: "bad-request", message: `No shard waits at ${fingerprint} (kvorum quarantine list).` };
  const [message] = open.flatMap((hold) => whyNotSkip(catalog, hold) ?? []);
  if (message !== undefined) return { code: "contradiction", message };
  return { state: { ...state, holds: decided("skip") }, detail: `${fingerprint} is skipped by all replicas` };
}

function whyNotSkip(catalog: CatalogView, hold: Hold): string | null {
  const awaited = awaitedBy(catalog, hold);
  if (awaited.length > 0)
    return `${awaited.join(", ")} may have applied the write. Start or remove what is down; if all are up, the write can only be released.`;
  if (hold.owner !== null && !hold.pledges.every(({ untouched }) => untouched))
    return "Other replicas may have merged the write. Release it, or let the node join again with an empty directory.";
  return null;
}
