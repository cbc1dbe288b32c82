/** Read replicas (core/replication/read-replicas.ts) take the log from the view's first member, as learners do. */
import type { NodeId } from "../../core/ids.ts";
import { abandonSnapshot } from "../ordered/snapshot-sender.ts";
import { sendFollow } from "./feeding.ts";
import { ReceiverProgress } from "./progress.ts";
import type { ShippingReplica } from "./shipping-replica.ts";

/** The receivers of the first member's log that are no members: the learners, then the readers. */
export const nonMembersOf = (r: ShippingReplica): readonly NodeId[] => [
  ...r.view!.learners,
  ...r.readers.filter((node) => r.isReader(node)),
];

export function onReaders(r: ShippingReplica, readers: readonly NodeId[]): void {
  const dropped = r.readers.filter((node) => r.isReader(node) && !readers.includes(node));
  r.readers = readers;
  if (!r.feedsNonMembers) return;
  for (const node of dropped) {
    abandonSnapshot(r.peers.get(node)!);
    r.peers.delete(node);
  }
  for (const node of nonMembersOf(r)) {
    if (r.peers.has(node)) continue;
    const progress = new ReceiverProgress();
    r.peers.set(node, progress);
    sendFollow(r, node, progress);
  }
}

/** Starts to replicate to learners and readers, which were left alone until the view was established. */
export function probeNonMembers(r: ShippingReplica): void {
  if (!r.feedsNonMembers) return;
  for (const node of nonMembersOf(r)) sendFollow(r, node, r.peers.get(node)!);
}
