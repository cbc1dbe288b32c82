/** Precedence and digests of SWIM member records. */

import type { MemberRecord, MemberStatus } from "./messages.ts";

export const MAX_HOST_CHARS = 255;
/**
 * No honest member reaches this incarnation. Records that claim it are rejected, so that a refutation can
 * always go higher.
 */
export const MAX_INCARNATION = 2 ** 50;

const RANK = { alive: 0, suspect: 1, dead: 2, left: 3 } as const satisfies Record<MemberStatus, number>;

/**
 * Whether `news` replaces `held` for the same member: the higher incarnation wins, then the more severe
 * status (SWIM, section 4.2, where death is final; here a higher incarnation overrides it, so that members
 * can return). The order is total, so members converge whatever order updates arrive in.
 */
export function supersedes(news: MemberRecord, held: MemberRecord): boolean {
  if (news.incarnation !== held.incarnation) return news.incarnation > held.incarnation;
  return RANK[news.status] > RANK[held.status];
}

/** Whether the member is believed to take part, and so is probed and counted. */
export function isActive({ status }: MemberRecord): boolean {
  return status === "alive" || status === "suspect";
}

/** A 32-bit digest of the set of active members, independent of their order. */
export function digestOf(records: Iterable<MemberRecord>): number {
  let sum = 0;
  for (const record of records) {
    if (!isActive(record)) continue;
    let word = Math.imul(record.id ^ 0x9e3779b9, 0x85ebca6b);
    word = Math.imul(word ^ (word >>> 13) ^ record.incarnation, 0xc2b2ae35);
    word = Math.imul(word ^ (word >>> 16) ^ Math.floor(record.incarnation / 2 ** 32), 0x85ebca6b);
    sum = (sum + (word ^ (word >>> 15))) >>> 0;
  }
  return sum;
}
