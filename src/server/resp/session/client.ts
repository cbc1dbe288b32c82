/** CLIENT: setting and inspecting the properties of connections. */
import { Failure, NULL_ARRAY, OK, type Reply } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { NOT_AN_INTEGER, SYNTAX_ERROR } from "../../../data/engine/failures.ts";
import { noCommand } from "../../security/refusals.ts";
import type { ClientsRequest } from "../all-clients.ts";
import type { Session } from "../session.ts";
import { container, type Subcommand } from "../subcommands.ts";
import { redirectOf, TRACKING_SUBCOMMANDS } from "../tracking/commands.ts";
import { bulk, integer, textOf, unrecognized, word } from "../values.ts";

export const invalidClientName = new Failure(
  "ERR Client names cannot contain spaces, newlines or special characters.",
);

const MAX_NAME_BYTES = 1024;

/** Redis' name for everybody who has not logged in. */
export const DEFAULT_USER = "default";

export const userOf = (session: Session): string => session.access?.user ?? DEFAULT_USER;

/** Printable ASCII without spaces: a name stands in one line of CLIENT LIST. */
export const isClientName = (name: Uint8Array): boolean =>
  name.length <= MAX_NAME_BYTES && name.every((byte) => byte > 0x20 && byte < 0x7f);

const NO_SUCH_CLIENT = new Failure("ERR No such client");
const UNBLOCKED = new Failure("UNBLOCKED client unblocked via CLIENT UNBLOCK");
const CLIENT_TYPES = new Set(["NORMAL", "MASTER", "REPLICA", "SLAVE", "PUBSUB"]);

const PAUSE_IN_CLUSTER = new Failure(
  "ERR CLIENT PAUSE needs a cluster of one node, since clients would go on at the others. Stop the clients, or take their roles away.",
);

/** What a subcommand asks of the clients, and how it makes its reply of those that it has reached. */
interface Plan extends Omit<ClientsRequest, "caller"> {
  readonly reply?: (reached: readonly string[]) => Reply;
}

/** Cluster-aware clients ask each node themselves. */
const overClients = (
  arity: number,
  help: Subcommand["help"],
  plan: (session: Session, args: Args) => Plan | Failure,
): Subcommand => ({
  arity,
  help,
  admin: true,
  afterCommit: true,
  start(session, args, done) {
    const planned = plan(session, args);
    if (planned instanceof Failure) return done(planned);
    const { reply = ({ length }): Reply => length, ...conditions } = planned;
    const request = { ...conditions, caller: [session.id, session.peer] } as const;
    const { allClients } = session.server.shared;
    if (session.cluster !== null) return done(reply(allClients.here(request)));
    return allClients.everywhere(request, (reached) =>
      done(reached instanceof Failure ? reached : reply(reached)),
    );
  },
});

export const CLIENT = container(
  {
    name: "client",
    group: "connection",
    since: "2.4.0",
    summary: "Names, lists and ends connections",
  },
  {
    id: {
      arity: 2,
      help: ["ID", "Answers the number that CLIENT KILL and UNBLOCK know this client by."],
      run: (session) => session.id,
    },
    getname: {
      arity: 2,
      help: ["GETNAME", "Answers what SETNAME was given."],
      run: (session) => (session.name === "" ? null : bulk(session.name)),
    },
    setname: {
      arity: 3,
      help: ["SETNAME <name>", "Labels this client in CLIENT LIST and SLOWLOG."],
      run(session, args) {
        if (!isClientName(args[0]!)) return invalidClientName;
        session.name = textOf(args[0]!);
        return OK;
      },
    },
    setinfo: {
      arity: 4,
      help: ["SETINFO <LIB-NAME|LIB-VER> <value>", "Tells which client library this is."],
      run: setInfo,
    },
    info: {
      arity: 2,
      help: ["INFO", "Answers this client's line of CLIENT LIST."],
      run: (session) => bulk(`${describe(session, Date.now())}\n`),
    },
    list: overClients(
      -2,
      ["LIST [TYPE <type> | ID <id> [<id> ...]]", "Describes each client in one line."],
      list,
    ),
    kill: overClients(
      -3,
      [
        "KILL <ip:port> | <option> <value> ...",
        "Disconnects clients by ID, ADDR, LADDR, TYPE, USER, MAXAGE or SKIPME.",
      ],
      kill,
    ),
    reply: {
      arity: 3,
      help: ["REPLY <ON|OFF|SKIP>", "Turns replies on or off, or drops the next one."],
      run: replyMode,
    },
    "no-evict": {
      arity: 3,
      help: ["NO-EVICT <ON|OFF>", "Accepted; clients are only disconnected at their own limits."],
      run: (_session, args) => (["ON", "OFF"].includes(word(args[0])) ? OK : SYNTAX_ERROR),
    },
    "no-touch": {
      arity: 3,
      help: ["NO-TOUCH <ON|OFF>", "Accepted, and ignored."],
      run: (_session, args) => (["ON", "OFF"].includes(word(args[0])) ? OK : SYNTAX_ERROR),
    },
    unblock: overClients(-3, ["UNBLOCK <id> [TIMEOUT|ERROR]", "Ends the wait of a blocked client."], unblock),
    ...TRACKING_SUBCOMMANDS,
    pause: {
      arity: -3,
      admin: true,
      help: ["PAUSE <timeout> [WRITE|ALL]", "Holds back the clients of a single node, in milliseconds."],
      run: pause,
    },
    unpause: {
      arity: 2,
      help: ["UNPAUSE", "Ends a pause of writes, which only an administrator may do."],
      run: unpause,
    },
  },
);

