/** The receiving side of log replication. */
import type { NodeId } from "../../core/ids.ts";
import type { LogIndex } from "../../core/replication/machine.ts";
import { dismissPeers } from "./feeding.ts";
import { agreement } from "./history.ts";
import type { MessageOf } from "./messages.ts";
import type { ShippingReplica } from "./shipping-replica.ts";

export function onFollow(r: ShippingReplica, from: NodeId, m: MessageOf<"follow">): void {
  // The log position is unknown while a snapshot is being installed. The sender will retry.
  if (!r.acceptsSource(from) || r.installing) return;
  let gaveUp = r.needsSnapshot;
  if (!r.follows) {
    dismissPeers(r);
    const common = agreement(r.history.runs, m.runs, m.term);
    gaveUp ||= common < r.log.lastIndex;
    if (common < r.log.lastIndex) r.discardAfter(common);
    r.follows = true;
  }
  const { needsSnapshot, commitIndex: commit } = r;
  const { lastIndex: last } = r.log;
  const match = r.out.durableIndex;
  const have = { type: "have", term: r.term, round: m.round, match, last, commit, needsSnapshot } as const;
  // Persist the truncation first: discarded entries must not return after a crash, and a snapshot must not
  // replace the state before it is durably marked invalid.
  if (gaveUp) r.out.sendAfterLog(from, have);
  else r.out.sendAfterState(from, have);
}

export function onAppend(r: ShippingReplica, from: NodeId, m: MessageOf<"append">): void {
  if (!r.acceptsSource(from) || r.installing) return;
  if (!r.follows || r.needsSnapshot || r.history.termAt(m.prevIndex) !== m.prevTerm) {
    r.out.sendAfterState(from, { type: "lost", term: r.term });
    return;
  }
  // Our log is a prefix of the sender's, so the entries we already have are identical.
  const known = r.log.lastIndex - m.prevIndex;
  if (known < m.entries.length) r.append(known === 0 ? m.entries : m.entries.slice(known));
  learnCommit(r, m.commit);
  confirm(r, from);
}

/** Advances the commit index. Our log must be a prefix of the sender's. */
export function learnCommit(r: ShippingReplica, commit: LogIndex): void {
  r.commitTo(Math.min(commit, r.log.lastIndex));
  r.applyCommitted();
}

/** Acknowledges the whole log once it is durable. */
export function confirm(r: ShippingReplica, to: NodeId): void {
  const { lastIndex: last } = r.log;
  const { term, commitIndex: commit } = r;
  r.out.sendAfterLog(to, { type: "have", term, round: 0, match: last, last, commit, needsSnapshot: false });
}
