/**
 * The way to a reign:
 *
 *   ask all other members ──▶ fetch what we lack ──▶ share it with all members ──the view is established──▶ reign
 *
 * The members of a view are those of the last established one that are there, and one of them has everything that was acknowledged (V4 of the views). Their
 * logs are the beginnings of one another, and a recruit's that ends later than theirs has it too: so that is who has most.
 * Until the view is established nothing is added: if it never is, nothing has happened.
 */
import type { NodeId } from "../../core/ids.ts";
import { dismissPeers, feed, meet } from "../relay/feeding.ts";
import { Progress } from "../relay/progress.ts";
import type { MessageOf } from "./messages.ts";
import { beginReign, meetEverybody } from "./reign.ts";
import type { Replica } from "./replica.ts";

export interface Takeover {
  readonly answers: Map<NodeId, MessageOf<"tell">>;
  /** Who lends us its log. */
  source: NodeId | null;
  /** We have everything, and give it to the others. */
  shares: boolean;
  /** How often we have asked again. */
  retries: number;
}

export function beginTakeover(r: Replica): void {
  r.takeover = { answers: new Map(), source: null, shares: false, retries: 0 };
  askOthers(r, r.takeover);
}

/** Also again, as long as something is missing. */
export function askOthers(r: Replica, { answers, source, shares }: Takeover): void {
  if (shares) return;
  if (source !== null) {
    r.out.sendAfterState(source, { type: "fetch", term: r.term });
    return;
  }
  for (const member of r.view!.members) {
    if (member !== r.id && !answers.has(member)) r.out.sendAfterState(member, { type: "ask", term: r.term });
  }
}

export function onAsk(r: Replica, from: NodeId): void {
  // With the snapshot that is being installed we have more than without it: we answer then.
  if (r.installing) return;
  const { lastIndex, lastTerm } = r.log;
  r.out.sendAfterLog(from, { type: "tell", term: r.term, lastIndex, lastTerm });
}

export function onTell(r: Replica, from: NodeId, m: MessageOf<"tell">): void {
  r.takeover?.answers.set(from, m);
}

/** The sender takes over, and our log is the most advanced. */
export function onFetch(r: Replica, from: NodeId): void {
  // It has everything by now, and this comes late.
  if (r.follows) return;
  const known = r.peers.get(from);
  if (known !== undefined) {
    feed(r, from, known);
    return;
  }
  dismissPeers(r);
  const progress = new Progress();
  r.peers.set(from, progress);
  meet(r, from, progress);
}

/** Ends every step of somebody who takes over: it may be a step further. */
export function continueTakeover(r: Replica, takeover: Takeover): void {
  if (!takeover.shares) {
    if (takeover.source === null) chooseSource(r, takeover);
    if (!hasEverything(r, takeover)) return;
    takeover.source = null;
    takeover.shares = true;
    r.incoming = null;
    meetEverybody(r);
  }
  if (r.view!.established) beginReign(r);
}

function chooseSource(r: Replica, takeover: Takeover): void {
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

function hasEverything(r: Replica, { answers, source }: Takeover): boolean {
  if (source === null || source === r.id) return source !== null;
  return r.follows && !r.isVoid && !r.installing && r.log.lastIndex >= answers.get(source)!.lastIndex;
}
