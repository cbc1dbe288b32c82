/**
 * Beginning terms. Any member may be ahead of the first one, so each term begins with a takeover
 * (../primary/takeover.ts).
 */
import type { View } from "../../core/replication/views.ts";
import type { BroadcastMessage } from "../broadcast/index.ts";
import { firstTermOf, nextTerm } from "../log-shipping/terms.ts";
import { beginTakeover } from "../primary/takeover.ts";
import { onView, stepDown } from "../primary/view.ts";
import { deliver } from "./delivery.ts";
import type { ActiveReplica } from "./replica.ts";
import { Multicast } from "./multicast.ts";

export function enterView(r: ActiveReplica, view: View): void {
  if (view.epoch > r.epoch) r.primaryState = null;
  onView(r, view);
}

/**
 * Joins the term's multicast as soon as the term and its members are known, before any request is sent in it.
 */
export function joinMulticast(r: ActiveReplica): void {
  const { present, term } = r;
  if (present.multicast !== null || !r.isMember || term === firstTermOf(r.epoch)) return;
  if (term === r.forgottenTerm) {
    askToRejoin(r);
    return;
  }
  // Reuse the wrapper: the host encodes a message only once if all receivers get the same object.
  let cast: { readonly type: "cast"; readonly term: number; readonly message: BroadcastMessage } | null =
    null;
  present.multicast = new Multicast(r.options, r.view!.members, {
    now: () => r.now,
    send: (to, message) => {
      if (cast?.message !== message) cast = { type: "cast", term, message };
      r.out.sendAfterState(to, cast);
    },
    deliver: (from, request) => deliver(r, from, request),
  });
}

/**
 * Asks for a new term, but only after the first member has seen our log position: in a new term it could not
 * tell whether our disk was rolled back.
 */
function askToRejoin(r: ActiveReplica): void {
  if (!r.follows || r.present.askedToRejoin) return;
  r.present.askedToRejoin = true;
  r.out.sendAfterState(r.view!.members[0]!, { type: "rejoin", term: r.term });
}

export function onRejoin(r: ActiveReplica): void {
  if (r.primaryState === null && r.takeover === null) return;
  stepDown(r, nextTerm(r.term, r.epoch));
  beginTakeover(r);
}
