/** `kvorum keyspace promote`: shards that have lost their current replicas go on from the best one left. */
import type { ReplicaStatus } from "../../../api/status.ts";
import { type Outage, outagesOf } from "../../../node/report/availability.ts";
import type { ClusterView, ShardView } from "../../../node/report/cluster-view.ts";
import { startingHolders } from "../../../node/report/in-sync.ts";
import { listOf } from "../../../node/report/phrases.ts";
import { storesData } from "../../../node/report/redundancy.ts";
import type { CliContext } from "../../shared/context.ts";
import { CliError, usage } from "../../shared/failure.ts";
import { clusterView } from "../../shared/remote/cluster-status.ts";
import { administer } from "../../shared/remote/http-client.ts";
import { okLine } from "../../shared/text/output.ts";
import { wrap } from "../../shared/text/wrap.ts";

interface Candidate {
  readonly node: string;
  readonly replica: ReplicaStatus;
}

/** By the term of the last entry, then by the length of the log, as in a takeover. */
export function bestReplica({ nodes }: ClusterView, { group }: ShardView): Candidate {
  const candidates = nodes.flatMap(({ info, status }) =>
    (status?.replicas ?? [])
      .filter((replica) => replica.group === group && replica.failed === null)
      .map((replica) => ({ node: info.name, replica })),
  );
  return candidates.sort(
    ({ replica: a }, { replica: b }) => (b.lastTerm ?? 0) - (a.lastTerm ?? 0) || b.lastIndex - a.lastIndex,
  )[0]!;
}

/** A read replica counts for no outage, but a shard under views can go on from it. */
const needsPromotion = ({ inSync, readers = [] }: ShardView, outage: Outage | undefined): boolean =>
  outage === "no-current-replica" ||
  (outage === "no-replica" && inSync !== undefined && readers.some(({ role }) => role === "reader"));

function lossText({ keyspace, shard }: ShardView, { node, replica }: Candidate): string {
  return replica.lastIndex === 0
    ? `${keyspace}/${shard}: the best replica left, at ${node}, is empty. All keys of the shard are lost.`
    : `${keyspace}/${shard}: the best replica left is at ${node}, and ends with log entry ${replica.lastIndex}. ` +
        `Writes that were acknowledged after that entry, without ${node}, are lost.`;
}

/** Where a shard goes on, and what that loses. */
interface Choice {
  readonly shard: ShardView;
  readonly node: string;
  readonly loss: string;
}

function choiceUnderViews(view: ClusterView, shard: ShardView): Choice {
  const best = bestReplica(view, shard);
  return { shard, node: best.node, loss: lossText(shard, best) };
}

/** Unfinished copies of a merging shard are merged later, whichever node is chosen. The longest serves first. */
export function choiceForOrphan({ nodes }: ClusterView, shard: ShardView): Choice {
  const title = `${shard.keyspace}/${shard.shard}`;
  // A node counts as lost for some seconds after its return. If it was removed, a promotion would expel it.
  const returned = nodes.filter(
    ({ info, status }) =>
      info.lost === true &&
      status?.id === info.id &&
      (shard.replicas.some(({ node }) => node === info.name) ||
        status.replicas.some(({ group }) => group === shard.group)),
  );
  if (returned.length > 0)
    throw new CliError(
      `nothing was changed: the data of ${title} may be at ${listOf(returned.map(({ info }) => info.name))}, up again`,
      "The shard goes on by itself 10 s after that node has rejoined. If it cannot rejoin, stop it and promote again.",
    );
  const answers = nodes.flatMap(({ info, status }) => {
    if (status === null) return [];
    const replica = status.replicas.find(({ group }) => group === shard.group);
    const { regions } = status.keyspaces.find(({ name }) => name === shard.keyspace) ?? {};
    const mayHold = storesData(info) && info.lost !== true && (regions?.includes(info.region ?? "") ?? true);
    return replica?.failed ? [] : { node: info.name, mayHold, entries: replica?.lastIndex ?? -1 };
  });
  const [best] = answers.filter(({ mayHold }) => mayHold).sort((a, b) => b.entries - a.entries);
  if (best === undefined)
    throw new CliError(`no working node may hold ${title}`, "Add one in the keyspace's regions.");
  const partial = answers.filter(({ entries }) => entries > 0).map(({ node }) => node);
  const loss =
    partial.length === 0
      ? `${title}: no node that is up has any of its data. It starts empty at ${best.node}: all its keys are lost`
      : `${title}: only an unfinished copy is left, at ${listOf(partial)}. Whatever had not reached it is lost`;
  return {
    shard,
    node: best.node,
    loss: `${loss}. A lost node adds its data if it returns, unless it was removed.`,
  };
}

/** `only`: the number of one shard; otherwise all of the keyspace that need it. */
export async function promote(
  { stdout, style }: CliContext,
  urls: readonly string[],
  name: string,
  only: number | undefined,
  isConfirmed: boolean,
): Promise<void> {
  const view = await clusterView(urls);
  const outages = outagesOf(view);
  const plans = view.shards
    .filter(({ keyspace, shard }) => keyspace === name && (only ?? shard) === shard)
    .filter((shard) => shard.orphaned === true || needsPromotion(shard, outages.get(shard.group)))
    .map((shard) => (shard.merging ? choiceForOrphan(view, shard) : choiceUnderViews(view, shard)));
  if (plans.length === 0)
    throw new CliError(
      `there is nothing to promote in ${only === undefined ? name : `${name}/${only}`}`,
      view.shards.some(({ keyspace, merging }) => keyspace === name && merging)
        ? "That is for shards whose complete copies are all on lost nodes. A node that is down counts as lost soon after kvorum node remove."
        : "That is for shards that have lost the replicas with their latest writes, and have another one: see kvorum doctor.",
    );
  const starting = plans.flatMap(({ shard }) => (shard.merging ? [] : startingHolders(view, [shard])));
  if (starting.length > 0)
    throw new CliError(
      `nothing was changed: the latest writes may be at ${listOf([...new Set(starting)])}, still starting`,
      "Wait for that. If a node never finishes starting, stop it and promote again.",
    );
  for (const { loss } of plans) stdout.write(`${wrap(loss, 100).join("\n")}\n`);
  if (!isConfirmed)
    throw usage(
      "this may lose acknowledged writes, and nothing was changed",
      "Start every node that still has its data first. Then add --yes.",
    );
  for (const { shard, node } of plans) {
    const detail = await administer(view.askedUrl, {
      type: "shard-promote",
      name,
      shard: shard.shard,
      node,
    });
    stdout.write(okLine(style, detail));
  }
}