function setInfo(session: Session, args: Args): Reply {
  const attribute = word(args[0]);
  if (attribute !== "LIB-NAME" && attribute !== "LIB-VER")
    return unrecognized("Unrecognized option", args[0]!);
  if (!isClientName(args[1]!)) {
    return new Failure(
      `ERR ${attribute.toLowerCase()} cannot contain spaces, newlines or special characters.`,
    );
  }
  if (attribute === "LIB-NAME") session.libraryName = textOf(args[1]!);
  else session.libraryVersion = textOf(args[1]!);
  return OK;
}

function unblock(_session: Session, args: Args): Plan | Failure {
  if (args.length > 2)
    return new Failure("ERR unknown subcommand or wrong number of arguments for 'unblock'. Try CLIENT HELP.");
  const reason = args.length === 1 ? "TIMEOUT" : word(args[1]);
  if (reason !== "TIMEOUT" && reason !== "ERROR")
    return new Failure("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  const id = integer(args[0]);
  if (id === undefined) return NOT_AN_INTEGER;
  return { action: reason === "ERROR" ? "fail" : "time-out", ids: [id] };
}

function pause({ server }: Session, args: Args): Reply {
  if (args.length > 2)
    return new Failure("ERR unknown subcommand or wrong number of arguments for 'pause'. Try CLIENT HELP.");
  const mode = args.length === 1 ? "ALL" : word(args[1]);
  if (mode !== "ALL" && mode !== "WRITE") return new Failure("ERR CLIENT PAUSE mode must be WRITE or ALL");
  const timeout = integer(args[0]);
  if (timeout === undefined) return new Failure("ERR timeout is not an integer or out of range");
  if (timeout < 0) return new Failure("ERR timeout is negative");
  if (server.node.nodes().length > 1) return PAUSE_IN_CLUSTER;
  server.shared.pause.begin(mode === "ALL" ? "all" : "write", timeout);
  return OK;
}

/** Any user gets OK while nothing is paused, as in the versions that had no CLIENT PAUSE. */
function unpause({ server, access }: Session): Reply {
  const { pause: current } = server.shared;
  if (current.mode !== null && access?.isAdmin !== true) return noCommand("client|unpause");
  current.end();
  return OK;
}

function replyMode(session: Session, args: Args): Reply {
  switch (word(args[0])) {
    case "ON":
      session.replyMode = "on";
      return OK;
    case "OFF":
      session.replyMode = "off";
      return OK;
    case "SKIP":
      if (session.replyMode !== "off") session.replyMode = "skip-next";
      return OK;
    default:
      return SYNTAX_ERROR;
  }
}

function list(_session: Session, args: Args): Plan | Failure {
  const plan: Plan = { action: "list", reply: (lines) => bulk(lines.join("")) };
  if (args.length === 2 && word(args[0]) === "TYPE") {
    const type = word(args[1]);
    return CLIENT_TYPES.has(type) ? { ...plan, type } : unrecognized("Unknown client type", args[1]!);
  }
  if (args.length < 2 || word(args[0]) !== "ID") return args.length === 0 ? plan : SYNTAX_ERROR;
  const ids = args.slice(1).map((arg) => integer(arg) ?? 0);
  return ids.some((id) => id <= 0) ? new Failure("ERR Invalid client ID") : { ...plan, ids };
}

const typeOf = ({ subscriber }: Session): string => (subscriber.count > 0 ? "PUBSUB" : "NORMAL");

/** One line of CLIENT LIST, with the fields of Redis 7 that mean something here. */
function describe(client: Session, now: number): string {
  const fields: readonly (readonly [string, string | number])[] = [
    ["id", client.id],
    ["addr", client.peer],
    ["laddr", client.local],
    ["fd", 0],
    ["name", client.name],
    ["age", Math.floor((now - client.connectedAt) / 1000)],
    ["idle", Math.floor((now - client.lastActiveAt) / 1000)],
    ["flags", client.queued >= 0 ? "x" : client.subscriber.count > 0 ? "P" : client.isBlocked ? "b" : "N"],
    ["db", client.database],
    ["sub", client.subscriber.channelCount],
    ["psub", client.subscriber.patternCount],
    ["ssub", client.subscriber.shardedCount],
    ["multi", client.queued],
    ["watch", client.watching],
    ["qbuf", client.inputBytes],
    ["qbuf-free", 0],
    ["argv-mem", 0],
    ["multi-mem", 0],
    ["rbs", 0],
    ["rbp", 0],
    ["obl", 0],
    ["oll", 0],
    ["omem", client.outputBytes],
    ["tot-mem", client.inputBytes + client.outputBytes],
    ["events", "r"],
    ["cmd", client.lastCommand],
    ["user", userOf(client)],
    ["redir", redirectOf(client)],
    ["resp", client.version],
    ["lib-name", client.libraryName],
    ["lib-ver", client.libraryVersion],
    ["consistency", client.consistency],
  ];
  return fields.map(([name, value]) => `${name}=${value}`).join(" ");
}

function kill(session: Session, args: Args): Plan | Failure {
  if (args.length === 1)
    return {
      action: "kill",
      peer: textOf(args[0]!),
      reply: ({ length }) => (length > 0 ? OK : NO_SUCH_CLIENT),
    };
  if (args.length % 2 !== 0) return SYNTAX_ERROR;
  const plan: Plan = { action: "kill", skipsCaller: true };
  for (let at = 0; at < args.length; at += 2) {
    const option = word(args[at]);
    const value = args[at + 1]!;
    const text = textOf(value);
    if (option === "ID") {
      const id = integer(value);
      if (id === undefined || id <= 0) return new Failure("ERR client-id should be greater than 0");
      plan.ids = [id];
    } else if (option === "ADDR") plan.peer = text;
    else if (option === "LADDR") plan.local = text;
    else if (option === "USER") {
      const known = session.server.node.users().some(({ name }) => name === text);
      if (text !== DEFAULT_USER && !known) return unrecognized("No such user", value);
      plan.user = text;
    } else if (option === "TYPE") {
      const type = word(value);
      if (!CLIENT_TYPES.has(type)) return unrecognized("Unknown client type", value);
      plan.type = type;
    } else if (option === "MAXAGE") {
      const seconds = integer(value);
      if (seconds === undefined) return new Failure("ERR maxage is not an integer or out of range");
      if (seconds <= 0) return new Failure("ERR maxage should be greater than 0");
      plan.minAgeMs = 1000 * seconds;
    } else if (option === "SKIPME" && ["YES", "NO"].includes(word(value)))
      plan.skipsCaller = word(value) === "YES";
    else return SYNTAX_ERROR;
  }
  return plan;
}

/** Carries a request out on the clients of one port. */
export function reachClients(clients: Iterable<Session>, request: ClientsRequest): string[] {
  const { action, caller, ids, peer, local, user, type, minAgeMs, skipsCaller } = request;
  const now = Date.now();
  const named = new Set(ids);
  const fits = (client: Session): boolean =>
    (ids === undefined || named.has(client.id)) &&
    (peer ?? client.peer) === client.peer &&
    (local ?? client.local) === client.local &&
    (user === undefined || user === userOf(client)) &&
    (type === undefined || type === typeOf(client)) &&
    (minAgeMs === undefined || now - client.connectedAt >= minAgeMs) &&
    (skipsCaller !== true || client.id !== caller[0]);
  return [...clients].filter(fits).flatMap((client) => {
    if (action === "list") return `${describe(client, now)}\n`;
    if (action !== "kill")
      return client.blocked.unblock(action === "fail" ? UNBLOCKED : NULL_ARRAY) ? "" : [];
    // A client that kills its own connection still gets the reply.
    if (client.id === caller[0]) client.closeAfterReply();
    else client.kill(`CLIENT KILL by ${caller[1]}`);
    return "";
  });
}
