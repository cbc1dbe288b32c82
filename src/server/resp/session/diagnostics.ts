/**
 * Redis' diagnostic commands. Those with nothing to report return an empty reply in the shape that clients
 * expect.
 */
import { Failure, MapReply, OK, type Reply, Status } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";
import type { Monitoring } from "../monitoring/monitoring.ts";
import type { Session, SessionCommand } from "../session.ts";
import { container } from "../subcommands.ts";
import { bulk, integer, mapReply, textOf } from "../values.ts";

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
        help: ["GET [<count>]", "Lists the latest slow commands: 10 unless a count is given, all for -1."],
        run: slowCommands,
      },
      len: {
        arity: 2,
        admin: true,
        help: ["LEN", "Counts the slow commands that are remembered."],
        run: ({ server }) => server.shared.monitoring.slowlog.length,
      },
      reset: {
        arity: 2,
        admin: true,
        help: ["RESET", "Forgets the slow commands."],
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
      latest: { arity: 2, help: ["LATEST", "Answers an empty list."], run: () => [] },
      histogram: {
        arity: -2,
        help: [
          "HISTOGRAM [<command> ...]",
          "Answers how long calls of commands took, in powers of two of microseconds.",
        ],
        run: ({ server }, args) => latencies(server.shared.monitoring, args.map(textOf)),
      },
      history: { arity: 3, help: ["HISTORY <event>", "Answers an empty list."], run: () => [] },
      reset: { arity: -2, help: ["RESET [<event> ...]", "Answers 0."], run: () => 0 },
      doctor: {
        arity: 2,
        help: ["DOCTOR", "Tells where latencies are found."],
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
    { list: { arity: 2, help: ["LIST", "Answers an empty list."], run: () => [] } },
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
      "Answers the UNIX time of the last durable write: every acknowledged write is durable, so that is now",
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
  {
    kind: "immediate",
    group: "server",
    flags: ["noscript"],
    name: "save",
    arity: 1,
    since: "1.0.0",
    summary: "Accepted; every acknowledged write is durable already",
    multi: "refuse",
    run: () => OK,
  },
  {
    kind: "immediate",
    group: "server",
    flags: ["admin", "noscript", "loading", "stale"],
    name: "monitor",
    arity: 1,
    since: "1.0.0",
    summary: "Shows what this node's other Redis clients send from now on",
    multi: "refuse",
    admin: true,
    run(session) {
      session.server.shared.monitors.sessions.add(session);
      return OK;
    },
  },
];

/** The latencies of all commands if none is named; those that were not called are left out. */
function latencies({ commands }: Monitoring, names: readonly string[]): Reply {
  const wanted = names.length === 0 ? [...commands.keys()] : names.map((name) => name.toLowerCase());
  return new MapReply(
    wanted.flatMap((name) => {
      const stats = commands.get(name);
      if (stats === undefined || stats.latency.total === 0) return [];
      const histogram = new MapReply(stats.latency.powersOfTwo());
      const facts = mapReply({ calls: stats.latency.total, histogram_usec: histogram });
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
