/**
 * Requests with keys that may move (src/data/shard/ranges/SPEC.md). A shard refuses what it does not own;
 * then the request waits here for a newer layout, so that no client ever has to know where a key is.
 */
import { binaryBytes, binaryString } from "../../../core/bytes.ts";
import { mayPass } from "../../../core/errors.ts";
import type { GroupId } from "../../../core/ids.ts";
import { databaseAt, type DatabaseKey } from "../../../core/keys/databases.ts";
import {
  hasStep,
  homeOfKey,
  keyOrderOf,
  movesIdempotencyKeys,
  shardAt,
} from "../../../core/placement/layout.ts";
import { shardOfSlot } from "../../../core/placement/hash-slot.ts";
import { slotNamed } from "../../../core/placement/slots.ts";
import { commonUnit } from "../../../core/placement/spans.ts";
import { Failure, type Reply } from "../../../core/reply.ts";
import { type DatabaseCall, databaseKeysOf, type DatabaseWatch } from "../../../data/engine/database-call.ts";
import { failureReply } from "../../../data/engine/failures.ts";
import { slotOfEnvelope, slottedBeside } from "../../../data/engine/sessions/slotted-keys.ts";
import { NOT_HERE } from "../../../data/engine/state/ownership.ts";
import type { CallOptions, KvorumNode, ReplyCallback } from "../../api.ts";
import { isRanged } from "../../catalog/ranges.ts";
import type { RoutingTable } from "../../catalog/routing-table.ts";
import type { CatalogKeyspace } from "../../catalog/state.ts";
import { deciderOf, mergeReplies, type Part, splitByShard } from "../../calls/commands.ts";
import { onEach } from "../../calls/on-each.ts";
import { MoveWait, type MoveWaitHost, RETRY_MS } from "./move-wait.ts";
import { TrafficSampler } from "./traffic.ts";
import { forPresentShards } from "./whole-shards.ts";
import { WriteLines } from "./write-lines.ts";

/** `execute`, `executeOn` and `transaction` make a single attempt, routed by the current table. */
export interface RoutingHost extends MoveWaitHost, Pick<KvorumNode, "execute" | "executeOn" | "transaction"> {
  random(): number;
}

type Attempt = (options: CallOptions, done: ReplyCallback) => void;

const MOVING = failureReply("contended", "The key is on its way to another shard.");
const UNANSWERED = failureReply("no-leader", "The shard has not answered an earlier write of the key.");

export const DROPPED = failureReply("unknown-keyspace");

const codeOf = (reply: Reply): Failure["code"] => (reply instanceof Failure ? reply.code : null);

/** Whether the keyspace's keys may move, or the request's idempotency key. */
const mayMoveIn = (keyspace: CatalogKeyspace | undefined, { envelope }: CallOptions): boolean =>
  isRanged(keyspace) || (envelope?.kind === "idempotency" && movesIdempotencyKeys(keyspace));

export class RangeRouting {
  readonly traffic: TrafficSampler;
  readonly #host: RoutingHost;
  readonly #lines: WriteLines;
  #parked: (() => void)[] = [];
  #hasTimer = false;

  constructor(host: RoutingHost) {
    this.#host = host;
    this.traffic = new TrafficSampler(() => host.random());
    // Only keys of database 0 move.
    this.#lines = new WriteLines((unit) => host.table().groupOf(binaryBytes(unit), 0));
  }

  get waiting(): number {
    return this.#parked.length + this.#lines.waiting;
  }

  /** Asked for the commands of all keyspaces, so it makes no closures or lists of its own. */
  concerns({ spec, args, database }: DatabaseCall, options: CallOptions): boolean {
    const table = this.#host.table();
    for (const at of spec.keys(args))
      if (mayMoveIn(table.keyspaceOfKey(args[at]!, databaseAt(database, at)), options)) return true;
    return false;
  }

