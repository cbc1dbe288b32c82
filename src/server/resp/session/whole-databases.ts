/** SWAPDB, and flushes inside MULTI: transactions that hold all shards of their databases. */
import { databaseOfKeyspace, DATABASES, isDatabase } from "../../../core/keys/databases.ts";
import { promisesOf } from "../../../core/replication/replications.ts";
import { Failure, OK } from "../../../core/reply.ts";
import { NO_SUCH_DATABASE } from "../../../data/commands/databases.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { callIn, type DatabaseCall } from "../../../data/engine/database-call.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import { prefixList } from "../../../data/engine/state/prefixes.ts";
import { internalCall } from "../../../data/shard/internal-call.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import { argumentsForShards, isMoving } from "../../../node/moving/ranges/whole-shards.ts";
import { NO_SHARDS } from "../cluster/view.ts";
import { notInClusterMode } from "../databases.ts";
import type { OrderedCommand, Session, TranslatedRead } from "../session.ts";
import { integer } from "../values.ts";
import { withCurrentKeyspaces } from "./current-keyspaces.ts";

type Shards = Pick<DatabaseCall, "args" | "database">;

/** The arguments that name all shards of the databases (data/shard/transactions/whole-shards.ts). */
function shardsOf(node: KvorumNode, what: string, databases: readonly number[]): Shards | Failure {
  const all = node.keyspaces();
  const keyspaces = databases.flatMap((each) => all.filter(({ name }) => databaseOfKeyspace(name) === each));
  if (keyspaces.length === 0) return NO_SHARDS;
  const unfit = keyspaces.find(({ name, replication, layout }) => {
    const { ordered, external } = promisesOf(replication);
    const mayHaveMoved = layout?.bySlot && name !== DEFAULT_KEYSPACE;
    return !ordered || external === true || (layout !== undefined && !mayHaveMoved);
  });
  if (unfit !== undefined) {
    const why = unfit.layout === undefined ? `is a ${unfit.replication} keyspace` : "has keys that move";
    return failureReply("contradiction", `${what} cannot be atomic, because '${unfit.name}' ${why}.`);
  }
  // The node waits for a split by itself.
  const moving = keyspaces.find((keyspace) => isMoving(keyspace) && keyspace.hasKeyGroups === undefined);
  if (moving !== undefined)
    return failureReply(
      "contended",
      `${what} has to wait while keys of '${moving.name}' move between shards.`,
    );
  const named = all.map(({ name }) => name).filter((name) => name !== DEFAULT_KEYSPACE && !isDatabase(name));
  const placed = keyspaces.flatMap((keyspace) => {
    const expected = keyspace.name === DEFAULT_KEYSPACE ? prefixList(named) : undefined;
    const database = databaseOfKeyspace(keyspace.name);
    return argumentsForShards(keyspace, expected).map((arg) => ({ arg, database }));
  });
  return { args: placed.map(({ arg }) => arg), database: placed.map(({ database }) => database) };
}

const callOver = (name: string, shards: Shards | Failure): TranslatedRead | Failure =>
  shards instanceof Failure
    ? shards
    : { call: callIn(shards.database, internalCall(name, ...shards.args)), answer: (reply) => reply };

export function flushInTransaction(session: Session, databases: readonly number[]): TranslatedRead | Failure {
  if (session.cluster !== null)
    return failureReply("contradiction", "In cluster mode, a flush cannot be part of a transaction.");
  return callOver(".flush-shards", shardsOf(session.server.node, "A flush inside MULTI", databases));
}

function parseIndexes(args: Args): readonly number[] | Failure {
  const indexes = args.map((arg) => integer(arg));
  const malformed = indexes.findIndex((index) => index === undefined || (index | 0) !== index);
  if (malformed >= 0) return new Failure(`ERR invalid ${malformed === 0 ? "first" : "second"} DB index`);
  return indexes.every((index) => index! >= 0 && index! < DATABASES)
    ? (indexes as number[])
    : NO_SUCH_DATABASE;
}

function swap(session: Session, args: Args): TranslatedRead | Failure {
  const databases = session.cluster === null ? parseIndexes(args) : notInClusterMode("swapdb");
  if (databases instanceof Failure) return databases;
  if (databases[0] !== databases[1])
    return callOver(".swap-shards", shardsOf(session.server.node, "SWAPDB", databases));
  // Nothing changes, but a transaction needs a call for each of its commands.
  const call = callIn(databases[0]!, internalCall(".version", new Uint8Array(0)));
  return { call, answer: (reply) => (reply instanceof Failure ? reply : OK) };
}

export const SWAPDB: OrderedCommand = withCurrentKeyspaces({
  kind: "ordered",
  name: "swapdb",
  syntax: "index1 index2",
  arity: 3,
  group: "server",
  since: "4.0.0",
  summary: "Exchanges the keys of two databases in one atomic step",
  flags: ["write"],
  everywhere: "write",
  databases(args) {
    const databases = parseIndexes(args);
    return databases instanceof Failure ? [] : databases;
  },
  asRead: swap,
  run(session, args, done) {
    const step = swap(session, args);
    if (step instanceof Failure) return done(step);
    const { linearizable } = session.callOptions;
    return session.server.node.execute(step.call, linearizable, (reply) => done(step.answer(reply)));
  },
});
