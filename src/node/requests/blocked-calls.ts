/**
 * Calls that wait at this node for their keys: blocking commands of RESP, long polls of HTTP.
 *
 * What a client sees of a waiter that pops for itself:
 *
 * - Commands that are pipelined behind the push, or arrive through other nodes, may see the element in between,
 *   and `LPOP` may take it. At the waiter's own node, a read waits up to 150 ms for pops of its first key that are
 *   in progress.
 * - If many elements arrive at once, waiters take them one after another for up to 200 ms. After that, all waiters
 *   for which there is an element take one concurrently, so the second waiter may get an earlier element than the
 *   first. A pop without `COUNT` leaves one element for each waiter ahead of it.
 */
import { waiterNames } from "../../api/types/list/turns.ts";
import { binaryString } from "../../core/bytes.ts";
import { isDefinite, isWorthRetrying } from "../../core/errors.ts";
import { KeyWaits, SOON, type WaitEnd } from "../../core/keys/key-waits.ts";
import { following, rangedKeyspace, rangedShards } from "../../core/placement/layout.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { Clock } from "../../core/world.ts";
import { PUSHES } from "../../data/commands/pops/pop.ts";
import { admitsArguments } from "../../data/engine/arguments/arguments.ts";
import type { Blocking, CommandCall, NamedCall } from "../../data/engine/contract.ts";
import { type DatabaseCall, databaseOfCall } from "../../data/engine/database-call.ts";
import { failureReply } from "../../data/engine/failures.ts";
import { refuseMalformed } from "../../data/engine/malformed.ts";
import { commandNamed } from "../../data/shard/command-table.ts";
import type { BlockOptions, CallOptions, KvorumNode } from "../api.ts";
import { OwnSessions, type SessionHost } from "./own-sessions.ts";
import { keysOf } from "./transactions/rounds.ts";

type Host = SessionHost & Pick<KvorumNode, "watch" | "keyspaces">;

/** How long after a wait ends the node still tries to learn what an attempt took, or to return it. */
const OVERTIME_MS = 30_000;

const NO_ENVELOPE = failureReply(
  "contradiction",
  "A request that waits consists of many attempts, so it cannot have an idempotency key.",
);

export class BlockedCalls {
  readonly woken: WokenPops;
  readonly #node: Host;
  /** By database. */
  readonly #waits = new Map<number, KeyWaits>();
  readonly #clock: Clock;
  readonly #sessions: OwnSessions;
  readonly #newWaiter: () => string;
  #closed = false;

  constructor(node: Host, clock: Clock, random: () => number) {
    this.#clock = clock;
    this.woken = new WokenPops(clock);
    this.#sessions = new OwnSessions(node, clock);
    this.#newWaiter = waiterNames(random);
    this.#node = node;
  }

  #waitsIn(database: number): KeyWaits {
    const known = this.#waits.get(database);
    if (known !== undefined) return known;
    const node = this.#node;
    const waits = new KeyWaits({
      clock: this.#clock,
      groupOf: (key) => node.groupOfKey(key, database),
      reachOf: (group) => rangedShards(node.keyspaces(), group),
      watch: (group, prefix, listener) =>
        node.watch(
          group,
          { prefix, calls: true, ...following(rangedKeyspace(node.keyspaces(), group)) },
          listener,
        ),
    });
    if (this.#closed) waits.close();
    this.#waits.set(database, waits);
    return waits;
  }

