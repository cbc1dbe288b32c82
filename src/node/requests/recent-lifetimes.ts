/**
 * Takes lifetimes in paxos and merging keyspaces over a forward step of the clocks. Those have no log time that
 * `.advance` could move, so each node notes the times to live that its callers set while the step is doubted,
 * and postpones them before any node follows it.
 */
import type { Envelope } from "../../api/envelope.ts";
import { binaryBytes, binaryString } from "../../core/bytes.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { Failure, type Reply } from "../../core/reply.ts";
import type { Clock, Logger } from "../../core/world.ts";
import { optionName } from "../../data/engine/arguments/arguments.ts";
import type { CommandCall } from "../../data/engine/contract.ts";
import { callsOf, type Operation } from "../../data/engine/log/batch.ts";
import { MAX_LEAD_MS } from "../../data/engine/state/rewinds.ts";
import { internalCallOf } from "../../data/shard/internal-call.ts";
import { MAX_CLOCK_GAP_MS } from "../options.ts";
import { onEach } from "../calls/on-each.ts";

/** More could not be postponed in the time for which a step waits. */
const MAX_NOTES = 50_000;
const MAX_KEY_BYTES = 16 * 1024 * 1024;
const WRITES_AT_ONCE = 500;
/** A write takes effect within this time, or has failed for its caller. */
const MAX_DELAY_MS = 10_000;
/** For rumors to arrive: a replica that steps without the new expiry removes the key everywhere. */
const SPREAD_MS = 250;
const POLL_MS = 50;

/** Milliseconds for each unit of the argument after the key, or after the option. */
const UNITS: ReadonlyMap<string, Millis> = new Map(
  Object.entries({ expire: 1000, setex: 1000, ex: 1000, pexpire: 1, psetex: 1, px: 1 }),
);
/** Where the options begin, in a call for one key. */
const FIRST_OPTION: ReadonlyMap<string, number> = new Map(
  Object.entries({ set: 2, getex: 1, increx: 1, msetex: 3 }),
);

/** See `ClusterClock`. */
interface SteppingClock extends Clock {
  readonly doubtedLead: Millis;
  readonly skew: Millis;
  readonly isPreparingStep: boolean;
}

interface Note {
  readonly key: string;
  /** If the write took effect at once. */
  readonly expiry: Millis;
}

export class RecentLifetimes {
  readonly #clock: SteppingClock;
  readonly #logger: Logger;
  readonly #write: (key: Uint8Array, call: CommandCall, done: (reply: Reply) => void) => void;
  /** By key and second of expiry, since a later write to a key may be conditional. */
  readonly #notes = new Map<string, Note>();
  #keyBytes = 0;
  /** Writes that wait for the step. Null if none is being prepared. */
  #held: (() => void)[] | null = null;

  constructor(
    clock: SteppingClock,
    logger: Logger,
    write: (key: Uint8Array, call: CommandCall, done: (reply: Reply) => void) => void,
  ) {
    this.#clock = clock;
    this.#logger = logger;
    this.#write = write;
  }

  /** A cheap test of whether writes have to go through `admit`. */
  get isInDoubt(): boolean {
    return this.#held !== null || this.#clock.doubtedLead > MAX_LEAD_MS;
  }

  /** Remembering a reply for too long does no harm, so an idempotency key gets the step in advance. */
  outlasting(envelope: Envelope): Envelope {
    if (envelope.kind !== "idempotency") return envelope;
    return { ...envelope, lifetime: envelope.lifetime + Math.max(0, Math.ceil(this.#clock.doubtedLead)) };
  }

  admit(write: Operation, submit: () => void): void {
    if (this.#held !== null) return void this.#held.push(submit);
    const began = Math.floor(this.#clock.wall());
    for (const call of callsOf(write)) {
      const lifetime = lifetimeOf(call);
      if (lifetime > 0)
        this.#note({
          key: binaryString(call.args[call.spec.keys(call.args)[0]!]!),
          expiry: began + lifetime,
        });
    }
    return submit();
  }

  /** Forgets the notes of a step that was taken back. */
  sweep(): void {
    if (this.#notes.size > 0 && !this.isInDoubt && this.#clock.skew <= MAX_LEAD_MS) this.#takeNotes();
  }

  /** Holds further writes back until the clock has made the step, or given it up. */
  advance(_since: Millis, length: Millis, done: () => void): void {
    if (length <= MAX_LEAD_MS) return done();
    if (this.#held === null) this.#holdWrites();
    const notes = this.#takeNotes();
    if (notes.length === 0) return done();
    // The bounds are narrower than the step, so no expiry is moved twice.
    const delay = Math.min(MAX_DELAY_MS, length / 2);
    const ask = ({ key, expiry }: Note, answered: (reply: Reply) => void): void => {
      const times = [expiry - MAX_CLOCK_GAP_MS, expiry + delay, length].map(Math.floor);
      this.#write(binaryBytes(key), internalCallOf(".postpone", [key, ...times]), answered);
    };
    const goOn = (replies: readonly Reply[]): void => {
      const failure = replies.find((reply) => reply instanceof Failure);
      if (failure !== undefined)
        this.#logger.warn({ reason: failure.message }, "the step of the clocks shortens some times to live");
      if (notes.length === 0) this.#clock.setTimer(SPREAD_MS, done);
      else onEach(notes.splice(0, WRITES_AT_ONCE), ask, goOn);
    };
    return goOn([]);
  }

  #note(note: Note): void {
    if (this.#notes.size >= MAX_NOTES || this.#keyBytes > MAX_KEY_BYTES) return;
    const id = `${Math.floor(note.expiry / 1000)} ${note.key}`;
    if (!this.#notes.has(id)) this.#keyBytes += id.length;
    this.#notes.set(id, note);
  }

  /** The latest expiry first: an expiry that was postponed then meets no further bounds. */
  #takeNotes(): Note[] {
    const notes = [...this.#notes.values()].sort((a, b) => b.expiry - a.expiry);
    this.#notes.clear();
    this.#keyBytes = 0;
    return notes;
  }

  #holdWrites(): void {
    const held: (() => void)[] = [];
    this.#held = held;
    const release = (): void => {
      this.#held = null;
      for (const submit of held) submit();
    };
    // One more pause after the step, in which the other nodes make it too.
    const poll = (): void => void this.#clock.setTimer(POLL_MS, this.#clock.isPreparingStep ? poll : release);
    poll();
  }
}

/** The time to live that the call sets from now, or 0. */
function lifetimeOf({ spec, args }: CommandCall): Millis {
  const amountAt = (at: number, unit: string): Millis => UNITS.get(unit)! * Number(optionName(args[at]!));
  if (UNITS.has(spec.name)) return amountAt(1, spec.name);
  for (let at = FIRST_OPTION.get(spec.name) ?? Infinity; at + 1 < args.length; at++) {
    const option = optionName(args[at]!);
    if (option === "ex" || option === "px") return amountAt(at + 1, option);
  }
  return 0;
}
