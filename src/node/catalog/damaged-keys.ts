/** Keys that a comparison has found damaged are closed to clients until a repair (cluster/repair/SPEC.md, "Closed keys"). */
import type { ClosedKeys } from "../../api/status.ts";
import { binaryString } from "../../core/bytes.ts";
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { closedAsDamaged, MAY_REACH_DAMAGE, textOfKey } from "../../data/engine/failures.ts";
import { callsOf, type Operation } from "../../data/engine/log/batch.ts";
import { declaredKeysOf } from "../../data/engine/state/scope.ts";
import { holdsWholeShard, namedKeys } from "../../data/engine/transactions/holds.ts";
import { type ClosedStretch, firstReached, type Reached } from "./closed-listings.ts";
import type { CatalogCommand, DamageReport } from "./command-types.ts";
import { contradiction, noGroup, type Outcome, type Refusal } from "./refusal.ts";
import { isMaintenance } from "./restoring.ts";
import {
  type Catalog,
  type CatalogGroup,
  type DamagedKeys,
  DEFAULT_KEYSPACE,
  keyspaceNamed,
} from "./state.ts";

/** For one shard. Each change of the catalog stores all of it. */
const MAX_LISTED_BYTES = 256 * 1024;
/** The log entry of each script carries the list. */
const MAX_SCRIPT_BYTES = 8 * 1024;
/** What a key takes in a list besides its own bytes. */
const KEY_OVERHEAD = 3;
/** For each shard in a status. */
const NAMED_KEYS = 5;

const SHARD_CLOSED = "This shard is closed, since too many of its keys are damaged.";

/** The first of the keys that fit into so many bytes. */
function within(bytes: number, keys: readonly string[]): readonly string[] {
  const end = keys.findIndex(({ length }) => (bytes -= length + KEY_OVERHEAD) < 0);
  return end < 0 ? keys : keys.slice(0, end);
}

/** Leaves out the keys that no list has room for. */
export function bounded({ keys, isPartial, wrong }: DamagedKeys): DamagedKeys {
  const listed = within(MAX_LISTED_BYTES, [...new Set(keys)].sort());
  const isCut = isPartial === true || listed.length < new Set(keys).size;
  return { keys: listed, ...(isCut && { isPartial: true }), ...(wrong && { wrong }) };
}

const joined = (one: DamagedKeys, other: DamagedKeys): DamagedKeys =>
  bounded({
    keys: [...one.keys, ...other.keys],
    isPartial: one.isPartial ?? other.isPartial,
    wrong: one.wrong && other.wrong && [...new Set([...one.wrong, ...other.wrong])],
  });

export function recordDamage(catalog: Catalog, report: DamageReport): Outcome {
  const group = catalog.groups.find(({ id }) => id === report.group);
  if (group === undefined) return noGroup(report.group);
  const { damaged: before, ...rest } = group;
  const { found, since } = report;
  const done = { detail: "the damaged keys of a group", catalogVersion: catalog.version + 1 };
  const isRepair = report.type === "damage-repaired";
  // The comparison may have seen the replicas before that repair, or in the middle of it.
  if (!isRepair && since < (group.repairedIn ?? 0)) return { ...done, changes: {} };
  const damaged = isRepair || before === undefined ? found : joined(before, found);
  const next: CatalogGroup = {
    ...rest,
    ...((damaged.keys.length > 0 || damaged.isPartial) && { damaged }),
    ...(isRepair && { repairedIn: done.catalogVersion }),
  };
  return { ...done, changes: { groups: catalog.groups.map((each) => (each === group ? next : each)) } };
}

/** A node that heals rejoins with a new id, and its wrong replicas are gone with the old one. */
export function withoutHealedDamage(catalog: Catalog): Catalog {
  const isMember = (node: NodeId): boolean => catalog.nodes.some(({ id }) => id === node);
  const isHealed = ({ damaged }: CatalogGroup): boolean => damaged?.wrong?.some(isMember) === false;
  if (!catalog.groups.some(isHealed)) return catalog;
  const groups = catalog.groups.map((group) => {
    const { damaged: _damaged, ...rest } = group;
    return isHealed(group) ? rest : group;
  });
  return { ...catalog, groups };
}

/** Where an intact majority is known, one bad replica must not close all keys. */
const closesShard = ({ isPartial, wrong }: DamagedKeys): boolean => isPartial === true && wrong === undefined;

/** Whether the keyspace has closed keys that begin with `prefix`. */
export const hasDamagedKeys = ({ groups }: Catalog, name: string, prefix = ""): boolean =>
  groups.some(
    ({ keyspace, damaged }) =>
      keyspace === name &&
      damaged !== undefined &&
      (closesShard(damaged) || damaged.keys.some((key) => key.startsWith(prefix))),
  );

