/**
 * Views: the membership and roles of a group whose protocol has no elections. The system group issues views
 * in sequence as members fail and return, and the group's machines receive them as inputs (machine.ts).
 *
 * - V1. A group's views are numbered. A replica that has entered a view rejects messages from earlier ones,
 *   and tells the sender its number. A machine may skip views but never goes back, even after a restart.
 * - V2. A member of the next view is a member of the current one, a recruit (V7), or a learner reported by
 *   `caught-up`. A replica that reports a learner commits nothing that the learner lacks durably until the
 *   next view, so if the learner is lost there must be a new view. A protocol that compares all members' logs
 *   in every new view need not wait for the learner.
 * - V3. Nothing is acknowledged in a view before it is established. Its first member brings all members to
 *   the same state, which includes everything acknowledged in earlier views, and then emits `synchronised`.
 *   The system group records that and reissues the view with `established`. If the view ends earlier, the
 *   next one is derived from the last established view, as if there had been none in between.
 * - V4. A member is removed, or loses the first place, only when it has no lease (V5). It is removed only if
 *   the remaining members are sure to include one with every acknowledged write; that depends on the protocol
 *   and on how many acknowledge a write. A lease ends when it expires or when the node releases it: a node
 *   that stops, or transfers the first place, serves no more requests in that view, tells the system group,
 *   and keeps that promise until a later view. Its next process does not know of the promise, so it gets no
 *   lease for the group while the view is being made.
 * - V5. A node holds a lease while it is in contact with the system group. Its host answers no client without
 *   one, and checks it after reading or writing the state, so no node serves in a view that may have ended.
 *   That trusts the clocks. So unless `raft.lease` is chosen, the host also reads the system group after a
 *   linearizable read has arrived, and enters the views that it finds. Machines need not know of either.
 * - V6. A removed member returns as a learner, and then becomes the last member.
 * - V7. No view is established with fewer members than the keyspace's minimum (in-sync.ts), and a majority is
 *   `majorityIn` the view. If the remaining members satisfy V4 but are too few, other replicas are appended
 *   as recruits. Recruits do not count for V4, and catch up by V3. If there are none, the view stays
 *   unchanged and the group is halted: nodes reject its writes.
 * - V8. No new view contains two replicas that cannot replicate to each other, and a view with such a pair is
 *   replaced if V4 and V7 allow it. A member removed for this reason first loses its lease for the group. It
 *   is a barred learner until its links to all members have worked for a while.
 * - V9. If too few members of the last established view are available for V4, an operator may promote one
 *   replica or read replica. It then counts as the only member of that view, and whatever it lacks is lost.
 */
import type { NodeId } from "../ids.ts";

export interface View {
  /** From 1 on. The first view of a group is established from the start. */
  readonly epoch: number;
  /** In their order: the first is the primary, head or sequencer, the last the tail. Never empty. */
  readonly members: readonly NodeId[];
  /** Non-voting replicas that are catching up. */
  readonly learners: readonly NodeId[];
  /** All members have everything that was acknowledged before: from now on the first one may serve. */
  readonly established: boolean;
  /** The fewest members that count as a majority, however small the view is. Default 1. */
  readonly quorum?: number;
  /** The last members, which may lack anything until the view is established (V7). */
  readonly recruits?: readonly NodeId[];
  /** Learners that are not to be reported as caught up (V8). */
  readonly barred?: readonly NodeId[];
  /**
   * The first epoch behind the latest promotion (V9): a log that ends before it may have lost committed
   * entries.
   */
  readonly promotedIn?: number;
}

/** The number of members that form a majority. In a view smaller than its quorum, all of them. */
export const majorityIn = ({ members: { length }, quorum = 1 }: Pick<View, "members" | "quorum">): number =>
  Math.min(length, Math.max(Math.floor(length / 2) + 1, quorum));
