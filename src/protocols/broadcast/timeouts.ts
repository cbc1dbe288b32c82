/**
 * Best effort: gives up on messages that time out or overflow the hold-back queue, and reports them (R10).
 */
import type { Item } from "./messages.ts";
import { advance } from "./order.ts";
import type { Participant } from "./participant.ts";
import type { Kept, Sequence } from "./sequence.ts";
import { currentOrderLane } from "./sequencer.ts";

export function expire(p: Participant): void {
  for (;;) {
    const oldest = oldestKept(p);
    if (oldest === null || p.now - oldest.kept.at < p.options.gapTimeout) return;
    release(p, oldest);
  }
}

/** Enforces the size limit of the hold-back queue. */
export function keepBound(p: Participant): void {
  while (keptCount(p) > p.options.maxHeldBack) release(p, oldestKept(p)!);
}

function oldestKept(p: Participant): { readonly sequence: Sequence; readonly kept: Kept } | null {
  let oldest: { readonly sequence: Sequence; readonly kept: Kept } | null = null;
  for (const sequence of p.sequences.values())
    for (const kept of sequence.kept.values())
      if (oldest === null || kept.at < oldest.kept.at) oldest = { sequence, kept };
  return oldest;
}

function keptCount(p: Participant): number {
  let count = 0;
  for (const { kept } of p.sequences.values()) count += kept.size;
  return count;
}

/** Releases a held message by giving up on what it waits for. Afterwards the message is no longer kept. */
function release(
  p: Participant,
  { sequence, kept: { item } }: { readonly sequence: Sequence; readonly kept: Kept },
): void {
  if (p.options.order === "total") releasePlaced(p, sequence, item);
  else
    while (sequence.kept.has(item.number)) {
      giveUpOneCause(p, sequence, item);
      advance(p);
    }
  advance(p);
}

/** Follows the held dependencies back to a message that waits only for missing ones. */
function giveUpOneCause(p: Participant, sequence: Sequence, item: Item): void {
  let at = { sequence, item };
  const seen = new Set<Item>();
  for (;;) {
    const first = at.sequence.firstHeld()!.item;
    seen.add(first);
    at = { sequence: at.sequence, item: first };
    const causes = first.lane === "data" ? first.after : [];
    const cause = causes.find((it) => (p.find(it, "data")?.delivered ?? it.number) < it.number);
    const before = cause === undefined ? undefined : p.find(cause, "data");
    if (cause === undefined || before === undefined) {
      p.lose(at.sequence, at.sequence.delivered + 1, first.number - 1, "gap");
      return;
    }
    const held = before.firstHeld()?.item;
    if (held === undefined || held.number > cause.number || seen.has(held)) {
      p.lose(before, before.delivered + 1, cause.number, "gap");
      return;
    }
    at = { sequence: before, item: held };
  }
}

function releasePlaced(p: Participant, sequence: Sequence, item: Item): void {
  if (sequence.lane === "data") {
    p.lose(sequence, sequence.delivered + 1, item.number, "unordered");
    return;
  }
  const first = sequence.firstHeld()!.item;
  if (sequence !== currentOrderLane(p)) {
    // These numbers come from a member that is not, or not yet, the sequencer in this view.
    p.passOver(sequence, first.number);
  } else if (first.number > sequence.delivered + 1) {
    // These order messages were lost, so the messages that they numbered will not be placed.
    p.passOver(sequence, first.number - 1);
  } else if (first.lane === "order") {
    const place = first.places[sequence.followed]!;
    const missing = p.find(place, "data");
    if (missing !== undefined) p.lose(missing, missing.delivered + 1, place.number, "gap");
  }
}
