/** Delivers held-back messages in the group's configured order. */
import { unreachable } from "../../core/assert.ts";
import { isCaused } from "./causality.ts";
import type { Participant } from "./participant.ts";
import type { Sequence } from "./sequence.ts";
import { follow, place } from "./sequencer.ts";

/** Delivers every message that has become deliverable. */
export function advance(p: Participant): void {
  if (!p.joined) return;
  switch (p.options.order) {
    case "none":
      return;
    case "fifo":
    case "causal":
      while (deliverNext(p));
      return;
    case "total":
      while (follow(p) || place(p));
      return;
    default:
      unreachable(p.options.order);
  }
}

function deliverNext(p: Participant): boolean {
  let isMoved = false;
  for (const sequence of p.lane("data")) {
    for (;;) {
      const next = sequence.kept.get(sequence.delivered + 1)?.item;
      if (next === undefined || next.lane !== "data" || !isCaused(p, next, deliveredOf)) break;
      p.deliver(sequence, next);
      isMoved = true;
    }
  }
  return isMoved;
}

const deliveredOf = ({ delivered }: Sequence): number => delivered;
