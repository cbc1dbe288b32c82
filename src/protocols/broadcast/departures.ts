/** Reliable broadcast: settles the messages of members that have left the view (R8). */

import { advance } from "./order.ts";
import type { Participant } from "./participant.ts";
import { type Sequence, sequenceKey } from "./sequence.ts";
import { settle } from "./settlement.ts";

/** Agrees with the others on where the messages of departed members end. */
export function settleDeparted(p: Participant): void {
  const { epoch } = p.view!;
  const peers = [...p.peers.values()];
  if (peers.some((peer) => peer.epoch !== epoch)) return;
  const receiptsOf = (sequence: Sequence) =>
    peers.flatMap(({ receipts }) => receipts.get(sequenceKey(sequence.origin, sequence.lane)) ?? []);
  const reportLost = ({ lane, origin }: Sequence, first: number, last: number): void => {
    if (lane === "data") p.effects.push({ type: "lost", from: origin, first, last, reason: "departed" });
  };
  const departed = [...p.sequences.values()].filter((it) => it.departed && it.end === null);
  const settlement =
    departed.length === 0
      ? null
      : settle(departed, receiptsOf, p.options.order !== "none", (position) => p.find(position, "data"));
  if (settlement !== null) {
    for (const [sequence, end] of settlement.ends) {
      const { last } = sequence;
      sequence.seal(end);
      if (end < last) reportLost(sequence, end + 1, last);
      for (const hole of settlement.holes.get(sequence) ?? []) {
        sequence.holes.add(hole);
        reportLost(sequence, hole, hole);
      }
      if (p.options.order === "none") sequence.delivered = end;
    }
    advance(p);
  }
  for (const [key, sequence] of p.sequences) {
    const { end } = sequence;
    if (end === null || sequence.delivered < end) continue;
    if (receiptsOf(sequence).every(({ delivered }) => delivered >= end)) p.sequences.delete(key);
  }
}
