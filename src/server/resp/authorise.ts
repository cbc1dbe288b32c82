/** Authorizes commands, with the error messages of Redis 7.0. */
import type { ChannelRole, Role } from "../../api/users.ts";
import type { GroupId } from "../../core/ids.ts";
import { isDatabase, keyspaceOfDatabase } from "../../core/keys/databases.ts";
import { promisesOf } from "../../core/replication/replications.ts";
import { Failure } from "../../core/reply.ts";
import type { Args } from "../../data/engine/contract.ts";
import { HOME_KEY } from "../../data/engine/state/scope.ts";
import type { KvorumNode } from "../../node/api.ts";
import { DEFAULT_KEYSPACE } from "../../node/catalog/state.ts";
import type { Access } from "../security/access.ts";
import { UNDECIDED_ACCESS } from "../security/starting.ts";
import { areSentinelEvents } from "./failovers.ts";
import { type Command, type OrderedCommand, databasesOfKeys } from "./session.ts";
import { word } from "./values.ts";
import { keysRefusal, NOAUTH, noCommand, starting } from "../security/refusals.ts";

const NO_CHANNEL = new Failure(
  "NOPERM this user has no permissions to access one of the channels used as arguments",
  "forbidden",
);

/** Returns null if the command may run. `access` is null if the client has not logged in. */
export function refusalOf(
  command: Command,
  args: Args,
  access: Access | null,
  node: KvorumNode,
  database: number,
): Failure | null {
  if (access === null) return needsNoLogin(command) ? null : NOAUTH;
  if (access.isAdmin) return null;
  const refusal = roleRefusal(command, args, access, node, database);
  const mustWait =
    access === UNDECIDED_ACCESS &&
    (refusal !== null || !["login", "immediate", "transaction"].includes(command.kind));
  return mustWait ? starting(node) : refusal;
}

function roleRefusal(
  command: Command,
  args: Args,
  access: Access,
  node: KvorumNode,
  database: number,
): Failure | null {
  switch (command.kind) {
    case "data":
      if (command.spec.script !== undefined && command.spec.keys(args).length === 0)
        return keysRefusal(command.name, command.spec.access, [0], [HOME_KEY], database, access, node);
      return keysRefusal(
        command.name,
        command.spec.access,
        command.spec.keys(args),
        args,
        databasesOfKeys(command, database),
        access,
        node,
      );
    case "ordered": {
      if (command.everywhere === "admin") return noCommand(command.name);
      const { everywhere, key, name } = command;
      if (everywhere !== undefined && !inAllOf(command, args, database, everywhere, access, node)) {
        if (command.group !== "pubsub") return noCommand(name);
        // PUBSUB leaves out the channels that no grant covers.
        return everywhere === "write"
          ? channelsRefusal(name, "publish", args.slice(0, 1), access)
          : channelsRefusal(name, "subscribe", [], access);
      }
      const keys = key === undefined ? (command.keysRead?.(args) ?? []) : [key];
      return keysRefusal(name, command.keyRole ?? "read", keys, args, database, access, node);
    }
    case "subscription":
      return mayListen(node, access) || (command.name !== "ssubscribe" && areSentinelEvents(args))
        ? null
        : channelsRefusal(
            command.name,
            "subscribe",
            command.name.endsWith("unsubscribe") ? [] : args,
            access,
          );
    case "transaction":
      return command.name === "watch"
        ? keysRefusal("watch", "read", args.keys(), args, database, access, node)
        : null;
    case "login":
    case "immediate": {
      const { admin, name } = command;
      if (admin === undefined) return null;
      if (admin === true) return noCommand(name);
      const subcommand = word(args[0]).toLowerCase();
      return admin.has(subcommand) ? noCommand(`${name}|${subcommand}`) : null;
    }
  }
}

const needsNoLogin = (command: Command): boolean =>
  command.kind !== "data" && command.flags.includes("no_auth");

function channelsRefusal(name: string, role: ChannelRole, channels: Args, access: Access): Failure | null {
  if (access.patterns[role].length === 0) return noCommand(name);
  return channels.every((channel) => access.onChannel(channel, role)) ? null : NO_CHANNEL;
}

/**
 * Read access to all keyspaces of database 0 allows subscribing to any channel, and write access publishing.
 * The other databases do not count, because any user's first command can create one.
 */
export const mayListen = (node: KvorumNode, access: Access): boolean => inAll(node, "read", access);

export const mayPublish = (node: KvorumNode, access: Access | null): boolean =>
  access !== null && (access.everywhere("write") || inAll(node, "write", access));

/**
 * The shard that stores this user's scripts, or null. A new script may evict others, so the user must have
 * write access to it.
 */
export function scriptHomeOf(node: KvorumNode, access: Access | null): GroupId | null {
  if (access === null) return null;
  if (access.in(DEFAULT_KEYSPACE, "write")) return node.groupOfKey(HOME_KEY, 0);
  const own = node
    .keyspaces()
    .find(({ name, replication }) => promisesOf(replication).ordered && access.in(name, "write"));
  return own?.shardList[0]?.group ?? null;
}

function inAllOf(
  command: OrderedCommand,
  args: Args,
  database: number,
  role: Role,
  access: Access,
  node: KvorumNode,
): boolean {
  // FLUSHALL checks the other databases itself, since it needs no role in an empty one.
  if (command.name === "flushall") return inAll(node, role, access);
  return (command.databases?.(args, database) ?? [0]).every((each) =>
    each === 0 ? inAll(node, role, access) : access.in(keyspaceOfDatabase(each), role),
  );
}

/** In all keyspaces of database 0. */
const inAll = (node: KvorumNode, role: Role, access: Access): boolean =>
  node.keyspaces().every(({ name }) => isDatabase(name) || access.in(name, role));
