/** Raft, after section 5 of Ongaro and Ousterhout's paper. Indexes count from 1, so an index is also a length. */
import type { Effect, Input, NodeId, Setup, Step } from "../runner/contract.ts";

type Entry = { term: number; id: string; value: number };
type Ask = { kind: "ask"; lastIndex: number; lastTerm: number };
type Append = { kind: "append"; prevIndex: number; prevTerm: number; entries: Entry[]; commitIndex: number };
type Body = Ask | Append | { kind: "vote" } | { kind: "accepted" | "rejected"; index: number };
type Message = Body & { term: number };
type Stored = { term: number; votedFor: NodeId | null; log: Entry[] };
type Effects = Effect<Message, Stored>[];

const WAIT: Effect = { type: "set-timer", timer: "next", min: 150, max: 300 };
const BEAT: Effect = { type: "set-timer", timer: "next", min: 50, max: 50 };

export default function raftLog({ self, peers, stored }: Setup<Stored>): Step<Message, Stored> {
  const state = stored ?? { term: 0, votedFor: null, log: [] };
  const { log } = state;
  let role: "follower" | "candidate" | "leader" = "follower";
  let commitIndex = 0;
  let votes: Set<NodeId>;
  /** For each follower: the index after which to send, and the one up to which its log is known to match. */
  let progress: Map<NodeId, { prevIndex: number; matchIndex: number }>;

  const termAt = (index: number): number => log[index - 1]?.term ?? 0;
  const isMajorityWithSelf = (others: number): boolean => others >= peers.length / 2;
  const send = (to: NodeId, body: Body): Effect<Message> => ({
    type: "send",
    to,
    message: { term: state.term, ...body },
  });

  function stand(): Effects {
    state.term++;
    state.votedFor = self;
    role = "candidate";
    votes = new Set();
    const ask: Ask = { kind: "ask", lastIndex: log.length, lastTerm: termAt(log.length) };
    return [...peers.map((to) => send(to, ask)), WAIT];
  }

  /** A majority has each committed entry, so a candidate that lacks one cannot win. */
  function vote(candidate: NodeId, { lastIndex, lastTerm }: Ask): Effects {
    const isUpToDate = (lastTerm - termAt(log.length) || lastIndex - log.length) >= 0;
    if (state.votedFor !== null || !isUpToDate) return [];
    state.votedFor = candidate;
    return [send(candidate, { kind: "vote" }), WAIT];
  }

  function replicate(): Effects {
    const appends = [...progress].map(([to, { prevIndex }]) =>
      send(to, {
        kind: "append",
        prevIndex,
        prevTerm: termAt(prevIndex),
        entries: log.slice(prevIndex),
        commitIndex,
      }),
    );
    return [...appends, BEAT];
  }

  function follow(leader: NodeId, append: Append): Effects {
    let index = append.prevIndex;
    if (termAt(index) !== append.prevTerm) return [send(leader, { kind: "rejected", index })];
    for (const entry of append.entries) {
      // Only a conflict cuts the log: a late message must not remove what a newer one has brought.
      if (log[index]?.term !== entry.term) log.splice(index, Infinity, entry);
      index++;
    }
    // The entries reach to the end of the leader's log, and so include all that it has committed.
    return [send(leader, { kind: "accepted", index }), ...commit(append.commitIndex)];
  }

  /** Every node replies, which spares a table of waiting requests: a client takes the first reply. */
  function commit(index: number): Effects {
    const entries = log.slice(commitIndex, index);
    commitIndex += entries.length;
    return entries.flatMap(({ id, value }): Effects => [
      { type: "deliver", value },
      { type: "reply", id },
    ]);
  }

  function receive(from: NodeId, message: Message): Effects {
    if (message.term < state.term) return [];
    if (message.term > state.term) {
      state.term = message.term;
      state.votedFor = null;
      role = "follower";
    }
    if (message.kind === "ask") return vote(from, message);
    if (message.kind === "append") return [...follow(from, message), WAIT];
    if (message.kind === "vote") {
      if (role !== "candidate" || !isMajorityWithSelf(votes.add(from).size)) return [];
      role = "leader";
      progress = new Map(peers.map((peer) => [peer, { prevIndex: log.length, matchIndex: 0 }]));
      return [{ type: "leader", leader: self, epoch: state.term }, ...replicate()];
    }
    if (role !== "leader") return [];
    const { kind, index } = message;
    if (kind === "rejected") {
      progress.get(from)!.prevIndex = index - 1;
      return [];
    }
    progress.set(from, { prevIndex: index, matchIndex: index });
    const copies = [...progress.values()].filter(({ matchIndex }) => matchIndex >= index).length;
    // Figure 8: an entry of an earlier term can be replaced even when a majority has it.
    return isMajorityWithSelf(copies) && termAt(index) === state.term ? commit(index) : [];
  }

  function handle(input: Input<Message>): Effects {
    if (input.type === "start") return [WAIT];
    if (input.type === "timer") return role === "leader" ? replicate() : stand();
    if (input.type === "message") return receive(input.from, input.message);
    if (role !== "leader") return [];
    log.push({ term: state.term, id: input.id, value: input.value });
    return replicate();
  }

  return (_now, input) => {
    const effects = handle(input);
    return [{ type: "persist", state }, ...effects];
  };
}
