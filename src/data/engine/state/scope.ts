/**
 * The keys that a script may access. A replica's catalog may be stale, so the scope is part of the log entry.
 */
import { binaryBytes, binaryString, byteAt } from "../../../core/bytes.ts";
import { isDatabase } from "../../../core/keys/databases.ts";
import { hashSlotOfText, shardOfSlot } from "../../../core/placement/hash-slot.ts";
import { unitOf } from "../../../core/placement/spans.ts";
import { Failure } from "../../../core/reply.ts";
import { keepingLast } from "../arguments/last-result.ts";
import type { Args, CommandCall, CommandSpec } from "../contract.ts";
import { closedAsDamaged, storedFailure, textOfKey } from "../failures.ts";
import { NOT_HERE, type Ownership } from "./ownership.ts";

/**
 * The positions are stored. All states refuse writes, and all but `frozen` refuse reads.
 *
 * - `closed`: nothing else.
 * - `frozen`, `released`: the keys are being copied, or have been, so the shard cannot be flushed.
 * - `purging`: the new keyspace has the keys, and these copies are being deleted.
 * - `taking`: hidden keys go to their keyspace one by one. The shard cannot be flushed.
 * - `dropped`: the prefix of the shard's own keyspace. The shard decides no transaction.
 */
export const PREFIX_STATES = ["closed", "frozen", "released", "purging", "taking", "dropped"] as const;

export type PrefixState = (typeof PREFIX_STATES)[number];

export interface ListenerCounts {
  /** `all` includes those who listen by a pattern. It is given only if the counts are not complete. */
  readonly channels: readonly (readonly [name: string, byName: number, all?: number])[];
  readonly patterns: readonly (readonly [pattern: string, count: number])[];
  /** False: there were too many, so only some channels were looked up. */
  readonly isComplete: boolean;
}

/** See `data/scripts/outside.ts`. All texts are binary strings. */
export interface OutsideFacts {
  /** The needs that these facts were gathered for. */
  readonly needs: number;
  readonly info?: readonly (readonly [section: string, text: string])[];
  readonly listeners?: ListenerCounts;
}

export interface Scope {
  /** Empty for the default keyspace. */
  readonly keyspace: string;
  /** For the default keyspace: the names of all others. */
  readonly others: readonly string[];
  /**
   * The same information from the shard's own log, since the catalog that gave `others` may have been stale.
   */
  readonly handedOver?: {
    readonly states: ReadonlyMap<string, PrefixState>;
    stateOfId(key: string): PrefixState | undefined;
  };
  /** Once slots move, the shard's own log says which it has, in place of `shard` and `shards`. */
  readonly slots?: Pick<Ownership, "takesWrites" | "takesAllWrites" | "phase" | "imported" | "purged">;
  readonly shard: number;
  /** 0: the keyspace is placed by range. */
  readonly shards: number;
  /** `shard` and `shards` are of key groups, and count beside `slots`. Only from cluster version 7 on. */
  readonly isKeyGroup?: boolean;
  /** With range placement, the only keys guaranteed to be in the script's shard. */
  readonly unit?: string;
  readonly maxKeyBytes: number;
  readonly mayPublish: boolean;
  /** Without `mayPublish`: the patterns of the caller's grants to publish. Only from cluster version 6 on. */
  readonly publishesTo?: readonly string[];
  /** The source of an EVAL is not stored, so it evicts no other script. Only from cluster version 5 on. */
  readonly isTransient?: boolean;
  /** The node proposes the call again if it lacks facts. Like the next two, only from cluster version 5 on. */
  readonly isRepeatable?: boolean;
  /** The outcome lists the keys that the script has changed. */
  readonly listsChanges?: boolean;
  readonly facts?: OutsideFacts;
  /** A restore has closed some keys of the shard. It counts only from cluster version 13 on. */
  readonly hasClosedKeys?: boolean;
  /** The keys of the shard that are closed as damaged. Only from cluster version 13 on. */
  readonly damagedKeys?: readonly string[];
}

/**
 * Routes to the *home* shard, the first of the default keyspace. It stores all sources and runs keyless
 * scripts.
 */
export const HOME_KEY = new Uint8Array(0);

export function routingKeyOf({ spec, args }: CommandCall): Uint8Array {
  const first = spec.keys(args)[0];
  return first === undefined ? HOME_KEY : args[first]!;
}

export const runsAsScript = (spec: CommandSpec, args: Args): boolean =>
  spec.script !== undefined || spec.undeclaredKeys?.(args) === true;

/** The keys that EVAL, EVALSHA or FCALL declares, from the arguments of `.script`. */
export function declaredKeysOf(args: Args): Args {
  const count = Number(binaryString(args[5]!));
  return count > 0 ? args.slice(6, 6 + count) : [];
}

const COLON = 0x3a;
const MAY_PUBLISH = 1;
const TRANSIENT = 2;
const REPEATABLE = 4;
const LISTS_CHANGES = 8;
const KEY_GROUP = 16;
const CLOSED_KEYS = 32;
/** Flags of a scope are below this. */
export const FLAG_VALUES = 64;

