/**
 * Typed reasons for the outcomes that are sent and stored without a code of their own. Clients read their words, and
 * all replicas must store the same bytes. So the words are a format, which only this file writes and reads. A new
 * error gets a code in errors.ts instead.
 */
import type { ErrorCode } from "./errors.ts";
import { Failure, type Reply } from "./reply.ts";

// Refusals of commands

export type RefusalReason =
  | "too-large"
  /** A watched key caused the conflict, rather than a command such as LEDGER.APPEND with IFSIZE. */
  | "key-changed"
  | "short-ledger"
  /** The cursor has expired, or the nodes that held it have restarted. */
  | "lost-cursor"
  /** A restore or a deletion has closed one of the keys. */
  | "closed"
  /** The server lacks the command, or its cluster is not upgraded yet. */
  | "too-new";

const TOO_LARGE = {
  value: "ERR string exceeds maximum allowed size",
  collection: "ERR the collection is too large",
  reply: "ERR the reply would have too many elements",
};
const KEY_CHANGED = "has changed since the transaction read it.";
const CLOSED = "are closed until their restore is complete";
const SHORT_LEDGER = "ERR the ledger has";
const UNKNOWN_CURSOR = "ERR unknown cursor";
const NEEDS_FACTS = "ERR The script needs facts from outside its shard: ";
/** Part of an `upgrade-pending`, whose code does not travel over RESP. */
export const NEEDS_UPGRADE = "needs all nodes upgraded";

/** Takes an error reply, or the `KvorumError` that was made of one. */
export function reasonOfRefusal({ code, message }: Pick<Failure, "code" | "message">): RefusalReason | null {
  if (Object.values(TOO_LARGE).some((opening) => message.startsWith(opening))) return "too-large";
  if (code === "conflict" && message.includes(KEY_CHANGED)) return "key-changed";
  if (code === "contended" && message.includes(CLOSED)) return "closed";
  if (message.startsWith(SHORT_LEDGER)) return "short-ledger";
  if (message.startsWith(UNKNOWN_CURSOR)) return "lost-cursor";
  return message.includes("unknown command") || message.includes(NEEDS_UPGRADE) ? "too-new" : null;
}

export const reasonOfReply = (reply: Reply | undefined): RefusalReason | null =>
  reply instanceof Failure ? reasonOfRefusal(reply) : null;

/** `rest` continues the opening words, and begins with a space or punctuation. */
export const tooLarge = (what: keyof typeof TOO_LARGE, rest: string): Failure =>
  new Failure(TOO_LARGE[what] + rest);

export const changedKeyText = (key: string): string => `The key ${key} ${KEY_CHANGED}`;

/** The text for a deletion has the words of a restore too, since released clients know closed keys by them. */
export const closedKeysText = (keyspace: string, isDeletion = false): string =>
  isDeletion
    ? `A deletion has closed these keys of "${keyspace}" until it ends, just as restored keys ${CLOSED} (kvorum doctor).`
    : `These keys of "${keyspace}" ${CLOSED} (kvorum doctor).`;

export const shortLedger = (size: number, wanted: number): Failure =>
  new Failure(`${SHORT_LEDGER} ${size} entries, not ${wanted}`);

export const unknownCursor = (cursor: number): Failure =>
  new Failure(`${UNKNOWN_CURSOR} ${cursor}: it belongs to another scan, or has expired. Start again with 0`);

export const damagedEntryText = (index: number, key: string, problem: string): string =>
  `Entry ${index} of ${key} does not fit: ${problem}.`;

export const damagedEntryOf = (message: string): number => Number(/Entry (\d+)/.exec(message)?.[1] ?? 0);

/** `needs` are those of data/scripts/outside.ts. */
export const needsFacts = (needs: number): Failure => new Failure(NEEDS_FACTS + needs);

/** The needs in a reply of `needsFacts`; 0 for any other reply. */
export const reportedNeeds = (reply: Reply): number =>
  reply instanceof Failure && reply.message.startsWith(NEEDS_FACTS)
    ? Number(reply.message.slice(NEEDS_FACTS.length))
    : 0;

// Ends of watches

export type WatchEndReason =
  /** The node no longer receives the shard's changes. On `no-leader`, clients try another. */
  | "cut-off"
  /** The watch no longer follows all shards of its keyspace. A client that knows no resharding passes the error on. */
  | "resharded";

const CUT_OFF = "This node is cut off";

export const RESHARDED = {
  error: "contradiction",
  detail: "The keyspace was resharded: watching it needs a newer client.",
} as const;

/** `cause` is a clause, such as "it knows no leader of the shard". */
export const cutOffDetail = (cause: string): string => `${CUT_OFF}: ${cause}.`;

export function reasonOfWatchEnd(code: ErrorCode, detail: string): WatchEndReason | null {
  if (code === "no-leader" && detail.startsWith(CUT_OFF)) return "cut-off";
  return code === RESHARDED.error && detail === RESHARDED.detail ? "resharded" : null;
}

// Details in the results of administration

export type AdminReason =
  /** A `verify` did not compare the replica, and should be repeated. */
  | "leader-changed"
  /** A `transaction-settle` found nothing to settle. */
  | "not-in-doubt"
  /** A `migration-start` has something to do. */
  | "migrating";

export const LEADER_CHANGED = "its leader has changed";
export const NOT_IN_DOUBT = "not in doubt";

export const migratesText = (keyspace: string, from: string, to: string): string =>
  `${keyspace} migrates from ${from} to ${to}`;

export function reasonOfAdminDetail(detail: string | null): AdminReason | null {
  if (detail === LEADER_CHANGED) return "leader-changed";
  if (detail === NOT_IN_DOUBT) return "not-in-doubt";
  return /^\S+ migrates from /.test(detail ?? "") ? "migrating" : null;
}
