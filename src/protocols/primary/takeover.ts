/**
 * The takeover by a new primary:
 *
 *   ask all members ──▶ fetch missing entries ──▶ share with all ──view is established──▶ primary
 *
 * A view's members are the surviving members of the last established view, and one of them has every
 * acknowledged entry (V4 of the views). Their logs are prefixes of one another, and a recruit's log that ends
 * later has those entries too, so the most advanced log is complete. Nothing is appended until the view is
 * established, so a view that never is has no effect.
 */
import type { NodeId } from "../../core/ids.ts";
import { dismissPeers, feed, sendFollow } from "../log-shipping/feeding.ts";
import { ReceiverProgress } from "../log-shipping/progress.ts";
import type { MessageOf } from "./messages.ts";
import { becomePrimary, replicateToAll } from "./primary-state.ts";
import type { PrimaryBackupReplica, Takeover } from "./replica.ts";

export function beginTakeover(r: PrimaryBackupReplica): void {
  r.takeover = { answers: new Map(), source: null, shares: false, retries: 0 };
  askOthers(r, r.takeover);
}

/** Sends, or resends, the takeover requests that are still unanswered. */
export function askOthers(r: PrimaryBackupReplica, { answers, source, shares }: Takeover): void {
  if (shares) return;
  if (source !== null) {
    r.out.sendAfterState(source, { type: "fetch", term: r.term });
    return;
  }
  for (const member of r.view!.members) {
    if (member !== r.id && !answers.has(member)) r.out.sendAfterState(member, { type: "ask", term: r.term });
  }
}

export function onAsk(r: PrimaryBackupReplica, from: NodeId): void {
  // Do not answer while a snapshot is being installed: it will advance our log. The sender retries.
  if (r.installing) return;
  const { lastIndex, lastTerm } = r.log;
  r.out.sendAfterLog(from, { type: "tell", term: r.term, lastIndex, lastTerm });
}

export function onTell(r: PrimaryBackupReplica, from: NodeId, m: MessageOf<"tell">): void {
  r.takeover?.answers.set(from, m);
}

/** The new primary asks for our log, which is the most advanced. */
export function onFetch(r: PrimaryBackupReplica, from: NodeId): void {
  // A late request: the sender already has everything.
  if (r.follows) return;
  const known = r.peers.get(from);
  if (known !== undefined) {
    feed(r, from, known);
    return;
  }
  dismissPeers(r);
  const progress = new ReceiverProgress();
  r.peers.set(from, progress);
  sendFollow(r, from, progress);
}

/** Runs at the end of each step during a takeover and advances it if possible. */
export function continueTakeover(r: PrimaryBackupReplica, takeover: Takeover): void {
  if (!takeover.shares) {
    if (takeover.source === null) chooseSource(r, takeover);
    if (!hasEverything(r, takeover)) return;
    takeover.source = null;
    takeover.shares = true;
    r.incoming = null;
    replicateToAll(r);
    if (r.roundTrip > 0) countEqualLogs(r, takeover);
  }
  if (r.view!.established) becomePrimary(r);
}

/** A member that told of the same last entry has our whole log durably. Knowing that saves a round trip. */
function countEqualLogs(r: PrimaryBackupReplica, { answers }: Takeover): void {
  for (const [member, { lastIndex, lastTerm }] of answers) {
    const progress = r.peers.get(member);
    if (progress === undefined || lastIndex !== r.log.lastIndex || lastTerm !== r.log.lastTerm) continue;
    progress.match = lastIndex;
    progress.next = lastIndex + 1;
  }
}

function chooseSource(r: PrimaryBackupReplica, takeover: Takeover): void {
  const { answers } = takeover;
  if (r.installing || !r.view!.members.every((member) => member === r.id || answers.has(member))) return;
  let best: { readonly lastIndex: number; readonly lastTerm: number } = r.log;
  for (const [member, log] of answers) {
    if (log.lastTerm < best.lastTerm) continue;
    if (log.lastTerm === best.lastTerm && log.lastIndex <= best.lastIndex) continue;
    best = log;
    takeover.source = member;
  }
  takeover.retries = 0;
  if (takeover.source === null) takeover.source = r.id;
  else askOthers(r, takeover);
}

function hasEverything(r: PrimaryBackupReplica, { answers, source }: Takeover): boolean {
  if (source === null || source === r.id) return source !== null;
  return r.follows && !r.needsSnapshot && !r.installing && r.log.lastIndex >= answers.get(source)!.lastIndex;
}