export type ScopeFlags = Pick<
  Scope,
  "mayPublish" | "isTransient" | "isRepeatable" | "listsChanges" | "isKeyGroup" | "hasClosedKeys"
>;

export const flagsOf = ({
  mayPublish,
  isTransient,
  isRepeatable,
  listsChanges,
  isKeyGroup,
  hasClosedKeys,
}: ScopeFlags): number =>
  (mayPublish ? MAY_PUBLISH : 0) |
  (isTransient === true ? TRANSIENT : 0) |
  (isRepeatable === true ? REPEATABLE : 0) |
  (listsChanges === true ? LISTS_CHANGES : 0) |
  (isKeyGroup === true ? KEY_GROUP : 0) |
  (hasClosedKeys === true ? CLOSED_KEYS : 0);

/** Facts follow an encoded scope as a second line, which may be empty, and `publishesTo` as a third, in JSON. */
export function withFacts(
  scope: Uint8Array,
  facts: OutsideFacts | undefined,
  publishesTo?: readonly string[],
): Uint8Array {
  if (facts === undefined && publishesTo === undefined) return scope;
  const lines = [binaryString(scope), facts === undefined ? "" : JSON.stringify(facts)];
  if (publishesTo !== undefined) lines.push(JSON.stringify(publishesTo));
  return binaryBytes(lines.join("\n"));
}

export function encodeScope(scope: Scope): Uint8Array {
  const { keyspace, shard, shards, maxKeyBytes, others, damagedKeys = [] } = scope;
  const flags = [flagsOf(scope), ...damagedKeys.map(encodeURIComponent)].join();
  return binaryBytes([keyspace, shard, shards, maxKeyBytes, flags, ...others].join(":"));
}

const sharedScopeOf = keepingLast((bytes) => scopeOf(binaryString(bytes)));

export function decodeScope(bytes: Uint8Array, routingKey: Uint8Array): Scope {
  const scope = sharedScopeOf(bytes);
  return scope.shards === 0 ? { unit: unitOf(binaryString(routingKey)), ...scope } : scope;
}

function scopeOf(text: string): Scope {
  const [line, facts = "", patterns] = text.split("\n");
  const words = line!.split(":");
  const [flags, ...damaged] = (words[4] ?? "").split(",");
  return {
    keyspace: words[0]!,
    shard: Number(words[1]),
    shards: Number(words[2]),
    maxKeyBytes: Number(words[3]),
    mayPublish: (Number(flags) & MAY_PUBLISH) !== 0,
    isTransient: (Number(flags) & TRANSIENT) !== 0,
    isRepeatable: (Number(flags) & REPEATABLE) !== 0,
    listsChanges: (Number(flags) & LISTS_CHANGES) !== 0,
    isKeyGroup: (Number(flags) & KEY_GROUP) !== 0,
    hasClosedKeys: (Number(flags) & CLOSED_KEYS) !== 0,
    ...(damaged.length > 0 && { damagedKeys: damaged.map(decodeURIComponent) }),
    ...(patterns !== undefined && { publishesTo: JSON.parse(patterns) as string[] }),
    ...(facts !== "" && { facts: JSON.parse(facts) as OutsideFacts }),
    others: words.slice(5),
  };
}

/** Null: the key belongs to the script's shard. `NOT_HERE`: it is of the script's key group, which is moving. */
export function refuseKey(scope: Scope, key: string): Failure | null {
  const { keyspace, others, shard, shards, maxKeyBytes } = scope;
  if (key.length > maxKeyBytes)
    return new Failure(`ERR A key has ${key.length} bytes; the keyspace allows ${maxKeyBytes}.`);
  if (scope.damagedKeys?.includes(key) === true) return storedFailure("damaged", closedAsDamaged(key));
  const isForeign = keyspace === "" ? isInAny(others, key) : !isIn(keyspace, key) && !isDatabase(keyspace);
  if (isForeign || scope.handedOver?.stateOfId(key) !== undefined)
    return nonLocal(key, `is not in the script's keyspace '${keyspace || "default"}'`);
  if (scope.unit !== undefined && unitOf(key) !== scope.unit)
    return nonLocal(key, "may be in another range; let the script's keys be equal up to the end of a {tag}");
  const isHashedHere = shards <= 1 || shardOfSlot(hashSlotOfText(key), shards) === shard;
  const isHere = scope.slots?.takesWrites(key) ?? isHashedHere;
  if (scope.isKeyGroup === true && isHashedHere) return isHere ? null : NOT_HERE;
  return isHere && scope.isKeyGroup !== true
    ? null
    : nonLocal(key, "is in another shard; give the script's keys one {tag}");
}

function isInAny(keyspaces: readonly string[], key: string): boolean {
  for (const keyspace of keyspaces) if (isIn(keyspace, key)) return true;
  return false;
}

const isIn = (keyspace: string, key: string): boolean =>
  byteAt(key, keyspace.length) === COLON && key.startsWith(keyspace);

const nonLocal = (key: string, why: string): Failure =>
  new Failure(`ERR Script attempted to access a non local key: ${textOfKey(key)} ${why}.`);
