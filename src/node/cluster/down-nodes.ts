/** Records in the catalog which nodes do not answer the system group's leader (catalog/planner/SPEC.md). */
import type { NodeId } from "../../core/ids.ts";
import { SINCE } from "../../core/versions.ts";
import type { CatalogCommand } from "../catalog/command-types.ts";
import { CATALOG_VERSION_TOPIC, type CatalogProgress } from "../catalog/restoring.ts";
import { sameNodes } from "../catalog/state.ts";
import type { NodeContext } from "../context.ts";
import { askEach } from "../network/peers/questions.ts";

/** Whether the catalog may choose nodes for new shards when it applies the command. */
export const placesShards = (command: CatalogCommand): boolean =>
  command.type === "keyspace-create" ||
  (command.type === "keyspace-alter" && command.shards !== undefined) ||
  (command.type === "handover-step" && (command.to === "create" || command.to === "attempt"));

/**
 * Asks every node, because a connection outlives a frozen or powerless machine by seconds. `done(false)`: the
 * catalog's marks may be outdated.
 */
export function recordDownNodes(node: NodeContext, done: (isRecorded: boolean) => void): void {
  const { table, inquiries, isUp, logger } = node;
  // Removals also run below the floor, where an earlier release may have to read the catalog again.
  if (table().clusterVersion < SINCE.downNodes) return done(true);
  const asked = table().catalog.nodes.map(({ id }) => id);
  return askEach<NodeId, CatalogProgress>(
    asked.filter(isUp),
    (id, answer) => inquiries.ask(id, CATALOG_VERSION_TOPIC, null, answer),
    (answers) => {
      const nodes = asked.filter((id) => typeof answers.get(id) !== "number");
      const marked = table().catalog.nodes.flatMap(({ id, down }) => (down ? id : []));
      if (sameNodes(nodes, marked)) return done(true);
      if (!node.leadsSystemGroup()) return done(false);
      logger.info({ nodes }, "recording which nodes are down: they get no new replicas");
      return node.change({ type: "nodes-down", nodes }, ({ ok }) => done(ok));
    },
  );
}
