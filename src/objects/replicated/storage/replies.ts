/** The outcomes of calls with an identity, so that no copy runs such a call again. */
import type { CallTag, Identity } from "../../../api/objects/effects.ts";
import { MAX_TIMEOUT_MS } from "../../../client/calls/caller.ts";
import { fnv1a } from "../../../core/encoding/fnv.ts";
import { isPairedJoin, isPairedLeave, VISIT_OVER } from "../../classes/visit-calls.ts";
import { UNDEFINED_TEXT } from "../../state/values/storable.ts";
import { FORGOTTEN, type Outcome, refused } from "../errors.ts";

/** `visit`: a session that has joined and not left. */
type Kind = Exclude<Identity[0], "release"> | "visit";

/** For each kind of identity. */
const MAX_REPLIES = 32_768;
const MAX_LENGTH = 4 * 1024 * 1024;
/** What an origin or a reply takes in a snapshot besides its outcome, roughly. */
const OVERHEAD = 50;
const LIFETIME_MS: Readonly<Record<Kind, number>> = {
  session: MAX_TIMEOUT_MS,
  key: 24 * 3_600_000,
  message: Infinity,
  visit: Infinity,
};

/** A call with an identity. */
export interface Identified {
  readonly identity: Identity;
  /** A hash of the method and the arguments. */
  readonly fingerprint: number;
}

/** The outcome is null if there was no room for it. */
type Reply = readonly [fingerprint: number, outcome: Outcome | null];

interface Origin {
  /** The highest sequence number that has run. */
  last: number;
  acknowledged: number;
  stamp: number;
  time: number;
  readonly replies: Map<number, Reply>;
}

type StoredOrigin = [name: string, numbers: [number, number, number, number], replies: [number, Reply][]];
export type StoredReplies = readonly (readonly [kind: Kind, horizon: number, origins: StoredOrigin[]])[];

const kindOf = ([kind]: Identity): Kind => (kind === "release" ? "message" : kind);

const lengthOf = ([, outcome]: Reply): number =>
  typeof outcome === "string" ? outcome.length : JSON.stringify(outcome).length;

/** The origins of one kind, the least recently used first. */
class Table {
  readonly origins = new Map<string, Origin>();
  /** Calls with stamps up to this one may have been forgotten. */
  horizon = 0;
  count = 0;
  length = 0;

  put({ replies }: Origin, sequence: number, reply: Reply | null): void {
    const old = replies.get(sequence);
    this.count += (reply ? 1 : 0) - (old ? 1 : 0);
    this.length += (reply ? lengthOf(reply) : 0) - (old ? lengthOf(old) : 0);
    if (reply === null) replies.delete(sequence);
    else replies.set(sequence, reply);
  }

  forget(name: string, stamp: number): void {
    const origin = this.origins.get(name);
    for (const sequence of origin?.replies.keys() ?? []) this.put(origin!, sequence, null);
    this.origins.delete(name);
    this.horizon = Math.max(this.horizon, stamp);
  }
}

export class Replies {
  readonly #tables = new Map<Kind, Table>();
  /** By origin, the calls that have run and are not settled, in their order. */
  readonly #tentative = new Map<string, { readonly identity: Identity; readonly reply: Reply }[]>();

  constructor(stored: StoredReplies = []) {
    for (const [kind, horizon, origins] of stored) {
      const table = this.#table(kind);
      table.horizon = horizon;
      for (const [name, [last, acknowledged, stamp, time], replies] of origins) {
        const origin = { last, acknowledged, stamp, time, replies: new Map() };
        table.origins.set(name, origin);
        for (const [sequence, reply] of replies) table.put(origin, sequence, reply);
      }
    }
  }

