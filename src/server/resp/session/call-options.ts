/** Derives the options of calls to the node from a connection's settings. */
import { databaseAt } from "../../../core/keys/databases.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import { type DatabaseCall, databaseOfCall } from "../../../data/engine/database-call.ts";
import { routingKeyOf } from "../../../data/engine/state/scope.ts";
import type { CallOptions } from "../../../node/api.ts";
import type { SeenPositions } from "../../../node/requests/seen-positions.ts";
import { mayPublish, scriptHomeOf } from "../authorise.ts";
import type { Session } from "../session.ts";

/** Linearizable is only a connection's default: it is not demanded of keyspaces that have no such reads. */
export function optionsByConsistency(positions: SeenPositions | undefined): Session["callOptions"] {
  const caller = positions === undefined ? { connection: {} } : { positions };
  return {
    linearizable: caller,
    pipelined: { ...caller, keepsOrder: true },
    sequential: { ...caller, consistency: "sequential" },
    stale: { ...caller, consistency: "stale" },
  };
}

const NOTHING_CHOSEN: CallOptions = {};

type Chooser = Pick<Session, "consistency" | "quorum" | "ack" | "server" | "tracker" | "callOptions">;

/** A connection's call options. A stale reply would stay in a client's cache forever. */
export const callOptionsOf = (
  session: Pick<Session, "consistency" | "tracker" | "callOptions">,
): CallOptions => session.callOptions[session.tracker === null ? session.consistency : "linearizable"];

/** The options for a call with keys, including the connection's choices for that kind of keyspace. */
export function callOptionsFor(session: Chooser, { spec, args, database }: DatabaseCall): CallOptions {
  const options = callOptionsOf(session);
  const position = hasChosen(session) ? spec.keys(args)[0] : undefined;
  return position === undefined
    ? options
    : { ...options, ...choicesFor(session, args[position]!, databaseAt(database, position), spec.access) };
}

/** What a transaction waits for. */
export function transactionOptions(session: Chooser, calls: readonly DatabaseCall[]): CallOptions {
  const options = session.callOptions.linearizable;
  if (!hasChosen(session)) return options;
  for (const { spec, args, database } of calls) {
    const position = spec.keys(args)[0];
    if (position !== undefined)
      return { ...options, ...choicesFor(session, args[position]!, databaseAt(database, position), "write") };
  }
  return options;
}

/** Roles in keyspaces are checked before a script runs; whether it publishes shows only then. */
export function forScripts(
  { server: { node }, access }: Session,
  script: DatabaseCall,
  options: CallOptions,
): CallOptions {
  if (mayPublish(node, access)) return options;
  const mayWrite =
    access?.in(node.keyspaceOfKey(routingKeyOf(script), databaseOfCall(script)) ?? "", "write") === true;
  const patterns = access?.patterns.publish;
  return {
    ...options,
    mayPublish: false,
    publishesTo: patterns?.length === 0 ? undefined : patterns,
    scriptHome: mayWrite ? scriptHomeOf(node, access) : null,
  };
}

const hasChosen = ({ quorum, ack }: Chooser): boolean => quorum !== null || ack !== null;

/**
 * R and W apply to quorum keyspaces, up to their replica count, and an ack applies where writes can choose
 * it. Other keyspaces keep their own settings.
 */
function choicesFor(
  { quorum, ack, server }: Chooser,
  key: Uint8Array,
  database: number,
  access: "read" | "write",
): CallOptions {
  const keyspace = server.node.keyspaceSpec(key, database);
  if (keyspace === null) return NOTHING_CHOSEN;
  const { replication, replicas } = keyspace;
  if (ack !== null && access === "write" && promisesOf(replication).acks === true) return { ack };
  if (quorum === null || keyspace.quorum === null) return NOTHING_CHOSEN;
  return { quorum: Math.min(access === "write" ? quorum.w : quorum.r, replicas) };
}
