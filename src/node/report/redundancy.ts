/**
 * Health findings about keyspaces that have fewer copies than they want or should, or have them in the wrong places.
 */
import type { KeyspaceProgress, Shortfall } from "../../api/plan.ts";
import type { NodeInfo } from "../../api/status.ts";
import { plural } from "../../core/text/plural.ts";
import type { ClusterView, ShardView } from "./cluster-view.ts";
import type { Finding } from "./in-sync.ts";
import type { ProblemCode } from "./problem-codes.ts";

/** The codes that `kvorum doctor --ignore` takes. */
const CODES: Readonly<Record<Shortfall["problem"], ProblemCode>> = {
  replicas: "replicas-missing",
  "single-copy": "one-replica",
  survives: "survival-unmet",
  "leader-region": "leader-region-unmet",
  "read-replicas": "read-replicas-missing",
  room: "no-room-for-replicas",
  stuck: "shards-stuck",
};

export const storesData = ({ mesh, leaving }: NodeInfo): boolean => mesh !== "proxy" && leaving !== true;

/** A single node has one copy of everything. That is how development begins, so it is no fault. */
export const isSingleNode = ({ nodes }: ClusterView): boolean =>
  nodes.filter(({ info }) => storesData(info)).length === 1;

/** The shortfalls that an operator should hear of. */
export function shortfallsOf(shortfalls: readonly Shortfall[], isSingle: boolean): readonly Shortfall[] {
  return shortfalls.filter(
    ({ problem }) => !isSingle || (problem !== "replicas" && problem !== "single-copy"),
  );
}

export function* redundancyFindings(view: ClusterView): Iterable<Finding & { readonly keyspace: string }> {
  if (view.placement === undefined) return;
  const isSingle = isSingleNode(view);
  const shortfalls = shortfallsOf(view.placement.shortfalls, isSingle);
  for (const { keyspace, problem, text, advice } of shortfalls)
    yield { keyspace, code: CODES[problem], text, advice };
  if (isSingle) return;
  const hasThirdNode = view.nodes.filter(({ info }) => storesData(info)).length >= 3;
  for (const progress of view.placement.keyspaces) {
    const { keyspace, wanted, underReplicated, unsettled } = progress;
    if (wanted === 2 && hasThirdNode && needsBoth(view.shards.find((shard) => shard.keyspace === keyspace)))
      yield {
        keyspace,
        code: "two-replicas",
        text: `${keyspace} has two replicas, and stops when either is down`,
        advice: `Run \`kvorum keyspace alter ${keyspace} --replicas 3\`.`,
      };
    const lacksRoom = shortfalls.some((each) => each.keyspace === keyspace && each.problem === "room");
    // Without a move, the cause is a shortfall or an absent replica, which have findings of their own.
    if (underReplicated > 0 && unsettled > 0 && !lacksRoom)
      yield { keyspace, ...fewerCopies(progress, BEING_MADE) };
  }
}

/**
 * For a cluster without other findings, which is still not healthy while copies are missing: a replica under
 * views may be catching up, and a keyspace gets no copies while it migrates.
 */
export function unexplainedShortages(view: ClusterView): Finding[] {
  if (view.placement === undefined || isSingleNode(view)) return [];
  const advice =
    "Stop no node until it has them. `kvorum status` shows the copying or migration that it waits for.";
  return view.placement.keyspaces
    .filter(({ underReplicated }) => underReplicated > 0)
    .map((progress) => fewerCopies(progress, advice));
}

const BEING_MADE =
  "Copies are being made: stop no node meanwhile. `kvorum status --wait` shows the progress.";

const fewerCopies = (
  { keyspace, wanted, copies, underReplicated }: KeyspaceProgress,
  advice: string,
): Finding => ({
  code: "under-replicated",
  text:
    `${plural(underReplicated, "shard")} of ${keyspace} ${underReplicated === 1 ? "has" : "have"} fewer ` +
    `than the ${wanted} copies that it wants (the fewest: ${copies})`,
  advice,
});

/** Whether a shard of two replicas takes no writes without one of them. */
function needsBoth(shard: ShardView | undefined): boolean {
  return shard !== undefined && !shard.merging && (shard.inSync?.minimum ?? 2) === 2;
}

/**
 * By group: how many copies a shard lacks of those that its keyspace wants. Where several nodes could hold
 * one, it should have two at least. A replica that is merely down counts as a copy.
 */
export function missingCopies(view: ClusterView): ReadonlyMap<number, number> {
  const missing = new Map<number, number>();
  if (view.placement === undefined || isSingleNode(view)) return missing;
  const targets = new Map(view.placement.keyspaces.map(({ keyspace, wanted }) => [keyspace, wanted]));
  for (const { keyspace, problem } of view.placement.shortfalls)
    if (problem === "single-copy") targets.set(keyspace, 2);
  for (const { group, keyspace, replicas, standby = [] } of view.shards) {
    const wanted = targets.get(keyspace);
    if (wanted === undefined) continue;
    const copies = replicas.filter(({ node, votes, role }) =>
      standby.includes(node) ? role !== "catching up" : votes && role !== "stand-in",
    ).length;
    if (copies < wanted) missing.set(group, wanted - copies);
  }
  return missing;
}
