/** Entering a view, and finding one's place in the chain. */
import type { NodeId } from "../../core/ids.ts";
import type { View } from "../../core/replication/views.ts";
import { dismissPeers } from "../log-shipping/feeding.ts";
import { onAppend, onFollow } from "../log-shipping/following.ts";
import { probeNonMembers } from "../log-shipping/readers.ts";
import { firstTermOf } from "../log-shipping/terms.ts";
import { onHeld } from "./commit.ts";
import { beginTerm } from "./head.ts";
import type { ChainReplica } from "./replica.ts";
import type { MessageOf } from "./messages.ts";

/** Further ones are dropped, and sent again when the `follow` has been answered. */
const MAX_EARLY_MESSAGES = 16;

export function onView(r: ChainReplica, view: View): void {
  if (view.epoch < r.epoch) return;
  if (view.epoch === r.view?.epoch) {
    if (!view.established || r.view.established) return;
    r.view = view;
    probeNonMembers(r);
    return;
  }
  r.view = view;
  r.trackedLearners = { counted: new Set(), reported: new Set() };
  if (view.members[0] === r.id) {
    beginTerm(r);
    return;
  }
  if (view.epoch > r.epoch) {
    dismissPeers(r);
    r.enterTerm(firstTermOf(view.epoch));
  }
  r.leader = view.members[0]!;
  const { early } = r;
  r.early = null;
  if (early?.message.term === r.term && r.acceptsSource(early.from)) {
    onFollow(r, early.from, early.message);
    for (const m of early.behind) onForwarded(r, early.from, m);
  } else requestFollow(r);
}

/** A far predecessor sends these right behind its `follow`, so they too may arrive before their view. */
export function onForwarded(r: ChainReplica, from: NodeId, m: MessageOf<"append"> | MessageOf<"held">): void {
  const { early } = r;
  if (r.isInView) {
    if (m.type === "append") onAppend(r, from, m);
    else onHeld(r, from, m);
  } else if (r.roundTrip > 0 && early?.from === from && early.message.term === m.term) {
    if (early.behind.length < MAX_EARLY_MESSAGES) early.behind.push(m);
  }
}

/** Whether we know our position but have not yet received our predecessor's `follow`. */
export function waitsForSource(r: ChainReplica): boolean {
  if (r.isLinked || r.source === null) return false;
  return r.isMember || r.view!.established;
}

export function requestFollow(r: ChainReplica): void {
  if (waitsForSource(r)) r.out.sendAfterState(r.source!, { type: "lost", term: r.term });
}