  /** Roughly the bytes in a snapshot. */
  get size(): number {
    let size = 0;
    for (const { origins, count, length } of this.#tables.values())
      size += (origins.size + count) * OVERHEAD + length;
    return size;
  }

  horizonOf(kind: Kind): number {
    return this.#tables.get(kind)?.horizon ?? 0;
  }

  /** The highest sequence number of the origin that has run, settled or not, or 0. */
  lastOf(kind: "session" | "message", name: string): number {
    const tentative = this.#tentative.get(`${kind} ${name}`)?.at(-1)?.identity[2];
    return tentative ?? this.#tables.get(kind)?.origins.get(name)?.last ?? 0;
  }

  /** Whether it is a message behind a refusal that its sender has not acknowledged (../../served/schedule/SPEC.md, SM5). */
  isBehindRefusal([kind, name, sequence, acknowledged]: Identity): boolean {
    if (kind !== "message" || sequence <= acknowledged) return false;
    const tentative = this.#tentative.get(`${kind} ${name}`)?.at(-1)?.reply;
    const before =
      tentative ??
      this.#tables
        .get(kind)
        ?.origins.get(name)
        ?.replies.get(sequence - 1);
    return before !== undefined && typeof before[1] !== "string";
  }

  /** Notes that calls with stamps up to `time` may have run without a trace here. */
  doubtUpTo(time: number): void {
    this.#table("session").horizon = time;
  }

  /** The outcome of a call that has run and is settled. */
  find({ identity, fingerprint }: Identified, time: number): Outcome | undefined {
    const reply =
      identity[0] === "release" ? undefined : this.#origin(identity, time)?.replies.get(identity[2]);
    return reply && outcomeOf(reply, fingerprint);
  }

  /** The answer to a call that must not run; undefined if it is to run. */
  answer(call: Identified, time: number): Outcome | undefined {
    const [kind, name, sequence, acknowledged, stamp] = call.identity;
    if (kind === "release") return undefined;
    const tentative = this.#tentative.get(`${kind} ${name}`) ?? [];
    const running = tentative.find(({ identity }) => identity[2] === sequence);
    const known = running ? outcomeOf(running.reply, call.fingerprint) : this.find(call, time);
    if (known !== undefined) return known;
    const origin = this.#origin(call.identity, time);
    const last = tentative.at(-1)?.identity[2] ?? origin?.last ?? 0;
    const isOld = stamp <= this.horizonOf(kind);
    if (kind === "session") {
      const isOver = last === 0 ? isOld : sequence < (origin?.acknowledged ?? 0);
      if (isOver && isPairedJoin(name, sequence)) return refused(VISIT_OVER.code, VISIT_OVER.message);
      // The join was in an object of this name that has been deleted.
      if (last === 0 && isPairedLeave(name, sequence)) return refused(VISIT_OVER.code, VISIT_OVER.message);
      if (sequence < (origin?.acknowledged ?? 0) || isOld) return TOO_OLD;
      return sequence < last ? refused("aborted", "A later call of the same caller has run.") : undefined;
    }
    if (kind === "message") {
      if (sequence <= last) return UNDEFINED_TEXT;
      if (last === 0 && isOld) return TOO_OLD;
      // An object that was deleted or restored goes on with what the sender still has.
      if (sequence > Math.max(last + 1, acknowledged))
        return refused("conflict", "An earlier message has not arrived yet.");
    }
    const { origins } = this.#table(kind);
    if (last > 0 || origins.size < MAX_REPLIES) return undefined;
    if (time - origins.values().next().value!.time > LIFETIME_MS[kind]) return undefined;
    const what = kind === "key" ? "idempotency keys of the last day" : "senders";
    return refused("overloaded", `The object remembers ${MAX_REPLIES} ${what}, and has no room for more.`);
  }

  /** Counts a call as run, until the function that it returns is called. */
  reserve({ identity, fingerprint }: Identified, outcome: Outcome): () => void {
    const key = `${identity[0]} ${identity[1]}`;
    const calls = this.#tentative.get(key) ?? [];
    const call = { identity, reply: [fingerprint, outcome] } as const;
    calls.push(call);
    this.#tentative.set(key, calls);
    return () => {
      calls.splice(calls.indexOf(call), 1);
      if (calls.length === 0) this.#tentative.delete(key);
    };
  }

  /** Remembers a settled call, and forgets what is acknowledged or old. */
  add({ identity, fingerprint }: Identified, outcome: Outcome | null, time: number): void {
    const [kind, name, sequence, acknowledged, stamp] = identity;
    const hasReturned = outcome === null || typeof outcome === "string";
    const hasJoined = kind === "session" && hasReturned && isPairedJoin(name, sequence);
    if (kind === "session") this.#tables.get("visit")?.forget(name, 0);
    const table = this.#table(hasJoined ? "visit" : kindOf(identity));
    if (kind === "release") return table.forget(name, stamp);
    const origin = table.origins.get(name) ?? { last: 0, acknowledged, stamp, time, replies: new Map() };
    table.origins.delete(name);
    table.origins.set(name, origin);
    origin.last = Math.max(origin.last, sequence);
    origin.acknowledged = Math.max(origin.acknowledged, acknowledged);
    origin.stamp = Math.max(origin.stamp, stamp);
    origin.time = time;
    for (const old of origin.replies.keys()) {
      if (old >= origin.acknowledged) break;
      table.put(origin, old, null);
    }
    // Nobody reads the result of a message or a join.
    const kept = hasJoined || (kind === "message" && hasReturned) ? UNDEFINED_TEXT : outcome;
    table.put(origin, sequence, [fingerprint, kind === "key" && table.length > MAX_LENGTH ? null : kept]);
    if (hasJoined) return;
    for (const [oldName, old] of table.origins) {
      const isCrowded = kind === "session" && (table.count > MAX_REPLIES || table.length > MAX_LENGTH);
      if (!isCrowded && time - old.time <= LIFETIME_MS[kind]) break;
      // A stamp from the future must not lock out the other callers.
      table.forget(oldName, Math.min(old.stamp, time));
    }
  }

  stored(): StoredReplies {
    return Array.from(this.#tables, ([kind, { horizon, origins }]) => [
      kind,
      horizon,
      Array.from(origins, ([name, { last, acknowledged, stamp, time, replies }]): StoredOrigin => [
        name,
        [last, acknowledged, stamp, time],
        [...replies],
      ]),
    ]);
  }

  #origin(identity: Identity, time: number): Origin | undefined {
    const origin = this.#tables.get(kindOf(identity))?.origins.get(identity[1]);
    if (identity[0] === "session") return origin ?? this.#tables.get("visit")?.origins.get(identity[1]);
    return identity[0] === "key" && time - (origin?.time ?? 0) > LIFETIME_MS.key ? undefined : origin;
  }

  #table(kind: Kind): Table {
    if (!this.#tables.has(kind)) this.#tables.set(kind, new Table());
    return this.#tables.get(kind)!;
  }
}

const TOO_OLD = /* @__PURE__ */ refused(
  "unknown",
  "The call is so old that the object may have forgotten it.",
);

const outcomeOf = ([stored, outcome]: Reply, fingerprint: number): Outcome =>
  stored === fingerprint
    ? (outcome ?? FORGOTTEN)
    : refused("idempotency-mismatch", "The call was made before, with another method or other arguments.");

/** The fingerprint is stored, and must never change. */
/** The tag of a message, or of a call that a method makes. */
export const tagOf = (identity: Identity, onBehalfOf: string | undefined): CallTag =>
  onBehalfOf === undefined ? [identity] : [identity, UNDEFINED_TEXT, "", onBehalfOf];

export function identified(identity: Identity, method: string, args: string): Identified {
  return { identity, fingerprint: fnv1a(method + args) };
}
