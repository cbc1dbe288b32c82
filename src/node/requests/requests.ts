/**
 * The entry point for requests from endpoints and from the node itself. Each is validated and split by shard, and
 * `Submitter` takes its parts from there.
 */
import { binaryBytes } from "../../core/bytes.ts";
import type { GroupId } from "../../core/ids.ts";
import type { DatabaseKey } from "../../core/keys/databases.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { closedKeysText } from "../../core/reasons.ts";
import { Failure, NullArray, type Reply } from "../../core/reply.ts";
import type { Clock, World } from "../../core/world.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import {
  callIn,
  type DatabaseCall,
  databaseKeysOf,
  type DatabaseWatch,
} from "../../data/engine/database-call.ts";
import { failureReply, MAY_REACH_DAMAGE } from "../../data/engine/failures.ts";
import { isAbsentVersion } from "../../data/engine/keys/keys.ts";
import { amplifiesWrites, hasSmallReply, MAX_REPLY_BYTES } from "../../data/engine/limits/cost.ts";
import { REPLY_TOO_LARGE, sizeOfReply } from "../../data/engine/limits/meter.ts";
import { refuseMalformed } from "../../data/engine/malformed.ts";
import type { Operation } from "../../data/engine/log/batch.ts";
import { internalCall } from "../../data/shard/internal-call.ts";
import type { Gone } from "../../core/gone.ts";
import type { CallOptions, ReplyCallback } from "../api.ts";
import { pageBefore } from "../catalog/closed-listings.ts";
import { floorRefusal } from "../catalog/floor.ts";
import type { RoutingTable } from "../catalog/routing-table.ts";
import type { NodeContext } from "../context.ts";
import { RangeRouting, type RoutingHost } from "../moving/ranges/routing.ts";
import { isOverAllKeys, listsKeys, WholeKeyspace } from "../moving/ranges/whole-keyspace.ts";
import type { NodeOptions } from "../options.ts";
import {
  groupOfOneKey,
  deciderOf,
  groupsOfTransaction,
  mergeReplies,
  NO_KEYSPACES,
  refuseContradiction,
  refuseEnvelope,
  SESSION_ACROSS_SHARDS,
  splitByShard,
} from "../calls/commands.ts";
import { OwnKeys } from "../calls/own-keys.ts";
import { CommandSample } from "../calls/command-sample.ts";
import { runsApart } from "../calls/key-groups.ts";
import type { Tracer } from "../calls/tracer.ts";
import type { GroupOfCall } from "./first-draws.ts";
import { refuseAsSecondCluster } from "./second-cluster.ts";
import type { Commit } from "./transactions/attempt.ts";
import { spansShards } from "./transactions/rounds.ts";
import type { Shards } from "./transactions/shards.ts";
import { watchAnew } from "./watch-anew.ts";
import { NO_FLAGS, type State, Submitter } from "./submitter.ts";

/** Retries one shard's part of a command that was split by `table`, after its keys changed their keyspace. */
type RetryPart = (call: DatabaseCall, options: CallOptions, table: RoutingTable, done: ReplyCallback) => void;

/** Leaves the database behind, so that the operation has the hidden class of a decoded one. */
const operationOf = ({ spec, args }: CommandCall): Operation => ({ kind: "command", spec, args });

const isModest = ({ spec: { cost }, args }: CommandCall): boolean =>
  hasSmallReply(cost, args) && !amplifiesWrites(cost);

export class Requests extends Submitter {
  readonly #clock: Clock;
  readonly #state: State;
  readonly #maxInFlight: number;
  readonly #retryPart: RetryPart;
  readonly #tracer: Tracer | undefined;
  readonly sample: CommandSample;
  readonly ownKeys = new OwnKeys();
  /** For the steps of transactions, which are taken also when clients' requests are too many. */
  readonly shards: Shards;
  readonly ranges: RangeRouting;
  readonly #whole: WholeKeyspace;

