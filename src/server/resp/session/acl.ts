/**
 * ACL: the cluster's users and roles in the notation of Redis, for reading only. No password or hash is shown.
 */
import { randomBytes } from "node:crypto";
import { EVERY_KEYSPACE } from "../../../api/users.ts";
import { Failure, OK, type Reply, SetReply } from "../../../core/reply.ts";
import { admitsArguments } from "../../../data/engine/arguments/arguments.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { NOT_AN_INTEGER, wrongArity } from "../../../data/engine/failures.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import { Access, FULL_ACCESS } from "../../security/access.ts";
import { mayListen, refusalOf } from "../authorise.ts";
import { placeIn } from "../databases.ts";
import type { Session } from "../session.ts";
import { container, deferredSubcommand } from "../subcommands.ts";
import { bulk, bulks, integer, mapReply, printable, textOf, unrecognized } from "../values.ts";
import { DEFAULT_USER, userOf } from "./client.ts";
import { commandsByCategory } from "./command.ts";

const MAX_PASSWORD_BITS = 4096;

export const ACL = container(
  { name: "acl", group: "server", since: "6.0.0", summary: "Tells about users" },
  {
    whoami: {
      arity: 2,
      help: ["WHOAMI", "Says who is logged in here."],
      run: (session) => bulk(userOf(session)),
    },
    users: {
      arity: 2,
      admin: true,
      help: ["USERS", "Names the cluster's users."],
      run: ({ server }) => bulks([...usersOf(server.node).keys()]),
    },
    list: {
      arity: 2,
      admin: true,
      help: ["LIST", "Describes the roles of each user as rules."],
      run: ({ server: { node } }) =>
        [...usersOf(node)].map(([name, access]) => {
          const { flags, keys, channels, commands } = rulesOf(node, access);
          const rules = [...flags, ...keys, channels || "resetchannels", commands];
          return bulk(`user ${name} ${rules.join(" ")}`);
        }),
    },
    getuser: {
      arity: 3,
      admin: true,
      help: ["GETUSER <username>", "Describes the roles of one user as rules."],
      run({ server: { node } }, [name]) {
        const access = usersOf(node).get(textOf(name!));
        if (access === undefined) return null;
        const { flags, keys, channels, commands } = rulesOf(node, access);
        return mapReply({
          flags: new SetReply(bulks(flags)),
          passwords: [],
          commands: bulk(commands),
          keys: bulk(keys.join(" ")),
          channels: bulk(channels),
          selectors: [],
        });
      },
    },
    cat: {
      arity: -2,
      help: ["CAT [<category>]", "Lists the categories, or the commands of one."],
      run({ server }, args) {
        if (args.length > 1) return tooMany("cat");
        const categories = commandsByCategory(server.commands);
        if (args[0] === undefined) return bulks([...categories.keys()]);
        const names = categories.get(textOf(args[0]).toLowerCase());
        return names === undefined ? unrecognized("Unknown category", args[0]) : bulks(names);
      },
    },
    genpass: {
      arity: -2,
      help: ["GENPASS [<bits>]", "Makes a random password, of 256 bits by default."],
      run: (_session, args) => (args.length > 1 ? tooMany("genpass") : randomPassword(args[0])),
    },
    dryrun: {
      arity: -4,
      admin: true,
      help: ["DRYRUN <username> <command> [<arg> ...]", "Says whether the user's roles allow the command."],
      run: dryRun,
    },
  },
);

const tooMany = (name: string): Failure =>
  new Failure(`ERR unknown subcommand or wrong number of arguments for '${name}'. Try ACL HELP.`);

/** A cluster without users has the `default` user of a Redis without passwords. */
function usersOf(node: KvorumNode): ReadonlyMap<string, Access> {
  const users = node.users();
  if (users.length === 0) return new Map([[DEFAULT_USER, FULL_ACCESS]]);
  return new Map(users.map(({ name, grants, channels }) => [name, new Access(name, grants, channels)]));
}

interface Rules {
  readonly flags: readonly string[];
  readonly keys: readonly string[];
  readonly channels: string;
  readonly commands: string;
}

/** No pattern says "outside all other keyspaces" or "in database 1", so such roles are shown for all keys. */
function rulesOf(node: KvorumNode, access: Access): Rules {
  const keys = access.grants.map(({ keyspace, role }) => {
    const hasPrefix = ![EVERY_KEYSPACE, DEFAULT_KEYSPACE].includes(keyspace) && !keyspace.startsWith("_db");
    const pattern = hasPrefix ? `${keyspace}:*` : "*";
    return `${role === "read" ? "%R" : ""}~${pattern}`;
  });
  const writes = access.grants.some(({ role }) => role !== "read");
  return {
    flags: access === FULL_ACCESS ? ["on", "nopass"] : ["on"],
    keys: [...new Set(keys)],
    channels: mayListen(node, access)
      ? "&*"
      : [...new Set(access.channels.map(({ pattern }) => `&${pattern}`))].join(" "),
    commands: access.isAdmin ? "+@all" : writes ? "+@all -@admin" : "+@all -@admin -@write",
  };
}

function randomPassword(arg: Uint8Array | undefined): Reply {
  const bits = arg === undefined ? 256 : integer(arg);
  if (bits === undefined) return NOT_AN_INTEGER;
  if (bits <= 0 || bits > MAX_PASSWORD_BITS) {
    return new Failure(
      `ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to ${MAX_PASSWORD_BITS}`,
    );
  }
  const digits = Math.ceil(bits / 4);
  return bulk(randomBytes(digits).toString("hex").slice(0, digits));
}

/** Judges the command in the database of the connection that asks. */
function dryRun(session: Session, [user, name, ...rest]: Args): Reply {
  const { node, commands } = session.server;
  const access = usersOf(node).get(textOf(user!));
  if (access === undefined) return new Failure(`ERR User '${printable(user!, user!.length)}' not found`);
  const named = commands.named(textOf(name!));
  if (named === undefined) return new Failure(`ERR Command '${printable(name!, name!.length)}' not found`);
  const command = deferredSubcommand(named, rest) ?? named;
  const args = command === named ? rest : rest.slice(1);
  if (!admitsArguments(command.arity, args.length)) return wrongArity(command.name);
  const placed = placeIn(session, session.database, command, args);
  const refusal = refusalOf(placed.command, placed.args, access, node, session.database);
  return refusal === null ? OK : bulk(refusal.message.replace(/^NOPERM this/, "This"));
}
