/** Reads at a merging replica: of its own state, or of what several replicas have; never older than what their session has seen. */
import { InvariantError } from "../../core/assert.ts";
import type { ErrorCode } from "../../core/errors.ts";
import type { Hash64 } from "../../core/hash64.ts";
import type { RequestId } from "../../core/ids.ts";
import type { LogIndex, Millis } from "../../core/machine.ts";
import { PendingMap } from "../../core/pending-map.ts";
import { eventsOf, type Seen } from "../../core/seen.ts";
import type { Clock } from "../../core/world.ts";
import type { Operation } from "../../data/batch.ts";
import type { MergingShard, ReadRun } from "../../data/merging/index.ts";
import type { Sentry } from "../hosting/sentry.ts";
import type { Request } from "../request.ts";
import type { Turns } from "./turns.ts";

interface Parts {
  readonly clock: Clock;
  readonly state: MergingShard;
  readonly turns: Turns;
  readonly sentry: Sentry;
  /** How many replicas a read asks that does not say so itself. */
  readonly r: number;
  appliedIndex(): LogIndex;
  newRequest(): RequestId;
  /** Whether the others see the same: `onReady` or `refuse` follows. */
  ask(id: RequestId, r: number, reading: Uint8Array, digest: Hash64): void;
}

/** A read that asks several replicas. `rounds`: how often it has: what it looks at may grow with what the others answer. */
interface WideRead {
  readonly request: Request;
  readonly rounds: number;
  readonly seen: Uint8Array;
}

interface WaitingRead {
  readonly index: LogIndex;
  readonly read: WideRead;
}

/** What a read that looks at other things after each answer has to be content with. */
const MAX_ROUNDS = 4;
/** How long a read waits for what its session has seen elsewhere. */
const PATIENCE_OF_READS_MS = 500;

