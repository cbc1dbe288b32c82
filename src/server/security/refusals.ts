/** Checks the keys of a command against a user's grants, for both Redis clients and typed clients. */
import { serversKeyOf } from "../../api/objects/served.ts";
import type { Role } from "../../api/users.ts";
import { sameBytes } from "../../core/bytes.ts";
import type { GroupId } from "../../core/ids.ts";
import { isDatabase, databaseAt, type Databases } from "../../core/keys/databases.ts";
import { Failure } from "../../core/reply.ts";
import type { Args } from "../../data/engine/contract.ts";
import { failureReply } from "../../data/engine/failures.ts";
import type { Operation } from "../../data/engine/log/batch.ts";
import { prefixOf } from "../../data/engine/state/prefixes.ts";
import type { KvorumNode } from "../../node/api.ts";
import { DEFAULT_KEYSPACE } from "../../node/catalog/state.ts";
import type { Access } from "./access.ts";
import { UNDECIDED_ACCESS, whyUndecided } from "./starting.ts";
import { Unconfirmed } from "./unconfirmed.ts";

export const NOAUTH = new Failure("NOAUTH Authentication required.", "unauthenticated");

export const noCommand = (name: string): Failure =>
  new Failure(`NOPERM this user has no permissions to run the '${name}' command`, "forbidden");

export const NO_KEY = new Failure(
  "NOPERM this user has no permissions to access one of the keys used as arguments",
  "forbidden",
);

export const starting = (node: KvorumNode): Failure =>
  node.upgradePending ?? failureReply("no-leader", whyUndecided(node));

/**
 * Authorizes an operation of the typed client. A keyless one is checked against the keyspace of `group`, and
 * a session needs write access. Every key of every command is checked, whichever group the request names.
 */
export function operationRefusal(
  operation: Operation,
  group: GroupId,
  access: Access | null,
  node: KvorumNode,
): Failure | null {
  if (access === null) return NOAUTH;
  if (access.isAdmin) return null;
  if (access === UNDECIDED_ACCESS) return starting(node);
  if (findsOwners(operation, access, node)) return null;
  const calls = operation.kind === "transaction" ? operation.calls : [operation];
  for (const { spec, args } of calls) {
    const positions = [...spec.keys(args)];
    const refusal =
      positions.length === 0
        ? groupRefusal(spec.name, spec.access, group, access, node)
        : keysRefusal(spec.name, spec.access, positions, args, 0, access, node);
    if (refusal !== null) return refusal;
  }
  if (operation.kind !== "transaction") return null;
  const watched = operation.watched.map(({ key }) => key);
  return keysRefusal("watch", "read", watched.keys(), watched, 0, access, node);
}

/** The one thing that the role `call` may ask of a shard: which servers have the objects that it names. */
function findsOwners(operation: Operation, access: Access, node: KvorumNode): boolean {
  if (operation.kind !== "command" || operation.envelope !== undefined) return false;
  const { spec, args } = operation;
  if (spec.name !== "directory.owners" && spec.name !== "directory.lookup") return false;
  const keyspace = node.keyspaceOfKey(args[0]!, 0);
  return keyspace !== null && access.in(keyspace, "call") && sameBytes(args[0]!, serversKeyOf(keyspace));
}

/** A command that writes needs that role in the keyspaces of all its keys. */
export function keysRefusal(
  name: string,
  role: Role,
  positions: Iterable<number>,
  args: Args,
  databases: Databases,
  access: Access,
  node: KvorumNode,
): Failure | null {
  if (access.everywhere(role)) return null;
  for (const position of positions) {
    const keyspace = node.keyspaceOfKey(args[position]!, databaseAt(databases, position));
    if (keyspace !== null && access.in(keyspace, role)) continue;
    const refusal = keyspace !== null && access.in(keyspace, "read") ? noCommand(name) : NO_KEY;
    const prefix = keyspace === DEFAULT_KEYSPACE ? prefixOf(args[position]!) : null;
    return prefix !== null && !isDatabase(prefix) && access.in(prefix, role)
      ? new Unconfirmed(refusal, prefix)
      : refusal;
  }
  return null;
}

function groupRefusal(
  name: string,
  role: Role,
  group: GroupId,
  access: Access,
  node: KvorumNode,
): Failure | null {
  if (access.everywhere(role)) return null;
  const shard = node.shards().find((other) => other.group === group);
  return shard !== undefined && access.in(shard.keyspace, role) ? null : noCommand(name);
}
