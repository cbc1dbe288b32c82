/**
 * Views: who is who in a group whose protocol does not elect. The system group makes them, one after the other, when members are lost
 * and when they have come back; the machines of the group are told. The steps are those of the contract in machine.ts.
 *
 *  - V1. Views of a group are numbered. Whoever has entered a view refuses what is said in an earlier one, and tells the sender its number. A
 *        machine may skip views, and never goes back, also not after a restart.
 *  - V2. A member of the next view is a member of the present one, a recruit (V7), or a learner that was reported by `caught-up`. Who reports a
 *        learner commits nothing from then on that the learner does not have durably, until there is another view: if it is lost, there has to be one.
 *        A protocol that compares the logs of all members in every new view need not wait for it.
 *  - V3. Nothing is acknowledged in a view before it is established. Its first member brings all members to the same state, which has everything
 *        that was acknowledged in earlier views, and asks for that by `synchronised`; the system group notes it, and says the same view again
 *        with `established`. If the view ends before that, the next one is made from the last established view, as if there had been none in between.
 *  - V4. A member is left out, or loses the first place to another, only when it has no lease (V5). It is left out only if those who remain are
 *        sure to include somebody who has everything that was acknowledged: that depends on the protocol and on how many acknowledge a write.
 *        Its lease is over when its time is, or when the node says so: whoever stops, or gives the first place to another member, answers nobody in
 *        that view from then on, says it to the system group, and keeps its word until there is a later view. Its next process knows nothing of that
 *        word: it gets no lease for the group while the view is being made.
 *  - V5. A node holds a lease while it is in touch with the system group. Its host answers no client without one, and checks it after the state was
 *        read or written: so nobody serves in a view that may be over. A machine need not know of leases.
 *  - V6. Whoever was left out and returns is a learner, and becomes the last member.
 *  - V7. No view is established with fewer members than the keyspace's minimum (in-sync.ts), and a majority is
 *        `majorityIn` the view. Where the members that remain satisfy V4 but are too few, other replicas fill the
 *        view up as recruits, behind them. Recruits do not count for V4, and get what they lack by V3. If there are
 *        none, the view stays as it is, and the group is halted: nodes refuse its writes.
 *  - V8. No view is made of two replicas that cannot replicate to each other, and a view that has such a pair is
 *        replaced if V4 and V7 allow it. A member that is left out for this reason first loses its lease for the
 *        group. It is a barred learner until its links to all members have worked for a while.
 *  - V9. If too few members of the last established view are there for V4, an operator may promote one replica. It
 *        then counts as the only member of that view, and what it lacks is lost.
 */
import type { NodeId } from "./ids.ts";

export interface View {
  /** From 1 on. The first view of a group is established from the start. */
  readonly epoch: number;
  /** In their order: the first is the primary, head or sequencer, the last the tail. Never empty. */
  readonly members: readonly NodeId[];
  /** Are given what they lack, and have no say. */
  readonly learners: readonly NodeId[];
  /** All members have everything that was acknowledged before: from now on the first one may serve. */
  readonly established: boolean;
  /** The fewest members that count as a majority, however small the view is. Default 1. */
  readonly quorum?: number;
  /** The last members, which may lack anything until the view is established (V7). */
  readonly recruits?: readonly NodeId[];
  /** Learners that are not to be reported as caught up (V8). */
  readonly barred?: readonly NodeId[];
  /** The first epoch behind the latest promotion (V9): a log that ends before it may have lost committed entries. */
  readonly promotedIn?: number;
}

/** How many members have to have what waits for a majority. In a view that is too small for its quorum: all. */
export const majorityIn = ({ members: { length }, quorum = 1 }: Pick<View, "members" | "quorum">): number =>
  Math.min(length, Math.max(Math.floor(length / 2) + 1, quorum));
