/** Publishing, receiving and relaying. A message is sent to all others before it is stored here. */
import { causes } from "./causality.ts";
import type { BroadcastInput, Item } from "./messages.ts";
import type { DataItem, Participant, Peer } from "./participant.ts";
import { sameMember, type Sequence } from "./sequence.ts";

type Publish = BroadcastInput & { readonly type: "publish" };

export function publish(p: Participant, { id, payload }: Publish): void {
  const own = p.own("data");
  const { maxPayloadBytes, maxUnstable } = p.options;
  if (own === undefined || !p.joined) p.effects.push({ type: "refused", id, error: "unreachable" });
  else if (payload.length > maxPayloadBytes) p.effects.push({ type: "refused", id, error: "too-large" });
  else if (p.isReliable && own.have - own.stable >= maxUnstable)
    p.effects.push({ type: "refused", id, error: "overloaded" });
  else {
    const item = { lane: "data" as const, ...head(p, own), after: causes(p, own), payload };
    p.effects.push({ type: "published", id, number: item.number });
    originate(p, own, item);
  }
}

/** The header fields common to the items of both lanes. */
export function head(p: Participant, own: Sequence): Omit<DataItem, "lane" | "after" | "payload"> {
  return {
    origin: own.origin,
    number: own.have + 1,
    epoch: p.view!.epoch,
    stable: own.stable,
  };
}

export function originate(p: Participant, own: Sequence, item: Item): void {
  p.sendItems([...p.peers.values()], item);
  keep(p, own, item);
}

export function receive(p: Participant, from: Peer, item: Item): void {
  const sequence = p.find(item.origin, item.lane);
  if (sequence === undefined || sameMember(item.origin, p.self!)) return;
  if (sequence.start === null) {
    if (p.isReliable) return;
    sequence.begin(item.number - 1);
  }
  if (p.isReliable) {
    sequence.stabilise(Math.min(item.stable, sequence.delivered));
    if (sequence.end !== null || item.number > sequence.stable + p.options.maxUnstable) return;
  }
  if (sequence.has(item.number)) return;
  if (p.isReliable && p.options.lazy !== true) passOn(p, from, item);
  keep(p, sequence, item);
}

/** Relays an item to all other members, before it is delivered here. */
function passOn(p: Participant, from: Peer, item: Item): void {
  const others = [...p.peers.values()].filter(
    (peer) => peer !== from && !sameMember(peer.member, item.origin),
  );
  p.sendItems(others, item);
}

function keep(p: Participant, sequence: Sequence, item: Item): void {
  sequence.take(item, p.now);
  if (p.options.order === "none") {
    if (item.lane === "data") p.tell(item);
    sequence.delivered = sequence.have;
    if (!p.isReliable) sequence.kept.delete(item.number);
  }
  if (p.isReliable) return;
  while (sequence.beyond.size > p.options.maxRemembered) {
    const first = Math.min(...sequence.beyond);
    if (p.options.order === "none") p.lose(sequence, sequence.have + 1, first - 1, "gap");
    sequence.giveUp(first);
    if (p.options.order === "none") sequence.delivered = sequence.have;
  }
}
