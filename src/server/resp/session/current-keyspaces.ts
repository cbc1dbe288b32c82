/**
 * Commands over all keyspaces use the node's catalog, which may be stale. The log of `default` knows all
 * keyspaces.
 */
import { binaryString } from "../../../core/bytes.ts";
import { isDatabase } from "../../../core/keys/databases.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { Args } from "../../../data/engine/contract.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import { DEFAULT_KEYSPACE } from "../../../node/catalog/state.ts";
import { MAX_STANDSTILL_MS } from "../../../node/moving/ranges/move-wait.ts";
import type { OrderedCommand, Session } from "../session.ts";
import { callOptionsOf } from "./call-options.ts";
import { onShard } from "../on-shards.ts";

const RETRY_MS = 20;
/** For this node to learn of a keyspace. A copy of keys gets as long as other writes give it. */
const MAX_WAIT_MS = 3000;

const OUTDATED = failureReply(
  "contended",
  "A keyspace is being created or dropped, or this node has yet to learn of that.",
);

const isCopying = (words: Args): boolean =>
  words.some((word, at) => at % 2 === 1 && ["frozen", "released", "taking"].includes(binaryString(word)));

/** `words`: names and states in turn. While a prefix is frozen its keys can be read, and not flushed. */
function agrees({ server }: Session, words: Args, writes: boolean): boolean {
  const known = new Set(server.node.keyspaces().flatMap(({ name }) => (isDatabase(name) ? [] : [name])));
  known.delete(DEFAULT_KEYSPACE);
  for (let at = 0; at < words.length; at += 2) {
    const state = binaryString(words[at + 1]!);
    if (state === "released" || (writes && (state === "frozen" || state === "taking"))) return false;
    if (state !== "frozen" && !known.delete(binaryString(words[at]!))) return false;
  }
  return known.size === 0;
}

/**
 * Wraps a command to start only once the node knows all current keyspaces. Reads that may be stale do not
 * wait.
 */
export function withCurrentKeyspaces(command: OrderedCommand): OrderedCommand {
  const writes = command.everywhere === "write";
  const run: OrderedCommand["run"] = (session, args, done, database) => {
    const { node } = session.server;
    const isLinearizable = writes || callOptionsOf(session).consistency === undefined;
    const isAsked =
      isLinearizable &&
      command.databases?.(args, database).includes(0) !== false &&
      session.access?.in(DEFAULT_KEYSPACE, "read") === true;
    const home = isAsked ? node.groupOfKey(new Uint8Array(0), 0) : null;
    if (home === null) return command.run(session, args, done, database);
    const began = performance.now();
    let deadline = began + MAX_WAIT_MS;
    const answered = (reply: Reply): void => {
      if (Array.isArray(reply) && isCopying(reply as Args))
        deadline = Math.min(performance.now() + MAX_WAIT_MS, began + MAX_STANDSTILL_MS);
      // Without `default`, the command itself says what it can do.
      if (reply instanceof Failure || reply === null || agrees(session, reply as Args, writes))
        command.run(session, args, done, database);
      else if (performance.now() >= deadline) done(OUTDATED);
      else setTimeout(ask, RETRY_MS);
    };
    const ask = (): void => onShard(node, home, ".prefix-states", [], { unmetered: true }, answered);
    return ask();
  };
  return { ...command, run };
}