  concernsTransaction(
    calls: readonly DatabaseCall[],
    watched: readonly DatabaseWatch[],
    options: CallOptions,
  ): boolean {
    const table = this.#host.table();
    const mayMove = ({ key, database }: DatabaseKey): boolean =>
      mayMoveIn(table.keyspaceOfKey(key, database), options);
    return calls.some((call) => this.concerns(call, options)) || watched.some(mayMove);
  }

  execute(call: DatabaseCall, options: CallOptions, done: ReplyCallback): void {
    if (options.envelope === undefined) {
      this.#count(call);
      this.#execute(call, options, done);
      return;
    }
    const table = this.#host.table();
    const isByRange = databaseKeysOf(call).some(
      ({ key, database }) => keyOrderOf(table.keyspaceOfKey(key, database)) !== undefined,
    );
    const parts = isByRange ? null : this.#partsAtHome(call, options);
    const send = (part: Part, answered: ReplyCallback): void => this.#atHome(part, options, answered);
    if (parts instanceof Failure) done(parts, null);
    else if (parts === null)
      this.transaction([call], [], options, (reply, seen) =>
        done(Array.isArray(reply) ? (reply as readonly Reply[])[0]! : reply, seen),
      );
    else if (parts.length === 1) send(parts[0]!, done);
    else onEach(parts, send, (replies) => done(mergeReplies(call, parts, replies), null));
  }

  /** The parts of a command, each with the shard that remembers its envelope. Null: it is a transaction. */
  #partsAtHome(call: DatabaseCall, { envelope, decider }: CallOptions): readonly Part[] | Failure | null {
    return envelope!.kind === "session" && decider !== undefined
      ? [{ group: decider, call, positions: [] }]
      : splitByShard(this.#host.table().homes, call);
  }

  /**
   * A command of a resharded keyspace is remembered as it was before: as a command, at its home. If its keys
   * have left, the home decides a transaction, and remembers that in the same form.
   */
  #atHome({ group, call }: Part, given: CallOptions, done: ReplyCallback): void {
    const host = this.#host;
    const keys = databaseKeysOf(call);
    const attempt: Attempt = (unplaced, answered) => {
      const table = host.table();
      const [home, options] = whereRemembered(table, group, keys, unplaced);
      const isSession = given.envelope!.kind === "session";
      // No position tells a typed client that its layout is old. It names a home that stays on purpose.
      const elsewhere = options === unplaced ? 0 : null;
      const isAtHome = ({ key, database }: DatabaseKey): boolean => table.groupOf(key, database) === home;
      if (keys.every(isAtHome))
        host.execute(call, options, (reply, seen) =>
          answered(reply, home === given.decider ? seen : elsewhere),
        );
      else
        host.transaction([call], [], { ...options, decider: home, asCommand: true }, (reply, seen) =>
          answered(reply, home === given.decider && keys.some(isAtHome) ? seen : isSession ? null : 0),
        );
    };
    this.retryWhileMoving(this.#unlessDropped(keys, attempt), given, done, keys);
  }

  #execute(call: DatabaseCall, given: CallOptions, done: ReplyCallback): void {
    const host = this.#host;
    const keys = databaseKeysOf(call);
    const isRead = call.spec.access === "read";
    const attempt: Attempt = (options, answered) => {
      const table = host.table();
      const present = keys.length > 1 ? forPresentShards(table, call) : call;
      if (present === null) {
        answered(NOT_HERE, null);
        return;
      }
      const parts = keys.length > 1 ? splitByShard(table, present) : null;
      if (parts !== null && !(parts instanceof Failure) && parts.length > 1) {
        // Retry each part separately: a completed part must not be repeated along with a refused one.
        const ask = (part: Part, next: (reply: Reply) => void): void =>
          this.#execute(part.call, options, next);
        onEach(parts, ask, (replies) => answered(mergeReplies(call, parts, replies), null));
        return;
      }
      const group = table.groupOf(keys[0]!.key, keys[0]!.database);
      host.execute(present, isRead ? this.reading(group, options) : options, (reply, seen) =>
        answered(reply, group === (given.decider ?? group) ? seen : null),
      );
    };
    if (isRead) this.retryWhileMoving(this.#unlessDropped(keys, attempt), given, done, keys);
    else this.#write(keys, this.#unlessDropped(keys, attempt), given, done);
  }