  constructor({ clock, random }: World, options: NodeOptions, state: State, retryPart: RetryPart) {
    super(clock, options, state);
    this.#clock = clock;
    this.#state = state;
    this.#maxInFlight = options.limits.maxInFlight;
    this.#retryPart = retryPart;
    this.#tracer = options.tracer;
    this.sample = new CommandSample(clock);
    const once: RoutingHost = {
      clock,
      requestTimeout: () => this.defaultTimeout(),
      random: () => random.next(),
      context: () => state.running?.context,
      table: () => state.table,
      execute: (call, options, done) => {
        const refusal = this.#refuse();
        if (refusal === null) this.#route(call, options, done);
        else this.answer(refusal, done);
      },
      executeOn: (...call) => this.askShard(...call),
      transaction: (...call) => this.#transaction(...call),
    };
    this.ranges = new RangeRouting(once);
    const change: NodeContext["change"] = (command, done) => state.running!.context.change(command, done);
    this.#whole = new WholeKeyspace({ ...once, change }, this.ranges);
    this.shards = this.#shardsFor({});
  }

  /**
   * Sends the steps of a transaction on behalf of a caller: they join its trace, and its sequential reads
   * wait for them.
   */
  #shardsFor({ traceparent, positions }: CallOptions): Shards {
    const state = this.#state;
    return {
      clock: this.#clock,
      isClosing: () => state.closing,
      isGone: (group) => state.table.isDropped(group),
      send: (group, step, deadline, ack, done) => {
        const options = {
          timeout: Math.max(1, deadline - this.#clock.now()),
          traceparent,
          positions,
          ...(ack && { ack }),
        };
        // A catalog from before the start may not know yet what a write has to wait for.
        const isKnown = state.catalogCurrent && state.table.group(group) !== undefined;
        if (state.closing || !isKnown) done(failureReply(state.closing ? "closing" : "no-leader"), null);
        else this.submit(group, step, true, options, done as ReplyCallback);
      },
    };
  }