export class Reads {
  /** Reads of sessions that have not found here in time what they had seen elsewhere. */
  tooFarBehind = 0;
  readonly #parts: Parts;
  readonly #clock: Clock;
  readonly #state: MergingShard;
  readonly #turns: Turns;
  readonly #wideReads = new PendingMap<RequestId, WideRead>();
  #waiting: WaitingRead[] = [];
  /** Reads of sessions that have seen more than there is here. */
  #behind: { readonly request: Request; readonly since: Millis }[] = [];

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#clock = parts.clock;
    this.#state = parts.state;
    this.#turns = parts.turns;
  }

  read(request: Request): void {
    if (this.#turns.isOverloaded) {
      request.fail("overloaded", "Reads wait for the disk.");
      return;
    }
    const r = request.quorum ?? this.#parts.r;
    if (r <= 1) this.#turns.look(request, () => this.#readHere(request));
    else this.#turns.look(request, () => this.#readWide(request, r, 1));
  }

  onApplied(index: LogIndex): void {
    if (this.#behind.length > 0) this.#catchUp();
    if (this.#waiting.length === 0) return;
    const due = this.#waiting.filter((waiting) => waiting.index <= index);
    if (due.length === 0) return;
    this.#waiting = this.#waiting.filter((waiting) => waiting.index > index);
    for (const { read } of due) this.#turns.look(read.request, () => this.#readAgain(read));
  }

  /** False: it is no read's. */
  settle(id: RequestId, error: ErrorCode | null): boolean {
    const read = this.#wideReads.get(id);
    if (read === undefined) return false;
    this.#wideReads.delete(id);
    if (error !== null) read.request.fail(error);
    return true;
  }

  sweep(): void {
    for (const [id, { request }] of this.#wideReads) {
      if (request.settled) this.#wideReads.delete(id);
    }
    this.#waiting = this.#waiting.filter(({ read }) => !read.request.settled);
    this.#catchUp();
  }

  /** Gives the requests that will not be answered any more. */
  abandon(): Request[] {
    const reads = [...this.#wideReads.values(), ...this.#waiting.map(({ read }) => read), ...this.#behind];
    this.#wideReads.clear();
    this.#waiting = [];
    this.#behind = [];
    return reads.map(({ request }) => request);
  }

  /** One that is quarantined has its answer before its last step. */
  #startRead(
    request: Request,
    read: Extract<Operation, { readonly kind: "command" }>,
    trace: boolean,
  ): ReadRun {
    return this.#parts.sentry.read(
      read,
      this.#state.read(read, Math.floor(this.#clock.wall()), trace),
      (reply) => {
        request.succeed(reply, 0);
        return { type: "done", reply, reading: null } as const;
      },
    );
  }

  #readHere(request: Request): void {
    if (request.settled || request.operation.kind !== "command" || this.#isBehind(request)) return;
    const run = this.#startRead(request, request.operation, false);
    this.#turns.see(run, ({ reply }) => request.succeed(reply, this.seenBy(request)));
  }

  /** What the session has seen is not here yet: the read waits for it a little, and then looks for another holder. */
  #isBehind(request: Request): boolean {
    const events = eventsOf(request.atLeast);
    if (events === null || events.length === 0 || this.#state.summary.covers(events)) return false;
    this.#behind.push({ request, since: this.#clock.now() });
    return true;
  }

  /** Sessions are told what they have seen now; nobody else carries that along. */
  seenBy({ atLeast }: Request): Seen {
    return eventsOf(atLeast) === null ? 0 : this.#state.summary.context();
  }

  #catchUp(): void {
    const waiting = this.#behind;
    this.#behind = [];
    for (const { request, since } of waiting) {
      const events = eventsOf(request.atLeast)!;
      if (request.settled) continue;
      if (this.#state.summary.covers(events)) this.read(request);
      else if (this.#clock.now() - since > PATIENCE_OF_READS_MS) {
        this.tooFarBehind++;
        request.fail("behind");
      } else this.#behind.push({ request, since });
    }
  }

  /** Reads here, and asks others whether they see the same. */
  #readWide(request: Request, r: number, rounds: number): void {
    if (request.settled || request.operation.kind !== "command" || this.#isBehind(request)) return;
    this.#turns.see(this.#startRead(request, request.operation, true), ({ reading }) => {
      if (reading === null && request.settled) return;
      if (reading === null) throw new InvariantError("a traced read without a reading");
      this.#ask(request, r, rounds, reading);
    });
  }

  #ask(
    request: Request,
    r: number,
    rounds: number,
    { what, digest }: { what: Uint8Array; digest: Hash64 },
  ): void {
    const id = this.#parts.newRequest();
    this.#wideReads.set(id, { request, rounds, seen: what });
    this.#parts.ask(id, r, what, digest);
  }

  /** What the others had is applied at `index`. */
  onReady(id: RequestId, index: LogIndex): void {
    const read = this.#wideReads.get(id);
    if (read === undefined) return;
    this.#wideReads.delete(id);
    if (index <= this.#parts.appliedIndex()) this.#turns.look(read.request, () => this.#readAgain(read));
    else this.#waiting.push({ index, read });
  }

  /** With what the others had. If that made the read look at more, they are asked about that too. */
  #readAgain({ request, rounds, seen }: WideRead): void {
    if (request.settled || request.operation.kind !== "command") return;
    this.#turns.see(this.#startRead(request, request.operation, true), ({ reply, reading }) => {
      if (reading === null && request.settled) return;
      if (reading === null) throw new InvariantError("a traced read without a reading");
      if (rounds >= MAX_ROUNDS || sameBytes(reading.what, seen)) request.succeed(reply, this.seenBy(request));
      else this.#ask(request, request.quorum ?? this.#parts.r, rounds + 1, reading);
    });
  }
}

const sameBytes = (a: Uint8Array, b: Uint8Array): boolean =>
  a.length === b.length && a.every((byte, at) => byte === b[at]);
