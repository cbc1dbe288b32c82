/** Finds the databases of a command, and opens those that this node does not know yet. */
import type { ErrorCode } from "../../core/errors.ts";
import { databaseAt } from "../../core/keys/databases.ts";
import type { RecordWriter } from "../../core/records.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { copyFrom } from "../../data/commands/copy.ts";
import { moveFrom, parseDatabase } from "../../data/commands/databases.ts";
import type { Args, CommandCall } from "../../data/engine/contract.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { refuseMalformed } from "../../data/engine/malformed.ts";
import { runsAsScript } from "../../data/engine/state/scope.ts";
import { ShardMachine } from "../../data/shard/apply.ts";
import type { KvorumNode } from "../../node/api.ts";
import { onEach } from "../../node/calls/on-each.ts";
import { firstFailure } from "./on-shards.ts";
import { type Command, keyPositions, type Session, databasesOfKeys } from "./session.ts";

/** The commands that may concern other databases although they are sent in database 0. */
export const crossesDatabases = ({ name }: Command): boolean =>
  name === "move" || name === "copy" || name === "swapdb" || name === "flushall";

export const notInClusterMode = (name: string): Failure =>
  new Failure(
    `ERR ${name === "copy" ? "Copying to another database" : name.toUpperCase()} is not allowed in cluster mode`,
  );

/**
 * The database that SELECT chooses. Some clients go on in database 0 if it fails, so a node that is starting or
 * awaits an upgrade accepts it, and refuses the commands that follow.
 */
export function chosenDatabase(session: Session, [index]: Args): number | Failure {
  const database = parseDatabase(index!);
  if (database instanceof Failure) return database;
  return database !== 0 && session.cluster !== null ? notInClusterMode("select") : database;
}

interface Placed {
  readonly command: Command;
  readonly args: Args;
}

/** Resolves the databases that MOVE and COPY name. One that has no effect answers with its error. */
export function placeIn(session: Session, database: number, command: Command, given: Args): Placed {
  if (command.kind !== "data" || !crossesDatabases(command)) return { command, args: given };
  const failing = (failure: Failure): Placed => ({ command: answering(command, failure), args: given });
  if (command.name === "move" && session.cluster !== null) return failing(notInClusterMode("move"));
  const call = command.name === "move" ? moveFrom(database, given) : copyFrom(database, given);
  if (call instanceof Failure) return failing(call);
  if (session.cluster !== null && call.database !== 0) return failing(notInClusterMode("copy"));
  return { command: { ...command, spec: call.spec, keysIn: call.database }, args: call.args };
}

/** As in Redis, such an error does not discard a transaction. */
const answering = ({ name, arity }: Command, failure: Failure): Command => ({
  kind: "immediate",
  name,
  arity,
  flags: [],
  group: "generic",
  since: "1.0.0",
  summary: "",
  multi: "queue",
  run: () => failure,
});

const NO_KEY = new Uint8Array(0);

export const hasDatabase = (node: KvorumNode, database: number): boolean =>
  database === 0 || node.groupOfKey(NO_KEY, database) !== null;

/** Databases that a command concerns and this node does not know. Another node may have created them. */
export interface Missing {
  readonly databases: readonly number[];
  /** False: the command can take a database that does not exist for an empty one. */
  readonly creates: boolean;
}

export function missingDatabases(
  session: Session,
  database: number,
  { command, args }: Placed,
): Missing | null {
  const { node } = session.server;
  const keyless = command.kind === "ordered" ? command.databases?.(args, database) : undefined;
  const named =
    keyless ??
    new Set(keyPositions(command, args).map((at) => databaseAt(databasesOfKeys(command, database), at)));
  const isScript = command.kind === "data" && command.spec.script !== undefined;
  const databases = (isScript ? [database] : [...named]).filter((each) => !hasDatabase(node, each));
  if (databases.length === 0) return null;
  const holdsShards = command.name === "swapdb" || (command.name === "flushdb" && session.queued >= 0);
  if (keyless !== undefined) return { databases, creates: holdsShards && session.cluster === null };
  const isPlainRead =
    command.kind === "data" &&
    command.spec.access === "read" &&
    !runsAsScript(command.spec, args) &&
    (command.spec.blocking?.(args, () => "") ?? null) === null;
  // Transactions and tracking need a shard.
  return { databases, creates: !isPlainRead || session.queued >= 0 || session.tracker !== null };
}

/** Afterwards the node knows those of the databases that exist. */
export function openDatabases(
  node: KvorumNode,
  { databases, creates }: Missing,
  done: (failure: Failure | null) => void,
): void {
  const open = (database: number, opened: (reply: Reply) => void): void =>
    node.admin({ type: "database-open", database, creates }, (result) =>
      opened(result.ok ? null : failureReply(result.code as ErrorCode, result.message)),
    );
  // One look at the catalog shows all of them.
  onEach(creates ? databases : databases.slice(0, 1), open, (replies) => done(firstFailure(replies) ?? null));
}

const NO_RECORDS = { get: () => undefined } as unknown as RecordWriter;
const EMPTY_SHARD = new ShardMachine(NO_RECORDS);

/** The reply of a read in a database that does not exist. */
export function readNothing(call: CommandCall): Reply {
  const refusal = refuseMalformed(call);
  if (refusal !== null) return refusal;
  let step = EMPTY_SHARD.read(call, []);
  while (step.type === "pause") step = step.next();
  return step.type === "done" ? step.reply : failureReply("internal");
}
