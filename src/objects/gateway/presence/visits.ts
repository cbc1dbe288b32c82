/**
 * Calls a class's methods to join and leave. A visit is recorded before its join and until its leave, so that
 * another gateway can finish it (SPEC.md, "Visits").
 */
import { type VisitRecord, VISITS_KEY } from "../../../api/objects/visitors.ts";
import { isTransient } from "../../../client/watch/waiting.ts";
import { KvorumError } from "../../../core/errors.ts";
import { type CallOutcome, ForgottenCall, type ObjectAccess, RefusedCopy } from "../../classes/access.ts";
import { encodeArguments, encodeValue } from "../../classes/encoding.ts";
import { OwnedSet, ownerNumber, retrying } from "../../classes/owned-set.ts";
import { EMPTY_JOIN, PAIRED_VISIT, VISIT_OVER } from "../../classes/visit-calls.ts";
import { errorOf, type ErrorRecord } from "../../state/errors.ts";
import type { PresenceOptions } from "./contract.ts";

const CALL_TIMEOUT_MS = 30_000;
/** Visits whose join or leave is under way. They pile up while no server is running. */
const MAX_BUSY_VISITS = 65_536;
/** A new gateway may record a visit before its first heartbeat is heard. */
const ROUNDS_UNTIL_ADOPTION = 2;
/** The owners from here on are pages on their way to another gateway. No gateway's number is as high. */
const FIRST_MOVING_PAGE = 2 ** 51;
/** Their last gateway waits for them, and ends their visits itself unless it dies. */
const ROUNDS_FOR_MOVING = 3;
/** Ends the id of a visit with an empty join. No other id ends so. */
const EMPTY_JOIN_MARK = "-0";

export interface Visit {
  readonly joined: Promise<void>;
  /** Lets the next gateway of the page continue the visit. `end` then ends it only if none has. Never rejects. */
  handOver(): Promise<void>;
  end(): void;
}

/** A page that has the object open. It begins a new visit whenever this gateway is taken for dead. */
interface VisitingPage {
  readonly object: string;
  readonly caller: string;
  /** The owner of its record between two gateways. */
  readonly number: number;
  /** The record of the visit that has joined. */
  record: string | null;
  handedOver: Promise<void> | null;
  hasEnded: boolean;
}

interface VisitsHost {
  readonly access: ObjectAccess;
  readonly address: string;
  readonly allow: string | undefined;
  time(): number | Promise<number>;
  /** `call` names the method and the object that have thrown. */
  report(error: unknown, call?: string): void;
}

const isOver = ({ refused, code }: ErrorRecord): boolean => refused === true && code === VISIT_OVER.code;
const passes = (error: unknown): boolean =>
  isTransient(error) || (error instanceof KvorumError && error.code === "no-server");

export class Visits {
  readonly #host: VisitsHost;
  readonly #options: PresenceOptions;
  readonly #records: OwnedSet;
  readonly #owner: number;
  /** By their records: those that have joined, and those that are joining or leaving. */
  readonly #joined = new Map<string, VisitingPage>();
  readonly #busy = new Map<string, Promise<unknown>>();
  /** For how many rounds each owner of records has been missing. */
  #missing = new Map<number, number>();
  #begun = 0;
  /** A record may have been left behind, and would hide a lost one in the count. */
  #hasFailed = false;
  #isSweeping = false;
  #isClosed = false;

  constructor(host: VisitsHost, options: PresenceOptions) {
    this.#host = host;
    this.#options = options;
    this.#records = new OwnedSet(host.access.caller, host.access.names, VISITS_KEY);
    this.#owner = ownerNumber(host.address);
  }

