/** All commands, by name and by number. */
import { invariant } from "../../core/assert.ts";
import { backupCommands } from "../shard/backup/commands.ts";
import type { CommandSpec } from "../engine/contract.ts";
import { copyCommands } from "../commands/copy.ts";
import { dumpCommands } from "../commands/dumps.ts";
import { expiringCommands } from "../commands/expiring.ts";
import { freeingCommands } from "../shard/freeing.ts";
import { evictionCommands } from "../shard/eviction/commands.ts";
import { postponeCommand } from "../commands/postponing.ts";
import { advanceCommand } from "./advancing.ts";
import { rewindCommand } from "../shard/rewinding.ts";
import { keyspaceCommands } from "../commands/keys.ts";
import { objectCommands } from "../commands/object.ts";
import { firstPopCommands } from "../commands/pops/commands.ts";
import { scanCommands } from "../commands/scans.ts";
import { scriptCommands } from "../scripts/commands.ts";
import { shardCommands } from "../shard/shard-commands.ts";
import { siblingCommands } from "../merging/ordered-siblings.ts";
import { sortCommands } from "../commands/sort.ts";
import { preparedCommand } from "../shard/transactions/in-doubt.ts";
import { partCommand, transferCommands, versionedCommand } from "../shard/transactions/commands.ts";
import { turnCommands } from "../shard/transactions/turns.ts";
import { newHistoryCommand } from "../shard/new-history.ts";
import { publishingCommands } from "./publishing.ts";
import { prefixCommands } from "../shard/prefixes/commands.ts";
import { stepCommands } from "../shard/ranges/steps.ts";
import { sliceCommands } from "../shard/ranges/transfer.ts";
import { spanCommands } from "../shard/ranges/scans.ts";
import { DATA_TYPES } from "../types/table.ts";
import { slotCommands } from "../shard/ranges/slots.ts";
import { databaseCommands } from "../commands/databases.ts";
import { wholeShardCommands } from "./transactions/whole-shards.ts";

const all: readonly CommandSpec[] = [
  ...Object.values(DATA_TYPES).flatMap(({ commands }) => commands),
  ...shardCommands,
  ...scanCommands,
  ...freeingCommands,
  ...evictionCommands,
  rewindCommand,
  advanceCommand,
  postponeCommand,
  ...keyspaceCommands,
  ...expiringCommands,
  ...copyCommands,
  ...databaseCommands,
  ...sortCommands,
  ...dumpCommands,
  ...objectCommands,
  ...firstPopCommands(commandNamed),
  versionedCommand(findCommand),
  partCommand(findCommand),
  ...transferCommands,
  ...wholeShardCommands,
  ...turnCommands,
  preparedCommand,
  ...scriptCommands(findCommand),
  ...backupCommands,
  ...siblingCommands,
  ...stepCommands,
  ...sliceCommands,
  ...spanCommands,
  ...slotCommands,
  newHistoryCommand,
  ...publishingCommands,
  ...prefixCommands(findCommand),
];

const byName: ReadonlyMap<string, CommandSpec> = new Map(all.map((spec) => [spec.name, spec]));
const byId = indexById(all);

function indexById(specs: readonly CommandSpec[]): readonly (CommandSpec | undefined)[] {
  const table: (CommandSpec | undefined)[] = Array.from({
    length: Math.max(...specs.map(({ id }) => id)) + 1,
  });
  for (const spec of specs) {
    // A log entry would run as the other command, so no program or test may even load.
    invariant(table[spec.id] === undefined, `${spec.name} has an id of its own (${spec.id})`);
    invariant(byName.get(spec.name) === spec, `only one command is named ${spec.name}`);
    table[spec.id] = spec;
  }
  return table;
}

/**
 * Looks up a command by its lower-case name (one char per byte). Also finds internal commands, which start
 * with a dot; endpoints must reject those.
 */
export function findCommand(name: string): CommandSpec | undefined {
  return byName.get(name);
}

/** Looks up a command that must exist: an unknown name is a bug in Kvorum. */
export function commandNamed(name: string): CommandSpec {
  const spec = findCommand(name);
  if (spec === undefined) invariant(false, `there is a command ${name}`);
  return spec;
}

/** The command that this number stands for in the log; undefined when a newer version wrote it. */
export function commandById(id: number): CommandSpec | undefined {
  return byId[id];
}

/** In the order of their numbers. */
export const allCommands: readonly CommandSpec[] = [...all].sort((a, b) => a.id - b.id);

/** The commands that Redis clients may call. */
export const publicCommands: readonly CommandSpec[] = allCommands.filter(({ name }) => !name.startsWith("."));
