/**
 * Derives, from a coordinator's measurements, the legs from which the staleness of a quorum is estimated
 * (protocols/quorum/staleness.ts).
 *
 * A coordinator sees round trips, not their halves. The only assumptions are:
 *
 * - a read's request and response take the same time: R = S = half of its round trip;
 * - an acknowledgement takes half of the fastest read's round trip to that peer, as it waits only for the
 *   network. The rest of a write's round trip is the way there, including the sync: W = round trip - A, and
 *   at least 0. Without such a read A = 0, which errs towards a later replica and staler reads. The time for
 *   which a write is held back from a deferred replica is part of W;
 * - the coordinator itself has the write after its own sync, and reads from itself in no time.
 */
import type { Millis } from "../../core/replication/machine.ts";
import type { OperationTimes, RoundTrip } from "../../core/replication/merging.ts";
import type { MeasuredLegs } from "../api.ts";

/** Fewer samples than this say nothing about one operation in a hundred. */
const ENOUGH = 100;

/** `r`: reads that ask nobody else need not have been measured. Null: there are not enough samples yet. */
export function legsOf(times: readonly OperationTimes[], r: number): MeasuredLegs | null {
  const durable = times.flatMap((each) => each.durable);
  const writes = times.flatMap((each) => each.writes);
  const reads = times.flatMap((each) => each.reads);
  if (durable.length < ENOUGH || writes.length < ENOUGH) return null;
  if (reads.length < ENOUGH && r > 1) return null;
  const fastest = fastestOf(reads);
  const byRank = rankedTrips(times);
  const acknowledgements = byRank.map((trips) =>
    trips.map(({ peer, milliseconds }) => Math.min(milliseconds, (fastest.get(peer) ?? 0) / 2)),
  );
  const halves = reads.map(({ milliseconds }) => milliseconds / 2);
  // Nobody else is asked where r = 1: whatever these legs are, they do not count.
  const asked = halves.length === 0 ? [0] : halves;
  return {
    write: byRank.map((trips, rank) =>
      trips.map(({ milliseconds }, i) => milliseconds - acknowledgements[rank]![i]!),
    ),
    acknowledgement: acknowledgements,
    read: asked,
    response: asked,
    durable,
  };
}

/** For all shards: the writes to the replica that has them first, to the one that has them next, and so on. */
function rankedTrips(times: readonly OperationTimes[]): readonly (readonly RoundTrip[])[] {
  const ranks: RoundTrip[][] = [];
  for (const { writes } of times) {
    const peers = [...new Set(writes.map(({ peer }) => peer))];
    const byPeer = peers.map((peer) => writes.filter((trip) => trip.peer === peer));
    byPeer.sort((a, b) => median(a) - median(b));
    for (const [rank, trips] of byPeer.entries()) (ranks[rank] ??= []).push(...trips);
  }
  return ranks;
}

function median(trips: readonly RoundTrip[]): Millis {
  return trips.map(({ milliseconds }) => milliseconds).sort((a, b) => a - b)[trips.length >> 1]!;
}

function fastestOf(trips: readonly RoundTrip[]): ReadonlyMap<number, Millis> {
  const fastest = new Map<number, Millis>();
  for (const { peer, milliseconds } of trips)
    fastest.set(peer, Math.min(milliseconds, fastest.get(peer) ?? milliseconds));
  return fastest;
}
