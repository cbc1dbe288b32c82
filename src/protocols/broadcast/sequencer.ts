/** Total order: the sequencer numbers what can be delivered, and all deliver by its numbers (R6). */
import { isCaused, isPast } from "./causality.ts";
import { head, originate } from "./exchange.ts";
import type { Position } from "./messages.ts";
import type { DataItem, Participant } from "./participant.ts";
import type { Sequence } from "./sequence.ts";

/** The order lane that is followed now: that of the first sequencer whose places are not all followed. */
export function currentOrderLane(p: Participant): Sequence | undefined {
  return p
    .lane("order")
    .sort((a, b) => a.origin.since - b.origin.since || a.origin.node - b.origin.node)
    .find((it) => it.end === null || it.delivered < it.end);
}

/** At the sequencer: numbers the deliverable messages. It then delivers by these numbers like any member. */
export function place(p: Participant): boolean {
  const own = p.own("order");
  if (own === undefined || currentOrderLane(p) !== own || p.unsettled()) return false;
  if (p.isReliable && own.have - own.stable >= p.options.maxUnstable) return false;
  const placed = new Map<Sequence, number>();
  const upTo = (sequence: Sequence) => placed.get(sequence) ?? sequence.delivered;
  const places: Position[] = [];
  let isMoved = true;
  while (isMoved) {
    isMoved = false;
    for (const sequence of p.lane("data")) {
      for (let next = nextPlace(p, sequence, upTo); next !== null;) {
        places.push({ ...next.origin, number: next.number });
        placed.set(sequence, next.number);
        isMoved = true;
        next = nextPlace(p, sequence, upTo);
      }
    }
  }
  if (places.length === 0) return false;
  originate(p, own, { lane: "order", ...head(p, own), places });
  return true;
}

function nextPlace(
  p: Participant,
  sequence: Sequence,
  upTo: (sequence: Sequence) => number,
): DataItem | null {
  let number = upTo(sequence) + 1;
  if (!p.isReliable) {
    const later = [...sequence.kept.keys()].filter(
      (one) => one >= number && sequence.kept.get(one)!.item.epoch >= p.sequencerSince,
    );
    number = Math.min(...later);
  }
  const item = sequence.kept.get(number)?.item;
  return item !== undefined && item.lane === "data" && isCaused(p, item, upTo) ? item : null;
}

/** Delivers by the numbers of the sequencer. */
export function follow(p: Participant): boolean {
  const orderLane = currentOrderLane(p);
  if (orderLane === undefined) return false;
  let isMoved = false;
  for (;;) {
    const item = orderLane.kept.get(orderLane.delivered + 1)?.item;
    if (item === undefined || item.lane !== "order") return isMoved;
    for (; orderLane.followed < item.places.length; orderLane.followed++) {
      if (!followOne(p, item.places[orderLane.followed]!)) return isMoved;
      isMoved = true;
    }
    orderLane.followed = 0;
    orderLane.delivered += 1;
    isMoved = true;
    if (!p.isReliable) {
      orderLane.giveUp(orderLane.delivered);
      orderLane.kept.delete(item.number);
    }
  }
}

/** Returns false if the message at this place must be waited for. */
function followOne(p: Participant, place: Position): boolean {
  const sequence = p.find(place, "data");
  if (sequence === undefined) return isPast(p, place);
  if (sequence.start === null) sequence.begin(place.number - 1);
  if (place.number <= sequence.delivered) return true;
  const item = sequence.kept.get(place.number)?.item;
  if (item !== undefined && item.lane === "data") {
    if (!p.isReliable) p.lose(sequence, sequence.delivered + 1, place.number - 1, "unordered");
    p.deliver(sequence, item);
    return true;
  }
  return p.isReliable ? sequence.end !== null && place.number > sequence.end : sequence.has(place.number);
}
