/** CLIENT: setting and inspecting the properties of connections. */
import { Failure, NULL_ARRAY, OK, type Reply } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { NOT_AN_INTEGER, SYNTAX_ERROR } from "../../../data/engine/failures.ts";
import { noCommand } from "../../security/refusals.ts";
import type { Session } from "../session.ts";
import { container } from "../subcommands.ts";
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
const CLIENT_TYPES = new Set(["NORMAL", "MASTER", "REPLICA", "SLAVE", "PUBSUB"]);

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
    list: {
      arity: -2,
      admin: true,
      help: ["LIST [TYPE <type> | ID <id> [<id> ...]]", "Describes each client of this node in one line."],
      run: list,
    },
    kill: {
      arity: -3,
      admin: true,
      help: [
        "KILL <ip:port> | <option> <value> ...",
        "Disconnects clients by ID, ADDR, LADDR, TYPE, USER, MAXAGE or SKIPME.",
      ],
      run: kill,
    },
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
      help: ["NO-TOUCH <ON|OFF>", "Accepted; reading a key changes nothing."],
      run: (_session, args) => (["ON", "OFF"].includes(word(args[0])) ? OK : SYNTAX_ERROR),
    },
    unblock: {
      arity: -3,
      admin: true,
      help: ["UNBLOCK <id> [TIMEOUT|ERROR]", "Ends the wait of a blocked client of this node."],
      run: unblock,
    },
    ...TRACKING_SUBCOMMANDS,
    pause: {
      arity: -3,
      admin: true,
      help: [
        "PAUSE <timeout> [WRITE|ALL]",
        "Holds back the commands of this node's clients, in milliseconds.",
      ],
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

function unblock(session: Session, args: Args): Reply {
  if (args.length > 2)
    return new Failure("ERR unknown subcommand or wrong number of arguments for 'unblock'. Try CLIENT HELP.");
  const reason = args.length === 1 ? "TIMEOUT" : word(args[1]);
  if (reason !== "TIMEOUT" && reason !== "ERROR")
    return new Failure("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  const id = integer(args[0]);
  if (id === undefined) return NOT_AN_INTEGER;
  const reply =
    reason === "ERROR" ? new Failure("UNBLOCKED client unblocked via CLIENT UNBLOCK") : NULL_ARRAY;
  return session.server.clients.get(id)?.blocked.unblock(reply) === true ? 1 : 0;
}

function pause({ server }: Session, args: Args): Reply {
  if (args.length > 2)
    return new Failure("ERR unknown subcommand or wrong number of arguments for 'pause'. Try CLIENT HELP.");
  const mode = args.length === 1 ? "ALL" : word(args[1]);
  if (mode !== "ALL" && mode !== "WRITE") return new Failure("ERR CLIENT PAUSE mode must be WRITE or ALL");
  const timeout = integer(args[0]);
  if (timeout === undefined) return new Failure("ERR timeout is not an integer or out of range");
  if (timeout < 0) return new Failure("ERR timeout is negative");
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

function list(session: Session, args: Args): Reply {
  let clients: Iterable<Session> = session.server.clients.values();
  if (args.length === 2 && word(args[0]) === "TYPE") {
    const type = word(args[1]);
    if (!CLIENT_TYPES.has(type)) return unrecognized("Unknown client type", args[1]!);
    clients = [...clients].filter((client) => typeOf(client) === type);
  } else if (args.length >= 2 && word(args[0]) === "ID") {
    const ids = args.slice(1).map(integer);
    if (ids.some((id) => id === undefined || id <= 0)) return new Failure("ERR Invalid client ID");
    clients = ids.flatMap((id) => session.server.clients.get(id!) ?? []);
  } else if (args.length > 0) {
    return SYNTAX_ERROR;
  }
  const now = Date.now();
  let text = "";
  for (const client of clients) text += `${describe(client, now)}\n`;
  return bulk(text);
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

function kill(session: Session, args: Args): Reply {
  if (args.length === 1) {
    const address = textOf(args[0]!);
    for (const client of session.server.clients.values()) {
      if (client.peer !== address) continue;
      end(session, client);
      return OK;
    }
    return NO_SUCH_CLIENT;
  }
  if (args.length % 2 !== 0) return SYNTAX_ERROR;
  const tests: ((client: Session) => boolean)[] = [];
  let skipMe = true;
  for (let at = 0; at < args.length; at += 2) {
    const option = word(args[at]);
    const value = args[at + 1]!;
    const text = textOf(value);
    if (option === "ID") {
      const id = integer(value);
      if (id === undefined || id <= 0) return new Failure("ERR client-id should be greater than 0");
      tests.push((client) => client.id === id);
    } else if (option === "ADDR") tests.push((client) => client.peer === text);
    else if (option === "LADDR") tests.push((client) => client.local === text);
    else if (option === "USER") {
      const known = session.server.node.users().some(({ name }) => name === text);
      if (text !== DEFAULT_USER && !known) return unrecognized("No such user", value);
      tests.push((client) => userOf(client) === text);
    } else if (option === "TYPE") {
      const type = word(value);
      if (!CLIENT_TYPES.has(type)) return unrecognized("Unknown client type", value);
      tests.push((client) => typeOf(client) === type);
    } else if (option === "MAXAGE") {
      const seconds = integer(value);
      if (seconds === undefined) return new Failure("ERR maxage is not an integer or out of range");
      if (seconds <= 0) return new Failure("ERR maxage should be greater than 0");
      tests.push((client) => Date.now() - client.connectedAt >= 1000 * seconds);
    } else if (option === "SKIPME" && ["YES", "NO"].includes(word(value))) skipMe = word(value) === "YES";
    else return SYNTAX_ERROR;
  }
  const found = [...session.server.clients.values()].filter(
    (client) => !(skipMe && client === session) && tests.every((test) => test(client)),
  );
  for (const client of found) end(session, client);
  return found.length;
}

/** A client that kills its own connection still gets the reply. */
function end(session: Session, client: Session): void {
  if (client === session) session.closeAfterReply();
  else client.kill(`CLIENT KILL by ${session.peer}`);
}
