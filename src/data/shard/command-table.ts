/** All commands, by name and by number. */
import { invariant } from "../../core/assert.ts";
import { backupCommands } from "../shard/backup/commands.ts";
import { bitFieldCommands } from "../types/string/bit-fields.ts";
import { bitopCommand } from "../types/string/bit-operations.ts";
import { bitCommands } from "../types/string/bits.ts";
import type { CommandSpec } from "../engine/contract.ts";
import { copyCommands } from "../commands/copy.ts";
import { counterCommands } from "../types/string/counters.ts";
import { directoryCommands } from "../types/directory/commands.ts";
import { dumpCommands } from "../commands/dumps.ts";
import { expiringCommands } from "../commands/expiring.ts";
import { freeingCommands } from "../shard/freeing.ts";
import { rewindCommand } from "../shard/rewinding.ts";
import { geoCommands } from "../types/sorted-set/geo/commands.ts";
import { hashCounterCommands } from "../types/hash/hash-counters.ts";
import { hashCommands } from "../types/hash/hashes.ts";
import { hyperLogLogCommands } from "../types/string/hyperloglog/commands.ts";
import { keyspaceCommands } from "../commands/keys.ts";
import { lcsCommands } from "../types/string/lcs.ts";
import { ledgerCommands } from "../types/ledger/commands.ts";
import { lockCommands } from "../types/lock/commands.ts";
import { endCommands } from "../types/list/ends.ts";
import { positionCommands } from "../types/list/positions.ts";
import { objectCommands } from "../commands/object.ts";
import { firstPopCommands } from "../commands/pops/commands.ts";
import { queueCommands } from "../types/queue/commands.ts";
import { randomFieldCommands } from "../types/hash/random-fields.ts";
import { randomMemberCommands } from "../types/set/random-members.ts";
import { scanCommands } from "../commands/scans.ts";
import { scriptCommands } from "../scripts/commands.ts";
import { setAlgebraCommands } from "../types/set/set-algebra.ts";
import { setCommands } from "../types/set/sets.ts";
import { shardCommands } from "../shard/shard-commands.ts";
import { siblingCommands } from "../merging/ordered-siblings.ts";
import { sortCommands } from "../commands/sort.ts";
import { sortedSetCommands } from "../types/sorted-set/commands.ts";
import { streamCommands } from "../types/stream/commands.ts";
import { stringPartCommands } from "../types/string/string-parts.ts";
import { stringCommands } from "../types/string/strings.ts";
import { preparedCommand } from "../shard/transactions/in-doubt.ts";
import { partCommand, transferCommands, versionedCommand } from "../shard/transactions/commands.ts";
import { turnCommands } from "../shard/transactions/turns.ts";
import { newHistoryCommand } from "../shard/new-history.ts";
import { prefixCommands } from "../shard/prefixes/commands.ts";
import { stepCommands } from "../shard/ranges/steps.ts";
import { sliceCommands } from "../shard/ranges/transfer.ts";
import { spanCommands } from "../shard/ranges/scans.ts";

const all: readonly CommandSpec[] = [
  ...shardCommands,
  ...scanCommands,
  ...freeingCommands,
  rewindCommand,
  ...stringCommands,
  ...stringPartCommands,
  ...bitCommands,
  ...bitFieldCommands,
  bitopCommand,
  ...hyperLogLogCommands,
  ...lcsCommands,
  ...counterCommands,
  ...keyspaceCommands,
  ...expiringCommands,
  ...copyCommands,
  ...sortCommands,
  ...dumpCommands,
  ...objectCommands,
  ...lockCommands,
  ...directoryCommands,
  ...hashCommands,
  ...hashCounterCommands,
  ...randomFieldCommands,
  ...setCommands,
  ...randomMemberCommands,
  ...endCommands,
  ...positionCommands,
  ...firstPopCommands(commandNamed),
  ...setAlgebraCommands,
  ...sortedSetCommands,
  ...geoCommands,
  ...streamCommands,
  ...queueCommands,
  ...ledgerCommands,
  versionedCommand(findCommand),
  partCommand(findCommand),
  ...transferCommands,
  ...turnCommands,
  preparedCommand,
  ...scriptCommands(findCommand),
  ...backupCommands,
  ...siblingCommands,
  ...stepCommands,
  ...sliceCommands,
  ...spanCommands,
  newHistoryCommand,
  ...prefixCommands(findCommand),
];

const byName: ReadonlyMap<string, CommandSpec> = new Map(all.map((spec) => [spec.name, spec]));
const byId = indexById(all);

function indexById(specs: readonly CommandSpec[]): readonly (CommandSpec | undefined)[] {
  const table: (CommandSpec | undefined)[] = Array.from({
    length: Math.max(...specs.map(({ id }) => id)) + 1,
  });
  for (const spec of specs) table[spec.id] = spec;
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
  invariant(spec !== undefined, `there is a command ${name}`);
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
