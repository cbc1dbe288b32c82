/** View changes: installing a view, leaving the group, and joining late. */
import type { Lane, Member, Receipt, View } from "./messages.ts";
import type { Participant, Peer } from "./participant.ts";
import { sameMember, Sequence, sequenceKey } from "./sequence.ts";

const NO_RECEIPTS: ReadonlyMap<string, Receipt> = new Map();

export function install(p: Participant, view: View): void {
  if (p.view !== null && view.epoch <= p.view.epoch) return;
  const self = view.members.find(({ node }) => node === p.options.id) ?? null;
  if (p.self !== null && (self === null || !sameMember(self, p.self))) leave(p);
  const sequencer = p.members[0];
  p.view = view;
  p.self = self;
  p.members = [...view.members].sort((a, b) => a.since - b.since || a.node - b.node);
  if (self === null) return;
  const first = p.members[0]!;
  if (sequencer === undefined || !sameMember(sequencer, first)) p.sequencerSince = view.epoch;
  p.joined ||=
    !p.isReliable || p.options.order === "none" || p.members.every(({ since }) => self.since <= since);
  p.peers = new Map(
    p.members
      .filter((member) => member.node !== self.node)
      .map((member) => [member.node, continued(p, member) ?? newPeer(member)]),
  );
  for (const [key, sequence] of p.sequences) {
    sequence.departed = !p.members.some((member) => sameMember(member, sequence.origin));
    if (!sequence.departed || (p.isReliable && p.joined && sequence.start !== null)) continue;
    p.sequences.delete(key);
    if (sequence.lane === "data") p.lose(sequence, sequence.delivered + 1, sequence.last, "departed");
  }
  const lanes: readonly Lane[] = p.options.order === "total" ? ["data", "order"] : ["data"];
  for (const member of p.members) {
    // A member that joined no later than the publisher starts at its first message; a later one must be told
    // where to start.
    const start = self.since <= member.since ? 0 : null;
    for (const lane of lanes) {
      const key = sequenceKey(member, lane);
      if (p.sequences.has(key)) continue;
      p.sequences.set(key, new Sequence(member, lane, start));
    }
  }
}

function continued(p: Participant, member: Member): Peer | undefined {
  const peer = p.peers.get(member.node);
  return peer !== undefined && sameMember(peer.member, member) ? peer : undefined;
}

const newPeer = (member: Member): Peer => ({
  member,
  epoch: -1,
  sequence: -1,
  joined: false,
  receipts: NO_RECEIPTS,
  earlier: NO_RECEIPTS,
  unreachable: false,
  repairedBy: -Infinity,
});

/** Discards the state of an earlier membership: this node is, or was, out of the group. */
function leave(p: Participant): void {
  for (const sequence of p.lane("data")) p.lose(sequence, sequence.delivered + 1, sequence.last, "excluded");
  p.sequences.clear();
  p.joined = false;
  p.peers = new Map();
  p.members = [];
  p.armed = false;
}

/**
 * A late joiner starts from where all other members are, so that no predecessor of what it delivers can be
 * lost. It delivers nothing until all members have its view and have settled the departed ones. Until then it
 * follows along without blocking anyone.
 */
export function tryToJoin(p: Participant): void {
  if (p.joined) return;
  const peers = [...p.peers.values()];
  const others = peers.filter(({ joined }) => joined);
  if (others.length === 0 || peers.some((peer) => peer.epoch < p.self!.since)) return;
  for (const [key, sequence] of p.sequences) {
    const from = Math.min(...others.map(({ receipts }) => receipts.get(key)?.delivered ?? -1));
    if (from >= 0) sequence.begin(from);
  }
  const { epoch } = p.view!;
  p.joined =
    peers.every(
      (peer) => peer.epoch === epoch && [...peer.receipts.keys()].every((key) => p.sequences.has(key)),
    ) && [...p.sequences.values()].every(({ start }) => start !== null);
}
