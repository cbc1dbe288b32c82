/**
 * The commands that merging keyspaces support, under the same names as in ordered keyspaces, and why others
 * are rejected.
 */
import { Failure } from "../../core/reply.ts";
import { CANNOT_MERGE } from "../engine/cannot-merge.ts";
import type { CommandCall } from "../engine/contract.ts";
import type { MergingCommand } from "./access.ts";
import { expiringCommands } from "./expiring.ts";
import { hashCommands } from "./hashes.ts";
import { keyCommands } from "./keys.ts";
import { restoreCommand } from "./restoring.ts";
import { scanCommands } from "./scans.ts";
import { setAlgebraCommands } from "./set-algebra.ts";
import { setCommands } from "./sets.ts";
import { siblingCommands } from "./siblings.ts";
import { sortedSetCommands } from "./sorted-sets.ts";
import { stringCommands } from "./strings.ts";

const table: ReadonlyMap<string, MergingCommand> = new Map(
  Object.entries({
    ...stringCommands,
    ...setCommands,
    ...setAlgebraCommands,
    ...hashCommands,
    ...sortedSetCommands,
    ...keyCommands,
    ...expiringCommands,
    ...scanCommands,
    ...siblingCommands,
    ".restore": restoreCommand,
  }),
);

export function mergingCommand(name: string): MergingCommand | undefined {
  return table.get(name);
}

/** Null, or why a merging keyspace cannot do this, and what to do instead. Asked before a batch is built. */
export function refusalOf({ spec, args }: CommandCall): Failure | null {
  const stated = typeof spec.cannotMerge === "function" ? spec.cannotMerge(args) : spec.cannotMerge;
  const reason = stated ?? (table.has(spec.name) ? null : CANNOT_MERGE.unsupported);
  return reason === null
    ? null
    : new Failure(`ERR ${spec.name.toUpperCase()} cannot merge: ${reason}`, "contradiction");
}
