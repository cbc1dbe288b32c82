/** The views of groups whose protocol does not elect (src/core/views.ts): all nodes apply the same changes in the same order, so one epoch is one view. */
import type { GroupId, NodeId } from "../../core/ids.ts";
import type { Ack } from "../../core/machine.ts";
import type { ReplicationChoice } from "../../core/replications.ts";
import type { View } from "../../core/views.ts";

export interface GroupView extends View {
  /** The members of the last view that was established: this one, or the one from which it was made. */
  readonly basis: readonly NodeId[];
  /** Among so many of these there is one that has everything that was acknowledged in that view. */
  readonly enough: number;
}

/** Every majority of so many members has one in common with any so many of them. Where a write waits for all, or only for the primary, one is enough. */
export const enoughOf = (members: number, ack: Ack | undefined): number =>
  ack === "majority" ? Math.ceil(members / 2) : 1;

/** What the views of a keyspace have to preserve. Behind front ends that is always what a majority has: locks and transactions ask for one. */
export const preservedAck = ({ ack, answer }: ReplicationChoice): Ack | undefined =>
  answer === undefined ? ack : "majority";

export type ViewCommand =
  /** Proposed by the system group's leader: each is the next one of its group. Others have been overtaken, and change nothing. */
  | {
      readonly type: "views-next";
      readonly views: readonly { readonly group: GroupId; readonly view: View }[];
    }
  /** Proposed by the first member: all members have everything. */
  | { readonly type: "view-established"; readonly group: GroupId; readonly epoch: number }
  /** Proposed by the member that has brought the learner up to date. */
  | {
      readonly type: "view-join";
      readonly group: GroupId;
      readonly epoch: number;
      readonly node: NodeId;
    };

export const firstView = (members: readonly NodeId[], ack: Ack | undefined): GroupView => ({
  epoch: 1,
  members,
  learners: [],
  established: true,
  basis: members,
  enough: enoughOf(members.length, ack),
});

/** What writes wait for has changed: from now on they do so in a view of its own, in which everybody has what was acknowledged before. */
export const viewAnew = (view: GroupView): GroupView => ({
  ...view,
  epoch: view.epoch + 1,
  established: false,
});

/** The same view where the command is about another one. */
export function changeView(
  group: GroupId,
  present: GroupView,
  command: ViewCommand,
  ack: Ack | undefined,
): GroupView {
  const { epoch, members, learners, established, basis, enough } = present;
  if (command.type === "views-next") {
    const next = command.views.find((each) => each.group === group)?.view;
    if (next?.epoch !== epoch + 1) return present;
    // The present one may have been established since: who is not in it may lack what was acknowledged.
    return next.members.every((node) => basis.includes(node)) ? { ...next, basis, enough } : present;
  }
  if (command.group !== group || command.epoch !== epoch) return present;
  if (command.type === "view-established")
    return established
      ? present
      : { ...present, established: true, basis: members, enough: enoughOf(members.length, ack) };
  const { node } = command;
  if (!established || !learners.includes(node)) return present;
  const others = learners.filter((other) => other !== node);
  const joined = [...members, node];
  return { epoch: epoch + 1, members: joined, learners: others, established: false, basis, enough };
}