  /** `now` saves reading the clock, if the caller just has. */
  execute(call: DatabaseCall, options: CallOptions, caller: ReplyCallback, now?: Millis): void {
    this.counters.commands++;
    if (this.#tracer !== undefined) ({ options, caller } = this.#tracer.enter(call, options, caller));
    const done = options.unmetered === true ? caller : this.meter.start(call.spec.access, caller);
    const refusal = this.#refuse() ?? this.check(call) ?? refuseEnvelope(call.spec.access, options);
    if (refusal !== null) {
      this.answer(refusal, done);
      return;
    }
    // A script was sampled before it was wrapped, while it still showed its keys.
    if (call.spec.name !== ".script" && this.sample.isDue()) this.sample.add(this.#state.table, [call], []);
    if (this.#mayMove(options) && this.ranges.concerns(call, options))
      this.ranges.execute(call, options, done);
    else this.#route(call, options, done, now);
  }

  /** False if neither a key nor an idempotency key of the request can be one that moves. */
  #mayMove({ envelope }: CallOptions): boolean {
    return this.#state.table.hasRanges || envelope?.kind === "idempotency";
  }

  #route(call: DatabaseCall, options: CallOptions, done: ReplyCallback, now?: Millis): void {
    const group = this.#state.catalogCurrent ? groupOfOneKey(this.#state.table, call, options) : null;
    if (group === null) this.#routeParts(call, options, done);
    else this.submit(group, operationOf(call), call.spec.access === "write", options, done, NO_FLAGS, now);
  }

  /** A separate method, since its closures would make every command allocate a context. */
  #routeParts(call: DatabaseCall, options: CallOptions, done: ReplyCallback): void {
    if (call.spec.keys(call.args).length > 1) this.ownKeys.note(this.#state.table, call);
    const parts = splitByShard(this.#state.table, call);
    if (parts instanceof Failure) {
      this.answer(this.#refuseUnlessCurrent([]) ?? parts, done);
      return;
    }
    if (parts === null) {
      this.#executeAsTransaction(call, options, done);
      return;
    }
    const contradiction =
      this.#refuseUnlessCurrent(parts) ?? refuseContradiction(this.#state.table, parts, options);
    if (contradiction !== null) {
      this.answer(contradiction, done);
      return;
    }
    if (parts.length > 1 && options.envelope?.kind === "session") {
      this.answer(SESSION_ACROSS_SHARDS, done);
      return;
    }
    const write = call.spec.access === "write";
    if (parts.length === 1) {
      this.submit(parts[0]!.group, operationOf(call), write, options, done);
      return;
    }
    const replies: Reply[] = [];
    let open = parts.length;
    let bytes = 0;
    const table = this.#state.table;
    parts.forEach((part, i) => {
      const answered = (reply: Reply): void => {
        // Each shard bounds only its own part.
        bytes += sizeOfReply(reply);
        replies[i] = !write && bytes > MAX_REPLY_BYTES ? REPLY_TOO_LARGE : reply;
        if (--open === 0) done(mergeReplies(call, parts, replies), null);
      };
      this.submit(part.group, operationOf(part.call), write, options, (reply) => {
        if (reply instanceof Failure && reply.code === "wrong-shard")
          this.#retryPart(part.call, options, table, answered);
        else answered(reply);
      });
    });
  }

  #executeAsTransaction(call: DatabaseCall, options: CallOptions, done: ReplyCallback): void {
    if (options.envelope?.kind === "session") this.answer(SESSION_ACROSS_SHARDS, done);
    else
      this.#transaction([call], [], options, (reply) =>
        done(Array.isArray(reply) ? (reply as readonly Reply[])[0]! : reply, null),
      );
  }

  executeOn(group: GroupId, call: CommandCall, options: CallOptions, caller: ReplyCallback): void {
    this.counters.commands++;
    if (this.#tracer !== undefined) ({ options, caller } = this.#tracer.enter(call, options, caller));
    const metered = options.unmetered === true ? caller : this.meter.start(call.spec.access, caller);
    const unready = this.#refuse() ?? this.#refuseUnlessCurrent([{ group }]) ?? this.check(call);
    const closed = unready === null ? this.#state.table.closed?.reachedBy(group, call) : undefined;
    const damage = unready === null ? this.#state.table.damageReachedBy(group, call) : undefined;
    const [cutAt] = [closed?.cutAt, damage?.cutAt].filter((each) => each !== undefined).sort();
    const done: ReplyCallback =
      cutAt === undefined ? metered : (page, seen) => metered(pageBefore(cutAt, page), seen);
    const refusal =
      unready ??
      (damage !== undefined && damage.cutAt === undefined
        ? failureReply("damaged", MAY_REACH_DAMAGE)
        : null) ??
      (closed !== undefined && closed.cutAt === undefined
        ? failureReply("contended", closedKeysText(closed.keyspace, closed.isDeletion))
        : null) ??
      refuseEnvelope(call.spec.access, options) ??
      refuseContradiction(this.#state.table, [{ group, call }], options);
    if (refusal !== null) {
      this.answer(refusal, done);
      return;
    }
    const placed = callIn(this.#state.table.databaseOfGroup(group), call);
    if (this.ranges.concerns(placed, options)) this.ranges.execute(placed, options, done);
    else this.#executeAt(group, call, options, done);
  }

  #executeAt(group: GroupId, call: CommandCall, options: CallOptions, done: ReplyCallback): void {
    if (this.#whole.concerns(group, call)) {
      this.inFlight++;
      this.#whole.execute(group, call, options, (reply) => {
        this.inFlight--;
        done(reply, 0);
      });
      return;
    }
    const deadline = this.#clock.now() + (options.timeout ?? this.defaultTimeout());
    this.submit(group, { kind: "command", ...call }, call.spec.access === "write", options, (reply, seen) => {
      // The shard knows before this node that its keyspace is being resharded.
      const isEarly =
        isOverAllKeys(call) &&
        reply instanceof Failure &&
        reply.code === "wrong-shard" &&
        this.#state.table.group(group) !== undefined;
      if (!isEarly || this.#clock.now() >= deadline) return done(reply, seen);
      return this.ranges.park(() => {
        const refusal = this.#refuse();
        const timeout = Math.max(1, deadline - this.#clock.now());
        if (refusal === null) this.#executeAt(group, call, { ...options, timeout }, done);
        else this.answer(refusal, done);
      });
    });
  }

  /**
   * For the node's own work on ranges. It is taken also when clients' requests are too many, as they may be
   * waiting for it.
   */
  askShard(group: GroupId, call: CommandCall, options: CallOptions, done: ReplyCallback): void {
    const refusal = this.#state.closing ? failureReply("closing") : this.#refuseUnlessCurrent([]);
    if (refusal !== null) done(refusal, null);
    else if (listsKeys(call) && this.#state.table.keyspaceOfGroup(group)?.layout?.bySlot === true)
      this.#executeAt(group, call, options, done);
    else
      this.submit(group, { kind: "command", ...call }, call.spec.access === "write", options, done, {
        isStep: true,
      });
  }

  transaction(
    calls: readonly DatabaseCall[],
    watched: readonly DatabaseWatch[],
    options: CallOptions,
    caller: ReplyCallback,
  ): void {
    this.counters.commands += calls.length;
    if (this.#tracer !== undefined) ({ options, caller } = this.#tracer.enter(calls, options, caller));
    const done = options.unmetered === true ? caller : this.meter.start("write", caller);
    if (
      this.#mayMove(options) &&
      this.#refuse() === null &&
      this.ranges.concernsTransaction(calls, watched, options)
    )
      this.ranges.transaction(calls, watched, options, done);
    else this.#transaction(calls, watched, options, done);
  }

  /**
   * Retries a transaction that was refused although its watched keys are unchanged. With an envelope, the
   * shard remembers the refusal.
   */
  #transaction(
    calls: readonly DatabaseCall[],
    watched: readonly DatabaseWatch[],
    options: CallOptions,
    done: ReplyCallback,
    isAdmitted = false,
  ): void {
    const refusal = this.#refuse() ?? this.#refuseUnlessCurrent([]) ?? refuseEnvelope("write", options);
    if (refusal !== null) {
      this.answer(refusal, done);
      return;
    }
    const clock = this.#clock;
    const table = this.#state.table;
    const groups = groupsOfTransaction(table, calls, watched, options);
    if (groups instanceof Failure) {
      this.answer(groups, done);
      return;
    }
    const { envelope, mode, ack, asCommand, isRun } = options;
    const deadline = clock.now() + (options.timeout ?? this.defaultTimeout());
    const left = (): CallOptions => ({ ...options, timeout: deadline - clock.now() });
    const groupOf = ({ key, database }: DatabaseKey): GroupId => table.groupOf(key, database);
    const mayRepeat = envelope === undefined && watched.some(({ version }) => isAbsentVersion(version));
    const answered: ReplyCallback = (reply, seen) => {
      if (!(reply instanceof NullArray) || !mayRepeat || left().timeout! <= 0) {
        done(reply, seen);
        return;
      }
      const ask = (key: DatabaseKey, call: CommandCall, answer: (reply: Reply) => void): void =>
        this.submit(groupOf(key), { kind: "command", ...call }, false, left(), answer, { leaderOnly: true });
      const shard = {
        version: (one: DatabaseKey, answer: (reply: Reply) => void) =>
          ask(one, internalCall(".version", one.key), answer),
        changes: (after: number, prefix: DatabaseKey, answer: (reply: Reply) => void) =>
          ask(prefix, internalCall(".changes", binaryBytes(String(after)), prefix.key), answer),
      };
      watchAnew(shard, watched, (anew) => {
        if (anew === null) done(reply, seen);
        else this.#transaction(calls, anew, left(), done);
      });
    };
    const transaction = {
      kind: "transaction",
      calls,
      watched,
      ...(mode && { mode }),
      ...(envelope && { envelope }),
    } as const;
    const { router } = this.#state.running!;
    const groupOfCall: GroupOfCall = (at) => groupOf(databaseKeysOf(calls[at]!)[0]!);
    const isApart = (call: DatabaseCall): boolean => spansShards(call, groupOf) || runsApart(table, call);
    // Only a part that is prepared can be dropped when it turns out too costly.
    const isPrepared = (call: DatabaseCall): boolean =>
      runsApart(table, call) || (isRun === true && !isModest(call));
    if (groups.length === 1 && !calls.some(isPrepared))
      this.submit(groups[0]!, transaction, true, options, answered);
    else if (!isAdmitted && router.firstDraws.concerns(transaction))
      this.afterDraws(router, transaction, groupOfCall, options, done, (later) =>
        this.#transaction(calls, watched, later, done, true),
      );
    else {
      const decider = options.decider ?? deciderOf(table, calls, groups);
      const shards = this.#shardsFor(options);
      const refused =
        this.#state.running!.refuseUnsupported(transaction) ??
        refuseAsSecondCluster(table.catalog, transaction);
      if (refused !== null) this.answer(refused, done);
      else
        this.#commit(
          { transaction, groupOf, isApart, groups, decider, deadline, ack, asCommand, isRun, shards },
          answered,
        );
    }
  }

  #commit(commit: Commit, done: ReplyCallback): void {
    this.inFlight++;
    const end: ReplyCallback = (reply, seen) => {
      this.inFlight--;
      if (reply instanceof Failure) this.meter.failed(reply);
      done(reply, seen);
    };
    const begin = (): void => this.#state.running!.coordinator.commit(commit, end);
    if (!commit.groups.some((group) => this.pause.holds(group))) begin();
    else this.pause.wait(() => (this.#state.running === null ? end(failureReply("closing"), null) : begin()));
  }

  /** Calls back in this turn or a later one. A lagging replica's history is as valid as the leader's. */
  askForChanges(
    group: GroupId,
    after: number,
    prefix: Uint8Array,
    done: ReplyCallback,
    causes: boolean,
  ): void {
    const refusal = this.#refuse() ?? this.#refuseUnlessCurrent([]);
    const flags = causes ? [binaryBytes("causes")] : [];
    const call = internalCall(".changes", binaryBytes(String(after)), prefix, ...flags);
    if (refusal !== null) this.answer(refusal, done);
    else
      this.submit(group, { kind: "command", ...call }, false, { consistency: "stale" }, done, {
        leaderOnly: true,
      });
  }

  /**
   * `.changes` without events, linearizable: no replica of the present history has been beyond its revision.
   */
  askForPresent(group: GroupId, done: ReplyCallback): void {
    const refusal = this.#refuse();
    const call = internalCall(".changes", binaryBytes("-1"), binaryBytes(""));
    if (refusal === null) this.askShard(group, call, {}, done);
    else this.answer(refusal, done);
  }

  /** Why no request for an ordered keyspace can be routed now, or null. */
  refuseAny(): Failure | null {
    const { keyspaces } = this.#state.table.catalog;
    return this.#refuse() ?? this.#refuseUnlessCurrent([]) ?? (keyspaces.length === 0 ? NO_KEYSPACES : null);
  }

  /** Validates the arguments. A command's own validation code runs under quarantine's supervision. */
  check(call: CommandCall): Failure | null {
    const quarantine = call.spec.validate === undefined ? undefined : this.#state.running?.quarantine;
    return quarantine === undefined ? refuseMalformed(call) : quarantine.check(call);
  }

  refuseBelowFloor(): Failure | null {
    const { floorWait } = this.#state;
    // The reason names the step, so no hint follows.
    return floorWait === null ? null : failureReply(...floorRefusal(floorWait), "");
  }

  #refuse(): Failure | null {
    if (this.#state.closing) return failureReply("closing");
    // No leader will ever be elected, so fail without waiting.
    const { unrecoverable } = this.#state;
    if (unrecoverable !== null) return failureReply("no-leader", unrecoverable);
    if (this.#state.running === null) return this.#starting();
    if (this.#state.floorWait !== null) return this.refuseBelowFloor();
    if (this.inFlight + this.ranges.waiting >= this.#maxInFlight) {
      this.counters.overloaded++;
      return failureReply(
        "overloaded",
        `${this.inFlight + this.ranges.waiting} requests are under way (maxInFlight).`,
      );
    }
    return null;
  }

  /**
   * Until the catalog is current, only shards of named merging keyspaces are served. An old catalog would
   * route a newer keyspace's key to the default keyspace, whereas a named keyspace keeps its keys.
   */
  #refuseUnlessCurrent(parts: readonly { readonly group: GroupId }[]): Failure | null {
    if (this.#state.catalogCurrent) return null;
    const isKnown = parts.length > 0 && parts.every(({ group }) => this.#state.table.mergesByName(group));
    return isKnown ? null : this.#starting();
  }

  #starting(): Failure {
    return failureReply(
      "no-leader",
      `The node is starting: waiting for ${this.#state.waiting?.reason ?? "nothing"}.`,
    );
  }

  override forget(gone: Gone): void {
    super.forget(gone);
    this.ownKeys.forget(gone);
  }
}