/** The keyspace and the prefix of the keys that the command would copy to other shards. */
function movedBy(catalog: Catalog, command: CatalogCommand): [keyspace: string, prefix: string] | null {
  const { type } = command;
  if (type === "keyspace-take-over") return [DEFAULT_KEYSPACE, `${command.name}:`];
  if (type === "keyspace-create" && keyspaceNamed(catalog, command.spec.name) === undefined)
    return [DEFAULT_KEYSPACE, `${command.spec.name}:`];
  if (type === "keyspace-alter" && typeof command.shards === "number")
    return command.shards === keyspaceNamed(catalog, command.name)?.shards ? null : [command.name, ""];
  return type === "migration-start" ||
    type === "range-split" ||
    type === "range-merge" ||
    type === "range-move"
    ? [command.name, ""]
    : null;
}

/** A move reads one replica, and would give its version of a key to all. */
export function refuseMovingDamage(catalog: Catalog, command: CatalogCommand): Refusal | null {
  const moved = movedBy(catalog, command);
  return moved !== null && hasDamagedKeys(catalog, ...moved)
    ? contradiction(`This would move damaged keys of "${moved[0]}". Run \`kvorum verify --repair\` first.`)
    : null;
}

/** These replace or delete a key whatever it holds, or give back what their caller has taken. */
const BLIND: ReadonlySet<string> = new Set([
  "del",
  "unlink",
  ".flush-shards",
  ".put-back",
  ".undeliver",
  ".line-leave",
  ".lock-leave",
]);

const isBlind = ({ spec, args }: CommandCall): boolean =>
  BLIND.has(spec.name) || (spec.name === "set" && args.length === 2) || isMaintenance(spec);

/** The closed keys of one shard. */
export class DamagedShard {
  /** The keys that a script must not touch; null if they are too many, and no script may run. */
  readonly forScripts: readonly string[] | null;
  readonly #isWhole: boolean;
  readonly #keys: ReadonlySet<string>;
  readonly #stretches: readonly ClosedStretch[];

  constructor(keyspace: string, damaged: DamagedKeys) {
    const { keys } = damaged;
    this.#isWhole = closesShard(damaged);
    this.#keys = new Set(keys);
    this.forScripts = within(MAX_SCRIPT_BYTES, keys).length === keys.length ? keys : null;
    this.#stretches = keys.map((key) => ({ keyspace, from: key, to: `${key}\0`, start: key }));
  }

  /** Why the shard must not take the operation, or null. */
  whyClosed(operation: Operation): string | null {
    const calls = callsOf(operation).filter((call) => !isBlind(call));
    if (operation.kind === "command" && calls.length === 0) return null;
    const scripts = calls.filter(({ spec }) => spec.task !== undefined);
    const { reads, writes } = namedKeys(operation.kind === "command" ? operation : { ...operation, calls });
    const declared = scripts.flatMap(({ args }) => declaredKeysOf(args).map((key) => binaryString(key)));
    const keys = [...reads, ...writes, ...declared];
    const closed = keys.find((key) => this.#keys.has(key));
    if (closed !== undefined) return closedAsDamaged(closed);
    if (this.#isWhole && keys.length > 0) return SHARD_CLOSED;
    const isUnbounded = calls.some(holdsWholeShard) || (scripts.length > 0 && this.forScripts === null);
    return isUnbounded ? MAY_REACH_DAMAGE : null;
  }

  /** As `ClosedShards.reachedBy`. A count shows no key, and `FLUSHALL` and `INFO` need it. */
  reachedBy(call: CommandCall): Reached | undefined {
    if (call.spec.name === ".dbsize") return undefined;
    const all = [{ keyspace: "", from: "", to: "\u0100", start: "" }];
    return firstReached(this.#isWhole ? all : this.#stretches, call, () => true);
  }
}

export const damagedShardsOf = ({ groups }: Catalog): ReadonlyMap<GroupId, DamagedShard> =>
  new Map(
    groups.flatMap(({ id, keyspace, damaged }) =>
      damaged ? [[id, new DamagedShard(keyspace, damaged)]] : [],
    ),
  );

export const closedKeysOf = ({ groups }: Catalog): ClosedKeys[] =>
  groups.flatMap(({ id: group, keyspace, damaged }) => {
    if (damaged === undefined) return [];
    const count = closesShard(damaged) ? "all" : damaged.keys.length;
    return { group, keyspace, count, names: damaged.keys.slice(0, NAMED_KEYS).map(textOfKey) };
  });

/** For the status of a node; null if none of its replicas has closed keys. */
export function describeDamagedKeys({ groups }: Catalog, node: NodeId): string | null {
  const group = groups.find(({ damaged, replicas }) => damaged && (damaged.wrong ?? replicas).includes(node));
  if (group === undefined) return null;
  const { keys } = group.damaged!;
  const what = closesShard(group.damaged!) ? "all keys" : keys.length === 1 ? "a key" : `${keys.length} keys`;
  return `${group.keyspace}/${group.shard} has closed ${what} as damaged. Run \`kvorum verify --repair\`.`;
}