  transaction(
    asked: readonly DatabaseCall[],
    watched: readonly DatabaseWatch[],
    given: CallOptions,
    done: ReplyCallback,
  ): void {
    const host = this.#host;
    const keys = [...asked.flatMap(databaseKeysOf), ...watched];
    for (const call of asked) this.#count(call);
    const attempt: Attempt = (unplaced, answered) => {
      const table = host.table();
      const calls = asked.flatMap((call) => forPresentShards(table, call) ?? []);
      if (calls.length < asked.length) {
        answered(NOT_HERE, null);
        return;
      }
      const groups = [...new Set(keys.map(({ key, database }) => table.groupOf(key, database)))].sort(
        (a, b) => a - b,
      );
      const { envelope, decider: named } = given;
      const isRight = named !== undefined && groups.includes(named);
      let decider =
        named !== undefined && (isRight || envelope !== undefined) ? named : deciderOf(table, calls, groups);
      if (envelope?.kind === "idempotency") decider = homeOf(table.homes, calls, keys, named);
      const [home, options] = whereRemembered(table, decider, keys, unplaced);
      // A position in another shard's log is of no use to a typed client. None at all tells it that its
      // layout is old.
      host.transaction(calls, watched, { ...options, decider: home }, (reply, seen) =>
        answered(reply, !isRight ? null : home === named ? seen : 0),
      );
    };
    if (given.envelope === undefined) this.#write(keys, this.#unlessDropped(keys, attempt), given, done);
    else this.retryWhileMoving(this.#unlessDropped(keys, attempt), given, done, keys);
  }

  /** The keys of a keyspace that is dropped while they wait would be taken for those of the default one. */
  #unlessDropped(keys: readonly DatabaseKey[], attempt: Attempt): Attempt {
    const first = this.#host.table();
    return (options, done) => {
      const table = this.#host.table();
      if (
        table === first ||
        keys.every(({ key, database }) => table.group(first.groupOf(key, database)) !== undefined)
      )
        attempt(options, done);
      else done(DROPPED, null);
    };
  }

  /** The options for a read at this shard: the caller's position may be of another shard's log. */
  reading(group: GroupId, options: CallOptions): CallOptions {
    const { consistency = "linearizable" } = options;
    const keyspace = consistency === "linearizable" ? undefined : this.#host.table().keyspaceOfGroup(group);
    if (!isRanged(keyspace)) return options;
    if (consistency !== "sequential") return { ...options, atLeast: 0 };
    // Slots at rest stay where they are, so a position means something again: in the shard that it is of.
    const { layout } = keyspace;
    const hasPosition = layout.bySlot === true && !hasStep(layout) && (options.decider ?? group) === group;
    return hasPosition ? options : { ...options, consistency: "linearizable", atLeast: 0 };
  }

