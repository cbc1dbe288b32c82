/**
 * The caller's side: sends each call to its object's owner, and repeats it until it is answered.
 *
 * ```
 *             the owner is known                returned, threw, refused; the deadline
 *   unsent ───────────────────────▶ sent ─────────────────────────────────────────────▶ settled
 *      ▲                              │
 *      └──────────────────────────────┘ again, lost, too-old; no answer in time; the owner has moved or died
 * ```
 */
import {
  AGAIN,
  type Answer,
  isFollowing,
  readAnswer,
  readRequest,
  refusalOf,
  type Request,
  writeRequest,
} from "../../../api/objects/messages.ts";
import { CALLER_SUFFIX, SERVERS_KEY } from "../../../api/objects/served.ts";
import type { Owner } from "../../../api/types/directory/replies.ts";
import { abortError, type AbortSignalLike, onAbort } from "../../../client/calls/abort-signal.ts";
import { type Caller, MAX_TIMEOUT_MS } from "../../../client/calls/caller.ts";
import { Lookups } from "../../../client/directory/lookups.ts";
import { Remote } from "../../../client/directory/remote.ts";
import type { ClientDriver } from "../../../client/driver.ts";
import { closedError } from "../../../client/errors.ts";
import type { Names } from "../../../client/schema/names.ts";
import { decodeText } from "../../../client/calls/utf8.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { type Backoff, delayAfter } from "../../../core/algorithms/backoff.ts";
import { RecentMap } from "../../../core/algorithms/bounded-maps.ts";
import { PendingMap } from "../../../core/algorithms/pending-map.ts";
import { binaryString } from "../../../core/bytes.ts";
import { KvorumError } from "../../../core/errors.ts";
import type { Millis } from "../../../core/replication/machine.ts";
import type { TimerHandle } from "../../../core/world.ts";
import { ForgottenCall, RefusedCopy } from "../../classes/access.ts";
import { afterLostRun } from "../network/answers.ts";
import { PeerNetwork } from "../network/network.ts";
import { MAX_OPEN_CALLS } from "../options.ts";
import { uniqueId } from "../unique-id.ts";
import type { Outgoing, Settle } from "./outgoing.ts";
import { GUESSED, Targets, UNOWNED } from "./targets.ts";

const TICK_MS = 100;
const KNOWN_OWNERS = 131_072;
/** After so long without a call, the object's owner may be looked up again. */
const OWNER_KEPT_MS = 600_000;
/** Grows with the unanswered copies of a call: in a busy cluster, they would delay its commit. */
const REPEATS: Backoff = { base: 500, cap: 8_000 };
const BACKOFF: Backoff = { base: 2, cap: 200 };
/** Larger arguments are not repeated until the owner says that it lacks them. */
const MAX_REPEATED_BYTES = 1024;

interface Pending {
  readonly number: number;
  readonly outgoing: Outgoing;
  args: Uint8Array;
  readonly sequence: number;
  readonly line: CallLine;
  readonly deadline: Millis;
  readonly settle: Settle;
  unlisten: () => void;
  /** Null until it is first sent, unless it came with one. */
  stamp: number | null;
  /** Copies that may have run. For a method's call, one more stands for those of the method's other runs. */
  unanswered: number;
  /** The lease of the server that was sent the last copy; -1 before the first. */
  lastLease: number;
  /** A run may have been lost at an owner other than the one that answers. */
  hasLostRun: boolean;
  isSent: boolean;
  repeatAt: Millis;
  /** When the last copy was sent, and to which server. */
  sentAt: Millis;
  server: string;
  /**
   * The lease of the server that was last sent the arguments, unless it has said that it lacks them; else 0.
   */
  lease: number;
  previous: Pending | null;
  next: Pending | null;
}

/** The unsettled calls of one origin to one object, in the order in which they are to run. */
interface CallLine {
  readonly id: string;
  readonly object: string;
  first: Pending | null;
  last: Pending | null;
  /** A look-up or a pause is under way, after which the unsent calls leave. */
  isWaiting: boolean;
  failures: number;
  lastError: KvorumError | null;
}

const originOf = ({ identity, madeBy }: Outgoing): string => (identity ?? madeBy?.maker)?.origin ?? "";

/** Requests that only look at an object neither wait for the sender's calls nor hold them up. */
const isOrdered = ({ kind }: Outgoing): boolean =>
  !isFollowing(kind) && kind !== "inspect" && kind !== "pull";

/** A server that does not have a stream says that it has ended. One that has not answered may be the wrong one. */
const mayGuess = ({ outgoing, server }: Pending): boolean => outgoing.kind !== "pull" && server === "";

function areReads(from: Pending | null): boolean {
  for (let call = from; call !== null; call = call.next) if (call.outgoing.isRead !== true) return false;
  return true;
}

