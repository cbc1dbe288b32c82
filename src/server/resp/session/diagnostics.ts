/** Commands of Redis' own diagnostics. Where there is nothing to tell, that is said in the shape clients expect. */
import { Failure, MapReply, OK, type Reply, Status } from "../../../core/reply.ts";
import type { Args } from "../../../data/contract.ts";
import { textOf } from "../failures.ts";
import type { Monitoring } from "../monitoring/monitoring.ts";
import type { Session, SessionCommand } from "../session.ts";
import { bulk, bulks, container, integer } from "../values.ts";
import { DEFAULT_USER, userOf } from "./client.ts";

export const DIAGNOSTIC_COMMANDS: readonly SessionCommand[] = [
  container(
    {
      name: "slowlog",
      group: "server",
      since: "2.2.12",
      summary: "Shows the commands that took long",
    },
    {
      get: {
        arity: -2,
        admin: true,
        help: [
          "GET [<count>]",
          "Return top <count> entries from the slowlog (default: 10, -1 mean all).\n    Entries are made of:\n    id, timestamp, time in microseconds, arguments array, client IP and port,\n    client name",
        ],
        run: slowCommands,
      },
      len: {
        arity: 2,
        admin: true,
        help: ["LEN", "Return the length of the slowlog."],
        run: ({ server }) => server.shared.monitoring.slowlog.length,
      },
      reset: {
        arity: 2,
        admin: true,
        help: ["RESET", "Reset the slowlog."],
        run({ server }) {
          server.shared.monitoring.slowlog.clear();
          return OK;
        },
      },
    },
  ),
  container(
    {
      name: "latency",
      group: "server",
      since: "2.8.13",
      summary: "Shows how long commands take",
    },
    {
      latest: { arity: 2, help: ["LATEST", "Return an empty list."], run: () => [] },
      histogram: {
        arity: -2,
        help: [
          "HISTOGRAM [<command> ...]",
          "Return how long calls of commands took, in powers of two of microseconds.",
        ],
        run: ({ server }, args) => latencies(server.shared.monitoring, args.map(textOf)),
      },
      history: { arity: 3, help: ["HISTORY <event>", "Return an empty list."], run: () => [] },
      reset: { arity: -2, help: ["RESET [<event> ...]", "Return 0."], run: () => 0 },
      doctor: {
        arity: 2,
        help: ["DOCTOR", "Tell where latencies are found."],
        run: () => bulk("Kvorum exports its latencies as metrics: GET /metrics on the node's HTTP port.\n"),
      },
    },
  ),
  container(
    {
      name: "module",
      group: "server",
      since: "4.0.0",
      summary: "Answers that there are no modules",
    },
    { list: { arity: 2, help: ["LIST", "Return an empty list."], run: () => [] } },
  ),
  container(
    { name: "acl", group: "server", since: "6.0.0", summary: "Tells about users" },
    {
      whoami: {
        arity: 2,
        help: ["WHOAMI", "Return the current connection's user name."],
        run: (session) => bulk(userOf(session)),
      },
      users: {
        arity: 2,
        admin: true,
        help: ["USERS", "List all the registered user names."],
        run({ server }) {
          const users = server.node.users().map(({ name }) => name);
          return bulks(users.length === 0 ? [DEFAULT_USER] : users);
        },
      },
    },
  ),
  {
    kind: "immediate",
    group: "server",
    flags: ["admin", "noscript"],
    admin: true,
    name: "debug",
    arity: -2,
    since: "1.0.0",
    summary: "Refused",
    multi: "queue",
    run: () => new Failure("ERR DEBUG command not allowed. Kvorum has no DEBUG"),
  },
  {
    kind: "immediate",
    group: "server",
    flags: ["noscript", "loading", "stale", "fast"],
    name: "lastsave",
    arity: 1,
    since: "1.0.0",
    summary:
      "Return the UNIX time of the last durable write: every acknowledged write is durable, so that is now",
    multi: "queue",
    run: () => Math.floor(Date.now() / 1000),
  },
  {
    kind: "immediate",
    group: "server",
    flags: ["noscript"],
    name: "bgsave",
    arity: -1,
    since: "1.0.0",
    summary: "Accepted; every acknowledged write is durable already",
    multi: "queue",
    run: () => new Status("Background saving started"),
  },
];

/** Of all commands if none is named; those that were not called are left out. */
function latencies({ commands }: Monitoring, names: readonly string[]): Reply {
  const wanted = names.length === 0 ? [...commands.keys()] : names.map((name) => name.toLowerCase());
  return new MapReply(
    wanted.flatMap((name) => {
      const stats = commands.get(name);
      if (stats === undefined || stats.latency.total === 0) return [];
      const histogram = new MapReply(stats.latency.powersOfTwo());
      const facts = new MapReply([
        [bulk("calls"), stats.latency.total],
        [bulk("histogram_usec"), histogram],
      ]);
      return [[bulk(name), facts] as const];
    }),
  );
}

function slowCommands({ server }: Session, args: Args): Reply {
  if (args.length > 1) {
    return new Failure("ERR unknown subcommand or wrong number of arguments for 'GET'. Try SLOWLOG HELP.");
  }
  const count = args.length === 0 ? 10 : integer(args[0]);
  if (count === undefined || count < -1)
    return new Failure("ERR count should be greater than or equal to -1");
  const { slowlog } = server.shared.monitoring;
  return slowlog
    .latest(count === -1 ? slowlog.length : count)
    .map(({ id, time, microseconds, words, client, clientName }) => [
      id,
      time,
      microseconds,
      words,
      bulk(client),
      bulk(clientName),
    ]);
}
