/**
 * Paxos in which every node is a learner, and stores the chosen value. A node calls its own acceptor directly, takes
 * its ballots from that acceptor's promise, and doubles its pauses. Acceptors refuse in silence.
 */
import type { Effect, NodeId, Setup, Step } from "../../runner/contract.ts";

type Ballot = readonly [counter: number, node: number];
type Vote = { ballot: Ballot; value: number };
type Message =
  | { kind: "prepare"; ballot: Ballot }
  | { kind: "promise"; ballot: Ballot; vote: Vote | null }
  | ({ kind: "accept" | "accepted" } & Vote)
  | { kind: "chosen"; value: number };
type Stored = { promised: Ballot; vote: Vote | null; chosen: number | null };
type Effects = Effect<Message, Stored>[];

const compare = (a: Ballot, b: Ballot): number => a[0] - b[0] || a[1] - b[1];

export default function paxos({ self, peers, stored }: Setup<Stored>): Step<Message, Stored> {
  const majority = peers.length / 2 + 1;
  const requests = new Map<string, number>();
  const voters = new Map<string, Set<NodeId>>();
  let state: Stored = stored ?? { promised: [0, 0], vote: null, chosen: null };
  let round: { ballot: Ballot; value: number; promises: Map<NodeId, Vote | null> } | null = null;
  let pause = 40;

  function store(change: Partial<Stored>): Effect<Message, Stored> {
    state = { ...state, ...change };
    return { type: "persist", state };
  }
  const send = (to: NodeId, message: Message): Effects =>
    to === self ? receive(self, message) : [{ type: "send", to, message }];
  const broadcast = (message: Message): Effects => [self, ...peers].flatMap((to) => send(to, message));

  function learn(value: number): Effects {
    const replies = [...requests.keys()].map((id): Effect => ({ type: "reply", id, value }));
    requests.clear();
    return [store({ chosen: value }), ...replies, { type: "cancel-timer", timer: "again" }];
  }

  function receive(from: NodeId, message: Message): Effects {
    if (message.kind === "chosen") return learn(message.value);
    if (state.chosen !== null)
      return message.kind === "prepare" ? send(from, { kind: "chosen", value: state.chosen }) : [];
    const { ballot } = message;
    switch (message.kind) {
      case "prepare":
        if (compare(ballot, state.promised) <= 0) return [];
        return [store({ promised: ballot }), ...send(from, { kind: "promise", ballot, vote: state.vote })];
      case "promise": {
        if (round === null || compare(ballot, round.ballot) !== 0) return [];
        if (round.promises.set(from, message.vote).size < majority) return [];
        const votes = [...round.promises.values()].filter((vote) => vote !== null);
        const { value } = votes.sort((a, b) => compare(b.ballot, a.ballot))[0] ?? round;
        round = null;
        return broadcast({ kind: "accept", ballot, value });
      }
      case "accept":
        if (compare(ballot, state.promised) < 0) return [];
        return [store({ promised: ballot, vote: message }), ...broadcast({ ...message, kind: "accepted" })];
      case "accepted": {
        const key = String(ballot);
        voters.set(key, new Set(voters.get(key)).add(from));
        return voters.get(key)!.size < majority ? [] : learn(message.value);
      }
    }
  }

  function propose(value: number): Effects {
    round = { ballot: [state.promised[0] + 1, self], value, promises: new Map() };
    pause = Math.min(2 * pause, 400);
    const again: Effect = { type: "set-timer", timer: "again", min: pause, max: 2 * pause };
    return [again, ...broadcast({ kind: "prepare", ballot: round.ballot })];
  }

  return (_now, input) => {
    if (input.type === "message") return receive(input.from, input.message);
    if (input.type === "start") return [];
    if (input.type === "timer") return propose([...requests.values()].at(-1)!);
    requests.set(input.id, input.value);
    if (state.chosen !== null) return learn(state.chosen);
    return requests.size === 1 ? propose(input.value) : [];
  };
}