  /** See `KvorumNode.block`. */
  block(call: DatabaseCall, options: BlockOptions, done: (reply: Reply) => void): () => void {
    const blocking =
      refuseMalformed(call) === null ? (call.spec.blocking?.(call.args, this.#newWaiter) ?? null) : null;
    if (blocking === null) this.#node.execute(call, options, done);
    else if (options.envelope !== undefined) done(NO_ENVELOPE);
    else return this.#wait(call, blocking, options, done);
    return () => undefined;
  }

  /** The call has just been sent. If it is a push, a pop that waits here collects in the same log entry. */
  follow(call: DatabaseCall): void {
    const { spec, args } = call;
    if (this.#waits.size > 0 && PUSHES.has(spec.name) && args.length > 1)
      this.#waits.get(databaseOfCall(call))?.expect(args[0]!);
  }

  /** Some keys belong to another keyspace from now on. */
  followKeys(): void {
    this.#waits.get(0)?.followKeys();
  }

  close(): void {
    this.#closed = true;
    for (const waits of this.#waits.values()) waits.close();
  }

  #wait(
    call: DatabaseCall,
    blocking: Blocking,
    given: BlockOptions,
    done: (reply: Reply) => void,
  ): () => void {
    const database = databaseOfCall(call);
    const callOf = ({ name, args }: NamedCall): DatabaseCall => ({
      spec: commandNamed(name),
      args,
      database,
    });
    const { offered, undoable } = blocking;
    const first = offered?.attempt ?? blocking.attempt;
    let attempt = first === undefined ? call : callOf(first);
    const keys = blocking.keys ?? call.spec.keys(call.args).map((at) => call.args[at]!);
    const { refusal, callerTimeout } = given;
    const options = withoutStaleReads(given);
    /**
     * The shard's last reply, and what has failed since; an unknown outcome is not hidden by a definite one.
     */
    let last: Reply | undefined;
    let failure: Failure | null = null;
    let attempts = 0;
    let cancelled = false;
    let cutOff: Failure | null = null;
    let deadline = this.#clock.now() + (callerTimeout ?? blocking.timeout);

    /** `owed`: it gives back what nobody else can. */
    const send = (sent: DatabaseCall, owed: boolean, answered: (reply: Reply) => void): void => {
      if (blocking.repeatable) return this.#node.execute(sent, options, answered);
      const persists = (inDoubt: boolean): boolean =>
        (owed || inDoubt) && !this.#closed && this.#clock.now() < deadline + OVERTIME_MS;
      return this.#sessions.write({ call: sent, options, persists }, answered);
    };

    /** After a failure to leave. The shard would pop for the place, and hide the element until the offer returns. */
    const leaveLater = (): void => {
      if (offered === undefined || this.#closed) return;
      send(callOf(blocking.undo!(last!)!), true, () => undefined);
    };

    const ended = (end: WaitEnd): void => {
      if (end !== "timeout" || offered === undefined || last === undefined || failure !== null)
        return conclude(end);
      // The shard may have popped for the waiter just now.
      attempts++;
      return send(callOf((undoable ?? offered).last), false, (final) => {
        if (final instanceof Failure) {
          leaveLater();
          return done(isDefinite(final) ? blocking.answer!(last!) : final);
        }
        last = final;
        return blocking.notYet(final) === null ? conclude("done") : done(blocking.answer!(final));
      });
    };

    const conclude = (end: WaitEnd): void => {
      // An unordered keyspace refused the session or the wait queue: send the plain command to get its own
      // error.
      if (!blocking.repeatable && failure?.code === "contradiction") {
        this.#node.execute(call, options, done);
        return;
      }
      // What succeeds at once has not waited, and is answered like any command.
      const left = end === "cancelled" || (cancelled && attempts > 1);
      const won = end === "done" && failure === null;
      const undo = last === undefined || (won && !left) ? null : (blocking.undo?.(last) ?? null);
      const answer = (): Reply => (blocking.answer === undefined ? last! : blocking.answer(last!));
      let reply: Reply;
      if (cutOff !== null && end === "cancelled" && (failure === null || isDefinite(failure))) reply = cutOff;
      else if (failure !== null) reply = failure;
      else if (left && (!won || undo !== null)) reply = failureReply("closing");
      else reply = answer();
      if (undo === null) done(reply);
      else if (cutOff !== null && !won) {
        // Answer now, so that the caller can try another node. A place that cannot be released expires with
        // its lease.
        done(reply);
        send(callOf(undo), false, () => undefined);
      } else
        send(callOf(undo), won, (undone) => {
          if (!won && undone instanceof Failure) leaveLater();
          // Places and locks expire with their leases. An element that could not be put back is better
          // delivered to a caller that may still be listening.
          if (!won || blocking.repeatable || !(undone instanceof Failure)) done(reply);
          else done(isDefinite(undone) ? answer() : undone);
        });
    };

    const cancel = this.#waitsIn(database).wait({
      keys,
      name: blocking.waiter,
      isEager:
        offered !== undefined &&
        (keys.length === 1 || new Set(keys.map((key) => this.#node.groupOfKey(key, database))).size === 1),
      line: blocking.line === undefined ? call.spec.name : blocking.line,
      timeout: blocking.timeout,
      ended,
      onCutOff: (detail) => {
        cutOff = failureReply("no-leader", detail);
        deadline = Math.min(deadline, this.#clock.now());
        cancel();
      },
      attempt: (tried) => {
        if (attempts > 0 && undoable !== undefined) attempt = callOf(undoable.attempt);
        const letReadsPass = attempts > 0 && !blocking.repeatable ? this.woken.begin(attempt) : null;
        const answered = (reply: Reply): void => {
          letReadsPass?.();
          if (reply instanceof Failure) {
            if (failure === null || isDefinite(failure)) failure = reply;
            tried(passes(reply, blocking) ? SOON : null);
            return;
          }
          last = reply;
          failure = null;
          const notYet = blocking.notYet(reply);
          if (notYet !== null && blocking.next !== undefined) attempt = callOf(blocking.next(reply));
          tried(notYet);
        };
        attempts++;
        const refused = refusal?.() ?? null;
        if (refused === null) send(attempt, false, answered);
        else answered(refused);
      },
    });
    return () => {
      cancelled = true;
      deadline = Math.min(deadline, this.#clock.now());
      cancel();
    };
  }
}

/** A read of a replica that lags behind the watch would lose a wake-up. */
function withoutStaleReads(given: CallOptions): CallOptions {
  if (given.consistency === undefined && given.maxStaleness === undefined) return given;
  const { consistency: _consistency, maxStaleness: _maxStaleness, ...options } = given;
  return options;
}

const passes = (failure: Failure, { repeatable }: Blocking): boolean =>
  failure.code !== null && isWorthRetrying(failure.code) && (repeatable || isDefinite(failure));

/** A move may wake the next waiter, but on a busy key there is always a next one. */
const MAX_ROUNDS = 3;
/** An attempt may be waiting for a leader. */
const MAX_ROUND_MS = 50;

/**
 * In Redis a push serves its waiters before anything else runs. Here they pop a moment later, so a read of
 * their keys at their node lets them go first: otherwise RPUSH followed by LLEN would count an element that
 * is already being taken.
 */
class WokenPops {
  readonly #clock: Clock;
  /** For each key: the reads queued behind its latest attempt. */
  readonly #behind = new Map<string, Set<() => void>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the function to call once the attempt is answered. */
  begin(attempt: CommandCall): () => void {
    const keys = keysOf(attempt).map(binaryString);
    const reads = new Set<() => void>();
    for (const key of keys) this.#behind.set(key, reads);
    return () => {
      for (const key of keys) if (this.#behind.get(key) === reads) this.#behind.delete(key);
      for (const resume of reads) resume();
    };
  }

  precede(call: CommandCall): boolean {
    return this.#behind.size > 0 && this.#readsBehind(call) !== undefined;
  }

  after(call: CommandCall, run: () => void, rounds = MAX_ROUNDS): void {
    const reads = this.#readsBehind(call);
    if (reads === undefined || rounds === 0) return run();
    const resume = (): void => {
      timer.cancel();
      reads.delete(resume);
      // Runs after the watches, which wake the waiters on a move's destination.
      this.#clock.setTimer(0, () => this.after(call, run, rounds - 1));
    };
    const timer = this.#clock.setTimer(MAX_ROUND_MS, resume);
    reads.add(resume);
  }

  #readsBehind({ spec, args }: CommandCall): Set<() => void> | undefined {
    if (spec.access !== "read" || !admitsArguments(spec.arity, args.length)) return undefined;
    const key = args[spec.keys(args)[0] ?? -1];
    return key && this.#behind.get(binaryString(key));
  }
}
