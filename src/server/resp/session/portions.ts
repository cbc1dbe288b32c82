/**
 * The scope of a keyless command: all keys that the client may read. Cluster-aware clients query every listed
 * node and sum the results, so for them each key, in any keyspace, is reported only by the node listed for
 * its slot.
 */
import type { ShardInfo } from "../../../api/keyspaces.ts";
import { databaseOfKeyspace } from "../../../core/keys/databases.ts";
import { SLOTS, slotsOfShard } from "../../../core/placement/hash-slot.ts";
import { listingShards } from "../../../core/placement/layout.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import type { KvorumNode } from "../../../node/api.ts";
import { onEach } from "../../../node/calls/on-each.ts";
import type { SlotSet } from "../cluster/slot-set.ts";
import { NO_SHARDS, ownSlots } from "../cluster/view.ts";
import type { Session } from "../session.ts";
import { callOptionsOf } from "./call-options.ts";
import { type Page, eachPage } from "./pages.ts";
import { firstFailure, onShard } from "../on-shards.ts";

/** A shard, or those of its keys that lie in some slots. */
export interface Portion extends ShardInfo {
  /** Null: all keys. */
  readonly slots: SlotSet | null;
  /** The fraction of the shard's slots that this covers. */
  readonly share: number;
}

/** `OrderedCommand.databases` of a command over all keys of the database that it is sent in. */
export const ownDatabase = (_args: unknown, database: number): readonly number[] => [database];

const KEYS_PER_PAGE = 1000;
const EVERYTHING = { count: KEYS_PER_PAGE, match: null, type: new Uint8Array(0) } as const;

/** `slots`: null stands for all. */
export function portionsWithin(
  { server, access }: Session,
  databases: readonly number[],
  slots: SlotSet | null,
): readonly Portion[] {
  return server.node.keyspaces().flatMap((keyspace) => {
    const { name, shardList, layout } = keyspace;
    if (access?.in(name, "read") !== true || !databases.includes(databaseOfKeyspace(name))) return [];
    const shards = listingShards(keyspace);
    // Where keys move, the first shard counts and flushes for all, so a part has to be walked.
    const isWalked = layout !== undefined && slots !== null && slots.size < SLOTS;
    return shardList.slice(0, shards).flatMap((shard) => {
      if (slots === null) return [{ ...shard, slots, share: 1 }];
      const { first, last } = slotsOfShard(shard.shard, shards);
      const wanted = slots.within(first, last);
      const share = wanted.size / (last - first + 1);
      return share === 0 ? [] : [{ ...shard, slots: share === 1 && !isWalked ? null : wanted, share }];
    });
  });
}

/** None only where there is nothing for this client at this node. */
export function portionsOf(session: Session, databases: readonly number[]): readonly Portion[] | Failure {
  if (session.server.node.keyspaces().length === 0) return NO_SHARDS;
  const slots = ownSlots(session);
  return slots instanceof Failure ? slots : portionsWithin(session, databases, slots);
}

/** Those of a page's keys that belong to the portion. */
export function keysIn({ slots }: Portion, { elements }: Page): readonly Uint8Array[] {
  const keys = elements as readonly Uint8Array[];
  return slots === null ? keys : keys.filter((key) => slots.hasKey(key));
}

/** A whole shard knows its key count; part of a shard must be scanned. */
export function countKeys(session: Session, portion: Portion, done: (reply: Reply) => void): void {
  if (portion.slots === null) {
    onShard(session.server.node, portion.group, ".dbsize", [], callOptionsOf(session), done);
    return;
  }
  let count = 0;
  const finish = (failure: Failure | null): void => done(failure ?? count);
  eachPage(session.server.node, portion.group, EVERYTHING, callOptionsOf(session), finish, (page, goOn) => {
    count += keysIn(portion, page).length;
    goOn(true);
  });
}

/** The key at a place that was drawn by the portion's count; null if others were removed meanwhile. */
export function randomKeyOf(
  session: Session,
  portion: Portion,
  place: number,
  done: (reply: Reply) => void,
): void {
  if (portion.slots === null) {
    onShard(session.server.node, portion.group, ".randomkey", [], callOptionsOf(session), done);
    return;
  }
  let before = 0;
  let found: Uint8Array | null = null;
  const finish = (failure: Failure | null): void => done(failure ?? found);
  eachPage(session.server.node, portion.group, EVERYTHING, callOptionsOf(session), finish, (page, goOn) => {
    const keys = keysIn(portion, page);
    found = keys[place - before] ?? keys.at(-1) ?? found;
    before += keys.length;
    goOn(before <= place);
  });
}

export function flushKeys(session: Session, portion: Portion, done: (reply: Reply) => void): void {
  const { node } = session.server;
  const options = session.callOptions.linearizable;
  const keyspace = node.keyspaces().find(({ name }) => name === portion.keyspace);
  if (keyspace?.replication === "paxos" || (keyspace?.replication === "etcd" && portion.slots !== null)) {
    // All shards are flushed at once, and share one page's worth of requests.
    flushKeyByKey(node, portion, Math.ceil(KEYS_PER_PAGE / keyspace.shards), done);
    return;
  }
  if (portion.slots === null) {
    onShard(node, portion.group, ".flush", [], options, done);
    return;
  }
  const finish = (failure: Failure | null): void => done(failure);
  eachPage(node, portion.group, EVERYTHING, {}, finish, (page, goOn) => {
    const keys = keysIn(portion, page);
    if (keys.length === 0) goOn(true);
    else
      onShard(node, portion.group, "unlink", keys, options, (reply) =>
        goOn(reply instanceof Failure ? reply : true),
      );
  });
}

/**
 * The fallback where no command can take several keys. Each removal has its own timeout, so any number of
 * keys can be removed.
 */
function flushKeyByKey(
  node: KvorumNode,
  portion: Portion,
  count: number,
  done: (reply: Reply) => void,
): void {
  eachPage(node, portion.group, { ...EVERYTHING, count }, {}, done, (page, goOn) =>
    onEach(
      keysIn(portion, page),
      (key, removed) => onShard(node, portion.group, "unlink", [key], {}, removed),
      (replies) => goOn(firstFailure(replies) ?? true),
    ),
  );
}