  /** Repeats the attempt while it meets keys that move. */
  retryWhileMoving(
    attempt: Attempt,
    options: CallOptions,
    done: ReplyCallback,
    keys: readonly DatabaseKey[] = [],
  ): void {
    const wait = new MoveWait(this.#host, options, keys);
    let unknownOutcome: Reply = null;
    const answered: ReplyCallback = (reply, seen) => {
      const code = codeOf(reply);
      // The router makes `unknown` of a refusal that follows a lost answer. The envelope's home knows more.
      const isInDoubt = code === "unknown" && options.envelope !== undefined;
      if (isInDoubt) unknownOutcome = reply;
      if (code === "wrong-shard" || isInDoubt) this.park(again);
      else if (code !== null && (mayPass(code) || code === "session-expired" || code === "quarantined"))
        done(unknownOutcome ?? reply, null);
      else done(reply, seen);
    };
    const again = (): void => {
      if (wait.isOver()) done(unknownOutcome ?? MOVING, null);
      else attempt(wait.options(), answered);
    };
    attempt(options, answered);
  }

  /** Writes of several units are kept in order by their connection. */
  #write(keys: readonly DatabaseKey[], attempt: Attempt, options: CallOptions, done: ReplyCallback): void {
    const unit = commonUnit(keys.map(({ key }) => key));
    if (unit === null) {
      this.retryWhileMoving(attempt, options, done, keys);
      return;
    }
    const wait = new MoveWait(this.#host, options, keys);
    this.#lines.add(unit, {
      wait,
      giveUp: (isMoving) => done(isMoving ? MOVING : UNANSWERED, null),
      send: (answered) =>
        attempt(wait.options(), (reply, seen) => {
          const code = codeOf(reply);
          if (code === "wrong-shard") {
            answered("refused");
            this.#setTimer();
          } else {
            answered(code === null ? "taken" : "failed");
            done(reply, seen);
          }
        }),
    });
    this.#setTimer();
  }

  /** Parks a request until the layout may have changed. */
  park(again: () => void): void {
    this.#parked.push(again);
    this.#setTimer();
  }

  retry(): void {
    if (this.waiting === 0) return;
    this.#lines.review();
    for (const again of this.#parked.splice(0)) again();
    this.#setTimer();
  }

  #setTimer(): void {
    if (this.#hasTimer || this.waiting === 0) return;
    this.#hasTimer = true;
    this.#host.clock.setTimer(RETRY_MS, () => {
      this.#hasTimer = false;
      this.retry();
    });
  }

  #count(call: DatabaseCall): void {
    const keys = databaseKeysOf(call);
    const written = call.spec.access === "read" ? 0 : call.args.reduce((sum, { length }) => sum + length, 0);
    for (const { key, database } of keys) {
      const keyspace = this.#host.table().keyspaceOfKey(key, database);
      if (isRanged(keyspace) && keyspace.layout.bySlot !== true)
        this.traffic.note(keyspace, binaryString(key), written / keys.length);
    }
  }
}

/**
 * The shard that remembers the request's envelope now, and the options to send there. That is its home, unless the
 * home's keyspace moves idempotency keys with the key group of the request's first key.
 */
function whereRemembered(
  table: RoutingTable,
  home: GroupId,
  keys: readonly DatabaseKey[],
  options: CallOptions,
): readonly [GroupId, CallOptions] {
  const keyspace = table.keyspaceOfGroup(home);
  if (options.envelope?.kind !== "idempotency" || !movesIdempotencyKeys(keyspace)) return [home, options];
  const first = keys.find(({ key, database }) => table.keyspaceOfKey(key, database) === keyspace)!;
  const envelope = slottedBeside(first.key, options.envelope);
  const slot = slotOfEnvelope(envelope)!;
  const { layout, shards, groups } = keyspace!;
  const shard = layout === undefined ? shardOfSlot(slotNamed(slot), shards) : shardAt(layout, slot);
  return [groups[shard]!, { ...options, envelope }];
}

/**
 * The shard that remembers an idempotency key: chosen by hash, so it is the same for every retry, wherever
 * the keys have moved. A typed client names the decider by the same homes.
 */
function homeOf(
  homes: RoutingTable,
  calls: readonly DatabaseCall[],
  keys: readonly DatabaseKey[],
  named: GroupId | undefined,
): GroupId {
  const homeGroupOf = ({ key, database }: DatabaseKey): GroupId => {
    const keyspace = homes.keyspaceOfKey(key, database)!;
    return keyspace.groups[homeOfKey(keyspace, key)]!;
  };
  const groups = keys.map(homeGroupOf).sort((a, b) => a - b);
  const isNamed = named !== undefined && (groups.includes(named) || isRanged(homes.keyspaceOfGroup(named)));
  const decider = isNamed ? named : deciderOf(homes, calls, groups);
  const keyspace = homes.keyspaceOfGroup(decider);
  return isRanged(keyspace)
    ? homeGroupOf(keys.find(({ key, database }) => homes.keyspaceOfKey(key, database) === keyspace)!)
    : decider;
}
