/** What waiters have to know of `.in-turn`, at nodes and in typed clients. */
import type { NotYet } from "../../../core/key-waits.ts";
import type { Reply } from "../../../core/reply.ts";

/** A place that is not renewed for so long is given up. */
export const PLACE_LEASE_MS = 60_000;

/** The pop's own reply, or else a place in line and the milliseconds until it is worth asking again (-1: after a change). */
export type TurnReply = readonly [taken: Reply] | readonly [rank: number, retryAfter: number];

export function notYetOf(reply: Reply): NotYet | null {
  const turn = reply as TurnReply;
  if (turn.length === 1) return null;
  return { rank: turn[0], retryAfter: turn[1] < 0 ? null : turn[1], refreshAfter: PLACE_LEASE_MS / 3 };
}

/** A waiter's name starts with so many characters that stand for its process. */
export const OWNER_LENGTH = 10;

/** Makes the names of one process' waiters. */
export function waiterNames(random: () => number): () => string {
  let owner: string | undefined;
  let count = 0;
  return () => {
    owner ??= Array.from({ length: OWNER_LENGTH }, () => Math.floor(random() * 36).toString(36)).join("");
    return owner + String(++count);
  };
}
