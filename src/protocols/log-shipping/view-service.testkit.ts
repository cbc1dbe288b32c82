/**
 * A model of the service that makes views, which keeps the rules of core/replication/views.ts. It sees who is in
 * touch with it, and hears from primaries that a view can be established and that learners have caught up.
 */
import type { NodeId } from "../../core/ids.ts";
import type { View } from "../../core/replication/views.ts";

/** Who has everything that was acknowledged: a majority of the members, or all of them. */
export type Policy = "majority" | "all";

export class ViewService {
  readonly policy: Policy;
  /** All that there ever were, by epoch. */
  readonly views = new Map<number, View>();
  view: View;
  /** The nodes that may answer clients (V5). */
  readonly leased = new Set<NodeId>();
  /** The members of the last established view (V3). */
  basis: readonly NodeId[];

  constructor(policy: Policy, founders: readonly NodeId[], learners: readonly NodeId[]) {
    this.policy = policy;
    this.basis = founders;
    this.view = { epoch: 1, members: founders, learners, established: true };
    this.views.set(1, this.view);
  }

  /** A node has entered this view, and is in touch. Learners have leases too: a node's lease is for all its groups. */
  told(node: NodeId, view: View): void {
    if (view.epoch === this.view.epoch) this.leased.add(node);
  }

  synchronised(epoch: number): void {
    if (epoch !== this.view.epoch || this.view.established) return;
    this.view = { ...this.view, established: true };
    this.views.set(epoch, this.view);
    this.basis = this.view.members;
  }

  /** V2. */
  caughtUp(epoch: number, learner: NodeId): void {
    const { members, learners, established } = this.view;
    if (epoch !== this.view.epoch || !established || !learners.includes(learner)) return;
    this.#make(
      [...members, learner],
      learners.filter((id) => id !== learner),
    );
  }

  /** V4: among so many of the last established view there is somebody who has everything that was acknowledged. */
  #areEnough(members: readonly NodeId[]): boolean {
    const { length } = this.basis;
    return members.length > (this.policy === "all" ? 0 : length - Math.floor(length / 2) - 1);
  }

  #make(members: readonly NodeId[], learners: readonly NodeId[]): void {
    const before = this.view;
    this.view = { epoch: before.epoch + 1, members, learners, established: false };
    this.views.set(this.view.epoch, this.view);
    // They have had time to notice that they are out of touch, or that they were asked to stop.
    for (const id of before.members) if (!members.includes(id)) this.leased.delete(id);
    if (members[0] !== before.members[0]) this.leased.delete(before.members[0]!);
  }

  /** Adapts the view to who is there. */
  adapt(present: readonly NodeId[]): void {
    const { members, learners, established } = this.view;
    const isThere = (id: NodeId): boolean => present.includes(id);
    if (!established && members.every(isThere)) return;
    const living = this.basis.filter(isThere);
    const others = present.filter((id) => !living.includes(id));
    const isSame = living.length === members.length && living.every((id) => members.includes(id));
    const sameOthers = others.length === learners.length && others.every((id) => learners.includes(id));
    if ((!isSame || !sameOthers) && this.#areEnough(living)) this.#make(living, others);
  }

  /** Another member becomes the first, or one is left out, though nothing is wrong with it. */
  disturb(leaves: boolean, at: number): void {
    const { members, learners, established } = this.view;
    const chosen = members[at % members.length]!;
    const others = members.filter((id) => id !== chosen);
    if (!established || others.length === 0) return;
    if (!leaves) this.#make([chosen, ...others], learners);
    else if (this.#areEnough(others)) this.#make(others, [...learners, chosen]);
  }
}
