/**
 * Hybrid logical clocks (Kulkarni, Demirbas, Madappa, Avva, Leone 2014, "Logical physical clocks", figure 5).
 *
 * A stamp exceeds every stamp that its node made or received before, even if the physical clock stalls or
 * jumps back. Its `wall` is never ahead of the fastest physical clock among the nodes, except by a
 * millisecond for every 65,536 stamps within one. Its size is bounded: 48 bits of milliseconds, 16 of
 * counter, and the node.
 */
import { CodecError } from "../../../core/bytes.ts";
import { invariant } from "../../../core/assert.ts";
import type { ReplicaId } from "../../../core/ids.ts";
import { counts, replicas } from "../../../core/lattices/encoding.ts";
import type { Codec } from "../../../core/lattices/lattice.ts";

/** A timestamp with its node. It is unique, since a node never makes the same stamp twice. */
export interface Stamp {
  /** The paper's l: the greatest physical time known, in milliseconds since 1970. */
  readonly wall: number;
  /** The paper's c: counts the stamps within one `wall`. */
  readonly logical: number;
  readonly node: ReplicaId;
}

export const MAX_WALL = 2 ** 48 - 1;
export const MAX_LOGICAL = 2 ** 16 - 1;

/** The total order of stamps: time, then counter, then node. */
export function compareStamps(left: Stamp, right: Stamp): number {
  return left.wall - right.wall || left.logical - right.logical || left.node - right.node;
}

/** A new clock. After a restart, `observe` the greatest stored stamp before using it. */
export function clockOf(node: ReplicaId): Stamp {
  return { wall: 0, logical: 0, node };
}

/** Returns the stamp of a local or send event, which is also the new clock. `now` is physical time in ms. */
export function tick(clock: Stamp, now: number): Stamp {
  return later(clock.wall, clock.logical, now, clock.node);
}

/**
 * Advances the clock past a received stamp. Check untrusted stamps with `stampProblem` first: one stamp far
 * in the future would drag every clock with it.
 */
export function observe(clock: Stamp, received: Stamp, now: number): Stamp {
  const logical =
    clock.wall === received.wall
      ? Math.max(clock.logical, received.logical)
      : clock.wall > received.wall
        ? clock.logical
        : received.logical;
  return later(Math.max(clock.wall, received.wall), logical, now, clock.node);
}

/** Returns why a received stamp is implausible (further ahead than the allowed clock skew), or null. */
export function stampProblem(received: Stamp, now: number, maxAheadMs: number): string | null {
  const ahead = received.wall - now;
  return ahead > maxAheadMs
    ? `Node ${received.node}'s clock is ${Math.ceil(ahead)} ms ahead; ${maxAheadMs} ms are allowed.`
    : null;
}

function later(wall: number, logical: number, now: number, node: ReplicaId): Stamp {
  const physical = Math.floor(now);
  invariant(physical >= 0 && physical < MAX_WALL, () => `no clock shows ${now} ms`);
  if (physical > wall) return { wall: physical, logical: 0, node };
  // A full counter borrows from the next millisecond: the order holds, and time catches up.
  return logical < MAX_LOGICAL ? { wall, logical: logical + 1, node } : { wall: wall + 1, logical: 0, node };
}

export const stamps: Codec<Stamp> = {
  encode(writer, stamp) {
    writer.varint(stamp.wall);
    writer.varint(stamp.logical);
    writer.varint(stamp.node);
  },
  decode(reader) {
    const wall = counts.decode(reader);
    const logical = counts.decode(reader);
    if (wall > MAX_WALL || logical > MAX_LOGICAL) throw new CodecError(`no clock makes ${wall}.${logical}`);
    return { wall, logical, node: replicas.decode(reader) };
  },
};
