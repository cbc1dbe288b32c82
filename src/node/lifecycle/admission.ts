/** How a member answers a node that wants to join, or to give up its damaged directory and join again. */
import { formatAddress } from "../../io/transport/address.ts";
import { type JoinDecision, refusalFor, type TellHoldings } from "../cluster/formation.ts";
import { holdingsFor } from "../cluster/holdings.ts";
import { missingStep } from "../cluster/safeguards.ts";
import type { NodeState } from "../running/node-state.ts";
import type { Running } from "../running/running.ts";

/** Decides whether a node may join. The name of a running node is refused. */
export function decideJoin(
  running: Running,
  ...[{ name, instance, addresses }, answer]: Parameters<JoinDecision>
): void {
  const { nodes, users } = running.context.table().catalog;
  // A join that came before the founding entry would take a founder's id.
  if (nodes.length === 0)
    return answer({ ok: false, reason: `${running.identity.name} is not ready itself` });
  const namesake = nodes.find((node) => node.name === name);
  if (namesake !== undefined && namesake.instance !== instance && running.context.isUp(namesake.id)) {
    const reason = `a node ${name} runs already, at ${formatAddress(namesake.peer)}: stop it, or choose another name`;
    answer({ ok: false, reason });
    return;
  }
  const missing = missingStep(running.context.options.safeguards, {
    id: running.identity.cluster,
    members: [...nodes, { name }],
    hasUsers: users.length > 0,
  });
  if (missing !== null) return answer(refusalFor(missing));
  running.administration.change({ type: "node-join", name, instance, addresses }, (result) => {
    if (!result.ok || result.node === undefined) {
      answer({ ok: false, reason: result.ok ? "no node id was given" : result.message });
      return;
    }
    const { nodes } = running.context.table().catalog;
    const members = nodes.length > 0 ? nodes : running.identity.members;
    answer({ ok: true, cluster: running.identity.cluster, node: result.node, members, founding: false });
  });
}

/**
 * Tells a node with a damaged directory which of its shards this node has too. Answers only after a
 * linearizable read, because the list of shards must be current.
 */
export function tellHoldings(
  state: Readonly<NodeState>,
  ...[name, id, answer]: Parameters<TellHoldings>
): void {
  const { running } = state;
  const refuse = (reason: string): void => answer({ ok: false, reason });
  if (running === null || state.isDamaged || !state.catalogCurrent) {
    refuse(`${state.identity.name} is not ready itself`);
    return;
  }
  running.administration.readCatalog((isCurrent) => {
    if (!isCurrent || running !== state.running) {
      refuse("the system group has no leader");
      return;
    }
    const { catalog } = state.table;
    const asker = catalog.nodes.find((node) => (id === null ? node.name === name : node.id === id));
    if (asker === undefined) {
      const reason = `The cluster does not know this directory any more: ${name} was removed, or another directory has taken its place. To join again, start with an empty one.`;
      answer({ ok: false, reason, expelled: true, ...(catalog.removed && { removed: catalog.removed }) });
    } else if (id === null && running.context.transport.isUp(asker.id)) refuse(`another ${name} is up`);
    else
      answer(holdingsFor(asker.id, running.identity.node, catalog, (group) => running.replicas.get(group)));
  });
}
