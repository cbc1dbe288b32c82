/**
 * Extended leases. The ordinary lease is as long as the shortest election timeout, so between far nodes it is
 * over before the answers arrive. There the leader asks the voters for longer promises. These delay no
 * election: a voter tells the candidate what is left of its promises, and the winner commits nothing until
 * then. The rules are E1 to E6 of SPEC.md.
 *
 *   leader ──promise-request: for so long──▶ voter      stores the length, if it has no longer one
 *          ◀──────────promise─────────────            ──vote: so much is left──▶ candidate
 */
import type { NodeId } from "../../core/ids.ts";
import type { Millis } from "../../core/replication/machine.ts";
import { isVoter } from "./configuration.ts";
import type { Leadership } from "./leadership.ts";
import type { MessageOf } from "./messages.ts";
import { quorumValue } from "./quorum.ts";
import type { RaftReplica } from "./replica.ts";

/** An answer may take so many measured round trips, and so much longer, without a gap in the lease. */
const ROUND_TRIPS = 1.1;
const SLACK_MS = 50;
/** Lengths are rounded up to this, so that small changes of the round trip cost no write. */
const STEP_MS = 100;

/** The length that keeps a lease without gaps; 0 if the ordinary lease does, or none may be extended. */
function wantedLength({ roundTrip, leaseMargin, options }: RaftReplica): Millis {
  if (leaseMargin === null || roundTrip + leaseMargin === 0) return 0;
  if (leaseMargin === 0 && !options.lease) return 0;
  const needed = ROUND_TRIPS * roundTrip + options.heartbeatInterval + SLACK_MS + leaseMargin;
  const length = needed / (1 - options.maxClockDrift);
  return length <= options.electionTimeoutMin ? 0 : Math.ceil(length / STEP_MS) * STEP_MS;
}

/** Called with every round of heartbeats. The leader promises too: it is one of the quorum. */
export function requestPromises(r: RaftReplica, lead: Leadership): void {
  const length = wantedLength(r);
  if (length === 0) return;
  const until = Math.floor(r.now - lead.since + length * (1 - r.options.maxClockDrift));
  promise(r, length);
  lead.ownPromiseUntil = Math.max(lead.ownPromiseUntil, lead.since + until);
  const request = { type: "promise-request", term: r.term, length, until } as const;
  for (const peer of lead.progress.keys()) if (isVoter(r.configuration, peer)) r.out.send(peer, request);
}

/** Wakes no quiesced replica, and does not count as a heartbeat. */
export function onPromiseRequest(r: RaftReplica, from: NodeId, m: MessageOf<"promise-request">): void {
  promise(r, m.length);
  r.out.sendAfterWrite(from, { type: "promise", term: r.term, until: m.until }, r.promiseWrite);
}

/** The stored length always covers what is left of all promises, since a restart forgets their ends (E2). */
function promise(r: RaftReplica, length: Millis): void {
  const coversEarlier = r.promisedUntil <= r.now + length;
  r.promisedUntil = Math.max(r.promisedUntil, r.now + length);
  if (length > r.promiseLength || (coversEarlier && length < r.promiseLength / 2)) storeLength(r, length);
}

function storeLength(r: RaftReplica, length: Millis): void {
  r.promiseLength = length;
  r.promiseWrite = r.out.record({ type: "promise", length });
}

/** Once the network is fast again, a restart need not wait for promises. */
export function forgetPromises(r: RaftReplica): void {
  if (r.promiseLength > 0 && r.now >= r.promisedUntil && wantedLength(r) === 0) storeLength(r, 0);
}

export function onPromise(lead: Leadership, from: NodeId, m: MessageOf<"promise">): void {
  const progress = lead.progress.get(from);
  if (progress !== undefined) progress.promisedUntil = Math.max(progress.promisedUntil, lead.since + m.until);
}

/** Until when, on the leader's clock, a quorum has promised. */
export function extendedLeaseEnd(r: RaftReplica, lead: Leadership): Millis {
  if (r.now >= lead.ownPromiseUntil) return -Infinity;
  const own = r.out.isDurable(r.promiseWrite) ? lead.ownPromiseUntil : -Infinity;
  return quorumValue(r.configuration, (id) =>
    id === r.id ? own : (lead.progress.get(id)?.promisedUntil ?? -Infinity),
  );
}

/** What a vote has to report, in whole milliseconds (E3). */
export const promiseLeft = (r: RaftReplica): Millis => Math.max(0, Math.ceil(r.promisedUntil - r.now));

/** A candidate takes on a voter's promise, which ends by a clock that may be slower. */
export function inheritPromise(r: RaftReplica, left: Millis): void {
  r.promisedUntil = Math.max(r.promisedUntil, r.now + left / (1 - r.options.maxClockDrift));
}

/** Whether every quorum of the new voters knows of the extended leases that were handed out (E5). */
export const newVotersHavePromised = (r: RaftReplica, lead: Leadership): boolean =>
  r.now >= lead.extendedLeaseUntil || extendedLeaseEnd(r, lead) >= lead.extendedLeaseUntil;