const unsent = new WeakSet<object>();

/** Whether the call of a method has failed without running. Its error cannot say so, because of the method's other runs. */
export const neverLeft = (outcome: Answer | KvorumError): boolean => unsent.has(outcome);

export const directoryOf = ({ driver, defaultTimeout }: Caller, names: Names): Remote =>
  new Remote(driver, decodeText(names.inside(SERVERS_KEY)), defaultTimeout);

export class RequestSender {
  readonly #driver: ClientDriver;
  readonly #keyspace: string;
  readonly #lookups: Lookups;
  readonly #targets: Targets;
  /** May be outdated: a server, or its node, sends back the calls that are not for it. */
  readonly #owners = new RecentMap<string, Owner>(KNOWN_OWNERS, OWNER_KEPT_MS);
  readonly #network: PeerNetwork;
  readonly #pending = new PendingMap<number, Pending>();
  readonly #lines = new PendingMap<string, CallLine>();
  /** By server, when it last replied, and the highest number among its replies. Kept while replies keep coming. */
  readonly #progress = new Map<string, { at: Millis; number: number }>();
  #lastNumber = 0;
  #timer: TimerHandle | null = null;

  constructor(caller: Caller, names: Names) {
    this.#driver = caller.driver;
    this.#keyspace = names.keyspace;
    const directory = directoryOf(caller, names);
    this.#targets = new Targets(directory);
    this.#lookups = new Lookups(directory);
    this.#network = new PeerNetwork(caller, names, uniqueId(caller.driver) + CALLER_SUFFIX, null, {
      onOpen: () => this.#repeat(() => true),
      onMessage: (_from, reader) => this.#onAnswer(reader.varint(), readAnswer(reader)),
      onReturned: (reader) => this.#onAnswer(readRequest(reader).number, AGAIN),
      onMoved: (server) => {
        this.#targets.forgetServers();
        for (const call of this.#pending.values()) if (call.server === server) this.#sendAgain(call);
      },
      onError: (error) => this.#failAll(error),
    });
    caller.driver.onClose(() => {
      this.#failAll(closedError());
      void this.#network.close();
    });
  }

  /** From now on, requests to servers of the same client pass no node. */
  deliverLocally(): void {
    this.#network.deliversLocally = true;
  }

  send(outgoing: Outgoing, settle: Settle): void {
    const { object, timeout, signal, madeBy, identity } = outgoing;
    const origin = originOf(outgoing);
    const refusal = this.#refusal(signal);
    if (refusal !== null) return settle(origin === "" ? refusal : this.#mayHaveRun(outgoing, refusal));
    const number = ++this.#lastNumber;
    // No name has a NUL.
    const id = isOrdered(outgoing) ? (origin === "" ? object : `${origin}\0${object}`) : `\0${number}`;
    const line = this.#lineOf(id, object);
    const call: Pending = {
      number,
      outgoing,
      args: outgoing.args,
      sequence: (identity ?? madeBy)?.sequence ?? number,
      line,
      deadline: this.#driver.clock.now() + timeout,
      settle,
      unlisten: onAbort(signal, () => this.#fail(call, abortError(signal!))),
      stamp: (identity ?? madeBy?.maker)?.stamp ?? null,
      unanswered: origin === "" ? 0 : 1,
      lastLease: -1,
      hasLostRun: outgoing.isRepeated === true,
      isSent: false,
      repeatAt: 0,
      sentAt: 0,
      server: "",
      lease: 0,
      previous: line.last,
      next: null,
    };
    if (line.last === null) line.first = call;
    else line.last.next = call;
    line.last = call;
    this.#pending.set(number, call);
    if (this.#timer === null) this.#keepTicking();
    this.#sendUnsent(line, call);
  }

  #copyOf(call: Pending, args: Uint8Array | null, now: Millis, owner: Owner, isGuess: boolean): Request {
    const { outgoing } = call;
    // A maker that runs again needs its replies again.
    const acknowledges = outgoing.madeBy === null && isOrdered(outgoing);
    return {
      kind: owner.token === UNOWNED ? "read" : outgoing.kind,
      number: call.number,
      object: outgoing.object,
      method: outgoing.method,
      args,
      origin: originOf(outgoing),
      sequence: call.sequence,
      acknowledged: outgoing.identity?.acknowledged ?? (acknowledges ? call.line.first!.sequence : 0),
      after: call.previous?.sequence ?? 0,
      stamp: (call.stamp ??= this.#network.time),
      timeout: Math.min(MAX_TIMEOUT_MS, call.deadline - now),
      waiters: outgoing.madeBy?.maker.waiters() ?? [],
      caller: outgoing.caller,
      allow: outgoing.allow,
      onBehalfOf: outgoing.madeBy?.maker.onBehalfOf,
      sender: outgoing.sender ?? outgoing.madeBy?.maker.address,
      idempotencyKey: outgoing.idempotencyKey,
      traceparent: outgoing.traceparent,
      signature: outgoing.signature,
      isGuess,
    };
  }

  #refusal(signal: AbortSignalLike | undefined): KvorumError | null {
    if (this.#driver.closed) return closedError();
    if (signal?.aborted === true) return abortError(signal);
    if (this.#pending.size < MAX_OPEN_CALLS) return null;
    return new KvorumError("overloaded", `${MAX_OPEN_CALLS} calls of this client are unanswered.`);
  }

  #lineOf(id: string, object: string): CallLine {
    let line = this.#lines.get(id);
    if (line === undefined) {
      line = { id, object, first: null, last: null, isWaiting: false, failures: 0, lastError: null };
      this.#lines.set(id, line);
    }
    return line;
  }

  #sendUnsent(line: CallLine, from = line.first): void {
    if (line.isWaiting || from === null || !this.#network.isOpen) return;
    const owner = this.#owners.get(line.object);
    if (owner === undefined || (owner.token === GUESSED && !mayGuess(from))) void this.#lookUp(line);
    else this.#sendTo(owner, from, true);
  }

  #sendTo(owner: Owner, from: Pending | null, isGuess: boolean): void {
    const now = this.#driver.clock.now();
    if (from === null) return;
    if (owner.token === UNOWNED && !areReads(from)) return void this.#lookUp(from.line);
    for (let call: Pending | null = from; call !== null; call = call.next) {
      if (call.isSent || call.deadline <= now) continue;
      const { args } = call;
      const { madeBy } = call.outgoing;
      const isAnswered = call.unanswered === (originOf(call.outgoing) === "" ? 0 : 1);
      call.hasLostRun ||= !isAnswered && (call.server !== owner.name || call.lastLease !== owner.lease);
      [call.server, call.lastLease] = [owner.name, owner.lease];
      const hasArgs = call.lease === owner.lease && args.length > MAX_REPEATED_BYTES;
      writeRequest(
        this.#network.to(owner.name),
        this.#copyOf(call, hasArgs ? null : args, now, owner, isGuess),
      );
      call.unanswered++;
      call.isSent = true;
      call.sentAt = now;
      call.lease = owner.lease;
      // The copies of a method's call carry its waiters, so later copies would find a circle later.
      call.repeatAt = now + (madeBy === null ? delayAfter(call.unanswered, REPEATS) : REPEATS.base);
    }
  }

  async #lookUp(line: CallLine): Promise<void> {
    line.isWaiting = true;
    try {
      const { object, first } = line;
      let owner: Owner | undefined;
      // The role `call` may not ask for the servers.
      if (line.failures === 0 && !this.#network.onlyCalls) {
        if (areReads(first)) owner = await this.#targets.find(object, true);
        else if (mayGuess(first!))
          owner = this.#targets.guess(object) ?? (await this.#targets.find(object, false));
      }
      owner ??= (await this.#lookups.ask(object)).owners[0]!;
      this.#owners.expire(this.#driver.clock.now());
      this.#owners.set(line.object, owner);
      line.isWaiting = false;
      line.lastError = null;
      this.#sendTo(owner, line.first, owner.token === GUESSED);
    } catch (thrown) {
      line.isWaiting = false;
      const error = thrown as KvorumError;
      if (error.code === "no-server" || isTransient(error)) {
        line.lastError = error;
        this.#pause(line);
      } else while (line.first !== null) this.#fail(line.first, error);
    }
  }

  #pause(line: CallLine): void {
    if (line.isWaiting || line.first === null) return;
    line.isWaiting = true;
    this.#driver.clock.setTimer(delayAfter(++line.failures, BACKOFF), () => {
      if (line.first !== null) void this.#lookUp(line);
    });
  }

  #repeat(isDue: (call: Pending) => boolean): void {
    const lines = new Set<CallLine>();
    for (const call of this.#pending.values()) {
      if (!isDue(call)) continue;
      call.isSent = false;
      lines.add(call.line);
    }
    for (const line of lines) this.#sendUnsent(line);
  }

  #keepTicking(): void {
    this.#timer = this.#driver.clock.setTimer(TICK_MS, () => {
      const now = this.#driver.clock.now();
      for (const call of this.#pending.values()) {
        if (call.deadline <= now) this.#expire(call);
        else if (call.outgoing.madeBy?.maker.isGivenUp === true)
          this.#fail(call, new KvorumError("aborted", "The method that has made it was aborted."));
      }
      for (const [server, { at }] of this.#progress)
        if (now - at > REPEATS.base) this.#progress.delete(server);
      this.#repeat((call) => call.repeatAt <= now && !this.#isQueued(call, now));
      this.#timer = null;
      if (this.#pending.size > 0) this.#keepTicking();
    });
    this.#network.check();
  }

  /** Copies of the calls that wait their turn would only slow down a server that is already behind. */
  #isQueued({ isSent, number, server, sentAt, outgoing }: Pending, now: Millis): boolean {
    const canWait =
      isSent && outgoing.madeBy === null && now - sentAt < Math.min(REPEATS.cap, outgoing.timeout / 4);
    const isBehindOthers = canWait && number > (this.#progress.get(server)?.number ?? Infinity);
    return isBehindOthers || this.#network.isUnderWay(server, sentAt);
  }

  #onReply(call: Pending, reply: Answer): void {
    const number = Math.max(call.number, this.#progress.get(call.server)?.number ?? 0);
    this.#progress.set(call.server, { at: this.#driver.clock.now(), number });
    this.#settle(call, call.hasLostRun && reply.kind === "threw" ? afterLostRun(reply) : reply);
  }

  #onAnswer(number: number, answer: Answer): void {
    const call = this.#pending.get(number);
    if (call === undefined) return;
    const args = answer.kind === "returned" ? call.outgoing.onPart?.(answer) : null;
    if (args) return this.#keepOpen(call, args);
    if (answer.kind === "returned" || answer.kind === "threw") return this.#onReply(call, answer);
    if (answer.kind === "lost") call.hasLostRun = true;
    else call.unanswered--;
    if (answer.kind === "refused") return this.#fail(call, refusalOf(answer));
    if (answer.kind === "too-old") {
      if (call.unanswered > 0) {
        const detail = `${this.#describe(call.outgoing)} is so old that the object no longer knows whether it has run.`;
        return this.#settle(call, new ForgottenCall(detail));
      }
      call.stamp = Math.max(this.#network.time, Number(binaryString(answer.body)) + 1);
    }
    this.#sendAgain(call);
  }

  /** It is repeated like a request that has just been sent. */
  #keepOpen(call: Pending, args: Uint8Array): void {
    call.args = args;
    call.unanswered = 1;
    call.line.failures = 0;
    call.repeatAt = this.#driver.clock.now() + REPEATS.base;
  }

  /** After a pause and a look-up. */
  #sendAgain(call: Pending): void {
    call.isSent = false;
    call.lease = 0;
    this.#pause(call.line);
  }

  #expire(call: Pending): void {
    const { timeout } = call.outgoing;
    const { lastError } = call.line;
    const late = `${this.#describe(call.outgoing)} was not answered within ${Math.round(timeout)} ms.`;
    if (call.unanswered > 0)
      this.#settle(
        call,
        new KvorumError("timeout", lastError === null ? late : `${late} ${lastError.message}`),
      );
    else if (lastError?.code === "no-server") {
      const hint = `Start a program that calls serve() for the keyspace "${this.#keyspace}".`;
      this.#settle(call, new KvorumError("no-server", `${late} No server is up.`, hint));
    } else
      this.#settle(
        call,
        new KvorumError("unreachable", `${late} ${lastError?.message ?? "It did not run."}`),
      );
  }

  #failAll(error: KvorumError): void {
    for (const call of this.#pending.values()) this.#fail(call, error);
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** A definite error stays so only if no copy of the call can have run. */
  #fail(call: Pending, error: KvorumError): void {
    if (call.unanswered === 0) return this.#settle(call, error);
    const unknown = this.#mayHaveRun(call.outgoing, error);
    const isRefused = call.unanswered === 1 && call.outgoing.identity !== undefined;
    this.#settle(call, isRefused ? new RefusedCopy(unknown.message, error) : unknown);
  }

  #mayHaveRun(outgoing: Outgoing, { message }: KvorumError): KvorumError {
    return new KvorumError("unknown", `${this.#describe(outgoing)} may have run. ${message}`);
  }

  #settle(call: Pending, outcome: Answer | KvorumError): void {
    // Whoever was told of an earlier call of the same sweep may have aborted this one.
    if (this.#pending.get(call.number) !== call) return;
    const { line, previous, next } = call;
    if (previous === null) line.first = next;
    else previous.next = next;
    if (next === null) line.last = previous;
    else next.previous = previous;
    line.failures = 0;
    if (line.first === null) this.#lines.delete(line.id);
    this.#pending.delete(call.number);
    call.unlisten();
    if (outcome instanceof KvorumError && call.outgoing.madeBy !== null && call.unanswered === 1)
      unsent.add(outcome);
    call.settle(outcome);
  }

  #describe({ object, method, kind }: Outgoing): string {
    return `The call ${method || kind}() of ${JSON.stringify(object)} in "${this.#keyspace}"`;
  }
}
