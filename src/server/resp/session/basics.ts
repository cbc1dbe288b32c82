/** Commands that every client sends or expects, and that touch no key. */
import { Failure, OK, Status, type Reply } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { wrongArity } from "../../../data/engine/failures.ts";
import type { ImmediateCommand, Session, SessionCommand } from "../session.ts";
import { bulk, bulks } from "../values.ts";
import { chosenDatabase } from "../databases.ts";

const PONG = new Status("PONG");
const RESET = new Status("RESET");

const connection = {
  kind: "immediate",
  group: "connection",
  flags: ["noscript", "loading", "stale", "fast"],
} as const;

export const BASIC_COMMANDS: readonly SessionCommand[] = [
  {
    ...connection,
    name: "ping",
    arity: -1,
    since: "1.0.0",
    summary: "Answers PONG, or its argument",
    multi: "queue",
    run(session: Session, args: Args): Reply {
      if (args.length > 1) return wrongArity("ping");
      if (session.version === 2 && session.subscriber.count > 0) return [bulk("pong"), args[0] ?? bulk("")];
      return args[0] ?? PONG;
    },
  },
  {
    ...connection,
    name: "echo",
    arity: 2,
    since: "1.0.0",
    summary: "Answers its argument",
    multi: "queue",
    run: (_session: Session, args: Args): Reply => args[0]!,
  },
  {
    ...connection,
    flags: [...connection.flags, "no_auth"],
    name: "quit",
    arity: -1,
    since: "1.0.0",
    summary: "Ends the connection after the pending replies",
    multi: "now",
    run(session: Session): Reply {
      session.closeAfterReply();
      return OK;
    },
  },
  {
    ...connection,
    flags: [...connection.flags, "no_auth"],
    name: "reset",
    arity: 1,
    since: "6.2.0",
    summary: "Makes the connection as it was when it was opened",
    multi: "now",
    run(session: Session): Reply {
      session.reset();
      return RESET;
    },
  },
  {
    ...connection,
    name: "select",
    arity: 2,
    since: "1.0.0",
    summary: "Chooses the database of this connection, from 0 to 15",
    multi: "queue",
    run(session: Session, args: Args): Reply {
      const database = chosenDatabase(session, args);
      if (database instanceof Failure) return database;
      session.database = database;
      return OK;
    },
  },
  {
    kind: "immediate",
    group: "server",
    flags: ["loading", "stale", "fast"],
    name: "time",
    arity: 1,
    since: "2.6.0",
    summary: "Reads this node's clock",
    multi: "queue",
    run({ server }) {
      // Clients compute the arguments of EXPIREAT from it.
      const now = server.node.wall();
      return bulks([String(Math.floor(now / 1000)), String((now % 1000) * 1000)]);
    },
  },
  {
    kind: "immediate",
    group: "server",
    flags: ["readonly", "fast"],
    name: "lolwut",
    arity: -1,
    since: "5.0.0",
    summary: "Names the version",
    multi: "queue",
    run: (session) =>
      bulk(`three of them, and two suffice\n\nKvorum ver. ${session.server.node.status().version}\n`),
  },
  {
    kind: "immediate",
    group: "server",
    flags: ["noscript", "loading", "stale", "fast"],
    name: "role",
    arity: 1,
    since: "2.8.12",
    summary: "Answers master, as every node takes reads and writes",
    multi: "queue",
    run(session): Reply {
      const applied = session.server.node
        .status()
        .replicas.reduce((sum, { appliedIndex }) => sum + appliedIndex, 0);
      return [bulk("master"), applied, []];
    },
  },
  consistencySwitch(
    "readonly",
    "Reads of this connection may be served by this node's replica, in order but not the latest",
  ),
  consistencySwitch("readwrite", "Reads of this connection are linearizable again"),
  {
    kind: "immediate",
    group: "cluster",
    flags: ["fast"],
    name: "asking",
    arity: 1,
    since: "3.0.0",
    summary: "Does nothing: any node takes any key",
    multi: "queue",
    run: () => OK,
  },
  ...transactions(),
];

function consistencySwitch(name: "readonly" | "readwrite", summary: string): ImmediateCommand {
  return {
    kind: "immediate",
    group: "cluster",
    flags: ["loading", "stale", "fast"],
    name,
    arity: 1,
    since: "3.0.0",
    summary,
    multi: "queue",
    run(session) {
      session.consistency = name === "readonly" ? "sequential" : "linearizable";
      return OK;
    },
  };
}

function transactions(): SessionCommand[] {
  const facts = {
    kind: "transaction",
    group: "transactions",
    flags: ["noscript", "loading", "stale", "fast"],
  } as const;
  return [
    {
      ...facts,
      name: "multi",
      arity: 1,
      since: "1.2.0",
      summary: "Begins to queue commands for a transaction",
    },
    { ...facts, name: "exec", arity: 1, since: "1.2.0", summary: "Runs the queued commands as one step" },
    {
      ...facts,
      name: "discard",
      arity: 1,
      since: "2.0.0",
      summary: "Drops the queued commands",
    },
    {
      ...facts,
      name: "watch",
      keyFlags: ["RO"],
      arity: -2,
      since: "2.2.0",
      summary: "Lets the next EXEC do nothing if one of these keys changes",
    },
    { ...facts, name: "unwatch", arity: 1, since: "2.2.0", summary: "Takes back every WATCH" },
  ];
}
