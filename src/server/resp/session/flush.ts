/** FLUSHDB and FLUSHALL. */
import type { ShardInfo } from "../../../api/keyspaces.ts";
import { databaseOfKeyspace } from "../../../core/keys/databases.ts";
import { Failure, OK, type Reply } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { SYNTAX_ERROR } from "../../../data/engine/failures.ts";
import { onEach } from "../../../node/calls/on-each.ts";
import { noCommand } from "../../security/refusals.ts";
import { ALL_DATABASES } from "../endpoint.ts";
import type { OrderedCommand, Session } from "../session.ts";
import { word } from "../values.ts";
import { flushKeys, ownDatabase, type Portion, portionsOf } from "./portions.ts";
import { firstFailure, onShard } from "../on-shards.ts";
import { flushInTransaction } from "./whole-databases.ts";

type Done = (reply: Reply) => void;

const isMalformed = (args: Args): boolean =>
  args.length > 1 || (args.length === 1 && !["SYNC", "ASYNC"].includes(word(args[0])));

export function flush(name: "flushall" | "flushdb"): OrderedCommand {
  const databases = name === "flushall" ? (): readonly number[] => ALL_DATABASES : ownDatabase;
  return {
    databases,
    kind: "ordered",
    name,
    syntax: "[SYNC|ASYNC]",
    arity: -1,
    group: "server",
    since: "1.0.0",
    summary: `Removes all keys of ${name === "flushall" ? "all databases" : "the database"}, shard by shard`,
    flags: ["write"],
    everywhere: "write",
    asRead(session, args, database) {
      if (isMalformed(args)) return SYNTAX_ERROR;
      const flushed = databases(args, database);
      // A transaction holds all shards, the empty ones too.
      return forbiddenShards(session, flushed).length > 0
        ? refused(session, name)
        : flushInTransaction(session, flushed);
    },
    run(session, args, done, database) {
      const flushed = databases(args, database);
      const portions = isMalformed(args) ? SYNTAX_ERROR : portionsOf(session, flushed);
      if (portions instanceof Failure) return done(portions);
      const allowed = portions.filter(({ keyspace }) => session.access?.in(keyspace, "write"));
      const closed = firstFailure(allowed.map(({ group }) => session.server.node.catalog.refuseFlush(group)));
      if (closed instanceof Failure) return done(closed);
      const count = ({ group }: ShardInfo, counted: Done): void =>
        onShard(session.server.node, group, ".dbsize", [], session.callOptions.linearizable, counted);
      // Any reader's command can create a database, so an empty one must not take this command from others.
      return onEach(forbiddenShards(session, flushed), count, (counts) => {
        if (counts.every((keys) => keys === 0)) flushPortions(session, allowed, done);
        else done(firstFailure(counts) ?? refused(session, name));
      });
    },
  };
}

const forbiddenShards = ({ server, access }: Session, databases: readonly number[]): ShardInfo[] =>
  server.node
    .keyspaces()
    .filter(({ name }) => databases.includes(databaseOfKeyspace(name)) && access?.in(name, "write") !== true)
    .flatMap(({ shardList }) => shardList);

function refused({ server, access, address }: Session, name: string): Failure {
  const user = access?.user ?? null;
  if (user !== null) server.security.audit.refused(user, address, "resp", name);
  return noCommand(name);
}

function flushPortions(session: Session, portions: readonly Portion[], done: Done): void {
  const flushOne = (portion: Portion, flushed: Done): void => flushKeys(session, portion, flushed);
  onEach(portions, flushOne, (replies) => {
    const failed = replies.filter((reply) => reply instanceof Failure);
    if (failed.length === 0) done(OK);
    else if (failed.length === replies.length) done(failed[0]!);
    else
      done(
        new Failure(
          `${failed[0]!.message} (in ${failed.length} of ${replies.length} shards; the others are empty now)`,
        ),
      );
  });
}
