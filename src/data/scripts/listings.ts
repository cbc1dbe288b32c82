/** A script lists or counts keys only if all that it asks for lie in its shard (SC5 in SPEC.md). */
import { isDatabase } from "../../core/keys/databases.ts";
import { ALL_SLOTS } from "../../core/placement/slots.ts";
import { unitOf } from "../../core/placement/spans.ts";
import { Failure } from "../../core/reply.ts";
import { beginningOf } from "../engine/arguments/glob.ts";
import { MAY_REACH_DAMAGE, storedFailure } from "../engine/failures.ts";
import { NOT_HERE } from "../engine/state/ownership.ts";
import { refuseKey, type Scope } from "../engine/state/scope.ts";

const refusal = (where: string, wayOut: string): Failure =>
  new Failure(
    `ERR A script cannot list or count keys that may be in ${where}. Run SCAN outside the script, ` +
      `or use a pattern that begins with ${wayOut}, and pass a key with that beginning in KEYS.`,
  );

const OTHER_KEYSPACES = refusal("other keyspaces", "the prefix of keys in one keyspace");
const OTHER_SHARDS = refusal("other shards", "plain text up to the end of a {tag}");
const RESTORING = new Failure(
  "TRYAGAIN A script cannot list or count keys while a restore has closed some keys of its shard.",
);

/** `pattern` is a binary string. `NOT_HERE`: its keys are of the script's key group, which is moving. */
export function refuseListing(scope: Scope, pattern: string): Failure | null {
  const { keyspace, others, handedOver, slots, shards, isKeyGroup } = scope;
  if (scope.hasClosedKeys === true) return RESTORING;
  const { literal, isWhole, admits } = beginningOf(pattern);
  if (scope.damagedKeys?.some(admits) === true) return storedFailure("damaged", MAY_REACH_DAMAGE);
  const isInKeyspace =
    keyspace === ""
      ? ![...others, ...(handedOver?.states.keys() ?? [])].some((name) => admits(`${name}:`))
      : isDatabase(keyspace) || literal.startsWith(`${keyspace}:`);
  if (!isInKeyspace) return OTHER_KEYSPACES;
  if (isKeyGroup !== true && (slots?.takesAllWrites(ALL_SLOTS) ?? shards === 1)) return null;
  // Whatever follows a complete tag changes nothing about where a key lies.
  if (!isWhole && unitOf(`${literal}.`).length > literal.length) return OTHER_SHARDS;
  const elsewhere = refuseKey(scope, literal);
  return elsewhere === null || elsewhere === NOT_HERE ? elsewhere : OTHER_SHARDS;
}
