/** Refuses a migration or a resharding whose copies would not fit, before it begins. */
import type { NodeId } from "../../core/ids.ts";
import type { CatalogCommand } from "../catalog/command-types.ts";
import { applyCatalogCommand } from "../catalog/commands.ts";
import { plan } from "../catalog/planner/planner.ts";
import { shadowOf } from "../catalog/shadow.ts";
import { type Catalog, type CatalogGroup, keyspaceNamed } from "../catalog/state.ts";
import type { NodeContext } from "../context.ts";
import { type MeasuredDisk, shareOf, whyNoRoom } from "../catalog/planner/fit.ts";

const groupsOf = ({ groups }: Catalog, name: string): CatalogGroup[] =>
  groups.filter(({ keyspace }) => keyspace === name);

const sum = (sizes: readonly number[]): number => sizes.reduce((a, b) => a + b, 0);

/** Null: it fits, copies nothing, or is refused for another reason when it is proposed. */
export function whyChangeDoesNotFit(
  node: NodeContext,
  command: CatalogCommand,
  done: (reason: string | null) => void,
): void {
  const migrates = command.type === "migration-start";
  if (!migrates && (command.type !== "keyspace-alter" || command.shards === undefined)) return done(null);
  const { name } = command;
  const before = node.table().catalog;
  const after = applyCatalogCommand(before, command).catalog;
  const shardsIn = (catalog: Catalog): number | undefined =>
    keyspaceNamed(catalog, migrates ? shadowOf(name) : name)?.shards;
  const shards = shardsIn(after);
  if (shards === shardsIn(before)) return done(null);

  const sources = groupsOf(before, name).map(({ id }) => id);
  // New shards begin beside the old ones, and then go where the plan says.
  const planned = plan(after);
  const targets = groupsOf(after, name)
    .filter(({ shard }) => shard < shards!)
    .map((group) => planned.get(group.id) ?? group);
  const judge = (disks: ReadonlyMap<NodeId, MeasuredDisk>): void => {
    const total = sum(
      sources.map((id) => Math.max(0, ...Array.from(disks.values(), ({ stored }) => stored[id] ?? 0))),
    );
    const needs = after.nodes.flatMap(({ id, name: title }) => {
      const { spare = Infinity, stored = {} } = disks.get(id) ?? {};
      const own = sum(Object.values(stored));
      // A migration adds a copy of all that the node has. Resharding leaves it an even part of the keys.
      const bytes = migrates ? own : total * shareOf(targets, id) - own;
      return bytes > 0 ? { node: title, spare, bytes } : [];
    });
    const reason = whyNoRoom(needs);
    const change = migrates ? "migrate" : "be resharded";
    done(reason && `"${name}" cannot ${change}: ${reason}.`);
  };
  const holders = after.nodes.filter(({ id }) => shareOf([...groupsOf(after, name), ...targets], id) > 0);
  return node.room().measure(
    holders.map(({ id }) => id),
    sources,
    judge,
  );
}
