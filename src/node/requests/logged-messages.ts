/**
 * The caller's side of the messages that scripts and transactions publish through their shard's log. The shard's replicas
 * send them (network/channels/outbox.ts). The reply waits for that, so that what is published after it arrives later.
 */
import type { GroupId } from "../../core/ids.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import { SINCE } from "../../core/versions.ts";
import { type DatabaseCall, databaseOfCall } from "../../data/engine/database-call.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { NOT_PUBLISHED } from "../../data/engine/state/publications.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import type { ReplyCallback } from "../api.ts";
import { onEach } from "../calls/on-each.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import type { Channels } from "../network/channels/channels.ts";
import type { Requests } from "./requests.ts";

const PUBLISH = internalCall(".publish").spec;

const isPublish = ({ spec }: DatabaseCall): boolean => spec === PUBLISH;

export class LoggedMessages {
  readonly #requests: Requests;
  readonly #channels: Channels;
  readonly #table: () => RoutingTable;

  constructor(requests: Requests, channels: Channels, table: () => RoutingTable) {
    this.#requests = requests;
    this.#channels = channels;
    this.#table = table;
  }

  /** Whether the shard of this key takes `.publish`. */
  areTakenAt(key: Uint8Array, database: number): boolean {
    const table = this.#table();
    const keyspace = table.keyspaceOfKey(key, database);
    if (keyspace === undefined || table.clusterVersion < SINCE.sequencedChannels) return false;
    return table.takesNumberedWrites(table.groupOfKey(keyspace, key));
  }

  /**
   * Returns the callback for a transaction that is about to be sent. It answers each `.publish` as PUBLISH would be. All
   * of them have the same key.
   */
  answering(calls: readonly DatabaseCall[], done: ReplyCallback): ReplyCallback {
    const at = calls.findLastIndex(isPublish);
    if (at < 0) return done;
    const groupNow = (): GroupId => this.#table().groupOf(calls[at]!.args[0]!, databaseOfCall(calls[at]!));
    const sentTo = groupNow();
    return (outcome, seen) => {
      if (!Array.isArray(outcome)) return done(outcome, seen);
      const replies = outcome as readonly Reply[];
      const number = replies[at];
      return this.whenSent(
        sentTo,
        groupNow(),
        typeof number === "number" ? number : NOT_PUBLISHED,
        (failure) =>
          onEach(
            [...calls.entries()],
            ([i, call], next) => {
              if (!isPublish(call) || replies[i] instanceof Failure) next(replies[i]!);
              else if (failure !== null) next(failure);
              else this.#channels.countReceivers(call.args[1]!, next);
            },
            (results) => done(results, seen),
          ),
      );
    };
  }

  /**
   * Calls back once this node's subscribers have the messages of a committed command, whose key lay in these groups before
   * and after. The shards are asked if the key has moved, or if the command was only prepared when it answered.
   */
  whenSent(before: GroupId, after: GroupId, number: number, done: (failure: Failure | null) => void): void {
    const wait = (group: GroupId, mark: Reply, next: (reply: Reply) => void): void => {
      const { sequence } = this.#channels;
      if (typeof mark !== "number" || mark === NOT_PUBLISHED) next(mark);
      else if (sequence === null) next(failureReply("closing"));
      else sequence.afterMark(group, mark, next);
    };
    const end = (results: readonly Reply[]): void => {
      const failure = results.find((each) => each instanceof Failure);
      done(failure === undefined ? null : unconfirmed(failure));
    };
    if (before === after && number !== NOT_PUBLISHED) wait(before, number, (result) => end([result]));
    else
      onEach(
        [...new Set([before, after])].filter((group) => this.#table().takesNumberedWrites(group)),
        (group, next) =>
          this.#requests.askShard(group, internalCall(".published"), {}, (last) => wait(group, last, next)),
        end,
      );
  }
}

const unconfirmed = ({ message }: Failure): Failure =>
  failureReply(
    "unknown",
    `The script or transaction has run, but its messages are not confirmed: ${message}`,
  );