  begin(object: string, key: string, visitor: { readonly id: string }): Visit {
    if (this.#busy.size >= MAX_BUSY_VISITS)
      throw new KvorumError("overloaded", `${MAX_BUSY_VISITS} visitors are waiting to join or leave.`);
    // A build with other methods begins a visit of its own.
    const { join, leave } = this.#options;
    const number = FIRST_MOVING_PAGE + ownerNumber(JSON.stringify([object, key, join, leave]));
    const caller = encodeValue(visitor);
    const page: VisitingPage = { object, caller, number, record: null, handedOver: null, hasEnded: false };
    return { joined: this.#enter(page), handOver: () => this.#handOver(page), end: () => this.#end(page) };
  }

  /** Finishes the visits of gateways other than these and this one, and repairs its own. */
  sweep(peers: readonly string[]): void {
    if (this.#isSweeping) return;
    this.#isSweeping = true;
    void this.#adopt(peers)
      .then(() => this.#reconcile())
      .catch((error: unknown) => this.#host.report(error))
      .finally(() => (this.#isSweeping = false));
  }

  /** Resolves when no join or leave is under way. */
  async settled(): Promise<void> {
    while (this.#busy.size > 0) await Promise.allSettled(this.#busy.values());
  }

  /** Leaves what is unfinished to other gateways. */
  close(): void {
    this.#isClosed = true;
  }

  #enter(page: VisitingPage, mark = this.#options.join === undefined ? EMPTY_JOIN_MARK : ""): Promise<void> {
    return this.#retrying(async () => {
      const [time, [brought]] = await Promise.all([this.#host.time(), this.#records.membersOf(page.number)]);
      if (page.hasEnded) return;
      const id = `${this.#host.address}.${(this.#begun++).toString(36)}${mark}`;
      const record =
        brought ?? JSON.stringify([id, page.object, page.caller, Math.floor(time)] satisfies VisitRecord);
      const refusal = await this.#whileBusy(record, async () => {
        await this.#records[brought === undefined ? "add" : "transfer"](record, this.#owner);
        const error = brought === undefined ? await this.#join(record, page.record === null) : null;
        if (error !== null) await this.#records.remove(record);
        else if (page.hasEnded) await this.#leave(record);
        else this.#joined.set((page.record = record), page);
        return error;
      });
      if (refusal === null) return;
      // A server of 1.4.0 does not know the empty join.
      if (mark === "" || isTransient(refusal)) throw refusal;
      await this.#enter(page, "");
    });
  }

  async #handOver(page: VisitingPage): Promise<void> {
    const { record } = page;
    if (record === null || !this.#joined.delete(record)) return;
    await (page.handedOver = this.#inBackground(record, () => this.#records.transfer(record, page.number)));
  }

  #end(page: VisitingPage): void {
    const { record, handedOver } = page;
    page.hasEnded = true;
    if (record === null || (handedOver === null && !this.#joined.delete(record))) return;
    void this.#inBackground(record, async () => {
      if (handedOver !== null) {
        await handedOver;
        if ((await this.#records.ownerOf(record)) !== page.number) return;
        await this.#records.transfer(record, this.#owner);
      }
      await this.#leave(record);
    });
  }

  /** Undefined for a visit without a join method whose gateway or server was of 1.4.0. */
  #joinOf(record: string): string | undefined {
    const [id] = JSON.parse(record) as VisitRecord;
    return id.endsWith(EMPTY_JOIN_MARK) ? EMPTY_JOIN : this.#options.join;
  }

  /**
   * Runs the join unless it has run, and resolves to its error, if any. For an opening, it rejects if the object takes no
   * calls, as after a rollback across its version, since the page's calls wait behind the opening.
   */
  async #join(record: string, isOpening = false): Promise<Error | null> {
    const join = this.#joinOf(record);
    if (join === undefined) return null;
    let mayHaveRun = false;
    return this.#retrying(async () => {
      try {
        const outcome = await this.#call(record, join, 1);
        if (outcome.ok) return null;
        // A transient error, so that a page that is still here begins a new visit.
        return isOver(outcome.error)
          ? new KvorumError("unreachable", VISIT_OVER.message)
          : errorOf(outcome.error);
      } catch (error) {
        // The record of a join that threw would have been removed by now. A join that is in doubt is repeated.
        if (error instanceof ForgottenCall) return null;
        const cause = error instanceof RefusedCopy ? error.refusal : error;
        mayHaveRun ||= isTransient(error) && cause === error;
        if (!isOpening || passes(cause)) throw error;
        // Otherwise a leave may be owed, and a sweep finishes the visit.
        if (!mayHaveRun && (await this.#records.ownerOf(record)) === this.#owner)
          await this.#records.remove(record);
        throw cause;
      }
    });
  }

  async #leave(record: string): Promise<void> {
    const { leave } = this.#options;
    let attempts = 0;
    await this.#retrying(async () => {
      // Another gateway may have finished the visit longer ago than the object remembers.
      if (leave === undefined || (await this.#records.ownerOf(record)) === null) return;
      if (await this.#isDeleted(record)) return;
      // So may an earlier attempt, after a long outage.
      if (attempts++ > 0 && (await this.#join(record)) !== null) return;
      const outcome = await this.#call(record, leave, 2, Math.floor(await this.#host.time()));
      if (outcome.ok || isOver(outcome.error)) return;
      const [, object] = JSON.parse(record) as VisitRecord;
      this.#host.report(errorOf(outcome.error), `${leave}() of ${JSON.stringify(object)}`);
    });
    await this.#records.remove(record);
  }

  /**
   * Whether a call of the visit would bring a deleted object back. A served object that has stored the join knows
   * that itself, but a replicated one leaves nothing behind, and any call begins its log anew.
   */
  async #isDeleted(record: string): Promise<boolean> {
    const { access } = this.#host;
    const [, object] = JSON.parse(record) as VisitRecord;
    if (this.#joinOf(record) !== undefined && !access.definition!.isReplicated) return false;
    return !(await this.#retrying(() => access.exists(object)));
  }

  #call(record: string, method: string, sequence: number, now?: number): Promise<CallOutcome> {
    const [visit, name, caller, stamp] = JSON.parse(record) as VisitRecord;
    const isPaired = this.#joinOf(record) !== undefined && this.#options.leave !== undefined;
    const prefix = isPaired ? PAIRED_VISIT : "visit.";
    const id = { origin: prefix + visit, sequence, acknowledged: sequence, stamp: now ?? stamp };
    const args = encodeArguments([visit]);
    // A visitor who has lost the right still leaves.
    const allow = sequence === 1 && method !== EMPTY_JOIN ? this.#host.allow : undefined;
    return this.#host.access.call({ name, method, args, caller, allow, id, timeout: CALL_TIMEOUT_MS });
  }

  async #adopt(peers: readonly string[]): Promise<void> {
    const alive = new Set([this.#owner, ...peers.map(ownerNumber)]);
    const missing = (await this.#records.owners()).filter((owner) => !alive.has(owner));
    this.#missing = new Map(missing.map((owner) => [owner, (this.#missing.get(owner) ?? 0) + 1]));
    // One gateway goes first, so that usually the others have nothing to repeat.
    const wait = ROUNDS_UNTIL_ADOPTION + (peers.some((peer) => peer < this.#host.address) ? 2 : 0);
    for (const [owner, rounds] of this.#missing) {
      const due = wait + (owner >= FIRST_MOVING_PAGE ? ROUNDS_FOR_MOVING : 0);
      if (rounds < due) continue;
      for (const record of await this.#records.membersOf(owner)) {
        this.#replace(record);
        this.#finish(record);
      }
    }
  }

  /** Compares the records with those in memory, if their number shows that they differ. */
  async #reconcile(): Promise<void> {
    const before = [...this.#joined.keys()];
    const most = before.length + this.#busy.size - this.#begun;
    const count = await this.#records.countOf(this.#owner);
    const joined = before.filter((record) => this.#joined.has(record));
    if (count >= joined.length && count <= most + this.#begun && !this.#hasFailed) return;
    this.#hasFailed = false;
    const owners = await Promise.all(joined.map((record) => this.#records.ownerOf(record)));
    for (const [at, record] of joined.entries()) if (owners[at] !== this.#owner) this.#replace(record);
    for (const record of await this.#records.membersOf(this.#owner)) this.#finish(record);
  }

  /**
   * Another gateway has taken this visit over. If its page is still here, that joins again, unless the object is
   * gone.
   */
  #replace(record: string): void {
    const page = this.#joined.get(record);
    if (page === undefined) return;
    this.#joined.delete(record);
    this.#retrying(() => this.#host.access.exists(page.object))
      .then((exists) => (exists ? this.#enter(page) : undefined))
      .catch((error: unknown) => this.#host.report(error));
  }

  /** For a visit without a page, however far it has come. */
  #finish(record: string): void {
    if (this.#joined.has(record) || this.#busy.has(record)) return;
    void this.#inBackground(record, async () => {
      // First, so that a gateway that is alive after all sees which visits it has lost.
      await this.#records.transfer(record, this.#owner);
      const hasJoined = !(await this.#isDeleted(record)) && (await this.#join(record)) === null;
      await (hasJoined ? this.#leave(record) : this.#records.remove(record));
    });
  }

  #inBackground(record: string, work: () => Promise<void>): Promise<void> {
    return this.#whileBusy(record, work).catch((error: unknown) => this.#host.report(error));
  }

  /** After a failure the record may stay, and a later sweep finishes it. */
  async #whileBusy<T>(record: string, work: () => Promise<T>): Promise<T> {
    const done = work();
    this.#busy.set(record, done);
    try {
      return await done;
    } catch (error) {
      this.#hasFailed = true;
      throw error;
    } finally {
      if (this.#busy.get(record) === done) this.#busy.delete(record);
    }
  }

  #retrying<T>(attempt: () => Promise<T>): Promise<T> {
    return retrying(
      this.#host.access.caller.driver,
      () =>
        this.#isClosed ? Promise.reject(new KvorumError("aborted", "The gateway is closed.")) : attempt(),
      passes,
    );
  }
}
