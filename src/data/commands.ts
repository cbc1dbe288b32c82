/** All commands, by name and by number. */
import { invariant } from "../core/assert.ts";
import { backupCommands } from "./backup/commands.ts";
import { bitFieldCommands } from "./bit-fields.ts";
import { bitopCommand } from "./bit-operations.ts";
import { bitCommands } from "./bits.ts";
import type { CommandSpec } from "./contract.ts";
import { copyCommands } from "./copy.ts";
import { counterCommands } from "./counters.ts";
import { directoryCommands } from "./directory/commands.ts";
import { dumpCommands } from "./dumps.ts";
import { expiringCommands } from "./expiring.ts";
import { freeingCommands } from "./freeing.ts";
import { rewindCommand } from "./rewinding.ts";
import { geoCommands } from "./geo/commands.ts";
import { hashCounterCommands } from "./hash-counters.ts";
import { hashCommands } from "./hashes.ts";
import { hyperLogLogCommands } from "./hyperloglog/commands.ts";
import { keyspaceCommands } from "./keyspace.ts";
import { lcsCommands } from "./lcs.ts";
import { ledgerCommands } from "./ledger/commands.ts";
import { lockCommands } from "./locks/commands.ts";
import { endCommands } from "./lists/ends.ts";
import { positionCommands } from "./lists/positions.ts";
import { objectCommands } from "./object.ts";
import { firstPopCommands } from "./pops/commands.ts";
import { queueCommands } from "./queues/commands.ts";
import { randomFieldCommands } from "./random-fields.ts";
import { randomMemberCommands } from "./random-members.ts";
import { scanCommands } from "./scans.ts";
import { scriptCommands } from "./scripts/commands.ts";
import { setAlgebraCommands } from "./set-algebra.ts";
import { setCommands } from "./sets.ts";
import { shardCommands } from "./shard-commands.ts";
import { siblingCommands } from "./siblings.ts";
import { sortCommands } from "./sort.ts";
import { sortedSetCommands } from "./sorted-sets/commands.ts";
import { streamCommands } from "./streams/commands.ts";
import { stringPartCommands } from "./string-parts.ts";
import { stringCommands } from "./strings.ts";
import { preparedCommand } from "./transactions/in-doubt.ts";
import { partCommand, transferCommands, versionedCommand } from "./transactions/commands.ts";
import { turnCommands } from "./transactions/turns.ts";
import { newHistoryCommand } from "./new-history.ts";
import { prefixCommands } from "./prefixes/commands.ts";
import { stepCommands } from "./ranges/steps.ts";
import { sliceCommands } from "./ranges/transfer.ts";
import { spanCommands } from "./ranges/scans.ts";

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

/** `name` in lower case, one char per byte. Finds internal commands too: a door refuses those that start with a dot. */
export function findCommand(name: string): CommandSpec | undefined {
  return byName.get(name);
}

/** Where only a mistake in Kvorum itself can name one that does not exist. */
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

/** What Redis clients may call. */
export const publicCommands: readonly CommandSpec[] = allCommands.filter(({ name }) => !name.startsWith("."));
